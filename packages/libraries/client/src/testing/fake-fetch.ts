/**
 * Fetch of a fake node. It pushes available records within the credit, which it exceeds by at most one message.
 * It leaves filters to the client, as an older node does.
 */
import type { Timer, Timers } from '@barnabas/common';
import { BarnabasError, errorToProto, toBarnabasError, v1 } from '@barnabas/protocol';
import type { BidiHandler, MessageStream } from '@barnabas/rpc';
import type { FakeNode } from './fake-node.js';
import { FakePartition } from './fake-partition.js';
import type { FindPartition } from './fake-produce.js';

/** Kafka's max.partition.fetch.bytes. */
const DEFAULT_MAX_BYTES = 1_048_576;
const DEFAULT_MAX_WAIT_MS = 500;

interface Subscription {
  readonly id: number;
  readonly partition: FakePartition;
  readonly maxBytes: number;
  readonly stopListening: () => void;
  readonly request: v1.FetchSubscribe;
  offset: number;
  /** The wait for min_bytes. */
  wait?: Timer | 'expired' | undefined;
}

export interface FakeFetchPorts {
  readonly timers: Timers;
  readonly find: FindPartition;
  /** Like the leader lookup, but also succeeds on a follower that serves consumers in the given rack. */
  readonly findReadable: (node: FakeNode, topic: string, partition: number, rack?: string) => FakePartition;
  /** Registers a listener for leadership changes, after which subscriptions are rechecked. */
  readonly onLeadership: (listener: () => void) => () => void;
}

type FetchStream = MessageStream<v1.FetchRequest, v1.FetchResponse>;

export function fetchHandler(node: FakeNode, ports: FakeFetchPorts): BidiHandler<v1.FetchRequest, v1.FetchResponse> {
  return (stream) => {
    const session = new FakeFetchSession(node, ports, stream);
    stream.handle({
      onMessage: (message) => session.onMessage(message),
      onEnd: () => stream.end(),
      onClose: () => session.close(),
    });
  };
}

class FakeFetchSession {
  readonly #subscriptions = new Map<number, Subscription>();
  readonly #stops: (() => void)[];
  #credit = 0;
  #isPumping = false;

  constructor(
    private readonly node: FakeNode,
    private readonly ports: FakeFetchPorts,
    private readonly stream: FetchStream,
  ) {
    this.#stops = [node.addStream(stream), ports.onLeadership(() => this.#checkLeadership())];
  }

  onMessage(message: v1.FetchRequest): void {
    const action = this.node.intercept('Fetch', message);
    if (action?.kind === 'drop') return;
    if (action?.kind === 'disconnect') {
      this.stream.cancel();
      return;
    }
    const { request } = message;
    const injected = action?.kind === 'error' ? new BarnabasError(action.error, 'injected') : undefined;
    switch (request?.$case) {
      case 'subscribe':
        this.#subscribe(request.subscribe, injected);
        break;
      case 'unsubscribe':
        this.#end(request.unsubscribe.subscriptionId, undefined);
        break;
      case 'credit':
        this.#credit += request.credit.bytes;
        break;
      case undefined:
        break;
    }
    this.#pump();
  }

  close(): void {
    for (const stop of this.#stops) stop();
    for (const { stopListening } of this.#subscriptions.values()) stopListening();
    this.#subscriptions.clear();
  }

  #subscribe(subscribe: v1.FetchSubscribe, injected: BarnabasError | undefined): void {
    const { subscriptionId: id, topic, partition: index, offset, maxBytes } = subscribe;
    try {
      if (injected !== undefined) throw injected;
      const partition = this.ports.findReadable(this.node, topic, index, subscribe.rack);
      partition.checkTopicId(subscribe.topicId);
      const nearer = this.node.isGateway ? undefined : partition.readers.get(subscribe.rack ?? '');
      if (nearer !== undefined && nearer !== this.node.nodeId) {
        this.#write(id, { ended: true, preferredReadReplica: nearer });
        return;
      }
      const { leaderEpoch = -1, lastFetchedEpoch = -1 } = subscribe;
      if (Math.max(leaderEpoch, lastFetchedEpoch) > partition.leaderEpoch) {
        throw new BarnabasError('UNKNOWN_LEADER_EPOCH', 'that epoch has not begun here');
      }
      const divergence = findDivergence(partition, subscribe);
      if (divergence !== undefined) {
        this.#write(id, { ended: true, error: errorToProto(outOfRange(offset)), diverging: divergence });
        return;
      }
      if (offset < partition.logStartOffset || offset > partition.logEndOffset) throw outOfRange(offset);
      const stopListening = partition.onAppend(() => this.#pump());
      this.#subscriptions.set(id, {
        id,
        partition,
        offset,
        request: subscribe,
        maxBytes: maxBytes || DEFAULT_MAX_BYTES,
        stopListening,
      });
      this.#write(id, { ...stateOf(partition), nextOffset: offset });
    } catch (error) {
      this.#write(id, { ended: true, error: errorToProto(toBarnabasError(error)) });
    }
  }

  #end(id: number, error: BarnabasError | undefined): void {
    this.#subscriptions.get(id)?.stopListening();
    if (!this.#subscriptions.delete(id)) return;
    this.#write(id, { ended: true, error: error === undefined ? undefined : errorToProto(error) });
  }

  #checkLeadership(): void {
    for (const { id, partition } of [...this.#subscriptions.values()]) {
      try {
        this.ports.find(this.node, partition.topic, partition.partition);
      } catch (error) {
        this.#end(id, toBarnabasError(error));
      }
    }
  }

  /** Sends on the next turn, so that appends from the same turn share a message. */
  #pump(): void {
    if (this.#isPumping) return;
    this.#isPumping = true;
    queueMicrotask(() => {
      this.#isPumping = false;
      let isMore = true;
      while (isMore && this.#credit > 0) {
        isMore = false;
        for (const subscription of this.#subscriptions.values()) isMore = this.#push(subscription) || isMore;
      }
    });
  }

  #push(subscription: Subscription): boolean {
    const { partition } = subscription;
    if (this.#credit <= 0 || subscription.offset >= partition.logEndOffset) return false;
    if (subscription.offset < partition.logStartOffset) {
      this.#end(subscription.id, outOfRange(subscription.offset));
      return false;
    }
    const isReadCommitted = subscription.request.isolationLevel === v1.IsolationLevel.READ_COMMITTED;
    const { bytes, nextOffset } = partition.read(subscription.offset, subscription.maxBytes, isReadCommitted);
    const isFull =
      nextOffset < (isReadCommitted ? FakePartition.lastStableOffsetOf(partition) : partition.logEndOffset);
    if (bytes.length === 0 || !this.#isDue(subscription, isFull ? Infinity : bytes.length)) return false;
    subscription.offset = nextOffset;
    this.#credit -= bytes.length;
    this.#write(subscription.id, {
      batches: bytes,
      ...stateOf(partition),
      nextOffset,
    });
    return true;
  }

  /** Whether min_bytes are readable or max_wait_ms has expired. Starts the wait otherwise. */
  #isDue(subscription: Subscription, readableBytes: number): boolean {
    const { request, wait } = subscription;
    if (readableBytes < request.minBytes && wait !== 'expired') {
      subscription.wait ??= this.ports.timers.after(request.maxWaitMs || DEFAULT_MAX_WAIT_MS, () => {
        subscription.wait = 'expired';
        this.#pump();
      });
      return false;
    }
    if (wait !== 'expired') wait?.cancel();
    subscription.wait = undefined;
    return true;
  }

  #write(subscriptionId: number, fields: Partial<v1.FetchResponse>): void {
    this.stream.write({
      subscriptionId,
      batches: Buffer.alloc(0),
      highWatermark: -1,
      logStartOffset: -1,
      lastStableOffset: -1,
      leaderEpoch: -1,
      nextOffset: -1,
      ended: false,
      error: undefined,
      diverging: undefined,
      ...fields,
    });
  }
}

function stateOf(partition: FakePartition) {
  const { logEndOffset, logStartOffset, leaderEpoch } = partition;
  const lastStableOffset = FakePartition.lastStableOffsetOf(partition);
  return { highWatermark: logEndOffset, lastStableOffset, logStartOffset, leaderEpoch };
}

/** Detects log divergence by the same rules as a real leader. */
function findDivergence(partition: FakePartition, { offset, lastFetchedEpoch = -1 }: v1.FetchSubscribe) {
  if (lastFetchedEpoch < 0 || offset <= partition.logStartOffset) return undefined;
  const epochEnd = partition.endOffsetForEpoch(lastFetchedEpoch);
  if (epochEnd?.leaderEpoch === lastFetchedEpoch && epochEnd.endOffset >= offset) return undefined;
  return epochEnd ?? { leaderEpoch: -1, endOffset: partition.logStartOffset };
}

function outOfRange(offset: number): BarnabasError {
  return new BarnabasError('OFFSET_OUT_OF_RANGE', `there is no offset ${offset}`, { offset });
}
