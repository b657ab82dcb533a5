/**
 * Failback: checks that a topic in the other cluster is the promoted mirror of a local one, which can then follow it.
 * Pure.
 */
import type { MirrorTopicDescription } from '@barnabas/client';
import { BarnabasError } from '@barnabas/protocol';

/** The local topic. */
interface OwnTopic {
  readonly topic: string;
  readonly topicId: string;
}

/**
 * Throws INVALID_REQUEST unless `theirs` is the promoted mirror. `theirs` is the other cluster's topic of that name, if
 * it is or was a mirror.
 */
export function promotedMirrorOf(
  theirs: MirrorTopicDescription | undefined,
  { topic, topicId }: OwnTopic,
): MirrorTopicDescription {
  if (theirs === undefined || theirs.sourceTopicId !== topicId) {
    throw new BarnabasError(
      'INVALID_REQUEST',
      `the other cluster's topic was never a mirror of ${topic}: delete ${topic} here, and it is copied from its beginning`,
    );
  }
  if (theirs.state === 'promoted') return theirs;
  throw new BarnabasError('INVALID_REQUEST', `the mirror of ${topic} in the other cluster must be promoted first`);
}
