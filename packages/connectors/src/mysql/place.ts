/** The source's position, stored as its Connect source offset. Pure. */
import type { SourcePosition } from '@barnabas/connect';
import type { LogPosition, Transaction } from './binlog/transactions.js';

/** A record's place in its transaction: the number of its event with rows, and its own number there. */
export interface Step {
  readonly event: number;
  readonly index: number;
}

/** Before all records of a transaction. */
export const BEGINNING: Step = { event: 0, index: -1 };

export interface Place {
  /** From here the log is read again. */
  readonly position: LogPosition;
  /** Of the transaction that begins there, this was the last record. */
  readonly step: Step;
  /** Names that transaction, where servers have GTIDs: a replica may have another one there. */
  readonly gtid?: string | undefined;
}

export function offsetOf({ position, step, gtid }: Place): SourcePosition {
  return { ...position, ...step, ...(gtid === undefined ? {} : { gtid }) };
}

export function placeOf(offset: SourcePosition): Place {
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

/** Whether the topic has the record already, when reading goes on from `place`. */
export function isDone(place: Place, transaction: Transaction, step: Step): boolean {
  const isSame =
    place.gtid === undefined || transaction.gtid === undefined
      ? transaction.start.file === place.position.file && transaction.start.position === place.position.position
      : transaction.gtid === place.gtid;
  if (!isSame) return false;
  return step.event < place.step.event || (step.event === place.step.event && step.index <= place.step.index);
}
