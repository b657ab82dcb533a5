/**
 * Prefetches one partition for a Kafka client's Fetch requests. A reader starts on the connection's shared stream
 * (fetch-streams.ts). Once half of its window is full, it continues on a dedicated stream, whose credit is the free part
 * of the window. It returns to the shared stream after the client has caught up.
 *
 * Invariants:
 *   KPR1  batches are buffered once each and in order: a new subscription starts where the last buffered message ended
 *   KPR2  the buffer exceeds the window by at most one message
 *   KPR3  no batch without records is returned, except one for a gap at the end of the log (fetch.md, section 8)
 */
import type { Clock, ReadAheadMemory } from '@barnabas/common';
import {
  BATCH_HEADER_BYTES,
  BarnabasError,
  errorFromProto,
  gapBatches,
  lastLeaderEpoch,
  readBatchHeader,
  toBarnabasError,
  v1,
  withoutGaps,
} from '@barnabas/protocol';
import type { RequestedPartition } from './fetch-sessions.js';
import { MAX_SHARED_MESSAGE_BYTES } from './fetch-streams.js';
import type { FetchStream, FetchStreams, Subscriber } from './fetch-streams.js';

interface ReaderTerms extends Omit<RequestedPartition, 'key' | 'maxBytes'> {
  /** The leader's epoch must match the one that the client knows. */
  readonly checksEpoch: boolean;
  readonly isCommitted: boolean;
  /** The client can handle a batch without records. */
  readonly acceptsEmptyBatch?: boolean;
  readonly windowBytes: number;
  /** If empty, the client is never redirected to another replica. */
  readonly rack: string;
}

interface ReaderPorts {
  readonly streams: FetchStreams;
  readonly clock: Clock;
  /** The number of open readers, over all connections. */
  readonly open: { count: number };
  readonly readAhead?: ReadAheadMemory | undefined;
  readonly onChange: () => void;
}

/** Batches in order, and the offset after them. */
interface Batches {
  readonly batches: Buffer;
  readonly nextOffset: number;
}

/** The heap memory of a buffered message. */
const MESSAGE_OVERHEAD_BYTES = 200;
/**
 * A gap before an open transaction is withheld for this long, because a marker usually follows soon. librdkafka reports an
 * error after ten responses with only an empty batch.
 */
const OPEN_TRANSACTION_WAIT_MS = 5_000;

export class PartitionReader implements Subscriber {
  readonly #terms: ReaderTerms;
  readonly #ports: ReaderPorts;
  /** The next offset that the client will ask for. */
  #position: number;
  /** The offset after the last message, and the leader epoch of the last batch. */
  #nextOffset: number;
  #lastFetchedEpoch: number;
  readonly #messages: Batches[] = [];
  /** Undefined once the reader has ended. */
  #stream: FetchStream | undefined;
  #subscriptionId = 0;
  /** The reader has unsubscribed from the shared stream, and is waiting for the messages in flight. */
  #isLeaving = false;
  /** Half of the window has been full since the last call of `shareIfCaughtUp`. */
  #hasFallenBehind = false;
  #chargedBytes = 0;
  /** The last message reached the end of the readable log. */
  #isAtEnd = false;
  /** The end of the last gap that the client was sent. */
  #reportedGapEnd = -1;
  /** The time from which a final gap is sent. */
  #gapDueMs = -Infinity;
  bytes = 0;
  /** The reader is still waiting for the partition's state, or for the first of its existing records. */
  isOpening = true;
  /** No data will follow what is buffered. */
  hasEnded = false;
  error: BarnabasError | undefined;
  /** The point at which the log diverges from the records that the client has read. */
  diverging: v1.DivergingLog | undefined;
  /** A replica that is nearer to the client. */
  preferredReplica: number | undefined;
  highWatermark = -1;
  lastStableOffset = -1;
  logStartOffset = -1;

  constructor(terms: ReaderTerms, ports: ReaderPorts) {
    this.#terms = terms;
    this.#ports = ports;
    this.#position = terms.offset;
    this.#nextOffset = terms.offset;
    this.#lastFetchedEpoch = terms.lastFetchedEpoch;
    this.#subscribe(ports.streams.shared() ?? ports.streams.dedicated());
    ports.open.count += 1;
  }

  /** Whether the client's fetch position matches this reader's, or only a gap is between them. */
  isAt({ offset, leaderEpoch }: Pick<RequestedPartition, 'offset' | 'leaderEpoch'>, isCommitted: boolean): boolean {
    const terms = this.#terms;
    if (terms.isCommitted !== isCommitted || (leaderEpoch >= 0 && terms.leaderEpoch !== leaderEpoch)) return false;
    if (offset <= this.#position) return offset === this.#position;
    if (this.hasEnded) return false;
    const next = this.#messages[0];
    return offset <= (next === undefined ? this.#nextOffset : readBatchHeader(next.batches).baseOffset);
  }

  /** The client fetches from an offset that `isAt` has accepted. */
  confirm(offset: number): void {
    this.#position = offset;
  }

  /** Whether only a gap remains before the end of the log, which the client needs a batch to cross. */
  get hasFinalGap(): boolean {
    if (this.bytes > 0 || this.#position >= this.#nextOffset) return false;
    return this.#isAtEnd && !this.hasEnded && this.#terms.acceptsEmptyBatch === true;
  }

  /** A gap ends a request's wait only once, because kafkajs stays before it and would poll without a pause. */
  get hasUnreportedGap(): boolean {
    return this.#isGapDue && this.#reportedGapEnd < this.#nextOffset;
  }

  /**
   * Returns whole batches, in pieces. With `isFirst`, as for the first partition of a response, at least one batch is
   * returned regardless of its size.
   */
  take(maxBytes: number, isFirst: boolean): { readonly pieces: readonly Buffer[]; readonly size: number } {
    const pieces: Buffer[] = [];
    let size = 0;
    for (let next = this.#messages[0]; next !== undefined; next = this.#messages[0]) {
      const [first, rest] = divided(next, maxBytes - size, isFirst && pieces.length === 0);
      if (first === undefined) break;
      if (rest === undefined) this.#messages.shift();
      else this.#messages[0] = rest;
      pieces.push(first.batches);
      size += first.batches.length;
      this.#position = first.nextOffset;
      if (rest !== undefined) break;
    }
    this.bytes -= size;
    this.#charge();
    this.#topUp();
    if (this.#isGapDue && (size + BATCH_HEADER_BYTES <= maxBytes || (isFirst && size === 0))) {
      pieces.push(...gapBatches(this.#nextOffset - 1, this.#nextOffset, this.#lastFetchedEpoch));
      size += BATCH_HEADER_BYTES;
      this.#reportedGapEnd = this.#nextOffset;
    }
    return { pieces, size };
  }

  /** Call periodically. Returns to the shared stream if the client has kept up since the previous call. */
  shareIfCaughtUp(): void {
    const hasKeptUp = !this.#hasFallenBehind;
    this.#hasFallenBehind = this.#isHalfFull;
    if (!hasKeptUp || this.#stream?.isShared !== false) return;
    this.#move(() => this.#ports.streams.shared());
  }

  close(): void {
    if (!this.hasEnded) this.#end(gone());
    this.#messages.length = 0;
    this.bytes = 0;
    this.#charge();
  }

  onMessage(message: v1.FetchResponse): void {
    const { ended, error, preferredReadReplica } = message;
    // Without a reason, `ended` confirms the unsubscription and carries no offsets.
    if (ended && this.#isLeaving && error === undefined && preferredReadReplica === undefined) this.#moveToDedicated();
    else this.#receive(message);
    this.#ports.onChange();
  }

  onClosed(error: BarnabasError | undefined): void {
    if (this.#stream?.isShared === true) this.#moveToDedicated();
    else this.#end(error ?? gone());
    this.#ports.onChange();
  }

  get #isGapDue(): boolean {
    return this.hasFinalGap && this.#ports.clock.monotonic() >= this.#gapDueMs;
  }

  get #isHalfFull(): boolean {
    return this.bytes >= this.#terms.windowBytes / 2;
  }

  #topUp(): void {
    if (this.#stream?.isShared === false) this.#stream.topUp(this.#terms.windowBytes, this.bytes);
  }

  #charge(): void {
    const bytes = this.bytes + this.#messages.length * MESSAGE_OVERHEAD_BYTES;
    this.#ports.readAhead?.add(bytes - this.#chargedBytes);
    this.#chargedBytes = bytes;
  }

  #receive(message: v1.FetchResponse): void {
    this.highWatermark = message.highWatermark;
    this.lastStableOffset = message.lastStableOffset;
    this.logStartOffset = message.logStartOffset;
    const { batches, nextOffset } = message;
    this.#nextOffset = nextOffset;
    if (batches.length > 0) this.#lastFetchedEpoch = lastLeaderEpoch(batches);
    const kept = withoutGaps(batches, nextOffset);
    if (kept !== undefined) {
      this.#messages.push(kept);
      this.bytes += kept.batches.length;
      this.#charge();
    }
    const end = this.#terms.isCommitted ? message.lastStableOffset : message.highWatermark;
    this.#isAtEnd = nextOffset >= end;
    this.#gapDueMs = end < message.highWatermark ? this.#ports.clock.monotonic() + OPEN_TRANSACTION_WAIT_MS : -Infinity;
    if (kept !== undefined || this.#isAtEnd) this.isOpening = false;
    if (message.ended) {
      this.diverging = message.diverging;
      this.preferredReplica = message.preferredReadReplica;
      this.#end(message.error === undefined ? gone() : errorFromProto(message.error));
    } else if (this.#isHalfFull) this.#fallBehind();
    // Gaps use credit, but are not buffered.
    else if ((kept?.batches.length ?? 0) < batches.length) this.#topUp();
  }

  /** Messages in flight are accepted while they fit, because they have been read and charged to the client's quota. */
  #fallBehind(): void {
    this.#hasFallenBehind = true;
    if (this.#stream?.isShared !== true) return;
    if (this.bytes >= this.#terms.windowBytes) this.#moveToDedicated();
    else if (!this.#isLeaving) {
      this.#isLeaving = true;
      this.#stream.unsubscribe(this.#subscriptionId);
    }
  }

  #moveToDedicated(): void {
    this.#move(() => this.#ports.streams.dedicated());
  }

  /** Continues on the stream that `open` returns, if any. */
  #move(open: () => FetchStream | undefined): void {
    try {
      const stream = open();
      if (stream !== undefined) this.#subscribe(stream);
    } catch (error) {
      this.#end(toBarnabasError(error));
      this.#ports.onChange();
    }
  }

  #subscribe(stream: FetchStream): void {
    const { topic, topicId, partition, rack, leaderEpoch, checksEpoch, isCommitted, windowBytes } = this.#terms;
    this.#stream?.release(this.#subscriptionId);
    this.#stream = stream;
    this.#isLeaving = false;
    const request = {
      topic,
      topicId,
      partition,
      rack,
      acceptsFollower: true,
      offset: this.#nextOffset,
      lastFetchedEpoch: this.#lastFetchedEpoch,
      leaderEpoch: checksEpoch ? leaderEpoch : -1,
      isolationLevel: isCommitted ? v1.IsolationLevel.READ_COMMITTED : v1.IsolationLevel.READ_UNCOMMITTED,
      maxBytes: Math.min(Math.floor(windowBytes / 2), stream.isShared ? MAX_SHARED_MESSAGE_BYTES : Infinity),
    };
    this.#subscriptionId = stream.subscribe(request, this);
    if (!stream.isShared) stream.topUp(windowBytes, this.bytes);
  }

  #end(error: BarnabasError): void {
    this.#stream?.release(this.#subscriptionId);
    this.#stream = undefined;
    this.#ports.open.count -= 1;
    this.isOpening = false;
    this.hasEnded = true;
    this.error = error;
  }
}

/** Splits the batches into those that fit and the rest. With `isFirst`, one is taken regardless of its size. */
function divided(
  whole: Batches,
  maxBytes: number,
  isFirst: boolean,
): readonly [Batches | undefined, Batches | undefined] {
  const { batches, nextOffset } = whole;
  if (batches.length <= maxBytes) return [whole, undefined];
  let [at, behind] = [0, 0];
  while (at < batches.length) {
    const { sizeInBytes, baseOffset, lastOffsetDelta } = readBatchHeader(batches, at);
    if (at + sizeInBytes > maxBytes && !(isFirst && at === 0)) break;
    at += sizeInBytes;
    behind = baseOffset + lastOffsetDelta + 1;
  }
  if (at === 0) return [undefined, whole];
  if (at === batches.length) return [whole, undefined];
  return [
    { batches: batches.subarray(0, at), nextOffset: behind },
    { batches: batches.subarray(at), nextOffset },
  ];
}

function gone(): BarnabasError {
  return new BarnabasError(
    'NOT_LEADER_OR_FOLLOWER',
    'The fetch stream for this partition has closed. Retry the request.',
  );
}
