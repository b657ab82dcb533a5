/**
 * One partition as a share group sees it: which records consumers have, which they could have, and which wait.
 *
 *   (read) --> ready --take--> acquired --accept--> done with
 *                ^                 |----release, lock ended, consumer gone--> waiting --its time--> ready
 *                |                 |----reject, delivery limit--> dead --written to the dead letter topic--> done with
 *                |                 |----release, retention would delete it--> dead --written again behind the others--> done with
 *   held: a record before it with the same key is not done with
 * A record whose header says when it is to be delivered takes its place behind the others of its key at that time.
 *
 * Invariants:
 *   SP1  what is done with is never delivered
 *   SP2  of the records with one key at most one is ready, acquired or waiting: the first
 * What is done with, and how often others were delivered, is in `progress`, and changes by replay alone. All else is
 * made again by reading the partition from the start offset on. Memory: 16 bytes for a record that waits for its first
 * delivery, and an entry for each other one between start and read offset.
 */
import type { Backlog } from './backlog.js';
import { OffsetIndex } from './offset-index.js';
import { Progress } from './progress.js';
import type { SharePlace, ShareRecord } from './record.js';
import { UnsettledKeys } from './unsettled-keys.js';

/** What the core needs to know of a record. */
export interface ReadRecord {
  readonly offset: number;
  readonly timestampMs: number;
  /** A hash of the key, by which records are ordered: two keys with one hash only wait for each other. -1: none. */
  readonly keyHash: number;
  /** Not before this time; 0: at once. */
  readonly deliverAtMs: number;
  /** Not after this time; Infinity: always. */
  readonly expiresAtMs: number;
  /** Deliveries that had ended when it was written behind the others; absent: none. */
  readonly earlierDeliveries?: number;
}

/** A consumer, as far as records know it. */
export interface Holder {
  /** Records that it has not acknowledged. */
  readonly held: Set<Entry>;
  readonly backlog: Backlog;
}

export interface Entry extends ReadRecord {
  readonly partition: SharePartition;
  state: 'held' | 'ready' | 'acquired' | 'waiting' | 'gone';
  /** With the one that runs. */
  deliveries: number;
  /** Wall time. */
  dueMs: number;
  /** Of an acquired record. */
  holder: Holder | undefined;
  /** Monotonic time. */
  lockedUntilMs: number;
  /** Acquired, and not sent to its consumer yet: the time of its lock has not begun. */
  isOnItsWay: boolean;
  /** See backlog.ts. */
  passedBy: Backlog | undefined;
  /** Its last counted delivery ended without an acknowledgement: it may crash or hang its consumers. */
  isSuspect: boolean;
  /** The next record with the same key. */
  next: Entry | undefined;
}

interface Line {
  first: Entry;
  last: Entry;
}

/** Records that are ready and not taken before reading pauses. */
const READ_AHEAD = 1_000;
/** Records held back or tried again before reading pauses. */
const MAX_ENTRIES = 100_000;
/** Records that wait for their first delivery before reading pauses. */
const MAX_DELAYED = 5_000_000;
/** Records that are read again ahead of their time. */
const MAX_PREPARED = 5_000;

export class SharePartition {
  readonly progress = new Progress();
  readonly #unsettled = new UnsettledKeys();
  readonly #entries = new Map<number, Entry>();
  readonly #lines = new Map<number, Line>();
  /** By offset; some may have become void. */
  readonly #ready = new OffsetIndex();
  /** By due time; some may have become void. */
  readonly #waiting = new OffsetIndex();
  /** The next of them, which `prepare` has named. */
  readonly #soon = new OffsetIndex();
  /** In the order in which they end. */
  readonly #locks = new Map<number, Entry>();
  #readyCount = 0;
  /** Due records that are being read again. */
  #lookedUp = 0;
  #readOffset = -1;

  constructor(readonly place: SharePlace) {}

  get startOffset(): number {
    return this.progress.startOffset;
  }

  /** The next offset to be read; -1 while nothing is read. */
  get readOffset(): number {
    return this.#readOffset;
  }

  get ready(): number {
    return this.#readyCount;
  }

  get acquired(): number {
    return this.#locks.size;
  }

  /** Records that wait for a time. */
  get waiting(): number {
    return this.#waiting.size + this.#soon.size;
  }

  /** What has been replayed stands below the log end, and is committed up to the high watermark. */
  settle(highWatermark: number, logEndOffset: number): void {
    this.#unsettled.settle(highWatermark, logEndOffset);
  }

  /** Its delivery rests on records of the coordinator's log that may not be committed yet. */
  isUnsettled({ deliveries, keyHash }: Entry): boolean {
    return deliveries > 1 || (keyHash >= 0 && this.#unsettled.has(keyHash));
  }

  get hasRoom(): boolean {
    return this.#readyCount < READ_AHEAD && this.#entries.size < MAX_ENTRIES && this.waiting < MAX_DELAYED;
  }

  /** Of the records that consumers have or could have; -1: none. */
  get oldestTimestampMs(): number {
    let oldest = Infinity;
    for (const { timestampMs } of this.#entries.values()) oldest = Math.min(oldest, timestampMs);
    return oldest === Infinity ? -1 : oldest;
  }

  find(offset: number): Entry | undefined {
    return this.#entries.get(offset);
  }

  // --- what is read ---

  /** Reading begins at the start offset, or goes on where it was broken off. */
  begin(): void {
    if (this.#readOffset < 0) this.#readOffset = this.startOffset;
  }

  /** Forgets what reading shows again. */
  stop(): void {
    for (const entry of this.#locks.values()) {
      entry.holder?.held.delete(entry);
      entry.state = 'gone';
    }
    this.#entries.clear();
    this.#lines.clear();
    this.#ready.clear();
    this.#waiting.clear();
    this.#soon.clear();
    this.#locks.clear();
    this.#readyCount = 0;
    this.#lookedUp = 0;
    this.#readOffset = -1;
  }

  /** Records in order, up to `nextOffset`; where none is, there is none in the log. */
  offer(records: Iterable<ReadRecord>, nextOffset: number, nowMs: number): void {
    for (const record of records) {
      const { offset, deliverAtMs } = record;
      if (offset < this.#readOffset) continue;
      this.progress.skip(this.#readOffset, offset);
      this.#readOffset = offset + 1;
      if (this.progress.isFinished(offset)) continue;
      const tried = this.progress.tried(offset);
      if (tried !== undefined && tried.deadReason !== '') continue;
      // What has been delivered was due, whatever this broker's clock says.
      if (deliverAtMs > nowMs && tried === undefined) this.#waiting.push(deliverAtMs, offset);
      else this.#enter(record, tried?.deliveries ?? record.earlierDeliveries ?? 0, tried?.dueMs ?? 0, nowMs);
    }
    this.progress.skip(this.#readOffset, nextOffset);
    this.#readOffset = Math.max(this.#readOffset, nextOffset);
  }

  /** Records whose time has come, read again. `asked`: all that were to be read; the others are gone from the log. */
  offerDue(records: Iterable<ReadRecord>, asked: readonly number[], nowMs: number): void {
    const missing = new Set(asked);
    this.#lookedUp = Math.max(0, this.#lookedUp - asked.length);
    for (const record of records) {
      if (!missing.delete(record.offset) || this.progress.isFinished(record.offset)) continue;
      if (!this.#entries.has(record.offset)) this.#enter(record, record.earlierDeliveries ?? 0, 0, nowMs);
    }
    for (const offset of missing) this.progress.skip(offset, offset + 1);
  }

  #enter(record: ReadRecord, deliveries: number, dueMs: number, nowMs: number): void {
    const { offset, timestampMs, keyHash, deliverAtMs, expiresAtMs } = record;
    // Written out: spreads cost more than all else that is done for a record.
    const entry: Entry = {
      offset,
      timestampMs,
      keyHash,
      deliverAtMs,
      expiresAtMs,
      partition: this,
      state: 'held',
      deliveries,
      dueMs,
      holder: undefined,
      lockedUntilMs: 0,
      isOnItsWay: false,
      passedBy: undefined,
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
    this.#wake(entry, nowMs);
  }

  /** It is the first with its key. */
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

  // --- what consumers do ---

  /** The next ready record, acquired. */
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
      entry.isOnItsWay = true;
      entry.passedBy = undefined;
      this.#locks.set(offset, entry);
      return entry;
    }
    return undefined;
  }

  /** Gives back a record that its consumer has not worked on. That is no delivery, so nothing is written to the log. */
  putBack(entry: Entry, nowMs: number): void {
    entry.deliveries -= 1;
    this.#giveBack(entry, 0, nowMs);
  }

  /** The record is sent to its consumer now, which starts its lock. */
  sent(entry: Entry, lockedUntilMs: number): void {
    entry.holder?.backlog.pushed(entry);
    this.renew(entry, lockedUntilMs);
  }

  /** The consumer still works on it. */
  renew(entry: Entry, lockedUntilMs: number): void {
    entry.isOnItsWay = false;
    this.prolong(entry, lockedUntilMs);
  }

  prolong(entry: Entry, lockedUntilMs: number): void {
    entry.lockedUntilMs = lockedUntilMs;
    this.#locks.delete(entry.offset);
    this.#locks.set(entry.offset, entry);
  }

  // --- what time brings ---

  /** When the first lock ends, in monotonic time. */
  get firstLockEndMs(): number {
    const [first] = this.#locks.values();
    return first?.lockedUntilMs ?? Infinity;
  }

  /** When the first record is due, in wall time; Infinity also while enough is ready. */
  get firstDueMs(): number {
    return this.#hasEnough ? Infinity : Math.min(this.#soon.firstRank, this.#waiting.firstRank);
  }

  /** The first due time that `prepare` has not seen, in wall time; Infinity while enough is prepared. */
  get firstUnpreparedMs(): number {
    return this.#soon.size >= MAX_PREPARED ? Infinity : this.#waiting.firstRank;
  }

  /** Records that are due before that time, and must be read again for it: together, since they may stand far apart. */
  prepare(untilMs: number): number[] {
    const toRead: number[] = [];
    while (this.firstUnpreparedMs <= untilMs) {
      const dueMs = this.#waiting.firstRank;
      const offset = this.#waiting.pop() as number;
      this.#soon.push(dueMs, offset);
      if (!this.#entries.has(offset) && !this.progress.isFinished(offset)) toRead.push(offset);
    }
    return toRead;
  }

  get #hasEnough(): boolean {
    return this.#readyCount + this.#lookedUp >= READ_AHEAD;
  }

  *endedLocks(monotonicMs: number): Generator<Entry> {
    for (const entry of this.#locks.values()) {
      if (entry.lockedUntilMs > monotonicMs) return;
      yield entry;
    }
  }

  /** Makes ready what is due. Gives the records that must be read again for that, at most `max`. */
  takeDue(nowMs: number, max: number): number[] {
    const toRead: number[] = [];
    while (this.firstDueMs <= nowMs && toRead.length < max) {
      const next = this.#soon.firstRank <= this.#waiting.firstRank ? this.#soon : this.#waiting;
      const offset = next.pop() as number;
      const entry = this.#entries.get(offset);
      if (entry === undefined) {
        if (!this.progress.isFinished(offset) && this.progress.tried(offset) === undefined) {
          toRead.push(offset);
          this.#lookedUp += 1;
        }
      } else if (entry.state === 'waiting' && entry.dueMs <= nowMs) {
        this.#wake(entry, nowMs);
      }
    }
    return toRead;
  }

  /** They could not be read now. */
  postpone(offsets: readonly number[], dueMs: number): void {
    this.#lookedUp = Math.max(0, this.#lookedUp - offsets.length);
    for (const offset of offsets) this.#waiting.push(dueMs, offset);
  }

  // --- what the log says ---

  replay(record: ShareRecord & { readonly type: 'partition' | 'page' }, nowMs: number): void {
    if (record.type === 'page') {
      const { finished, tried } = this.progress.replayPage(record.page, record.value);
      if (this.#entries.size === 0) return;
      for (const offset of finished) this.#drop(offset, nowMs);
      for (const [offset, { deliveries, dueMs, deadReason }] of tried) {
        const entry = this.#entries.get(offset);
        if (entry === undefined) continue;
        if (deadReason !== '') this.#drop(offset, nowMs);
        else if (entry.state === 'acquired' && entry.deliveries <= deliveries) this.#giveBack(entry, dueMs, nowMs);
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
    // What retention has deleted is passed over.
    if (this.#readOffset >= 0) this.#readOffset = Math.max(this.#readOffset, start);
    if (start - before < this.#entries.size) for (let at = before; at < start; at++) this.#drop(at, nowMs);
    else for (const offset of [...this.#entries.keys()]) if (offset < start) this.#drop(offset, nowMs);
  }

  #giveBack(entry: Entry, dueMs: number, nowMs: number): void {
    this.#unlock(entry);
    entry.dueMs = dueMs;
    this.#wake(entry, nowMs);
  }

  #unlock(entry: Entry): void {
    this.#locks.delete(entry.offset);
    entry.holder?.held.delete(entry);
    entry.holder = undefined;
  }

  /** It is done with, or dead: the next with its key may go on. */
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
    if (next === undefined) {
      this.#lines.delete(entry.keyHash);
      return;
    }
    line.first = next;
    this.#wake(next, nowMs);
  }
}
