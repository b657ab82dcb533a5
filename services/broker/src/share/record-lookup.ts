/**
 * Rereads individual records for redelivery, delayed delivery or dead-lettering. Nearby offsets are fetched in a single
 * read.
 */
import { decompressUnlessClosed } from '@barnabas/protocol/large-batches';
import { FetchSession } from '@barnabas/client/internals';
import type { ClusterRouter, FetchedData, FetchSubscription } from '@barnabas/client/internals';
import { deferred, KEEP_TURN, runSliced } from '@barnabas/common';
import type { Steps } from '@barnabas/common';
import { v1 } from '@barnabas/protocol';
import type { ServerEnvironment } from '@barnabas/rpc';
import { SHARE_FETCH_LIMITS } from './partition-fetch.js';
import { copyOf } from './record-cache.js';
import { decodeBatches, mayDecodeSlowly } from './record-conversion.js';

export interface LookupTarget {
  readonly topic: string;
  readonly topicId: string;
  readonly partition: number;
}

type OnRecord = (record: v1.ConsumedRecord) => void;

/** Offsets at least this far apart are read separately. */
const MAX_OFFSET_GAP = 200;
/** Runs of more offsets than this use full-size fetches. Shorter runs fetch one batch at a time. */
const FULL_FETCH_OFFSETS = 100;
/** Maximum number of concurrent reads. */
const MAX_CONCURRENT_READS = 32;
const WINDOW_BYTES = 16 * 1024 * 1024;
/** Needs no isolation: the group has already read these records once, under its own isolation level. */
const LIMITS = { ...SHARE_FETCH_LIMITS, isolationLevel: v1.IsolationLevel.READ_UNCOMMITTED };

export class RecordLookup {
  readonly #session: FetchSession;
  readonly #waiting = new Set<(error: Error) => void>();
  #closedWith: Error | undefined;

  constructor(private readonly router: ClusterRouter<ServerEnvironment>) {
    this.#session = new FetchSession(router, { ...LIMITS, windowBytes: WINDOW_BYTES });
  }

  /** Returns the records by offset. Missing ones have been deleted from the log. Rejects on a read error or `close`. */
  async find(target: LookupTarget, offsets: readonly number[]): Promise<Map<number, v1.ConsumedRecord>> {
    const found = new Map<number, v1.ConsumedRecord>();
    await this.visit(target, offsets, (record) => found.set(record.offset, copyOf(record)));
    return found;
  }

  /** Like `find`, but passes on each record as it arrives, so that they need not all be in memory. */
  async visit(target: LookupTarget, offsets: readonly number[], onRecord: OnRecord): Promise<void> {
    const sorted = [...offsets].sort((one, other) => one - other);
    const runs: number[][] = [];
    for (const offset of sorted) {
      const run = runs.at(-1);
      if (run !== undefined && offset - (run.at(-1) as number) < MAX_OFFSET_GAP) run.push(offset);
      else runs.push([offset]);
    }
    const readMore = async (): Promise<void> => {
      for (let run = runs.pop(); run !== undefined; run = runs.pop()) {
        await this.#run(target, run, onRecord);
      }
    };
    await Promise.all(Array.from({ length: MAX_CONCURRENT_READS }, readMore));
  }

  close(error: Error): void {
    this.#closedWith = error;
    this.#session.close();
    for (const reject of this.#waiting) reject(error);
  }

  async #run(target: LookupTarget, offsets: readonly number[], onRecord: OnRecord): Promise<void> {
    if (this.#closedWith !== undefined) throw this.#closedWith;
    const from = offsets[0] as number;
    const last = offsets.at(-1) as number;
    const wanted = new Set(offsets);
    const done = deferred<void>();
    this.#waiting.add(done.reject);
    const decompress = decompressUnlessClosed(this.router.environment.timers, () => this.#closedWith !== undefined);
    function* decode({ batches, nextOffset, release }: FetchedData): Steps {
      const { topic, partition } = target;
      try {
        const isSliced = mayDecodeSlowly(batches);
        if (isSliced) yield;
        for (const { records, ready } of decodeBatches(
          { topic, partition, from, until: last + 1 },
          batches,
          decompress,
        )) {
          for (const record of records) if (wanted.delete(record.offset)) onRecord(record);
          if (isSliced) yield ready ?? KEEP_TURN;
        }
      } finally {
        release();
      }
      if (nextOffset > last) done.resolve();
    }
    let isRemoved = false;
    let subscription: FetchSubscription | undefined;
    try {
      subscription = this.#session.subscribe(
        target,
        { offset: from },
        {
          onData: (data) => {
            const decoding = runSliced(this.router.environment.timers, decode(data), done);
            if (decoding instanceof Promise) decoding.catch(done.reject);
          },
          onError: (error) => {
            isRemoved = error.errorName === 'OFFSET_OUT_OF_RANGE';
            if (isRemoved) done.resolve();
            else done.reject(error);
          },
        },
        offsets.length > FULL_FETCH_OFFSETS ? LIMITS : { ...LIMITS, maxBytes: 1 },
      );
      await done.promise;
      // The log start may fall within the run, so try each offset separately.
      if (isRemoved && offsets.length > 1) {
        await Promise.all([...wanted].map((offset) => this.#run(target, [offset], onRecord)));
      }
    } finally {
      this.#waiting.delete(done.reject);
      subscription?.close();
    }
  }
}
