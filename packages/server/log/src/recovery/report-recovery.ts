/** Logs the results of recovery for the operator. */
import type { Clock, Logger } from '@barnabas/common';
import type { Recovered } from './recovery.js';
import { nameOf } from '../storage-errors.js';
import type { AcceptedLoss, TopicPartition } from '../types.js';

/** A log's checkpointed offsets. */
export interface Checkpointed {
  readonly losses?: readonly AcceptedLoss[];
  readonly highWatermark: number;
  readonly logStartOffset: number;
  /** Batches below this offset exist only in remote storage. */
  readonly localStartOffset?: number;
  /** See RecoveryOptions. */
  readonly syncedTo?: number | undefined;
}

export function reportRecovery(
  partition: TopicPartition,
  { state, cut, damagedSegmentEnds, recoveredBatches, isFromCheckpoint = false }: Recovered,
  checkpointed: Checkpointed,
  { logger, clock }: { readonly logger: Logger; readonly clock: Clock },
  started: number,
): void {
  const name = nameOf(partition);
  const { logEndOffset } = state;
  if (cut !== undefined) {
    logger.warn('Truncated a torn write at the end of a partition log', {
      partition: name,
      offset: cut.offset,
      why: cut.why,
      action: 'none if the machine lost power; otherwise check the disk',
    });
  }
  if (damagedSegmentEnds.length > 0) {
    logger.warn('Rebuilt damaged segment end entries of a partition log', {
      partition: name,
      offsets: damagedSegmentEnds,
      action: 'check the disk',
    });
  }
  if (checkpointed.highWatermark > logEndOffset) {
    logger.warn(
      'Partition log ends below its last high watermark; records that were visible to consumers are missing',
      {
        partition: name,
        logEndOffset,
        highWatermark: checkpointed.highWatermark,
        action: 'check the disk and flush.messages; the replica catches up from its leader if it has one',
      },
    );
  }
  logger.debug(isFromCheckpoint ? 'Resumed a partition log from its checkpoint' : 'Opened a partition log', {
    partition: name,
    logStartOffset: state.logStartOffset,
    logEndOffset,
    recoveredBatches,
    tookMs: Math.round(clock.monotonic() - started),
  });
}
