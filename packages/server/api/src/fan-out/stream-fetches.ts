/**
 * The fetches of one client stream. Each partition moves between the stream's own FetchSession and a shared tail.
 *
 *   own      the leader serves this stream                    -> shared, once caught up
 *   shared   a tail serves it                                 -> waiting, own
 *   waiting  the client must first read its buffered data     -> own
 *
 * Invariants:
 *   SFE1  a partition's data is delivered once and in order, across all moves
 *   SFE2  a reader shares only while the fetch stream on which the leader authorized it is open. The leader ends that
 *         stream when the permission is revoked
 *   SFE3  shared data is charged to the stream, and is accepted only while the stream holds less than its window
 *   SFE4  a tail never waits for a reader
 */
import { FetchSession } from '@barnabas/client/internals';
import type {
  ClusterRouter,
  FetchedData,
  FetchLimits,
  FetchPosition,
  FetchSessionOptions,
  FetchSubscription,
  PartitionToRead,
} from '@barnabas/client/internals';
import { InvariantError } from '@barnabas/common';
import { readBatchHeader, toBarnabasError, v1 } from '@barnabas/protocol';
import type { BarnabasError } from '@barnabas/protocol';
import type { StreamMemory } from '@barnabas/rpc';
import type { Candidate, FanOut, Registration } from './fan-out.js';
import { DATA_OVERHEAD_BYTES } from './shared-tail.js';
import type { SharedTail, TailChunk, TailReader } from './shared-tail.js';
import type { SharedWork } from './shared-work.js';

export interface StreamFetchListener {
  /** `work` is present if other streams get the same batches at the same position. */
  onData(data: FetchedData, work?: SharedWork): void;
  onError(error: BarnabasError): void;
}

export type StreamFetch = Pick<FetchSubscription, 'close'>;

type StreamFetchOptions = FetchSessionOptions & { readonly memory: StreamMemory };

export class StreamFetches {
  readonly #state: StreamState;

  /** Without `fanOut`, nothing is shared. */
  constructor(router: ClusterRouter, fanOut: FanOut | undefined, options: StreamFetchOptions) {
    this.#state = new StreamState(new FetchSession(router, options), fanOut, options);
  }

  /** Bytes delivered and not released. */
  get unreleasedBytes(): number {
    return this.#state.heldBytes;
  }

  subscribe(
    partition: PartitionToRead,
    position: FetchPosition,
    listener: StreamFetchListener,
    limits: FetchLimits = this.#state.options,
  ): StreamFetch {
    return new Reader(this.#state, partition, position, listener, limits);
  }

  close(): void {
    this.#state.session.close();
    for (const reader of [...this.#state.readers]) reader.close();
  }
}

/** The state that a stream's readers have in common. */
class StreamState {
  readonly readers = new Set<Reader>();
  readonly waiting = new Set<Reader>();
  #sharedBytes = 0;

  constructor(
    readonly session: FetchSession,
    readonly fanOut: FanOut | undefined,
    readonly options: StreamFetchOptions,
  ) {}

  get heldBytes(): number {
    return this.#sharedBytes + this.session.unreleasedBytes;
  }

  /** Well below the limit of `tryHold`, so that a slow client does not join and leave with every message. */
  get keepsUp(): boolean {
    return this.waiting.size === 0 && this.heldBytes <= this.options.windowBytes / 4;
  }

  /** Returns the function that releases the bytes, or undefined if they do not fit. */
  tryHold(bytes: number): (() => void) | undefined {
    const { windowBytes, memory } = this.options;
    // While a partition waits, the others must not refill the buffer, or it could wait forever.
    if (this.waiting.size > 0 || this.heldBytes >= windowBytes) return undefined;
    if (!memory.tryHold(bytes + DATA_OVERHEAD_BYTES)) return undefined;
    this.#sharedBytes += bytes;
    let isReleased = false;
    return () => {
      if (isReleased) return;
      isReleased = true;
      this.#sharedBytes -= bytes;
      memory.release(bytes + DATA_OVERHEAD_BYTES);
      this.resumeWaiting();
    };
  }

  resumeWaiting(): void {
    if (this.waiting.size === 0 || this.#sharedBytes > this.options.windowBytes / 2) return;
    for (const reader of this.waiting) reader.fetch();
    this.waiting.clear();
  }
}

class Reader implements Candidate, TailReader {
  offset: number;
  leaderEpoch = -1;
  #lastEpoch: number;
  #isAtEnd = false;
  #own: FetchSubscription | undefined;
  #tail: SharedTail | undefined;
  #unpark: (() => void) | undefined;
  readonly #registration: Registration | undefined;

  constructor(
    readonly stream: StreamState,
    private readonly partition: PartitionToRead,
    { offset, lastEpoch = -1 }: FetchPosition,
    private readonly listener: StreamFetchListener,
    private readonly limits: FetchLimits,
  ) {
    const { topicId } = partition;
    this.offset = offset;
    this.#lastEpoch = lastEpoch;
    this.#registration = topicId ? stream.fanOut?.register(this, { ...partition, topicId }, limits) : undefined;
    stream.readers.add(this);
    this.fetch();
  }

  get isCaughtUp(): boolean {
    return this.#isAtEnd && this.#own !== undefined && this.stream.keepsUp;
  }

  fetch(): void {
    this.#isAtEnd = false;
    this.#own = this.stream.session.subscribe(
      this.partition,
      { offset: this.offset, lastEpoch: this.#lastEpoch },
      { onData: (data) => this.#onOwnData(data), onError: (error) => this.#fail(error) },
      this.limits,
    );
  }

  join(tail: SharedTail): void {
    const parked = this.#own?.park?.(() => this.fallBack());
    if (parked === undefined) return;
    this.#own = undefined;
    this.#lastEpoch = parked.lastEpoch;
    this.#unpark = parked.close;
    this.#tail = tail;
    tail.join(this);
  }

  deliver(tail: SharedTail, chunk: TailChunk): void {
    const { nextOffset, highWatermark, logStartOffset, lastStableOffset, leaderEpoch, compacted } = chunk.state;
    if (tail !== this.#tail || nextOffset <= this.offset) return;
    try {
      const isAligned = this.offset === chunk.from;
      const batches = isAligned ? chunk.batches : batchesFrom(chunk.batches, this.offset);
      const release = this.stream.tryHold(batches.length);
      if (release === undefined) {
        this.fallBack();
        return;
      }
      this.offset = nextOffset;
      if (batches.length > 0) this.#lastEpoch = chunk.work.lastEpoch;
      const data = {
        batches,
        nextOffset,
        highWatermark,
        logStartOffset,
        lastStableOffset,
        leaderEpoch,
        compacted,
        release,
      };
      this.listener.onData(data, isAligned ? chunk.work : undefined);
    } catch (error) {
      // One stream's failure must not end the round for the others.
      if (error instanceof InvariantError) this.stream.fanOut?.onFault(error);
      this.#fail(toBarnabasError(error));
    }
  }

  fallBack(): void {
    this.#leaveTail();
    this.stream.waiting.add(this);
    this.stream.resumeWaiting();
  }

  close(): void {
    if (!this.stream.readers.delete(this)) return;
    this.stream.waiting.delete(this);
    this.#own?.close();
    this.#own = undefined;
    this.#leaveTail();
    this.#registration?.close();
  }

  #leaveTail(): void {
    this.#tail?.remove(this);
    this.#unpark?.();
    this.#tail = undefined;
    this.#unpark = undefined;
  }

  #onOwnData(data: FetchedData): void {
    const isCommitted = this.limits.isolationLevel === v1.IsolationLevel.READ_COMMITTED;
    this.offset = data.nextOffset;
    this.leaderEpoch = data.leaderEpoch;
    this.#isAtEnd = data.nextOffset >= (isCommitted ? data.lastStableOffset : data.highWatermark);
    this.listener.onData(data);
    if (this.isCaughtUp) this.#registration?.offer();
  }

  #fail(error: BarnabasError): void {
    this.close();
    this.listener.onError(error);
  }
}

/** Skips the batches that a reader had fetched itself before it joined. */
function batchesFrom(batches: Buffer, offset: number): Buffer {
  let at = 0;
  while (at < batches.length) {
    const { lastOffset, sizeInBytes } = readBatchHeader(batches, at);
    if (lastOffset >= offset) break;
    at += sizeInBytes;
  }
  return batches.subarray(at);
}
