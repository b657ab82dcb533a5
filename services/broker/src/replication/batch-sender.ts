/**
 * Reads batches and sends them to one follower, with scheduling and flow control.
 *
 * Invariants:
 *   BSE1  a handle's batches are sent once each, in order and without gaps; nothing follows its `ended`
 *   BSE2  batches are sent only while their credit is positive, and one message may overdraw it;
 *         in-sync partitions may exceed the credit by `overdraftBytes`
 *   BSE3  read-ahead is limited to MAX_READS messages for a follower that stops reading or granting credit
 * Fairness: in-sync partitions, which producers wait for, are queued separately from partitions that are catching up,
 * whose disk writes can hold all the credit for seconds. The two queues alternate, and each serves its handles
 * round-robin, one message at a time.
 * Protocol: docs/protocols/replication.md, section 3; section 10 for throttles.
 */
import type { ReadResult } from '@barnabas/log';
import { Fifo } from '../core/fifo.js';
import { replicaErrors } from '../core/index.js';
import { joinBatches } from '../replicas/join-batches.js';
import { isInTieredStorage } from '../replicas/online-logs.js';
import type { HungDisks } from '../disks/hung-disks.js';
import type { BrokerMetrics } from '../metrics/broker-metrics.js';
import { alignBatchTo } from './batch-offsets.js';
import { markToProto, response } from './messages.js';
import type { SendGate } from './send-gate.js';
import type { ServedPartition } from './served-partition.js';
import type { LeaderThrottle, Throttled } from './throttle.js';

/**
 * Maximum reads in flight per stream: enough to keep a disk busy while messages are being sent, and to combine many
 * partitions' batches in one message. Large reads are bounded by the credit that each one reserves.
 */
const MAX_READS = 32;
/** A bucket that hangs must not take the reads and the credit that other partitions need to catch up. */
const MAX_REMOTE_READS = 2;

export interface BatchSenderOptions {
  readonly metrics: BrokerMetrics;
  readonly hungDisks?: HungDisks | undefined;
  readonly throttle: LeaderThrottle;
  /** replica.fetch.max.bytes. */
  readonly maxMessageBytes: number;
  /** Equal to a follower's initial grant. Lets in-sync partitions proceed while others hold all the credit. */
  readonly overdraftBytes: number;
}

/** The bytes that a follower has granted, and the part reserved by reads in flight. */
class Credit {
  #granted = 0;
  #reserved = 0;

  isOpen(overdraft = 0): boolean {
    return this.#granted + overdraft > this.#reserved;
  }

  grant(bytes: number): void {
    this.#granted += bytes;
  }

  reserve(bytes: number): void {
    this.#reserved += bytes;
  }

  release(bytes: number): void {
    this.#reserved -= bytes;
  }

  spend(bytes: number): void {
    this.#granted -= bytes;
  }
}

interface Unsent {
  readonly served: ServedPartition;
  /** Reserved until it is sent or dropped. */
  readonly credit: Credit;
  readonly result: ReadResult;
  readonly bytes: number;
}

export class BatchSender implements Throttled {
  readonly #inSync = new Fifo<ServedPartition>();
  readonly #lagging = new Fifo<ServedPartition>();
  #isLaggingTurn = false;
  /** Data that has been read and is waiting for credit or for the stream. */
  readonly #unsent = new Fifo<Unsent>();
  /** Handles removed from the queues until the leader's throttle or the throttled credit readmits them. */
  readonly #heldBack = new Set<ServedPartition>();
  readonly #credit = new Credit();
  readonly #throttledCredit = new Credit();
  #reads = 0;
  #isPumpDue = false;
  readonly #readingRemote = new Set<ServedPartition>();

  constructor(
    private readonly options: BatchSenderOptions,
    private readonly followerId: number,
    private readonly sendGate: SendGate,
    /** Called after each pass that has sent batches. */
    private readonly onSent?: () => void,
  ) {}

  /** Queues the handle if it has data to send and is not already queued. */
  enqueueIfReady(served: ServedPartition): void {
    if (served.state !== 'waiting' || served.position >= served.partition.logEndOffset) return;
    if (this.#queue(served) === this.#lagging) return this.#pump();
    if (this.#isPumpDue) return;
    // A request appends to many partitions. Those in sync are all served in one pass, after its last append.
    this.#isPumpDue = true;
    void Promise.resolve().then(this.#pumpWhenDue);
  }

  readonly #pumpWhenDue = (): void => {
    this.#isPumpDue = false;
    this.#pump();
  };

  grant(bytes: number, throttledBytes: number): void {
    this.#credit.grant(bytes);
    this.#throttledCredit.grant(throttledBytes);
    this.#admitThrottled();
  }

  throttle(served: ServedPartition, throttled: boolean): void {
    served.throttled = throttled;
    this.#admitThrottled();
  }

  /** Called when the leader's throttle has quota again. */
  throttleOpened(): void {
    this.#admitThrottled();
  }

  /** Called when the stream accepts messages again. */
  drained(): void {
    this.#pump();
  }

  /** The handle has ended. Data already read for it is dropped. */
  forget(served: ServedPartition): void {
    this.#heldBack.delete(served);
  }

  /** All handles have ended. */
  close(): void {
    this.#inSync.drain();
    this.#lagging.drain();
    this.#unsent.drain();
    this.options.throttle.forget(this);
  }

  /** Sends buffered data and starts new reads, as far as credit, the stream and scheduling allow. */
  #pump(): void {
    let hasSent = this.#flush();
    while (!this.sendGate.isBlocked && this.#reads + this.#unsent.length < MAX_READS) {
      const first = this.#isLaggingTurn ? this.#lagging : this.#inSync;
      const second = this.#isLaggingTurn ? this.#inSync : this.#lagging;
      if (!this.#serve(first) && !this.#serve(second)) break;
      if (this.#flush()) hasSent = true;
    }
    if (hasSent) this.onSent?.();
  }

  /** Returns the queue that it has chosen. */
  #queue(served: ServedPartition): Fifo<ServedPartition> {
    served.state = 'ready';
    const isInSync = served.partition.leading?.isr.maximal.includes(this.followerId) === true;
    const line = isInSync ? this.#inSync : this.#lagging;
    line.push(served);
    return line;
  }

  /** Returns false if the queue is empty or its first handle must wait. */
  #serve(line: Fifo<ServedPartition>): boolean {
    const served = line.peek();
    if (served === undefined) return false;
    if (served.state === 'ready' && !this.#isHeldBack(served)) {
      const overdraft = line === this.#inSync ? this.options.overdraftBytes : 0;
      if (!served.throttled && !this.#credit.isOpen(overdraft)) return false;
      this.#read(served);
    }
    line.shift();
    this.#isLaggingTurn = line === this.#inSync;
    return true;
  }

  /** Sets a throttled handle aside, so that it does not block the others. */
  #isHeldBack(served: ServedPartition): boolean {
    const { throttle } = this.options;
    const mustWait =
      (this.#readingRemote.size >= MAX_REMOTE_READS && isInTieredStorage(served)) ||
      (served.throttled && !this.#throttledCredit.isOpen()) ||
      !throttle.admits(served.partition, this.followerId, this);
    if (mustWait) this.#heldBack.add(served);
    return mustWait;
  }

  #admitThrottled(): void {
    for (const served of this.#heldBack) this.#queue(served);
    this.#heldBack.clear();
    this.#pump();
  }

  #read(served: ServedPartition): void {
    const { log, position, partition } = served;
    if (log === undefined) return;
    const { logEndOffset: maxOffset } = partition;
    const { maxMessageBytes: maxBytes } = this.options;
    const credit = served.throttled ? this.#throttledCredit : this.#credit;
    served.state = 'reading';
    credit.reserve(maxBytes);
    // If the follower started at a batch that straddles the log start, that batch is sent first.
    const offset = Math.max(position, log.logStartOffset);
    const request = { offset, maxBytes, maxOffset, minOneBatch: true };
    const cached = log.readCached?.(request);
    if (cached !== undefined) {
      if (!this.#take(served, credit, cached)) credit.release(maxBytes);
      return;
    }
    this.#reads += 1;
    if (isInTieredStorage(served)) this.#readingRemote.add(served);
    (this.options.hungDisks?.read(log, request) ?? log.read(request)).then(
      (result) => this.#hasRead(served, credit, () => this.#take(served, credit, result)),
      (caught: unknown) => this.#hasRead(served, credit, () => served.failed(caught)),
    );
  }

  #hasRead(served: ServedPartition, credit: Credit, use: () => boolean | void): void {
    this.#reads -= 1;
    const wasRemote = this.#readingRemote.delete(served);
    if (this.sendGate.isClosed) return;
    const isKept = served.state === 'reading' && use() === true;
    if (!isKept) credit.release(this.options.maxMessageBytes);
    if (wasRemote) this.#admitThrottled();
    else this.#pump();
  }

  /** Returns true if the result was queued for sending. */
  #take(served: ServedPartition, credit: Credit, result: ReadResult): boolean {
    const stored = result.batches[0];
    if (stored === undefined && served.position >= (served.log?.logStartOffset ?? 0)) {
      served.state = 'waiting';
      return false;
    }
    const first = stored && alignBatchTo(served.position, stored);
    if (first === undefined) {
      // Retention deleted the records before the follower fetched them.
      served.ended(replicaErrors.replicaNotReady(served.partition, 'its log start offset has changed'));
      return false;
    }
    const batches = first === stored ? result.batches : [first, ...result.batches.slice(1)];
    let bytes = 0;
    for (const batch of batches) bytes += batch.length;
    this.#unsent.push({ served, credit, result: { batches, nextOffset: result.nextOffset }, bytes });
    return true;
  }

  /** Returns whether it has sent anything. */
  #flush(): boolean {
    let hasSent = false;
    for (let next = this.#unsent.peek(); next !== undefined; next = this.#unsent.peek()) {
      if (next.served.state === 'reading') {
        if (this.sendGate.isBlocked) break;
        this.#deliver(next);
        hasSent = true;
      }
      next.credit.release(this.options.maxMessageBytes);
      this.#unsent.shift();
    }
    return hasSent;
  }

  #deliver({ served, credit, result, bytes }: Unsent): void {
    credit.spend(bytes);
    const { metrics, throttle } = this.options;
    throttle.sent(served.partition, this.followerId, bytes);
    metrics.replicatedOut(bytes);
    const expiredTo = served.log?.expiredRequestsEndOffset() ?? 0;
    const expiredRequestsEndOffset = served.position < expiredTo ? expiredTo : undefined;
    served.position = result.nextOffset;
    served.state = 'waiting';
    served.isMarked = false;
    const { handle } = served;
    const batches = joinBatches(result.batches);
    const mark = markToProto(0, served.mark);
    this.sendGate.send(response({ $case: 'batches', batches: { handle, batches, mark, expiredRequestsEndOffset } }));
    // Requeue at the back for fairness.
    if (served.position < served.partition.logEndOffset) this.#queue(served);
  }
}
