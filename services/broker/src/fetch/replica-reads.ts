/**
 * One client's reads from this broker's replicas: its subscriptions, its flow-control credit, and their scheduling. The
 * client's stream itself is handled by packages/server/api/src/log.
 *
 * A subscription's errors are either thrown immediately or sent in its `ended` message: UNKNOWN_TOPIC_OR_PARTITION,
 * INVALID_TOPIC_EXCEPTION, NOT_LEADER_OR_FOLLOWER, LEADER_NOT_AVAILABLE, FENCED_LEADER_EPOCH, UNKNOWN_LEADER_EPOCH,
 * OFFSET_OUT_OF_RANGE, KAFKA_STORAGE_ERROR.
 *
 * Invariants:
 *   F1  nothing at or above the high watermark is sent
 *   F2  a subscription's batches are sent once each and in order, and nothing follows its `ended`
 *   F3  batches are sent only while credit is positive, so credit is overdrawn by at most one message
 *   F4  read-ahead is limited to MAX_READS reads for a client that stops reading or granting credit
 *   F5  reads from tiered storage have their own MAX_READS slots and reserve no credit, so they never delay local reads
 *   F6  a node's stream serves unrelated readers. Up to MAX_SLOW_READS reads that have blocked it for SLOW_READ_MS
 *       give up their slots and their reserved credit, so a slow disk does not stop the partitions of other disks
 * Fairness: subscriptions with data to send are served round-robin, one read each.
 * Protocol: docs/protocols/fetch.md.
 */
import { InvariantError, assert } from '@barnabas/common';
import type { ServerTimers, Timer } from '@barnabas/common';
import type { ReadResult, ReadableLog } from '@barnabas/log';
import { endedMessage } from '@barnabas/api/log';
import type { PartitionRead, PartitionReads, ReadSink } from '@barnabas/api/log';
import { BarnabasError, countRecords, errorToProto, readBatchHeader, toBarnabasError } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import type { StreamMemory } from '@barnabas/rpc';
import { Fifo } from '../core/fifo.js';
import { replicaErrors } from '../core/index.js';
import type { HungDisks } from '../disks/hung-disks.js';
import type { LeaderLookup } from '../replicas/leader-lookup.js';
import type { BrokerMetrics } from '../metrics/broker-metrics.js';
import { checkInLog, requireLeadership } from './offset-range.js';
import type { Confirm } from './offset-range.js';
import { Subscription, isInLog } from './subscription.js';
import type { ReplicaPartition } from '../core/replica-partition.js';
import type { ReadAdmission } from './read-admission.js';
import type { ReadReplicaSelector } from './read-replica-selector.js';
import { joinBatches } from '../replicas/join-batches.js';
import { isInTieredStorage } from '../replicas/online-logs.js';
import type { Replicas } from '../replicas/replica-driver.js';

/** Maximum reads in flight per stream: enough to keep a disk busy while messages are being sent. */
const MAX_READS = 4;
const SLOW_READ_MS = 100;
const MAX_SLOW_READS = 16;
/** Larger batches are sent in their own message, because copying them would cost more than an extra message. */
const LARGE_BATCH_BYTES = 64 * 1024;

const NO_BATCHES = Buffer.alloc(0);

/** Dependencies shared by the reads of all clients. */
export interface ReplicaReadParts {
  readonly lookup: LeaderLookup;
  readonly hungDisks?: HungDisks | undefined;
  readonly driver: Replicas<ReadableLog>;
  /** replica.selector.class. If undefined, consumers read from leaders. */
  readonly selector: ReadReplicaSelector | undefined;
  readonly admission: ReadAdmission;
  readonly requireCurrentLeader: Confirm<ReplicaPartition>;
  readonly timers: ServerTimers;
  readonly metrics: BrokerMetrics;
  /** fetch.max.bytes. */
  readonly maxMessageBytes: number;
  readonly onFault: (fault: InvariantError) => void;
}

/** The contents of one outgoing message. */
interface Unsent {
  readonly subscription: Subscription;
  readonly batches: readonly Buffer[];
  readonly bytes: number;
  readonly nextOffset: number;
  /** Whether this is the last message from its read. */
  readonly isLast: boolean;
}

export class ReplicaReads implements PartitionReads {
  readonly #subscriptions = new Set<Subscription>();
  readonly #ready = new Fifo<Subscription>();
  /** Ready subscriptions whose position is in tiered storage. */
  readonly #readyRemote = new Fifo<Subscription>();
  /** Data that has been read and is waiting for credit or for the sink. */
  readonly #unsent = new Fifo<Unsent>();
  #credit = 0;
  /** Credit reserved by reads in flight, in bytes. */
  #reserved = 0;
  #reads = 0;
  #remoteReads = 0;
  /** Local reads are numbered from 1. Those up to `#lastSlowRead` count in `#slowReads` only (F6). */
  #lastRead = 0;
  #lastSlowRead = 0;
  #slowReads = 0;
  #slowTimer: Timer | undefined;
  #blocked = false;
  #closed = false;
  #isWaitingForMemory = false;
  #isPumpDue = false;
  #isPumping = false;

  constructor(
    private readonly parts: ReplicaReadParts,
    private readonly sink: ReadSink,
    private readonly memory: StreamMemory,
    private readonly isFromNode = false,
  ) {}

  get credit(): number {
    return this.#credit;
  }

  read(request: v1.FetchSubscribe): PartitionRead {
    const subscription = this.#start(request);
    return {
      setReaders: (count) => {
        if (this.isFromNode && subscription !== undefined) subscription.readers = Math.max(1, count);
      },
      close: () => {
        if (subscription === undefined) return;
        subscription.end();
        this.#subscriptions.delete(subscription);
      },
    };
  }

  grant(bytes: number): void {
    this.#credit += bytes;
    this.#pump();
  }

  /** Called when the sink accepts messages again. */
  drained(): void {
    this.#blocked = false;
    this.#pump();
  }

  close(): void {
    this.#closed = true;
    this.#slowTimer?.cancel();
    for (const subscription of this.#subscriptions) subscription.end();
    this.#subscriptions.clear();
    this.#ready.drain();
    this.#readyRemote.drain();
    this.#unsent.drain();
  }

  // --- subscriptions ---

  /** Returns undefined if the client is redirected to another replica. */
  #start(request: v1.FetchSubscribe): Subscription | undefined {
    const { lookup, driver, timers, maxMessageBytes } = this.parts;
    const { rack = '' } = request;
    const at = (rack === '' ? lookup.partition : lookup.readable).bind(lookup);
    const partition = at(request, request.leaderEpoch);
    // The client has read from an epoch that this replica has not seen, so the logs cannot be compared. This replica is
    // behind, and the records that it lacks may be committed.
    const { lastFetchedEpoch = -1 } = request;
    if (lastFetchedEpoch > partition.leaderEpoch) {
      throw replicaErrors.unknownLeaderEpoch(partition, lastFetchedEpoch, partition.leaderEpoch);
    }
    const preferred = this.parts.selector?.preferred(partition, rack, request.offset);
    if (preferred !== undefined) {
      this.#send(endedMessage(request.subscriptionId, { preferredReadReplica: preferred }));
      return undefined;
    }
    const subscription = new Subscription(request, partition, maxMessageBytes, timers);
    this.#subscriptions.add(subscription);
    subscription.unlisten = driver.listen(partition, {
      onHighWatermark: () => this.#consider(subscription),
      onUnavailable: (error) => this.#end(subscription, error),
    });
    driver.openForReading(partition).then(
      (log) => {
        if (subscription.state !== 'opening') return;
        subscription.log = log;
        this.#opened(subscription);
      },
      (error: unknown) => this.#end(subscription, this.#toBarnabasError(error)),
    );
    return subscription;
  }

  #opened(subscription: Subscription, isConfirmed = false): void {
    const { partition, position } = subscription;
    if (!partition.isLeader && position > partition.highWatermark) {
      // The leader may have more. The missing offsets have not been replicated yet, so they are not out of range.
      this.#end(subscription, replicaErrors.offsetNotReplicatedYet(partition, position, partition.highWatermark));
      return;
    }
    const divergence = divergenceOf(subscription);
    if (divergence !== undefined && isConfirmed) {
      this.#end(subscription, diverged(subscription, divergence), divergence);
      return;
    }
    if (divergence !== undefined || !isInLog(partition, position)) {
      this.#confirmLeadership(subscription, divergence === undefined ? checkInLog : requireLeadership);
      return;
    }
    subscription.state = 'waiting';
    // Send the partition's current offsets, even if there is nothing to read.
    this.#send(this.#message(subscription, NO_BATCHES, position));
    this.#consider(subscription);
  }

  /** Confirms leadership before returning an error that would make the consumer reset its position. */
  #confirmLeadership(subscription: Subscription, check: typeof checkInLog): void {
    const { partition, position } = subscription;
    check(partition, position, this.parts.requireCurrentLeader).then(
      () => {
        if (subscription.state === 'opening') this.#opened(subscription, true);
      },
      (error: unknown) => this.#end(subscription, this.#toBarnabasError(error)),
    );
  }

  readonly #onDue = (subscription: Subscription): void => this.#consider(subscription);

  /** Queues the subscription if it has data to send and is not already queued. */
  #consider(subscription: Subscription): void {
    if (subscription.state !== 'waiting') return;
    if (!subscription.isDue(this.#onDue)) return;
    this.#enqueue(subscription);
    if (this.#isPumpDue) return;
    // One write commits many partitions. They are all served in one pass, after the replica manager's turn.
    this.#isPumpDue = true;
    void Promise.resolve().then(this.#pumpWhenDue);
  }

  readonly #pumpWhenDue = (): void => {
    this.#isPumpDue = false;
    if (!this.#closed) this.#pump();
  };

  #enqueue(subscription: Subscription): void {
    subscription.state = 'ready';
    (isInTieredStorage(subscription) ? this.#readyRemote : this.#ready).push(subscription);
  }

  #end(subscription: Subscription, error: BarnabasError, diverging?: v1.DivergingLog): void {
    if (subscription.state === 'ended') return;
    subscription.end();
    this.#subscriptions.delete(subscription);
    this.#send(endedMessage(subscription.id, { error: errorToProto(error), diverging }));
  }

  // --- reading and sending ---

  /** Sends buffered data and starts new reads, as far as credit, the sink and scheduling allow. */
  #pump(): void {
    // The sink may grant credit while it takes a message. The running pass then uses it.
    if (this.#isPumping) return;
    this.#isPumping = true;
    try {
      do {
        this.#flush();
        this.#continueReading();
      } while (this.#canSend);
    } finally {
      this.#isPumping = false;
    }
  }

  get #canSend(): boolean {
    return this.#unsent.length > 0 && !this.#blocked && this.#credit > 0;
  }

  #continueReading(): void {
    // Tiered storage goes first, because local reads may reserve all the credit.
    while (this.#mayRead(this.#remoteReads)) {
      const subscription = this.#readyRemote.shift();
      if (subscription === undefined) break;
      if (subscription.state === 'ready') this.#read(subscription, true);
    }
    while (this.#mayRead(this.#reads)) {
      const subscription = this.#ready.shift();
      if (subscription === undefined) return;
      if (subscription.state !== 'ready') continue;
      if (!isInTieredStorage(subscription)) this.#read(subscription, false);
      else if (this.#mayRead(this.#remoteReads)) this.#read(subscription, true);
      else this.#readyRemote.push(subscription);
    }
    if (this.isFromNode && this.#slowTimer === undefined && this.#isBlockedByReads) this.#watchReads();
  }

  get #isBlockedByReads(): boolean {
    return this.#reads > 0 && this.#ready.length > 0 && this.#credit > 0 && !this.#blocked;
  }

  #watchReads(): void {
    if (this.#slowReads >= MAX_SLOW_READS) return;
    const lastRead = this.#lastRead;
    this.#slowTimer = this.parts.timers.after(SLOW_READ_MS, () => {
      this.#slowTimer = undefined;
      const fits = this.#slowReads + this.#reads <= MAX_SLOW_READS;
      if (this.#lastRead === lastRead && this.#isBlockedByReads && fits) {
        this.#lastSlowRead = lastRead;
        this.#slowReads += this.#reads;
        this.#reads = 0;
        this.#reserved = 0;
      }
      this.#pump();
    });
  }

  #mayRead(inFlight: number): boolean {
    // Data from the cache reserves no credit, so it is sent before the next read is sized.
    if (this.#isWaitingForMemory || this.#canSend) return false;
    return !this.#blocked && inFlight + this.#unsent.length < MAX_READS && this.#credit > this.#reserved;
  }

  #read(subscription: Subscription, isRemote: boolean): void {
    const { log, position: offset, limit: maxOffset } = subscription;
    assert(log !== undefined, 'the log of a ready subscription is open');
    const maxBytes = Math.min(subscription.maxBytes, this.#credit - this.#reserved);
    subscription.state = 'reading';
    const request = { offset, maxBytes, maxOffset, minOneBatch: true, committedOnly: subscription.isCommittedOnly };
    const cached = log.readCached?.(request);
    if (cached !== undefined) {
      this.#hasRead(subscription, cached, maxOffset);
      return;
    }
    const number = isRemote ? 0 : ++this.#lastRead;
    const reserved = isRemote ? undefined : maxBytes;
    if (isRemote) this.#remoteReads += 1;
    else this.#reads += 1;
    this.#reserved += reserved ?? 0;
    const { admission, hungDisks } = this.parts;
    const source: Pick<typeof log, 'read'> = hungDisks ? { read: (part) => hungDisks.read(log, part) } : log;
    admission.read(source, request, isRemote).then(
      (result) => {
        this.#releaseRead(number, reserved);
        this.#hasRead(subscription, result, maxOffset);
        if (!this.#closed) this.#pump();
      },
      (error: unknown) => {
        this.#releaseRead(number, reserved);
        this.#readFailed(subscription, error);
      },
    );
  }

  #hasRead(subscription: Subscription, result: ReadResult, maxOffset: number): void {
    try {
      const { nextOffset } = result;
      assert(nextOffset <= maxOffset, 'F1: nothing at or above the high watermark is read', { nextOffset, maxOffset });
      if (subscription.state === 'reading') this.#take(subscription, result, maxOffset);
    } catch (error) {
      this.#readFailed(subscription, error);
    }
  }

  /** `reserved` is undefined for a read from tiered storage. */
  #releaseRead(number: number, reserved: number | undefined): void {
    if (reserved === undefined) this.#remoteReads -= 1;
    else if (number <= this.#lastSlowRead) this.#slowReads -= 1;
    else {
      this.#reads -= 1;
      this.#reserved -= reserved;
    }
  }

  #readFailed(subscription: Subscription, error: unknown): void {
    if (this.#closed) return;
    if (subscription.state === 'reading') this.#end(subscription, this.#toBarnabasError(error));
    this.#pump();
  }

  #take(subscription: Subscription, result: ReadResult, maxOffset: number): void {
    let bytes = 0;
    for (const batch of result.batches) bytes += batch.length;
    if (bytes === 0 && result.nextOffset === subscription.position) {
      // Only an offset gap remains before the limit. Wait for the limit to advance.
      subscription.state = 'waiting';
    } else if (subscription.isBelowMinBytes(bytes, result.nextOffset >= maxOffset)) {
      subscription.state = 'waiting';
      this.#consider(subscription);
    } else if (bytes === 0 || this.memory.tryHold(bytes)) {
      this.#queue(subscription, result);
    } else {
      this.#readAgainLater(subscription, bytes);
    }
  }

  /** Discards a read that the memory budget has denied. */
  #readAgainLater(subscription: Subscription, bytes: number): void {
    this.#enqueue(subscription);
    if (this.#isWaitingForMemory) return;
    this.#isWaitingForMemory = true;
    this.memory.whenAvailable(bytes, () => {
      this.#isWaitingForMemory = false;
      this.#pump();
    });
  }

  /**
   * Splits a read into messages: small batches are combined and large ones sent alone. An empty read yields one message
   * that carries only offsets.
   */
  #queue(subscription: Subscription, result: ReadResult): void {
    const only = result.batches.length === 1 ? result.batches[0] : undefined;
    if (only !== undefined) {
      const { batches, nextOffset } = result;
      this.#unsent.push({ subscription, batches, bytes: only.length, nextOffset, isLast: true });
      return;
    }
    let batches: Buffer[] = [];
    let bytes = 0;
    for (const batch of result.batches) {
      const previous = batches.at(-1);
      if (previous !== undefined && Math.max(previous.length, batch.length) >= LARGE_BATCH_BYTES) {
        const nextOffset = readBatchHeader(batch).baseOffset;
        this.#unsent.push({ subscription, batches, bytes, nextOffset, isLast: false });
        batches = [];
        bytes = 0;
      }
      batches.push(batch);
      bytes += batch.length;
    }
    this.#unsent.push({ subscription, batches, bytes, nextOffset: result.nextOffset, isLast: true });
  }

  #flush(): void {
    for (let next = this.#unsent.peek(); next !== undefined; next = this.#unsent.peek()) {
      const isWanted = next.subscription.state === 'reading';
      if (isWanted && (this.#blocked || this.#credit <= 0)) return;
      this.#unsent.shift();
      try {
        if (isWanted) this.#deliver(next);
        else this.memory.release(next.bytes);
      } catch (error) {
        this.#end(next.subscription, this.#toBarnabasError(error));
      }
    }
  }

  #deliver({ subscription, batches, bytes, nextOffset, isLast }: Unsent): void {
    this.#credit -= bytes;
    subscription.sent(nextOffset);
    let records = 0;
    for (const batch of batches) records += countRecords(batch);
    const { partition, readers } = subscription;
    this.parts.metrics.fetched(partition.topic, records * readers, bytes * readers);
    if (isLast) {
      subscription.state = 'waiting';
      // Requeue at the back for fairness. The next read starts while this message is being sent.
      if (subscription.isDue(this.#onDue)) {
        this.#enqueue(subscription);
        this.#continueReading();
      }
    }
    this.#send(this.#message(subscription, joinBatches(batches), nextOffset), () => this.memory.release(bytes));
  }

  #message({ id, partition, log }: Subscription, batches: Buffer, nextOffset: number): v1.FetchResponse {
    const compactedTo = log?.compactedTo ?? 0;
    return {
      subscriptionId: id,
      batches,
      highWatermark: partition.highWatermark,
      logStartOffset: partition.logStartOffset,
      lastStableOffset: partition.lastStableOffset,
      leaderEpoch: partition.leaderEpoch,
      nextOffset,
      ended: false,
      error: undefined,
      diverging: undefined,
      preferredReadReplica: undefined,
      compacted: compactedTo > 0 ? { compactedTo, tombstonesExpiredTo: log?.tombstonesExpiredTo ?? 0 } : undefined,
    };
  }

  #send(message: v1.FetchResponse, release?: () => void): void {
    if (this.#closed) return;
    if (!this.sink(message, release)) this.#blocked = true;
  }

  #toBarnabasError(caught: unknown): BarnabasError {
    if (caught instanceof InvariantError) this.parts.onFault(caught);
    return toBarnabasError(caught);
  }
}

/**
 * Returns where the log diverges from what the client has read, or undefined if it does not or that is unknown. The
 * logs match if the record before the position has the epoch in which the client read it, because each epoch has one
 * leader and therefore one log.
 */
function divergenceOf({ log, lastFetchedEpoch, partition, position }: Subscription): v1.DivergingLog | undefined {
  const { logStartOffset } = partition;
  // Deleted records cannot be compared, and do not need to be.
  if (log === undefined || lastFetchedEpoch < 0 || position <= logStartOffset) return undefined;
  const found = log.endOffsetForEpoch(lastFetchedEpoch);
  if (found === undefined) return { leaderEpoch: -1, endOffset: logStartOffset };
  if (found.leaderEpoch === lastFetchedEpoch && found.endOffset >= position) return undefined;
  return { leaderEpoch: found.leaderEpoch, endOffset: Math.max(logStartOffset, Math.min(found.endOffset, position)) };
}

function diverged(
  { partition, position, lastFetchedEpoch }: Subscription,
  { endOffset }: v1.DivergingLog,
): BarnabasError {
  const { topic } = partition;
  return new BarnabasError(
    'OFFSET_OUT_OF_RANGE',
    `${topic}-${partition.partition} was truncated. The consumer read up to offset ${position} in leader epoch ${lastFetchedEpoch}, but the log diverges at or before offset ${endOffset}.`,
    { topic, partition: partition.partition, position, lastFetchedEpoch, endOffset },
  );
}
