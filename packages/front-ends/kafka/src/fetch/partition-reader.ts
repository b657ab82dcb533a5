/** Prefetches one partition for a Kafka client's Fetch requests, over a stream that pushes batches. */
import { BarnabasError, errorFromProto, readBatchHeader, toBarnabasError, v1 } from '@barnabas/protocol';
import type { Channel, MessageStream } from '@barnabas/rpc';
import type { AskedPartition } from './fetch-sessions.js';

interface ReaderTerms extends Omit<AskedPartition, 'key' | 'maxBytes'> {
  /** The leader's epoch must match the one that the client knows. */
  readonly checksEpoch: boolean;
  readonly isCommitted: boolean;
  readonly windowBytes: number;
  /** If empty, the client is never redirected to another replica. */
  readonly rack: string;
}

interface ReaderPorts {
  readonly channel: Channel;
  /** The number of open readers, over all connections. */
  readonly open: { count: number };
  readonly onNews: () => void;
}

/** Consecutive batches, and the offset after them. */
interface Batches {
  readonly batches: Buffer;
  readonly nextOffset: number;
}

export class PartitionReader {
  /** The next offset that the client will ask for. */
  #position: number;
  readonly #isCommitted: boolean;
  readonly #leaderEpoch: number;
  readonly #messages: Batches[] = [];
  readonly #stream: MessageStream<v1.FetchResponse, v1.FetchRequest>;
  /** Credit is returned in portions of this size, not with every response. */
  readonly #grantBytes: number;
  #takenBytes = 0;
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

  constructor(
    { isCommitted, windowBytes, checksEpoch, ...place }: ReaderTerms,
    { channel, open, onNews }: ReaderPorts,
  ) {
    this.#position = place.offset;
    this.#isCommitted = isCommitted;
    this.#leaderEpoch = place.leaderEpoch;
    this.#grantBytes = windowBytes / 4;
    open.count += 1;
    this.#stream = channel.client(v1.LogServiceDefinition).fetch();
    this.#stream.handle({
      onMessage: (message) => {
        this.#received(message);
        onNews();
      },
      onClose: (error) => {
        open.count -= 1;
        if (!this.hasEnded) this.#end(toBarnabasError(error ?? gone()));
        onNews();
      },
    });
    const isolationLevel = isCommitted ? v1.IsolationLevel.READ_COMMITTED : v1.IsolationLevel.READ_UNCOMMITTED;
    const subscribe = v1.FetchSubscribe.create({
      ...place,
      subscriptionId: 1,
      isolationLevel,
      leaderEpoch: checksEpoch ? place.leaderEpoch : -1,
      maxBytes: windowBytes / 2,
    });
    this.#stream.write({ request: { $case: 'subscribe', subscribe } });
    this.#grant(windowBytes);
  }

  /** Whether the client's fetch position matches this reader's. */
  goesOn({ offset, leaderEpoch }: Pick<AskedPartition, 'offset' | 'leaderEpoch'>, isCommitted: boolean): boolean {
    return this.#position === offset && this.#isCommitted === isCommitted && this.#leaderEpoch >= leaderEpoch;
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
    this.#takenBytes += size;
    if (this.#takenBytes >= this.#grantBytes && !this.hasEnded) {
      this.#grant(this.#takenBytes);
      this.#takenBytes = 0;
    }
    return { pieces, size };
  }

  close(): void {
    if (!this.hasEnded) this.#end(gone());
    this.#stream.cancel();
  }

  #received(message: v1.FetchResponse): void {
    this.highWatermark = message.highWatermark;
    this.lastStableOffset = message.lastStableOffset;
    this.logStartOffset = message.logStartOffset;
    const { batches, nextOffset } = message;
    if (batches.length > 0) this.#messages.push({ batches, nextOffset });
    this.bytes += batches.length;
    const end = this.#isCommitted ? message.lastStableOffset : message.highWatermark;
    if (batches.length > 0 || nextOffset >= end) this.isOpening = false;
    if (!message.ended) return;
    this.diverging = message.diverging;
    this.preferredReplica = message.preferredReadReplica;
    this.#end(message.error === undefined ? gone() : errorFromProto(message.error));
  }

  #end(error: BarnabasError): void {
    this.isOpening = false;
    this.hasEnded = true;
    this.error = error;
  }

  #grant(bytes: number): void {
    this.#stream.write({ request: { $case: 'credit', credit: { bytes } } });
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
