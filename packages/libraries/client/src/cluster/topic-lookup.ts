/** Looks up a topic for a call that only reads it, and so has no reason to wait long for its creation. */
import { toBarnabasError } from '@barnabas/protocol';
import type { ClusterRouter } from './cluster-router.js';
import type { TopicMetadata } from './cluster-view.js';

/** Long enough for a newly created topic to propagate to the queried node. */
const MISSING_TOPIC_MS = 5_000;
const DEFAULT_TIMEOUT_MS = 30_000;

/**
 * With `timeoutMs`, waits that long for the topic. Without it, rejects with UNKNOWN_TOPIC_OR_PARTITION after 5 s if the
 * topic is missing, but retries an unreachable cluster for 30 s.
 */
export async function existingTopic(
  { view }: ClusterRouter,
  name: string,
  timeoutMs: number | undefined,
): Promise<TopicMetadata> {
  const find = (ms: number) => view.ensureTopic(name, { timeoutMs: ms, allowAutoTopicCreation: false });
  if (timeoutMs !== undefined) return find(timeoutMs);
  try {
    return await find(MISSING_TOPIC_MS);
  } catch (thrown) {
    const { errorName, retriable } = toBarnabasError(thrown);
    if (errorName === 'UNKNOWN_TOPIC_OR_PARTITION' || !retriable) throw thrown;
    return await find(DEFAULT_TIMEOUT_MS - MISSING_TOPIC_MS);
  }
}
