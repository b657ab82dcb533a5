/** The retention deadline of a delayed record, before which compaction and pruning must keep it. Pure. */
import { keptUntilMs } from '@barnabas/protocol';
import type { StoredRecord } from '@barnabas/protocol';
import { expiryTime } from '../api/cleanup-time.js';
import type { CleanupTime } from '../api/cleanup-time.js';

export interface Deadline {
  readonly untilMs: number;
  readonly lifetimeMs: number;
}

/** Undefined if the record is not delayed. */
export function deadlineOf(record: StoredRecord): Deadline | undefined {
  const untilMs = keptUntilMs(record);
  return untilMs === -1 ? undefined : { untilMs, lifetimeMs: untilMs - record.timestamp };
}

export function isPending(deadline: Deadline | undefined, time: CleanupTime): boolean {
  return deadline !== undefined && deadline.untilMs > expiryTime(time, deadline.lifetimeMs);
}

export function earlier(one: Deadline | undefined, other: Deadline | undefined): Deadline | undefined {
  return (one?.untilMs ?? Infinity) <= (other?.untilMs ?? Infinity) ? one : other;
}
