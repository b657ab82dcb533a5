/**
 * The fetch state of one partition: its position, stream and listener.
 *
 * Invariant: data is delivered in offset order without gaps. Each attachment to a stream starts at the offset after the
 * last data delivered, and data from an earlier attachment is never delivered. Each attachment sends the leader epoch
 * of the preceding record, to detect log divergence (KIP-320), and the latest known epoch, so that a stale leader does
 * not validate the position against an outdated log.
 */
import { filterBatches, lastLeaderEpoch } from '@barnabas/protocol';
import type { BarnabasError } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import { leaderName } from '../cluster/cluster-router.js';
import type { LeaderEndpoint } from '../cluster/cluster-router.js';
import { ReportLimit } from '../cluster/report-limit.js';
import type { TopicPartition } from '../records/records.js';
import type { LeaderFetchStream } from './leader-fetch-stream.js';
import { PreferredReadReplica } from './preferred-read-replica.js';

/** Data fetched for a partition. */
export interface FetchedData {
  /**
   * A view of complete, consecutive record batches; empty if the message only reports state. The first batch may start
   * before the requested offset.
   */
  readonly batches: Buffer;
  /** The offset at which reading continues. */
  readonly nextOffset: number;
  /** The offset after the last fully replicated record. */
  readonly highWatermark: number;
  /** The first offset that the log retains. */
  readonly logStartOffset: number;
  /** The offset below which all transactions are complete. */
  readonly lastStableOffset: number;
  /** The partition's leader epoch, which increases with each leader change. */
  readonly leaderEpoch: number;
  /** Whether the subscription's filter has been applied to the batches. */
  readonly isFiltered?: boolean;
  /** How far compaction has come in the replica, if it was ever compacted. */
  readonly compacted?: v1.CompactedOffsets | undefined;
  /** Releases the bytes, returning their credit to the window. Only the first call has an effect. */
  release(): void;
}

/** Receives a partition's data from a `FetchSession`. */
export interface FetchListener {
  /** Called in offset order. Call `data.release` to return the credit. */
  onData(data: FetchedData): void;
  /** The subscription ended with an error that the session cannot recover from. */
  onError(error: BarnabasError): void;
}

/** Fetch parameters for a partition. */
export interface FetchLimits {
  /** Maximum message size. A message always holds at least one batch. */
  readonly maxBytes: number;
  /** The number of bytes that the node waits for before it responds. */
  readonly minBytes: number;
  /** The longest wait for `minBytes`, in milliseconds. */
  readonly maxWaitMs: number;
  /** Whether reading is limited to committed transactions. */
  readonly isolationLevel: v1.IsolationLevel;
  /** The reader's rack, if any. Leaders may redirect the reader to a replica in it. */
  readonly rack?: string;
  /** Whether a gateway may read from a replica in its own rack. */
  readonly acceptsFollower?: boolean;
  /** Only matching records are delivered. If a node is too old to apply the filter, the fetcher does. */
  readonly filter?: v1.RecordFilter | undefined;
}

/** The partition to read. */
export interface PartitionToRead extends TopicPartition {
  /**
   * The topic id, if the assigner (a group, for example) specified one. No other topic of that name is then read,
   * however long the wait. If absent, the topic is identified by name.
   */
  readonly topicId?: string | undefined;
}

/** How the topic that currently has the name relates to the topic to be read. */
export type TopicMatch =
  | 'same'
  /** The topic was recreated after records of the deleted one were read. */
  | 'recreated'
  /** An earlier or later topic with the same name. */
  | 'another';

/** The position at which to resume. */
export interface FetchPosition {
  /** The first offset to read. */
  readonly offset: number;
  /** The leader epoch of the preceding record, if it was read; otherwise -1 or absent. */
  readonly lastEpoch?: number;
  /**
   * The id of the topic that was read, used if PartitionToRead has none; absent if nothing was read. Epochs are
   * meaningless in another topic.
   */
  readonly topicId?: string | undefined;
}

/** The session's callbacks for an attachment. */
export interface AttachmentPorts {
  /** If it returns false, the data is discarded and the fetcher has been detached. */
  admit?(response: v1.FetchResponse): boolean;
  received(bytes: number): void;
  release(bytes: number): void;
  topUp(): void;
  onEnd(error: BarnabasError): void;
  /** The leader selected a closer replica. */
  onNearer(brokerId: number): void;
  /** The node has ignored the filter. */
  onUnfiltered?(): void;
}

export class PartitionFetcher {
  readonly topic: string;
  readonly partition: number;
  readonly preferredReplica: PreferredReadReplica;
  /** Metadata errors for the topic from before this time are ignored. */
  readonly startedMs: number;
  readonly #listener: FetchListener;
  readonly #limits: FetchLimits;
  #nextOffset: number;
  /** The leader epoch of the preceding record; -1 if unknown. */
  #lastEpoch: number;
  /** The topic being read, to which `#lastEpoch` belongs. */
  #topicId: string | undefined;
  /** Whether the caller specified the topic id. */
  readonly #isIdentified: boolean;
  /** The latest leader epoch seen for this topic; -1 if none. */
  #seenEpoch = -1;
  #attached: { readonly stream: LeaderFetchStream; readonly id: number } | undefined;
  /** Whether the current attachment has received a response. */
  #isAccepted = false;
  #readers = 1;
  #failures = 0;
  readonly #reports = new ReportLimit();
  #retryAtMs = 0;
  #failedLeader = '';

  constructor(
    { topic, topicId, partition }: PartitionToRead,
    { offset, lastEpoch = -1, topicId: lastTopicId }: FetchPosition,
    listener: FetchListener,
    limits: FetchLimits,
    startedMs: number,
  ) {
    this.startedMs = startedMs;
    this.topic = topic;
    this.partition = partition;
    this.#nextOffset = offset;
    this.#lastEpoch = lastEpoch;
    this.#seenEpoch = lastEpoch;
    this.#topicId = topicId ?? lastTopicId;
    this.#isIdentified = topicId !== undefined;
    this.#listener = listener;
    this.#limits = limits;
    this.preferredReplica = new PreferredReadReplica(limits.rack ?? '');
  }

  get nextOffset(): number {
    return this.#nextOffset;
  }

  /** The id of the topic being read; undefined until one is. */
  get topicId(): string | undefined {
    return this.#topicId;
  }

  /** Compares the id of the topic that currently has the name with the topic being read. */
  match(topicId: string | undefined): TopicMatch {
    if (topicId === undefined || this.#topicId === topicId) return 'same';
    if (this.#isIdentified) return 'another';
    if (this.#topicId !== undefined && this.#lastEpoch >= 0) return 'recreated';
    this.#topicId = topicId;
    this.#seenEpoch = this.#lastEpoch;
    return 'same';
  }

  get lastEpoch(): number {
    return this.#lastEpoch;
  }

  /** The stream on which a node has accepted the subscription, if any. */
  get acceptedStream(): LeaderFetchStream | undefined {
    return this.#isAccepted ? this.#attached?.stream : undefined;
  }

  /** Consecutive failures. */
  get failures(): number {
    return this.#failures;
  }

  /** Whether the fetcher is attached to a node and has had no failure since the last response. */
  get isServed(): boolean {
    return this.#attached !== undefined && this.#failures === 0;
  }

  get retryAtMs(): number {
    return this.#retryAtMs;
  }

  isAt(address: string): boolean {
    return this.#attached?.stream.address === address;
  }

  /** The backoff applies only to the leader that failed. */
  isPausing(nowMs: number, leader: LeaderEndpoint): boolean {
    return nowMs < this.#retryAtMs && leaderName(leader) === this.#failedLeader;
  }

  /** `rack` is the reader's rack, or empty to withhold it from the node. */
  attach(stream: LeaderFetchStream, leader: LeaderEndpoint, rack: string, ports: AttachmentPorts): void {
    const { topic, partition } = this;
    // Send the epoch even through a forwarding node, which may turn out to be a stale leader.
    const leaderEpoch = Math.max(leader.leaderEpoch, this.#seenEpoch);
    const { maxBytes, minBytes, maxWaitMs, isolationLevel, filter, acceptsFollower } = this.#limits;
    const limits = {
      maxBytes,
      minBytes,
      maxWaitMs,
      isolationLevel,
      ...(filter && { filter }),
      ...(acceptsFollower && { acceptsFollower }),
    };
    const position = { offset: this.#nextOffset, lastFetchedEpoch: this.#lastEpoch };
    // The node may know a different topic by this name. Without the id, that topic's records would be mistaken for
    // ours.
    const request = { ...limits, ...position, topic, topicId: this.#topicId, partition, leaderEpoch, rack };
    const id = stream.subscribe(request, {
      onData: (response) => this.#deliver(response, ports),
      onEnd: (error) => {
        this.#attached = undefined;
        ports.onEnd(error);
      },
      onNearer: (brokerId) => {
        this.#attached = undefined;
        ports.onNearer(brokerId);
      },
    });
    this.#attached = { stream, id };
    this.#isAccepted = false;
    if (this.#readers > 1) stream.setReaders(id, this.#readers);
  }

  setReaders(count: number): void {
    if (count !== this.#readers) this.#attached?.stream.setReaders(this.#attached.id, count);
    this.#readers = count;
  }

  /** Detaches from the current stream, if any. */
  detach(): void {
    this.#attached?.stream.unsubscribe(this.#attached.id);
    this.#attached = undefined;
  }

  /** Backs off until `retryAtMs`, unless the leader changes. */
  pause(leader: LeaderEndpoint, retryAtMs: number): void {
    this.#failures++;
    this.#retryAtMs = retryAtMs;
    this.#failedLeader = leaderName(leader);
  }

  /** Counts the error and returns whether to report it. A reader has no deadline, and would otherwise wait forever. */
  isFinal(error: BarnabasError): boolean {
    return this.#reports.isFinal(error);
  }

  fail(error: BarnabasError): void {
    this.#listener.onError(error);
  }

  #deliver(response: v1.FetchResponse, ports: AttachmentPorts): void {
    const { batches } = response;
    if (ports.admit?.(response) === false) return;
    this.#isAccepted = true;
    this.#failures = 0;
    if (batches.length > 0) {
      this.#reports.reset();
      this.#lastEpoch = lastLeaderEpoch(batches);
    }
    this.#nextOffset = response.nextOffset;
    this.#seenEpoch = Math.max(this.#seenEpoch, response.leaderEpoch);
    ports.received(batches.length);
    let isReleased = false;
    const { filter } = this.#limits;
    const isUnfiltered = filter !== undefined && response.filtered !== true && batches.length > 0;
    if (isUnfiltered) ports.onUnfiltered?.();
    this.#listener.onData({
      batches: isUnfiltered ? filterBatches(batches, filter, true).batches : batches,
      isFiltered: filter !== undefined,
      nextOffset: response.nextOffset,
      highWatermark: response.highWatermark,
      logStartOffset: response.logStartOffset,
      lastStableOffset: response.lastStableOffset,
      leaderEpoch: response.leaderEpoch,
      compacted: response.compacted,
      release: () => {
        if (isReleased) return;
        isReleased = true;
        ports.release(batches.length);
      },
    });
    ports.topUp();
  }
}
