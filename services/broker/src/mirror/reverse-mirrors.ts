/**
 * Failback: checks that a topic in the other cluster is the promoted mirror of a local one, which can then follow it.
 * Pure.
 */
import type { MirrorTopicDescription } from '@barnabas/client';
import { BarnabasError } from '@barnabas/protocol';

/** The local topic. */
interface LocalTopic {
  readonly topic: string;
  readonly topicId: string;
}

/**
 * Throws INVALID_REQUEST unless `source` is the promoted mirror. `source` is the other cluster's topic of that name, if
 * it is or was a mirror.
 */
export function promotedMirrorOf(
  source: MirrorTopicDescription | undefined,
  { topic, topicId }: LocalTopic,
): MirrorTopicDescription {
  if (source === undefined || source.sourceTopicId !== topicId) {
    throw new BarnabasError(
      'INVALID_REQUEST',
      `The topic in the other cluster was never a mirror of ${topic}, or has been deleted or recreated since. To match that cluster, ${topic} must not exist in this one; the link then copies a recreated topic from the beginning. Deleting ${topic} destroys its records, so first make sure that they are no longer needed.`,
    );
  }
  if (source.state === 'promoted') return source;
  throw new BarnabasError('INVALID_REQUEST', `The mirror of ${topic} in the other cluster must be promoted first`);
}
