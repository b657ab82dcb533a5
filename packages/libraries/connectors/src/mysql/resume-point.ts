/** The source's position, stored as its Connect source offset. Pure. */
import type { SourcePosition } from '@barnabas/connect';
import type { LogPosition, Transaction } from './binlog/transactions.js';

/** A record's position in its transaction: the number of its row event, and its index in that event. */
export interface Step {
  readonly event: number;
  readonly index: number;
}

/** Before all records of a transaction. */
export const FIRST_STEP: Step = { event: 0, index: -1 };

export interface ResumePoint {
  /** The position from which the log is reread. */
  readonly position: LogPosition;
  /** The last record emitted from the transaction that starts there. */
  readonly step: Step;
  /** Identifies that transaction if GTIDs are enabled. A replica may have a different one at the same position. */
  readonly gtid?: string | undefined;
}

export function offsetOf({ position, step, gtid }: ResumePoint): SourcePosition {
  return { ...position, ...step, ...(gtid === undefined ? {} : { gtid }) };
}

export function resumePointOf(offset: SourcePosition): ResumePoint {
  const { event, index, gtid } = offset;
  return {
    position: positionOf(offset),
    step: { event: Number(event ?? 0), index: Number(index ?? -1) },
    gtid: typeof gtid === 'string' ? gtid : undefined,
  };
}

export function positionOf({ file, position, gtids, prepared }: SourcePosition): LogPosition {
  if (typeof file !== 'string' || typeof position !== 'number') {
    throw new Error('The connector’s stored offset is not a binary log position. Delete it to take a new snapshot.');
  }
  return {
    file,
    position,
    ...(typeof gtids === 'string' ? { gtids } : {}),
    ...(prepared === undefined ? {} : { prepared: prepared as NonNullable<LogPosition['prepared']> }),
  };
}

/** Whether the record is already in the topic, when resuming from `place`. */
export function isDone(place: ResumePoint, transaction: Transaction, step: Step): boolean {
  const isSame =
    place.gtid === undefined || transaction.gtid === undefined
      ? transaction.start.file === place.position.file && transaction.start.position === place.position.position
      : transaction.gtid === place.gtid;
  if (!isSame) return false;
  return step.event < place.step.event || (step.event === place.step.event && step.index <= place.step.index);
}
