/**
 * Fills a shard with what its partition holds: every record up to the log end, committed or not (SH1 of
 * coordinator-shard.ts). Only this broker appends to the partition meanwhile, since it leads it, so the log
 * end stands still.
 *
 * Reads a piece at a time, and gives the event loop to others between pieces: a log of a million records
 * takes seconds.
 */
import { deferred } from '@barnabas/common';
import type { Clock, Timers } from '@barnabas/common';
import type { CoordinatorShard, Now, RecordCodec } from './core/coordinator-shard.js';
import type { CoordinatorLog } from './coordinator-log.js';
import { decodeDecisions } from './record-batches.js';

export interface LoadOptions<R> {
  readonly log: CoordinatorLog;
  readonly codec: RecordCodec<R>;
  readonly clock: Clock;
  readonly timers: Timers;
  /** The shard is not wanted any more: loading ends. */
  readonly isOver: () => boolean;
}

const READ_BYTES = 256 * 1024;
/** Records between two looks at the clock, and how long may pass before others go on. */
const RECORDS_PER_LOOK = 64;
const SLICE_MS = 10;

/** False when it was cut short. Rejects with what reading says, and with CORRUPT_MESSAGE for an unknown record. */
export async function loadShard<R>(shard: CoordinatorShard<R>, options: LoadOptions<R>): Promise<boolean> {
  const { log, isOver } = options;
  const { logEndOffset: maxOffset } = log;
  for (let offset = log.logStartOffset; offset < maxOffset; ) {
    const { batches, nextOffset } = await log.read({ offset, maxOffset, maxBytes: READ_BYTES, minOneBatch: true });
    if (nextOffset <= offset) break;
    offset = nextOffset;
    if (!(await replay(shard, batches, options))) return false;
  }
  if (isOver()) return false;
  shard.loaded(nowOf(options.clock));
  return true;
}

/** False when it was cut short. */
async function replay<R>(
  shard: CoordinatorShard<R>,
  batches: readonly Buffer[],
  options: LoadOptions<R>,
): Promise<boolean> {
  const { clock, timers, isOver, codec } = options;
  const now = nowOf(clock);
  let startedAt = now.monotonicMs;
  let records = 0;
  for (const record of decodeDecisions(batches, codec)) {
    shard.replay(record, now);
    records += 1;
    if (records % RECORDS_PER_LOOK !== 0 || clock.monotonic() - startedAt < SLICE_MS) continue;
    await othersGoOn(timers);
    if (isOver()) return false;
    startedAt = clock.monotonic();
  }
  await othersGoOn(timers);
  return !isOver();
}

function othersGoOn(timers: Timers): Promise<void> {
  const { promise, resolve } = deferred<void>();
  timers.after(0, resolve);
  return promise;
}

export function nowOf(clock: Clock): Now {
  return { monotonicMs: clock.monotonic(), wallMs: clock.now() };
}
