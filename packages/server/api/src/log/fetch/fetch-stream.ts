/**
 * LogService/Fetch: multiplexes subscriptions with client-chosen ids, and the client's credit, over one stream.
 *
 * A subscription's errors are reported in its `ended` message. INVALID_REQUEST and OFFSET_OUT_OF_RANGE originate here,
 * and the others in the node's read path. The whole stream fails with INVALID_REQUEST (a duplicate id, too many
 * subscriptions, an empty message) or BROKER_NOT_AVAILABLE (the node is shutting down).
 *
 * The server stops reading from a client that does not read, so such a client cannot make it buffer more.
 * Protocol: docs/protocols/fetch.md.
 */
import { TurnBuffer } from '@barnabas/common';
import { BarnabasError, errorFromProto, errorToProto } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import type { Caller, MessageStream, StreamMemory } from '@barnabas/rpc';
import { FilteredReads } from './filtered-reads.js';
import type { LogReads, PartitionRead, PartitionReads } from './port.js';

type Stream = MessageStream<v1.FetchRequest, v1.FetchResponse>;

interface Subscription {
  readonly topic: string;
  /** Undefined while it is being opened. */
  read: PartitionRead | undefined;
}

export class FetchStream {
  readonly #stream: Stream;
  readonly #log: LogReads;
  readonly #reads: PartitionReads;
  readonly #subscriptions = new Map<number, Subscription>();
  /** Set once the client accepts several responses in one message. */
  #bundle: TurnBuffer<v1.FetchResponse> | undefined;
  #isFull = false;
  /** The client has half-closed the stream. */
  #isHalfClosed = false;
  #isOver = false;

  constructor(stream: Stream, log: LogReads, onClose: () => void, caller: Caller | undefined, memory: StreamMemory) {
    this.#stream = stream;
    this.#log = log;
    this.#reads = new FilteredReads(log, (message, release) => this.#send(message, release), caller, memory);
    stream.handle({
      onMessage: (message) => this.#guarded(() => this.#receive(message)),
      onDrain: () => {
        this.#isFull = false;
        stream.resume();
        this.#reads.drained();
      },
      onEnd: () => {
        this.#isHalfClosed = true;
        this.#endIfExhausted();
      },
      onClose: () => {
        this.#close();
        onClose();
      },
    });
  }

  /** Called on node shutdown. The client resumes on another node from its current offsets. */
  stop(error: BarnabasError): void {
    if (this.#isOver) return;
    this.#close();
    this.#stream.end(error);
  }

  #receive({ request }: v1.FetchRequest): void {
    switch (request?.$case) {
      case 'subscribe':
        return this.#subscribe(request.subscribe);
      case 'unsubscribe':
        return this.#unsubscribe(request.unsubscribe.subscriptionId);
      case 'credit':
        if (request.credit.acceptsMore === true) {
          this.#bundle ??= new TurnBuffer(this.#log.timers, (responses) => this.#write(bundled(responses)));
        }
        if (request.credit.readers !== undefined) {
          const { subscriptionId, count } = request.credit.readers;
          this.#subscriptions.get(subscriptionId)?.read?.setReaders?.(count);
        }
        return this.#reads.grant(request.credit.bytes);
      case undefined:
        throw invalid('A fetch stream message must subscribe, unsubscribe or grant credit');
    }
  }

  /** Throws INVALID_REQUEST for a protocol violation. Any other error ends only the subscription. */
  #subscribe(request: v1.FetchSubscribe): void {
    const { subscriptionId: id, topic } = request;
    const { maxSubscriptions } = this.#log.limits;
    if (this.#subscriptions.has(id))
      throw invalid(`Subscription id ${id} is already in use on this stream. Choose another id.`);
    if (this.#subscriptions.size >= maxSubscriptions) {
      throw invalid(`A fetch stream can have at most ${maxSubscriptions} subscriptions`);
    }
    const subscription: Subscription = { topic, read: undefined };
    this.#subscriptions.set(id, subscription);
    try {
      checkRange(request);
      subscription.read = this.#reads.read(request);
    } catch (error) {
      if (!(error instanceof BarnabasError)) throw error;
      this.#send(endedMessage(id, { error: errorToProto(error) }));
    }
  }

  /** Ignores a subscription that has already ended, since the client has been notified. */
  #unsubscribe(id: number): void {
    const subscription = this.#subscriptions.get(id);
    if (subscription === undefined) return;
    subscription.read?.close();
    this.#send(endedMessage(id, {}));
  }

  #send(message: v1.FetchResponse, release?: () => void): boolean {
    if (this.#isOver) return true;
    if (message.ended) this.#forget(message);
    if (this.#bundle === undefined) this.#write(message);
    else this.#bundle.add(message, message.batches.length);
    release?.();
    this.#endIfExhausted();
    return !this.#isFull;
  }

  #write(message: v1.FetchResponse): void {
    if (this.#stream.write(message)) return;
    this.#isFull = true;
    this.#stream.pause();
  }

  #forget({ subscriptionId, error }: v1.FetchResponse): void {
    const topic = this.#subscriptions.get(subscriptionId)?.topic ?? '';
    this.#subscriptions.delete(subscriptionId);
    if (error !== undefined) this.#log.failed(topic, errorFromProto(error));
  }

  /** After the client's half-close, ends the stream once it has run out of credit or subscriptions. */
  #endIfExhausted(): void {
    if (!this.#isHalfClosed || this.#isOver) return;
    if (this.#reads.credit > 0 && this.#subscriptions.size > 0) return;
    this.#close();
    this.#stream.end();
  }

  #close(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#bundle?.flush();
    this.#reads.close();
    this.#subscriptions.clear();
  }

  /** Invariant violations propagate, so that the service reports them. */
  #guarded(action: () => void): void {
    try {
      action();
    } catch (error) {
      this.#close();
      if (!(error instanceof BarnabasError)) throw error;
      this.#stream.end(error);
    }
  }
}

/** One response with the others in its `more`. */
function bundled(responses: readonly [v1.FetchResponse, ...v1.FetchResponse[]]): v1.FetchResponse {
  // In Node 20, adding a property after a spread creates a new object shape every time.
  return responses.length === 1
    ? responses[0]
    : Object.assign({}, responses[0], { more: { responses: responses.slice(1) } });
}

const NO_BATCHES = Buffer.alloc(0);

/** The final message of a subscription. */
export function endedMessage(subscriptionId: number, why: Partial<v1.FetchResponse>): v1.FetchResponse {
  return {
    subscriptionId,
    batches: NO_BATCHES,
    highWatermark: -1,
    logStartOffset: -1,
    lastStableOffset: -1,
    leaderEpoch: -1,
    nextOffset: -1,
    ended: true,
    error: undefined,
    diverging: undefined,
    preferredReadReplica: undefined,
    ...why,
  };
}

function checkRange({ offset, maxBytes, minBytes, maxWaitMs }: v1.FetchSubscribe): void {
  if (offset < 0) {
    throw new BarnabasError(
      'OFFSET_OUT_OF_RANGE',
      'The fetch offset must not be negative. Use ListOffsets to find a start offset.',
      {
        offset,
      },
    );
  }
  if (maxBytes < 0 || minBytes < 0 || maxWaitMs < 0) {
    throw invalid('max_bytes, min_bytes and max_wait_ms must not be negative');
  }
}

function invalid(why: string): BarnabasError {
  return new BarnabasError('INVALID_REQUEST', why);
}
