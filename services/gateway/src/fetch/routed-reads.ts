/**
 * One client's reads through this gateway, from any number of leaders. The subscriptions run on StreamFetches, which
 * finds the leaders and resumes at the same position after a leader change. To the client, the gateway looks like a
 * node that always leads.
 *
 *   leader ── credit for the gateway's buffer ──▶ queue ── the client's credit ──▶ client
 *
 * Invariants:
 *   RRE1  queued data, plus data that the reader has taken but not released, is at most
 *         barnabas.fetch.stream.buffer.bytes plus one message per leader, for shared and for own fetches each. A
 *         leader may also use the credit that it had when the stream began to share (credit-window.ts)
 *   RRE2  a message with batches is sent only while the client's credit is above 0, so the credit is
 *         overdrawn by at most one message
 *   RRE3  a subscription's data is sent in offset order, and nothing follows its `ended`
 *   RRE4  a subscription ends if its topic is deleted, even if the topic is recreated
 *
 * A subscription is rejected or ended with INVALID_TOPIC_EXCEPTION, UNKNOWN_TOPIC_OR_PARTITION, INCONSISTENT_TOPIC_ID,
 * UNKNOWN_LEADER_EPOCH, OFFSET_OUT_OF_RANGE or KAFKA_STORAGE_ERROR.
 */
import type { ClusterRouter, FetchedData, FetchLimits } from '@barnabas/client/internals';
import { endedMessage } from '@barnabas/api/log';
import type { PartitionRead, PartitionReads, ReadSink } from '@barnabas/api/log';
import { BarnabasError, errorToProto, v1 } from '@barnabas/protocol';
import type { Caller, ServerEnvironment, StreamMemory } from '@barnabas/rpc';
import { StreamFetches } from '@barnabas/api/routing';
import type { FanOut, FollowedView, ReadBuffers, SharedWork, StreamFetch } from '@barnabas/api/routing';
import { checkNotBehind, checkPartition, checkTopicId } from '../cluster/partition-checks.js';
import type { GatewayMetrics } from '../metrics.js';

export interface RoutedReadParts {
  readonly router: ClusterRouter<ServerEnvironment>;
  readonly view: FollowedView;
  readonly metrics: GatewayMetrics;
  readonly buffers: ReadBuffers;
  readonly fanOut: FanOut;
  /** The gateway's rack, in which it prefers to read. */
  readonly rack?: string | undefined;
  /** fetch.max.bytes. */
  readonly maxMessageBytes: number;
}

/** Kafka's default of max.partition.fetch.bytes. */
export const DEFAULT_MAX_BYTES = 1024 * 1024;

interface Subscription {
  readonly id: number;
  readonly topic: string;
  readonly topicId: string;
  readonly partition: number;
  readonly source: StreamFetch;
}

interface Queued {
  readonly subscription: Subscription;
  readonly data: FetchedData;
}

export class RoutedReads implements PartitionReads {
  readonly #parts: RoutedReadParts;
  readonly #sink: ReadSink;
  readonly #onClose: () => void;
  readonly #session: StreamFetches;
  readonly #bufferBytes: number;
  readonly #subscriptions = new Set<Subscription>();
  readonly #stopWatching: () => void;
  #queue: Queued[] = [];
  #credit = 0;
  #isBlocked = false;
  #isPumping = false;
  #isOver = false;

  constructor(
    parts: RoutedReadParts,
    sink: ReadSink,
    caller: Caller | undefined,
    onClose: () => void,
    memory: StreamMemory,
  ) {
    this.#parts = parts;
    this.#sink = sink;
    this.#onClose = onClose;
    this.#bufferBytes = parts.buffers.take();
    this.#session = new StreamFetches(parts.router, parts.fanOut, {
      windowBytes: this.#bufferBytes,
      maxBytes: DEFAULT_MAX_BYTES,
      minBytes: 0,
      maxWaitMs: 0,
      isolationLevel: v1.IsolationLevel.READ_UNCOMMITTED,
      onBehalfOf: caller,
      memory,
    });
    this.#stopWatching = parts.view.onChange(() => this.#endDeleted());
  }

  get credit(): number {
    return this.#credit;
  }

  /** Bytes buffered for the client. */
  get heldBytes(): number {
    return this.#session.unreleasedBytes;
  }

  read(request: v1.FetchSubscribe): PartitionRead {
    const { view, maxMessageBytes } = this.#parts;
    const { subscriptionId: id, partition, offset, lastFetchedEpoch: lastEpoch = -1 } = request;
    const topic = view.knownTopic(request.topic);
    checkPartition(topic, partition);
    checkTopicId(topic, request.topicId);
    checkNotBehind(topic, partition, request.leaderEpoch);
    const source = this.#session.subscribe(
      { topic: topic.name, topicId: topic.topicId, partition },
      { offset, lastEpoch },
      {
        onData: (data, work) => this.#receive(subscription, data, work),
        onError: (error) => this.#end(subscription, error),
      },
      limitsOf(request, maxMessageBytes, this.#parts.rack),
    );
    const subscription: Subscription = { id, topic: topic.name, topicId: topic.topicId, partition, source };
    this.#subscriptions.add(subscription);
    return { close: () => this.#drop(subscription) };
  }

  grant(bytes: number): void {
    this.#credit += bytes;
    this.#pump();
  }

  drained(): void {
    this.#isBlocked = false;
    this.#pump();
  }

  close(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#stopWatching();
    this.#session.close();
    this.#subscriptions.clear();
    this.#queue = [];
    this.#parts.buffers.release(this.#bufferBytes);
    this.#onClose();
  }

  #receive(subscription: Subscription, data: FetchedData, work: SharedWork | undefined): void {
    if (this.#queue.length === 0 && !this.#isBlocked && this.#credit > 0) {
      this.#send(subscription, data, work);
      return;
    }
    this.#queue.push({ subscription, data });
    this.#pump();
  }

  /** Sends queued data while the client's credit and transport allow. */
  #pump(): void {
    // The sink may grant credit while it takes a message, which calls this method again.
    if (this.#isPumping || this.#queue.length === 0) return;
    this.#isPumping = true;
    let sent = 0;
    for (let next = this.#queue[0]; next !== undefined; next = this.#queue[sent]) {
      const { subscription, data } = next;
      const isLive = this.#subscriptions.has(subscription);
      if (isLive && (this.#isBlocked || (data.batches.length > 0 && this.#credit <= 0))) break;
      sent += 1;
      if (isLive) this.#send(subscription, data);
      else data.release();
    }
    if (sent > 0) this.#queue = this.#queue.slice(sent);
    this.#isPumping = false;
  }

  #send({ id, topic }: Subscription, data: FetchedData, work?: SharedWork): void {
    const { batches, highWatermark, logStartOffset, lastStableOffset, leaderEpoch, nextOffset, release } = data;
    this.#credit -= batches.length;
    this.#parts.metrics.fetched(topic, batches.length);
    const message: v1.FetchResponse = {
      subscriptionId: id,
      batches,
      highWatermark,
      logStartOffset,
      lastStableOffset,
      leaderEpoch,
      nextOffset,
      ended: false,
      error: undefined,
      diverging: undefined,
      preferredReadReplica: undefined,
      compacted: data.compacted,
    };
    if (!this.#sink(data.isFiltered === true ? { ...message, filtered: true } : message, release, work))
      this.#isBlocked = true;
  }

  #end(subscription: Subscription, error: BarnabasError): void {
    if (!this.#subscriptions.has(subscription)) return;
    this.#drop(subscription);
    this.#sink(endedMessage(subscription.id, { error: errorToProto(error), diverging: divergingOf(error) }));
  }

  /** Closes the subscription and releases its queued data. */
  #drop(subscription: Subscription): void {
    if (!this.#subscriptions.delete(subscription)) return;
    subscription.source.close();
    this.#pump();
  }

  #endDeleted(): void {
    for (const subscription of [...this.#subscriptions]) {
      const { topic, topicId, partition } = subscription;
      if (this.#parts.view.topic(topic)?.topicId === topicId) continue;
      const text = `Topic ${topic} was deleted`;
      this.#end(subscription, new BarnabasError('UNKNOWN_TOPIC_OR_PARTITION', text, { topic, partition }));
    }
  }
}

function limitsOf(request: v1.FetchSubscribe, maxMessageBytes: number, rack = ''): FetchLimits {
  const { maxBytes, minBytes, maxWaitMs, isolationLevel, filter } = request;
  return {
    maxBytes: Math.min(maxBytes === 0 ? DEFAULT_MAX_BYTES : maxBytes, maxMessageBytes),
    minBytes,
    maxWaitMs,
    isolationLevel,
    filter,
    rack: request.acceptsFollower === true ? rack : '',
  };
}

/** Passes on the leader's report that the log has diverged from what the client read. */
function divergingOf({ facts = {} }: BarnabasError): v1.DivergingLog | undefined {
  const { divergingEpoch, divergingOffset } = facts;
  if (typeof divergingEpoch !== 'number' || typeof divergingOffset !== 'number') return undefined;
  return { leaderEpoch: divergingEpoch, endOffset: divergingOffset };
}
