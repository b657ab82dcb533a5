/**
 * A share group's view of one partition: which records are acquired, ready for delivery, or waiting.
 *
 *   (read) --> ready --take--> acquired --accept--> finished
 *                ^                 |----release, lock expired, consumer gone--> waiting --due--> ready
 *                |                 |----reject, delivery limit--> dead --written to the dead letter topic--> finished
 *                |                 |----release, retention would delete it--> dead --rewritten at the end--> finished
 *   held: an earlier record with the same key is not finished
 * A record with a delivery time header joins the queue of its key at that time, and a redriven record when it is read.
 *
 * Invariants:
 *   SP1  a finished record is never delivered
 *   SP2  among the records with one key, only the first can be ready, acquired or waiting
 * Finished records and delivery counts are kept in `progress`, which changes only by replay. All other state is rebuilt
 * by reading the partition from the start offset. Memory use: 16 bytes for a record that is waiting for its first
 * delivery, and one entry for every other record between the start offset and the read offset.
 */
import type { Backlog } from './backlog.js';
import { OffsetIndex } from './offset-index.js';
import { Progress, SUBSTITUTE_OFFSETS } from './progress.js';
import type { DeliveryState } from './progress.js';
import type { SharePartitionId, ShareRecord } from './record.js';
import { UncommittedKeys } from './uncommitted-keys.js';

/** The fields of a record that the core needs. */
export interface ReadRecord {
  readonly offset: number;
  readonly timestampMs: number;
  /** Hash of the key, used for ordering, or -1 if there is none. Colliding keys merely wait for each other. */
  readonly keyHash: number;
  /** Earliest delivery time, or 0 for immediate delivery. */
  readonly deliverAtMs: number;
  /** Latest delivery time, or Infinity if the record never expires. */
  readonly expiresAtMs: number;
  /** For a record that was rewritten at the end of its topic, the number of delivery attempts before that. */
  readonly earlierDeliveries?: number;
  /** The size after decompression. Default: 0. */
  readonly bytes?: number;
  /** The record is a request whose caller expects a failure reply if it is abandoned. */
  readonly wantsFailureReply?: boolean | undefined;
  /** Set for a redriven record: the timestamp of its dead letter. */
  readonly letterTimestampMs?: number | undefined;
}

/** The part of a consumer's state that records refer to. */
export interface Holder {
  /** The consumer's unacknowledged records. */
  readonly held: Set<Entry>;
  readonly backlog: Backlog;
}

export interface Entry extends ReadRecord {
  readonly partition: SharePartition;
  readonly bytes: number;
  state: 'held' | 'ready' | 'acquired' | 'waiting' | 'gone';
  /** The delivery count, including the current attempt. */
  deliveries: number;
  /** Wall-clock time. */
  dueMs: number;
  /** Set while the record is acquired. */
  holder: Holder | undefined;
  /** Monotonic time. */
  lockedUntilMs: number;
  /** Acquired but not yet sent to its consumer, so its lock duration has not started. */
  isAwaitingSend: boolean;
  /** See backlog.ts. */
  overtakenBy: Backlog | undefined;
  /** Its last counted delivery ended without an acknowledgement: it may crash or hang its consumers. */
  isSuspect: boolean;
  /** The next record with the same key. */
  next: Entry | undefined;
}

/** Orders the records of a key across partitions. See key-handover.ts. */
export interface KeyGate {
  /** Whether a record that is the first with its key in its partition must wait. The gate later calls `admit`. */
  holds(entry: Entry): boolean;
  /** The first record with this key in a partition is finished. */
  finished(keyHash: number, nowMs: number): void;
}

interface KeyQueue {
  first: Entry;
  last: Entry;
}

/** Reading pauses when this many records are ready. */
const READ_AHEAD = 1_000;
/** Reading pauses when this many records are held back or being retried. */
const MAX_ENTRIES = 100_000;
/** Reading pauses when this many records are waiting for their first delivery. */
const MAX_DELAYED = 5_000_000;
/** Maximum number of delayed records that are prefetched before they are due. */
const MAX_PREPARED = 5_000;

export class SharePartition {
  readonly progress = new Progress();
  /** The size of the deliveries that have not been sent yet. */
  unsentBytes = 0;
  /** The size of the largest record that has been read, or 0 if none has. */
  maxRecordBytes = 0;
  /** The highest timestamp that has been read. */
  maxReadTimestampMs = -Infinity;
  gate: KeyGate | undefined;
  readonly #unsettled = new UncommittedKeys();
  readonly #entries = new Map<number, Entry>();
  readonly #lines = new Map<number, KeyQueue>();
  /** Ordered by offset. May contain stale entries. */
  readonly #ready = new OffsetIndex();
  /** Ordered by due time. May contain stale entries. */
  readonly #waiting = new OffsetIndex();
  /** The waiting records that are due next, as selected by `prepare`. */
  readonly #dueNext = new OffsetIndex();
  /** Ordered by lock expiry. */
  readonly #locks = new Map<number, Entry>();
  #readyCount = 0;
  /** Number of due records that are being reread. */
  #lookedUp = 0;
  #readOffset = -1;

  constructor(readonly sharePartition: SharePartitionId) {}

  get startOffset(): number {
    return this.progress.startOffset;
  }

  /** The next offset to read, or -1 while the partition is not being read. */
  get readOffset(): number {
    return this.#readOffset;
  }

  get ready(): number {
    return this.#readyCount;
  }

  get acquired(): number {
    return this.#locks.size;
  }

  /** Number of records that are waiting for their due time. */
  get waiting(): number {
    return this.#waiting.size + this.#dueNext.size;
  }

  /**
   * Reports the coordinator log's offsets: all replayed records are below the log end, and those below the high
   * watermark are committed.
   */
  settle(highWatermark: number, logEndOffset: number): void {
    this.#unsettled.settle(highWatermark, logEndOffset);
  }

  /** Whether this delivery depends on records in the coordinator's log that may not be committed yet. */
  isUnsettled({ deliveries, keyHash, letterTimestampMs }: Entry): boolean {
    if (deliveries > 1 || letterTimestampMs !== undefined) return true;
    return keyHash >= 0 && (this.gate !== undefined || this.#unsettled.has(keyHash));
  }

  get canBufferMore(): boolean {
    return this.#readyCount < READ_AHEAD && this.#entries.size < MAX_ENTRIES && this.waiting < MAX_DELAYED;
  }

  /** The oldest timestamp among the records that consumers hold or could receive, or -1 if there are none. */
  get oldestTimestampMs(): number {
    let oldest = Infinity;
    for (const { timestampMs } of this.#entries.values()) oldest = Math.min(oldest, timestampMs);
    return oldest === Infinity ? -1 : oldest;
  }

  find(offset: number): Entry | undefined {
    return this.#entries.get(offset);
  }

  firstWithKey(keyHash: number): Entry | undefined {
    return this.#lines.get(keyHash)?.first;
  }

  hasKeyedRecordUntil(timestampMs: number): boolean {
    for (const entry of this.#entries.values()) if (entry.keyHash >= 0 && entry.timestampMs <= timestampMs) return true;
    return false;
  }

  /** Makes a held entry ready or waiting, unless an earlier record with its key is unfinished. */
  admit(entry: Entry | undefined, nowMs: number): void {
    if (entry?.state !== 'held') return;
    const { gate } = this;
    const mustWait =
      gate !== undefined && entry.keyHash >= 0 && (this.firstWithKey(entry.keyHash) !== entry || gate.holds(entry));
    if (!mustWait) this.#wake(entry, nowMs);
  }

  // --- reading ---

  /** Starts reading at the start offset, or resumes where reading was interrupted. */
  begin(): void {
    if (this.#readOffset >= 0) return;
    this.#readOffset = this.startOffset;
    for (const offset of this.progress.redriven.keys()) this.#scheduleRedriven(offset);
  }

  /** Makes a redriven record due. Its letter's offset serves as a time in the past that keeps the letters' order. */
  #scheduleRedriven(offset: number): void {
    this.#waiting.push(this.progress.redriven.get(offset)?.letterOffset ?? 0, offset);
  }

  /** Whether a due record that has no entry must be read to get one. */
  #needsReread(offset: number): boolean {
    const tried = this.progress.tried(offset);
    if (this.progress.redriven.has(offset)) return tried === undefined || tried.deadReason === '';
    return tried === undefined && !this.progress.isFinished(offset);
  }

  /** Discards all state that can be rebuilt by reading. */
  stop(): void {
    for (const entry of this.#locks.values()) {
      entry.holder?.held.delete(entry);
      entry.state = 'gone';
    }
    this.#entries.clear();
    this.#lines.clear();
    this.#ready.clear();
    this.#waiting.clear();
    this.#dueNext.clear();
    this.#locks.clear();
    this.#readyCount = 0;
    this.#lookedUp = 0;
    this.#readOffset = -1;
    this.maxReadTimestampMs = -Infinity;
  }

  /** Adds the records read up to `nextOffset`, in order. Missing offsets are treated as gaps in the log. */
  offer(records: Iterable<ReadRecord>, nextOffset: number, nowMs: number): void {
    for (const record of records) {
      const { offset, deliverAtMs, bytes = 0 } = record;
      if (offset < this.#readOffset) continue;
      this.maxRecordBytes = Math.max(this.maxRecordBytes, bytes);
      this.maxReadTimestampMs = Math.max(this.maxReadTimestampMs, record.timestampMs);
      this.progress.skip(this.#readOffset, offset);
      this.#readOffset = offset + 1;
      if (this.progress.isOriginalFinished(offset)) continue;
      const tried = this.progress.tried(offset);
      if (tried !== undefined && tried.deadReason !== '') continue;
      // A record that was already delivered must have been due, regardless of this broker's clock.
      if (deliverAtMs > nowMs && tried === undefined) this.#waiting.push(deliverAtMs, offset);
      else this.#enter(record, tried?.deliveries ?? record.earlierDeliveries ?? 0, tried?.dueMs ?? 0, nowMs);
    }
    this.progress.skip(this.#readOffset, nextOffset);
    this.#readOffset = Math.max(this.#readOffset, nextOffset);
  }

  /** Advances the read offset past finished records, but not beyond `maxOffset`. */
  skipFinished(maxOffset: number): void {
    if (this.#readOffset < 0 || this.#readOffset >= maxOffset) return;
    this.#readOffset = Math.min(maxOffset, this.progress.nextUnfinished(this.#readOffset));
  }

  /** Adds due records that were reread. Offsets in `requested` without a record have been deleted from the log. */
  offerDue(records: Iterable<ReadRecord>, requested: readonly number[], nowMs: number): void {
    const missing = new Set(requested);
    this.#lookedUp = Math.max(0, this.#lookedUp - requested.length);
    for (const record of records) {
      if (!missing.delete(record.offset) || this.#entries.has(record.offset)) continue;
      if (!this.#needsReread(record.offset)) continue;
      const tried = this.progress.tried(record.offset);
      this.#enter(record, tried?.deliveries ?? record.earlierDeliveries ?? 0, tried?.dueMs ?? 0, nowMs);
    }
    for (const offset of missing) if (offset < SUBSTITUTE_OFFSETS) this.progress.skip(offset, offset + 1);
  }

  #enter(record: ReadRecord, deliveries: number, dueMs: number, nowMs: number): void {
    const { offset, timestampMs, keyHash, deliverAtMs, expiresAtMs, bytes = 0 } = record;
    // Fields are listed explicitly, because a spread would cost more than all other per-record work.
    const entry: Entry = {
      offset,
      timestampMs,
      keyHash,
      deliverAtMs,
      expiresAtMs,
      bytes,
      wantsFailureReply: record.wantsFailureReply,
      letterTimestampMs: record.letterTimestampMs,
      partition: this,
      state: 'held',
      deliveries,
      dueMs,
      holder: undefined,
      lockedUntilMs: 0,
      isAwaitingSend: false,
      overtakenBy: undefined,
      isSuspect: false,
      next: undefined,
    };
    this.#entries.set(entry.offset, entry);
    const line = entry.keyHash < 0 ? undefined : this.#lines.get(entry.keyHash);
    if (line !== undefined) {
      line.last.next = entry;
      line.last = entry;
      return;
    }
    if (entry.keyHash >= 0) this.#lines.set(entry.keyHash, { first: entry, last: entry });
    this.admit(entry, nowMs);
  }

  /** Makes an entry ready or waiting once it is the first with its key. */
  #wake(entry: Entry, nowMs: number): void {
    if (entry.dueMs > nowMs) {
      entry.state = 'waiting';
      this.#waiting.push(entry.dueMs, entry.offset);
      return;
    }
    entry.state = 'ready';
    this.#readyCount += 1;
    this.#ready.push(entry.offset, entry.offset);
  }

  // --- consumer actions ---

  /** Acquires and returns the next ready record. */
  take(holder: Holder, lockedUntilMs: number): Entry | undefined {
    for (let offset = this.#ready.pop(); offset !== undefined; offset = this.#ready.pop()) {
      const entry = this.#entries.get(offset);
      if (entry?.state !== 'ready') continue;
      this.#readyCount -= 1;
      entry.state = 'acquired';
      entry.holder = holder;
      holder.held.add(entry);
      entry.deliveries += 1;
      entry.lockedUntilMs = lockedUntilMs;
      entry.isAwaitingSend = true;
      entry.overtakenBy = undefined;
      this.#locks.set(offset, entry);
      return entry;
    }
    return undefined;
  }

  /** Releases a record that its consumer has not started. It does not count as a delivery, so nothing is persisted. */
  putBack(entry: Entry, nowMs: number): void {
    entry.deliveries -= 1;
    this.#release(entry, 0, nowMs);
  }

  /** The record is sent to its consumer now, which starts its lock. */
  sent(entry: Entry, lockedUntilMs: number): void {
    entry.holder?.backlog.pushed(entry);
    this.renew(entry, lockedUntilMs);
  }

  /** Extends the lock of a record that the consumer is still processing. */
  renew(entry: Entry, lockedUntilMs: number): void {
    entry.isAwaitingSend = false;
    this.extendLock(entry, lockedUntilMs);
  }

  extendLock(entry: Entry, lockedUntilMs: number): void {
    entry.lockedUntilMs = lockedUntilMs;
    this.#locks.delete(entry.offset);
    this.#locks.set(entry.offset, entry);
  }

  // --- timers ---

  /** When the first lock expires, in monotonic time. */
  get firstLockEndMs(): number {
    const [first] = this.#locks.values();
    return first?.lockedUntilMs ?? Infinity;
  }

  /** When the first record is due, in wall-clock time. Infinity if there is none or enough records are ready. */
  get firstDueMs(): number {
    return this.#isBufferFull ? Infinity : Math.min(this.#dueNext.firstRank, this.#waiting.firstRank);
  }

  /** The first due time that `prepare` has not seen, in wall-clock time. Infinity if enough records are prepared. */
  get firstUnpreparedMs(): number {
    return this.#dueNext.size >= MAX_PREPARED ? Infinity : this.#waiting.firstRank;
  }

  /**
   * Returns the offsets due by `untilMs` that must be reread. They are fetched together, since they may be far apart.
   */
  prepare(untilMs: number): number[] {
    const toRead: number[] = [];
    while (this.firstUnpreparedMs <= untilMs) {
      const dueMs = this.#waiting.firstRank;
      const offset = this.#waiting.pop() as number;
      this.#dueNext.push(dueMs, offset);
      if (this.#entries.has(offset) || this.progress.redriven.has(offset)) continue;
      if (!this.progress.isFinished(offset)) toRead.push(offset);
    }
    return toRead;
  }

  get #isBufferFull(): boolean {
    return this.#readyCount + this.#lookedUp >= READ_AHEAD;
  }

  *endedLocks(monotonicMs: number): Generator<Entry> {
    for (const entry of this.#locks.values()) {
      if (entry.lockedUntilMs > monotonicMs) return;
      yield entry;
    }
  }

  /** Makes due records ready. Returns up to `max` offsets that must be reread first. */
  takeDue(nowMs: number, max: number): number[] {
    const toRead: number[] = [];
    while (this.firstDueMs <= nowMs && toRead.length < max) {
      const next = this.#dueNext.firstRank <= this.#waiting.firstRank ? this.#dueNext : this.#waiting;
      const offset = next.pop() as number;
      const entry = this.#entries.get(offset);
      if (entry === undefined) {
        if (this.#needsReread(offset)) {
          toRead.push(offset);
          this.#lookedUp += 1;
        }
      } else if (entry.state === 'waiting' && entry.dueMs <= nowMs) {
        this.#wake(entry, nowMs);
      }
    }
    return toRead;
  }

  /** Reschedules due records that could not be read. */
  postpone(offsets: readonly number[], dueMs: number): void {
    this.#lookedUp = Math.max(0, this.#lookedUp - offsets.length);
    // Distinct times keep the records in order.
    for (const [index, offset] of offsets.entries()) this.#waiting.push(dueMs + index / 1_024, offset);
  }

  // --- log replay ---

  replay(record: ShareRecord & { readonly type: 'partition' | 'page' | 'redriven' }, nowMs: number): void {
    if (record.type === 'redriven') {
      const { offset, value } = record;
      const before = this.progress.tried(offset);
      this.progress.replayRedriven(offset, value);
      if (value === undefined) this.#drop(offset, nowMs);
      else if (value.tried !== undefined) this.#replayTry(offset, value.tried, before, nowMs);
      else if (this.#readOffset >= 0) this.#scheduleRedriven(offset);
      return;
    }
    if (record.type === 'page') {
      const { finished, tried, triedBefore } = this.progress.replayPage(record.page, record.value);
      if (this.#entries.size === 0) return;
      for (const offset of finished) this.#dropOriginal(offset, nowMs);
      for (const [offset, state] of tried) {
        if (!this.progress.redriven.has(offset)) this.#replayTry(offset, state, triedBefore.get(offset), nowMs);
      }
      return;
    }
    const before = this.startOffset;
    this.progress.replayStart(record.value);
    const start = this.startOffset;
    if (record.value === undefined) {
      this.stop();
      return;
    }
    // Skip records that retention has deleted.
    if (this.#readOffset >= 0) this.#readOffset = Math.max(this.#readOffset, start);
    if (start - before < this.#entries.size)
      for (let offset = before; offset < start; offset++) this.#dropOriginal(offset, nowMs);
    else for (const offset of [...this.#entries.keys()]) if (offset < start) this.#dropOriginal(offset, nowMs);
  }

  #replayTry(offset: number, tried: DeliveryState, before: DeliveryState | undefined, nowMs: number): void {
    const entry = this.#entries.get(offset);
    if (tried.deadReason !== '') this.#drop(offset, nowMs);
    if (entry?.state !== 'acquired') return;
    // A release that is not an attempt changes only the due time.
    if (entry.deliveries > tried.deliveries && tried.dueMs === (before?.dueMs ?? 0)) return;
    entry.deliveries = Math.min(entry.deliveries, tried.deliveries);
    this.#release(entry, tried.dueMs, nowMs);
  }

  #dropOriginal(offset: number, nowMs: number): void {
    if (!this.progress.redriven.has(offset)) this.#drop(offset, nowMs);
  }

  #release(entry: Entry, dueMs: number, nowMs: number): void {
    this.#unlock(entry);
    entry.dueMs = dueMs;
    this.#wake(entry, nowMs);
  }

  #unlock(entry: Entry): void {
    this.#locks.delete(entry.offset);
    entry.holder?.held.delete(entry);
    entry.holder = undefined;
  }

  /** Removes a finished or dead record, which unblocks the next one with its key. */
  #drop(offset: number, nowMs: number): void {
    const entry = this.#entries.get(offset);
    if (entry === undefined) return;
    if (entry.keyHash >= 0) this.#unsettled.add(entry.keyHash);
    this.#entries.delete(offset);
    this.#unlock(entry);
    if (entry.state === 'ready') this.#readyCount -= 1;
    entry.state = 'gone';
    const line = entry.keyHash < 0 ? undefined : this.#lines.get(entry.keyHash);
    if (line?.first !== entry) return;
    let next = entry.next;
    while (next?.state === 'gone') next = next.next;
    if (next === undefined) this.#lines.delete(entry.keyHash);
    else line.first = next;
    if (this.gate === undefined) this.admit(next, nowMs);
    else this.gate.finished(entry.keyHash, nowMs);
  }
}
