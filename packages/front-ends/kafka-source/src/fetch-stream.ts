/**
 * Implements a Fetch stream (docs/protocols/fetch.md) with Kafka's Fetch request. Each leader has at most one
 * long-polling request in flight, which covers all its partitions. Batches are forwarded unchanged.
 *
 * The invariants are those of the Fetch stream. The credit that a request may consume is reserved until its response
 * arrives.
 */
import { InvariantError } from '@barnabas/common';
import { BarnabasError, errorToProto, splitBatches, toBarnabasError, v1 } from '@barnabas/protocol';
import type { MessageStream } from '@barnabas/rpc';
import type { KafkaCluster } from './cluster.js';
import { kafkaError } from './connection.js';
import { EPOCH_ENDS, FETCH } from './requests.js';
import type { KafkaFetched } from './requests.js';

type FetchStream = Pick<MessageStream<v1.FetchRequest, v1.FetchResponse>, 'handle' | 'write' | 'end'>;

interface Subscription {
  readonly id: number;
  readonly topic: string;
  readonly partition: number;
  readonly maxBytes: number;
  offset: number;
  /** The log has been verified not to have diverged from what was read. */
  isCompared: boolean;
  /** The partition state that was last reported. */
  reportedState: string;
}

/** How long a leader holds a request when there are no new records. */
const MAX_WAIT_MS = 500;
const MAX_REQUEST_BYTES = 8 * 1024 * 1024;
const DEFAULT_PARTITION_BYTES = 1024 * 1024;
/** A batch starts with its base offset, followed by the length of the remainder. */
const LENGTH_AT = 8;
const PREFIX_BYTES = 12;

export class KafkaFetchStream {
  readonly #subscriptions = new Map<number, Subscription>();
  /** The leaders that have a request in flight. */
  readonly #busyLeaders = new Set<number>();
  #credit = 0;
  #isBlocked = false;
  #isFinished = false;

  constructor(
    private readonly cluster: KafkaCluster,
    private readonly stream: FetchStream,
    private readonly onFault: (fault: Error) => void,
  ) {
    stream.handle({
      onMessage: ({ request }) => {
        if (request?.$case === 'subscribe') this.#guard(this.#subscribe(request.subscribe));
        if (request?.$case === 'unsubscribe') this.#end(request.unsubscribe.subscriptionId, undefined);
        if (request?.$case === 'credit') {
          this.#credit += request.credit.bytes;
          this.#pump();
        }
      },
      onDrain: () => {
        this.#isBlocked = false;
        this.#pump();
      },
      onEnd: () => stream.end(),
      onClose: () => {
        this.#isFinished = true;
      },
    });
  }

  async #subscribe(subscribe: v1.FetchSubscribe): Promise<void> {
    const { subscriptionId: id, topic, partition, offset, maxBytes, lastFetchedEpoch = -1 } = subscribe;
    const subscription = {
      id,
      topic,
      partition,
      maxBytes: maxBytes || DEFAULT_PARTITION_BYTES,
      offset,
      isCompared: false,
      reportedState: '',
    };
    this.#subscriptions.set(id, subscription);
    try {
      await this.cluster.leader(subscription);
      if (lastFetchedEpoch >= 0 && offset > 0) await this.#compare(subscription, lastFetchedEpoch);
      subscription.isCompared = true;
    } catch (error) {
      this.#end(id, toBarnabasError(error));
    }
    this.#pump();
  }

  /** Checks that the log has not diverged from what was read (KIP-320). */
  async #compare(subscription: Subscription, leaderEpoch: number): Promise<void> {
    const [found] = await this.cluster.leaders(EPOCH_ENDS, [{ ...subscription, leaderEpoch }]);
    if (found === undefined) return;
    if (found instanceof BarnabasError) throw found;
    // The log no longer has its epoch history, so no comparison is possible.
    if (found.endOffset < 0 || found.endOffset >= subscription.offset) return;
    if (!this.#subscriptions.delete(subscription.id)) return;
    const error = new BarnabasError('OFFSET_OUT_OF_RANGE', `The log was truncated at offset ${found.endOffset}`);
    const diverging = { leaderEpoch: found.leaderEpoch, endOffset: found.endOffset };
    this.#write(subscription.id, { ended: true, error: errorToProto(error), diverging });
  }

  #end(id: number, error: BarnabasError | undefined): void {
    if (!this.#subscriptions.delete(id)) return;
    this.#write(id, { ended: true, error: error && errorToProto(error) });
  }

  /** While there is credit, sends a request to each leader that has none in flight. */
  #pump(): void {
    if (this.#isFinished || this.#isBlocked || this.#credit <= 0) return;
    this.#guard(this.#fetchFromLeaders());
  }

  async #fetchFromLeaders(): Promise<void> {
    const byLeader = new Map<number, Subscription[]>();
    for (const subscription of [...this.#subscriptions.values()].filter(({ isCompared }) => isCompared)) {
      try {
        const leader = await this.cluster.leader(subscription);
        byLeader.set(leader, [...(byLeader.get(leader) ?? []), subscription]);
      } catch (error) {
        this.#end(subscription.id, toBarnabasError(error));
      }
    }
    for (const [leader, subscriptions] of byLeader) {
      if (this.#busyLeaders.has(leader) || this.#credit <= 0) continue;
      this.#busyLeaders.add(leader);
      this.#guard(this.#fetchFrom(leader, subscriptions));
    }
  }

  async #fetchFrom(leader: number, subscriptions: readonly Subscription[]): Promise<void> {
    const maxBytes = Math.min(this.#credit, MAX_REQUEST_BYTES);
    this.#credit -= maxBytes;
    let used = 0;
    try {
      const request = {
        maxWaitMs: MAX_WAIT_MS,
        maxBytes,
        partitions: subscriptions.map((subscription) => ({ ...subscription })),
      };
      const { errorCode, partitions } = await this.cluster.at(leader, FETCH, request, 'fetches');
      if (errorCode !== 0) throw kafkaError(errorCode, `broker ${leader} of the Kafka cluster`);
      for (const fetched of partitions) {
        const subscription = subscriptions.find(
          ({ topic, partition }) => topic === fetched.topic && partition === fetched.partition,
        );
        if (subscription !== undefined) used += this.#deliver(subscription, fetched);
      }
    } catch (thrown) {
      const error = toBarnabasError(thrown);
      for (const subscription of subscriptions) this.#lose(subscription, error);
    } finally {
      this.#credit += maxBytes - used;
      this.#busyLeaders.delete(leader);
    }
    // Rotate the first partition to the end, so that one partition's large batch cannot starve the others.
    for (const subscription of subscriptions.slice(0, 1)) {
      if (this.#subscriptions.delete(subscription.id)) this.#subscriptions.set(subscription.id, subscription);
    }
    this.#pump();
  }

  /** Returns the bytes of credit consumed. */
  #deliver(subscription: Subscription, fetched: KafkaFetched): number {
    if (!this.#subscriptions.has(subscription.id)) return 0;
    const { errorCode, highWatermark, lastStableOffset, logStartOffset } = fetched;
    if (errorCode !== 0) {
      this.#lose(
        subscription,
        kafkaError(errorCode, `partition ${subscription.partition} of ${subscription.topic} in the Kafka cluster`),
      );
      return 0;
    }
    const batches = wholeBatches(fetched.records ?? Buffer.alloc(0));
    const last = [...splitBatches(batches)].at(-1)?.header;
    subscription.offset = last === undefined ? subscription.offset : last.lastOffset + 1;
    const state = `${highWatermark} ${logStartOffset}`;
    if (batches.length === 0 && state === subscription.reportedState) return 0;
    subscription.reportedState = state;
    const leaderEpoch = last?.partitionLeaderEpoch ?? -1;
    const at = { highWatermark, lastStableOffset, logStartOffset, leaderEpoch, nextOffset: subscription.offset };
    this.#write(subscription.id, { batches, ...at });
    return batches.length;
  }

  #lose(subscription: Subscription, error: BarnabasError): void {
    this.cluster.forget(subscription);
    this.#end(subscription.id, error);
  }

  #write(subscriptionId: number, fields: Partial<v1.FetchResponse>): void {
    if (this.#isFinished) return;
    const message = v1.FetchResponse.create({ subscriptionId, highWatermark: -1, logStartOffset: -1, nextOffset: -1 });
    if (!this.stream.write({ ...message, ...fields })) this.#isBlocked = true;
  }

  #guard(work: Promise<void>): void {
    work.catch((error: unknown) => {
      if (error instanceof InvariantError) this.onFault(error);
      else this.stream.end(toBarnabasError(error));
    });
  }
}

/**
 * Drops a trailing partial batch, and returns a copy because the receiver modifies it. Rejects Kafka's legacy message
 * formats.
 */
function wholeBatches(records: Buffer): Buffer {
  let end = 0;
  while (end + PREFIX_BYTES <= records.length) {
    const length = records.readInt32BE(end + LENGTH_AT);
    if (length < 0)
      throw new BarnabasError('CORRUPT_MESSAGE', 'A record batch from the Kafka cluster has an invalid length');
    const next = end + PREFIX_BYTES + length;
    if (next > records.length) break;
    end = next;
  }
  return Buffer.from(records.subarray(0, end));
}
