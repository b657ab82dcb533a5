/** Waits for the internal topic of a coordinator, which a broker creates on first use. */
import { BarnabasError, toBarnabasError } from '@barnabas/protocol';
import type { ClusterRouter } from './cluster-router.js';
import type { TopicMetadata } from './cluster-view.js';
import { waitForMetadataUpdate } from './metadata-updates.js';

/**
 * Call it after a broker has been asked to create the topic: that broker may know the topic before this node does.
 * Rejects with COORDINATOR_NOT_AVAILABLE, never with UNKNOWN_TOPIC_OR_PARTITION for a topic that the user did not name.
 */
export async function coordinatorTopic(router: ClusterRouter, name: string, timeoutMs: number): Promise<TopicMetadata> {
  const { view, environment, options } = router;
  const deadlineMs = environment.clock.monotonic() + timeoutMs;
  const remainingMs = (): number => deadlineMs - environment.clock.monotonic();
  do {
    try {
      return await view.ensureTopic(name, { timeoutMs: Math.max(1, remainingMs()), allowAutoTopicCreation: false });
    } catch (error) {
      if (toBarnabasError(error).errorName !== 'UNKNOWN_TOPIC_OR_PARTITION') throw error;
    }
    await waitForMetadataUpdate(router, Math.max(0, Math.min(remainingMs(), options.retryBackoffMaxMs)));
  } while (remainingMs() > 0 && !router.isClosed);
  throw new BarnabasError(
    'COORDINATOR_NOT_AVAILABLE',
    `The coordinator is not available: the internal topic ${name} is still being created. Retry the call.`,
  );
}
