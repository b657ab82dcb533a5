/**
 * One fetch at the end of a partition, its readers, and the data that waits for the next delivery round.
 *
 * Invariants:
 *   STA1  a reader joins at or after the start of the undelivered data, so it misses nothing
 *   STA2  all data, and every reader's position, come from one leader epoch. After an election or an error the readers
 *         return to their own fetches, where the leader validates each position and reports errors
 */
import type { FetchedData, FetchSubscription } from '@barnabas/client/internals';
import type { MemoryHolder } from '@barnabas/common';
import { lastLeaderEpoch } from '@barnabas/protocol';
import { SharedWork } from './shared-work.js';

/** The objects that accompany fetched data. */
export const DATA_OVERHEAD_BYTES = 768;
/** Fetched messages are merged up to this size, so that readers have less work per batch. */
const MERGE_BYTES = 128 * 1024;

/** Consecutive batches for all readers of a tail. */
export interface TailChunk {
  /** The offset at which the previous chunk ended. */
  readonly from: number;
  readonly batches: Buffer;
  /** The partition's offsets as of the last batch. */
  readonly state: Omit<FetchedData, 'batches' | 'release'>;
  readonly work: SharedWork;
  release(): void;
}

export interface TailReader {
  /** Identifies the client's stream, which gets all of its partitions together. */
  readonly stream: object;
  deliver(tail: SharedTail, chunk: TailChunk): void;
  /** Removes the reader from the tail, and continues on its own fetch. */
  fallBack(): void;
}

export class SharedTail {
  readonly readers = new Set<TailReader>();
  source: FetchSubscription | undefined;
  #pending: FetchedData[] = [];

  constructor(
    private position: number,
    readonly leaderEpoch: number,
    private readonly maxBytes: number,
    private readonly memory: MemoryHolder,
  ) {}

  accepts(offset: number, leaderEpoch: number): boolean {
    return offset >= this.position && leaderEpoch === this.leaderEpoch;
  }

  /** Returns false if the data only repeats the position. */
  add(data: FetchedData): boolean {
    if (data.batches.length === 0 && data.nextOffset <= this.position) return false;
    this.memory.charge(costOf(data));
    this.#pending.push(data);
    return true;
  }

  /** Takes the undelivered data. The caller must release each chunk. */
  take(): TailChunk[] {
    const pending = this.#pending;
    const chunks: TailChunk[] = [];
    const maxBytes = Math.min(MERGE_BYTES, this.maxBytes);
    this.#pending = [];
    let start = 0;
    let bytes = 0;
    pending.forEach((data, index) => {
      bytes += data.batches.length;
      if (bytes + (pending[index + 1]?.batches.length ?? Infinity) <= maxBytes) return;
      chunks.push(this.#merge(pending.slice(start, index + 1), data, bytes));
      start = index + 1;
      bytes = 0;
    });
    return chunks;
  }

  join(reader: TailReader): void {
    this.readers.add(reader);
    this.#reportReaders();
  }

  /** The fetch ends with its last reader. */
  remove(reader: TailReader): void {
    if (!this.readers.delete(reader)) return;
    if (this.readers.size > 0) return this.#reportReaders();
    this.source?.close();
    this.#release(this.#pending.splice(0));
  }

  dissolve(): void {
    for (const reader of [...this.readers]) reader.fallBack();
  }

  /** Deferred, so that readers that join or leave together cause one message. */
  #reportReaders(): void {
    queueMicrotask(() => this.source?.setReaders?.(this.readers.size));
  }

  #merge(parts: readonly FetchedData[], last: FetchedData, bytes: number): TailChunk {
    let { batches } = last;
    // A view would let a slow reader keep other partitions' data alive without being charged for it.
    if (parts.length > 1 || batches.buffer.byteLength > 2 * bytes) {
      batches = Buffer.allocUnsafeSlow(bytes);
      let at = 0;
      for (const part of parts) at += part.batches.copy(batches, at);
    }
    const from = this.position;
    const work = new SharedWork(bytes > 0 ? lastLeaderEpoch(batches) : -1, this.memory);
    const release = (): void => {
      work.close();
      this.#release(parts);
    };
    this.position = last.nextOffset;
    return { from, batches, state: last, work, release };
  }

  #release(parts: readonly FetchedData[]): void {
    for (const data of parts) {
      this.memory.release(costOf(data));
      data.release();
    }
  }
}

const costOf = ({ batches }: FetchedData): number => batches.length + DATA_OVERHEAD_BYTES;
