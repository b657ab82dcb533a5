/**
 * Finds the writes that abandoned records still need. A record may need a dead letter, a failure reply or both. They
 * are written independently, and the record is finished after the last.
 */
import { isMirror } from '@barnabas/metadata';
import type { MetadataImage } from '@barnabas/metadata';
import type { DeliveryState } from './progress.js';
import type { SharePartitionId } from './record.js';
import type { ShareGroup } from './share-group.js';

/** An abandoned record or, if it has a due time, a record to rewrite at the end of its own topic. */
export interface DeadLetter extends DeliveryState {
  readonly sharePartition: SharePartitionId;
  readonly offset: number;
  /** For a record that was redriven: the offset of its previous dead letter. */
  readonly letterOffset?: number | undefined;
}

export const needsLetter = ({ replyOnly }: DeliveryState): boolean => replyOnly !== true;
export const needsReply = ({ failureCode }: DeliveryState): boolean => failureCode !== undefined;

/** The records of a mirrored group are left to the source cluster while their topic is still a mirror in `image`. */
export function abandonedRecordsOf(
  groups: readonly ShareGroup[],
  needs: (tried: DeliveryState) => boolean,
  max: number,
  image?: MetadataImage,
): DeadLetter[] {
  const letters: DeadLetter[] = [];
  for (const group of groups) {
    for (const { sharePartition, progress } of group.partitions()) {
      const topic = group.isMirrored ? image?.topics.withId(sharePartition.topicId) : undefined;
      if (topic !== undefined && isMirror(topic)) continue;
      for (const [offset, tried] of progress.dead()) {
        if (!needs(tried)) continue;
        const letterOffset = progress.redriven.get(offset)?.letterOffset;
        if (letters.push({ ...tried, sharePartition, offset, letterOffset }) >= max) return letters;
      }
    }
  }
  return letters;
}

/** False if the record has been redriven, or its group's offsets have been reset, since it was found. */
export function isStillAbandoned(group: ShareGroup | undefined, letter: DeadLetter): boolean {
  const { sharePartition, offset, letterOffset } = letter;
  const progress = group?.partition(sharePartition.topicId, sharePartition.partition)?.progress;
  if (progress === undefined || progress.isFinished(offset)) return false;
  return Boolean(progress.tried(offset)?.deadReason) && progress.redriven.get(offset)?.letterOffset === letterOffset;
}
