/**
 * Applies the rule for destroying data to the records that a follower drops in order to match its leader.
 * Protocol: docs/protocols/replication.md, section 3, "Dropped records".
 */
import { decideDestruction, partitionDataId } from '@barnabas/common';
import type { DestructionDecision, DestructionReason } from '@barnabas/common';
import type { PartitionLog } from '@barnabas/log';
import type { LeaderLog } from './log-divergence.js';

type FollowerLog = Pick<
  PartitionLog,
  'topic' | 'topicId' | 'partition' | 'logStartOffset' | 'logEndOffset' | 'highWatermark'
>;

/** Decides about the follower's records from `offset` on. See runtime/disputes.ts for `isDisputed`. */
export function decideDroppedRecords(
  log: FollowerLog,
  offset: number,
  { position, mark }: LeaderLog,
  isDisputed: boolean,
): DestructionDecision {
  const id = partitionDataId(log);
  const decide = (from: number, reason: DestructionReason): DestructionDecision => {
    const range = { startOffset: Math.max(from, offset, log.logStartOffset), endOffset: log.logEndOffset };
    return decideDestruction({ kind: 'records', name: `${log.topic}-${log.partition}`, id, ...range }, reason);
  };
  if (isDisputed) {
    const detail = 'the records may have been committed in changes that the controllers have forgotten';
    return decide(offset, { kind: 'unknown', detail });
  }
  // Retention or DeleteRecords has deleted the records below the leader's log start, unless the leader has lost them.
  const { logStartOffset: startOffset, logEndOffset: endOffset } = mark;
  if (position.loss !== undefined) {
    // The follower's high watermark lags, so it does not show which records were committed.
    const detail = 'the records may have been committed before an unclean election';
    return decide(Math.min(startOffset, position.loss.offset), { kind: 'unknown', detail });
  }
  if (position.kind === 'restart' && position.isDiverging !== true) {
    return decide(startOffset, {
      kind: 'held-elsewhere',
      copies: [{ holder: 'the leader', id, startOffset, endOffset }],
    });
  }
  // After clean elections the leader has every committed record, unless the high watermark proves otherwise.
  return decide(startOffset, { kind: 'never-committed', committedEndOffset: log.highWatermark });
}
