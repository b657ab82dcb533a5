/** Suggests the topic that the user may have meant when a topic does not exist. */
import type { BarnabasClient } from '@barnabas/client';
import { listTopicSummaries } from '@barnabas/client/internals';
import { meantName } from '@barnabas/common/config';
import { CliError, hasCode } from '../terminal/errors.js';

const LOOKUP_TIMEOUT_MS = 2_000;

/** Adds a topic name suggestion to an unknown topic error, and returns other errors unchanged. */
export async function withTopicSuggestion(client: BarnabasClient, error: unknown): Promise<unknown> {
  if (!hasCode(error, 'UNKNOWN_TOPIC_OR_PARTITION')) return error;
  const [, topic] = /^topic "?([\w.-]+)"? does not exist/i.exec((error as Error).message) ?? [];
  if (topic === undefined) return error;
  const topics = await listTopicSummaries(client.admin(), { timeoutMs: LOOKUP_TIMEOUT_MS }).catch(() => []);
  const suggestion = meantName(
    topic,
    topics.map(({ name }) => name),
  );
  if (suggestion === undefined) return error;
  const text = `Topic ${topic} does not exist. Did you mean ${suggestion}? See "barnabas topics list".`;
  return new CliError(text, undefined, 'UNKNOWN_TOPIC_OR_PARTITION');
}
