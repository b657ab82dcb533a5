/** A real broker whose log service is intercepted, so that a test can see a gateway's calls, and reject or delay them. */
import { present } from '@barnabas/common';
import { decodeRecords, errorToProto, v1 } from '@barnabas/protocol';
import type { BarnabasError } from '@barnabas/protocol';
import type { MessageStream } from '@barnabas/rpc';
import type { MemoryBroker } from '../../../../test/support/memory-cluster.js';

type ProduceStream = MessageStream<v1.ProduceStreamRequest, v1.ProduceStreamResponse>;
type FetchStream = MessageStream<v1.FetchRequest, v1.FetchResponse>;

export class ObservedBroker {
  /** Returns the error for all entries of a produce request, which the broker then does not see. */
  appendError: (() => BarnabasError | undefined) | undefined;
  /** Changes the fetch responses that have batches. */
  alterBatches: ((batches: Buffer) => Buffer) | undefined;
  /** Every subscription asked for, as `topic-partition@offset`. */
  readonly subscribed: string[] = [];
  readonly producerIdRequests: readonly v1.InitProducerIdRequest[];
  produceRequests = 0;
  creditMessages = 0;
  bytesSent = 0;
  /** The produce responses that are being held. */
  #held: (() => void)[] = [];
  #toHold = 0;
  /** Each one ends an open subscription. */
  readonly #subscriptions = new Set<(error: BarnabasError) => void>();

  constructor(readonly node: MemoryBroker) {
    this.producerIdRequests = node.record(v1.LogServiceDefinition, 'initProducerId');
    node.intercept(v1.LogServiceDefinition, (next) => ({
      produceStream: (stream, context) => next.produceStream(this.#observeProduce(stream), context),
      fetch: (stream, context) => next.fetch(this.#observeFetch(stream), context),
    }));
  }

  /** The batches in the broker's log. */
  async batches(topic: string, partition: number): Promise<readonly Buffer[]> {
    const log = this.node.logs?.log(this.node.cluster.controller.image.topics.named(topic)?.id ?? '', partition);
    const batches: Buffer[] = [];
    for (let offset = log?.logStartOffset ?? 0; log !== undefined && offset < log.logEndOffset; ) {
      const read = await log.read({ offset, maxOffset: log.logEndOffset, maxBytes: 2 ** 30, minOneBatch: true });
      batches.push(...read.batches);
      offset = read.nextOffset;
    }
    return batches;
  }

  /** The values of all records of a partition, in order. */
  async values(topic: string, partition: number): Promise<string[]> {
    const records = (await this.batches(topic, partition)).flatMap((batch) => decodeRecords(batch));
    return records.map(({ value }) => Buffer.from(value ?? []).toString());
  }

  /** Writes to the broker directly. */
  async append(topic: string, partition: number, ...batches: Buffer[]): Promise<void> {
    const entries = batches.map((batch) => ({ topic, partition, payload: { $case: 'batch' as const, batch } }));
    const log = this.node.cluster.connector.channel(this.node.address).client(v1.LogServiceDefinition);
    const { results } = await log.produce({ acks: v1.Acks.ALL, timeoutMs: 0, entries });
    for (const { error } of results) if (error !== undefined) throw new Error(error.message);
  }

  /** Holds the next `count` produce responses until `release`. Their records are still appended. */
  hold(count = Infinity): void {
    this.#toHold = count;
  }

  release(): void {
    this.#toHold = 0;
    for (const respond of this.#held.splice(0)) respond();
  }

  endSubscriptions(error: BarnabasError): void {
    for (const end of [...this.#subscriptions]) end(error);
  }

  #observeProduce(stream: ProduceStream): ProduceStream {
    return observed(stream, {
      onMessage: (message, deliver) => {
        this.produceRequests += 1;
        const error = this.appendError?.();
        if (error === undefined) return deliver(message);
        const results = present(message.request, 'a request').entries.map(({ topic, partition = -1 }, entry) =>
          v1.ProduceResult.create({ entry, topic, partition, baseOffset: -1, error: errorToProto(error) }),
        );
        stream.write({ correlationId: message.correlationId, response: { results }, error: undefined, more: false });
      },
      write: (message) => {
        if (this.#held.length >= this.#toHold) return stream.write(message);
        this.#held.push(() => stream.write(message));
        return true;
      },
    });
  }

  #observeFetch(stream: FetchStream): FetchStream {
    /** The errors of the subscriptions that `endSubscriptions` is ending. */
    const errors = new Map<number, BarnabasError>();
    const observe = (response: v1.FetchResponse): v1.FetchResponse => {
      const { subscriptionId, ended, batches, more } = response;
      const error = ended ? errors.get(subscriptionId) : undefined;
      this.bytesSent += batches.length;
      return {
        ...response,
        ...(error && { error: errorToProto(error) }),
        ...(batches.length > 0 && this.alterBatches && { batches: this.alterBatches(batches) }),
        ...(more && { more: { responses: more.responses.map(observe) } }),
      };
    };
    return observed(stream, {
      onMessage: (message, deliver) => {
        if (message.request?.$case === 'credit') this.creditMessages += 1;
        if (message.request?.$case === 'subscribe') {
          const { subscriptionId, topic, partition, offset } = message.request.subscribe;
          this.subscribed.push(`${topic}-${partition}@${offset}`);
          const end = (error: BarnabasError): void => {
            this.#subscriptions.delete(end);
            errors.set(subscriptionId, error);
            deliver({ request: { $case: 'unsubscribe', unsubscribe: { subscriptionId } } });
          };
          this.#subscriptions.add(end);
        }
        deliver(message);
      },
      write: (message) => stream.write(observe(message)),
    });
  }
}

/** The server's end of a stream, with its incoming and outgoing messages intercepted. */
function observed<In, Out>(
  stream: MessageStream<In, Out>,
  { onMessage, write }: { onMessage(message: In, deliver: (message: In) => void): void; write(message: Out): boolean },
): MessageStream<In, Out> {
  return {
    write,
    handle: (listener) =>
      stream.handle({
        onMessage: (message) => onMessage(message, (delivered) => listener.onMessage(delivered)),
        onEnd: () => listener.onEnd?.(),
        onDrain: () => listener.onDrain?.(),
        onClose: (error) => listener.onClose(error),
      }),
    end: (error) => stream.end(error),
    cancel: () => stream.cancel(),
    pause: () => stream.pause(),
    resume: () => stream.resume(),
    get bufferedBytes() {
      return stream.bufferedBytes;
    },
  };
}
