/**
 * Loads a shard by replaying its partition up to the log end, including uncommitted records (SH1 in
 * coordinator-shard.ts). The log end does not move meanwhile, because this broker is the leader and the only writer.
 *
 * The log is read in chunks, yielding to the event loop in between, since a million records take seconds to load.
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
  /** Returns true once the shard is no longer needed, which cancels loading. */
  readonly isCancelled: () => boolean;
}

const READ_BYTES = 256 * 1024;
/** The clock is checked every RECORDS_PER_CLOCK_CHECK records, and the loader yields after SLICE_MS. */
const RECORDS_PER_CLOCK_CHECK = 64;
const SLICE_MS = 10;

/** Returns false if cancelled. Rejects on a read error, or with CORRUPT_MESSAGE for an unknown record. */
export async function loadShard<R>(shard: CoordinatorShard<R>, options: LoadOptions<R>): Promise<boolean> {
  const { log, isCancelled } = options;
  const { logEndOffset: maxOffset } = log;
  for (let offset = log.logStartOffset; offset < maxOffset; ) {
    const { batches, nextOffset } = await log.read({ offset, maxOffset, maxBytes: READ_BYTES, minOneBatch: true });
    if (nextOffset <= offset) break;
    offset = nextOffset;
    if (!(await replay(shard, batches, options))) return false;
  }
  if (isCancelled()) return false;
  shard.loaded(nowOf(options.clock));
  return true;
}

/** Returns false if cancelled. */
async function replay<R>(
  shard: CoordinatorShard<R>,
  batches: readonly Buffer[],
  options: LoadOptions<R>,
): Promise<boolean> {
  const { clock, timers, isCancelled, codec } = options;
  const now = nowOf(clock);
  let startedAt = now.monotonicMs;
  let records = 0;
  for (const record of decodeDecisions(batches, codec)) {
    shard.replay(record, now);
    records += 1;
    if (records % RECORDS_PER_CLOCK_CHECK !== 0 || clock.monotonic() - startedAt < SLICE_MS) continue;
    await yieldToEventLoop(timers);
    if (isCancelled()) return false;
    startedAt = clock.monotonic();
  }
  await yieldToEventLoop(timers);
  return !isCancelled();
}

function yieldToEventLoop(timers: Timers): Promise<void> {
  const { promise, resolve } = deferred<void>();
  timers.after(0, resolve);
  return promise;
}

export function nowOf(clock: Clock): Now {
  return { monotonicMs: clock.monotonic(), wallMs: clock.now(), expiry: clock };
}
