/**
 * A share group's progress in one partition, as stored in __share_group_state: a start offset, followed by pages of 256
 * records. A page records which of its records are finished, and the delivery counts of the others.
 *
 * Invariant S1: all records below the start offset are finished, unless they are redriven. A redriven record has an
 * entry of its own, which overrides the start offset and the pages. Each version of a page replaces the previous one, so
 * compaction keeps exactly what is needed.
 * The state changes by replaying records, which ProgressEdit produces.
 */
import type { internal, v1 } from '@barnabas/protocol';
import { OffsetRanges } from './offset-ranges.js';
import type { SharePartitionId, ShareRecord } from './record.js';

export const PAGE_RECORDS = 256;
/** Added to the offset of a redriven record if the partition has, or may get, an unfinished record at that offset. */
export const SUBSTITUTE_OFFSETS = 2 ** 52;
const NO_DELIVERY_STATES: ReadonlyMap<number, DeliveryState> = new Map();

/** A record that has been delivered but is not finished. */
export interface DeliveryState {
  /** Number of delivery attempts that have ended. */
  readonly deliveries: number;
  /** Wall-clock time from which the record may be redelivered. */
  readonly dueMs: number;
  /** If not empty, the record is waiting to be written to the dead letter topic, for this reason. */
  readonly deadReason: string;
  /** Set while the caller of an abandoned request has yet to get a failure reply. */
  readonly failureCode?: string | undefined;
  /** Only the failure reply remains to be written. */
  readonly replyOnly?: boolean | undefined;
}

interface Page {
  readonly finished: Uint8Array;
  readonly tries: Map<number, DeliveryState>;
  /** Whether the page has a record in the log. */
  isStored: boolean;
}

/** The changes made by replaying a page. */
export interface PageChange {
  readonly finished: readonly number[];
  readonly tried: ReadonlyMap<number, DeliveryState>;
  readonly triedBefore: ReadonlyMap<number, DeliveryState>;
}

export class Progress {
  /** -1 until known. */
  #startOffset = -1;
  readonly #pages = new Map<number, Page>();
  /** Whole pages without records. A log can skip billions of offsets. */
  readonly #gaps = new OffsetRanges();
  readonly #redriven = new Map<number, internal.ShareRedrivenValue>();
  #holdsDeadLetters = false;

  get startOffset(): number {
    return this.#startOffset;
  }

  /** The partition belongs to a dead letter topic, and its finished records have been redriven or discarded. */
  get holdsDeadLetters(): boolean {
    return this.#holdsDeadLetters;
  }

  /** The unfinished records that were redriven, by offset. */
  get redriven(): ReadonlyMap<number, internal.ShareRedrivenValue> {
    return this.#redriven;
  }

  isFinished(offset: number): boolean {
    return !this.#redriven.has(offset) && (offset >= SUBSTITUTE_OFFSETS || this.isOriginalFinished(offset));
  }

  /** Whether the record in the log is finished, even if it has been redriven since. */
  isOriginalFinished(offset: number): boolean {
    return offset < this.#startOffset || isSet(this.#pages.get(pageOf(offset)), offset) || this.#gaps.has(offset);
  }

  /** The first offset from this one on that is not finished. */
  nextUnfinished(offset: number): number {
    return nextUnfinished(Math.max(offset, this.#startOffset), this.#gaps, (number) => this.#pages.get(number));
  }

  tried(offset: number): DeliveryState | undefined {
    const redriven = this.#redriven.get(offset);
    return redriven === undefined ? this.#pages.get(pageOf(offset))?.tries.get(offset) : redriven.tried;
  }

  /** Number of finished records after the start offset. */
  get finishedAhead(): number {
    let count = this.#gaps.countFrom(this.#startOffset);
    for (const [number, { finished }] of this.#pages) {
      if ((number + 1) * PAGE_RECORDS <= this.#startOffset || this.#gaps.has(number * PAGE_RECORDS)) continue;
      const from = Math.max(0, this.#startOffset - number * PAGE_RECORDS);
      for (let index = from; index < PAGE_RECORDS; index++) if (hasBit(finished, index)) count += 1;
    }
    return count;
  }

  /** The offset after the last record that is finished. */
  get finishedTo(): number {
    let end = Math.max(this.#startOffset, this.#gaps.endOffset);
    for (const [number, { finished }] of this.#pages) {
      let index = PAGE_RECORDS;
      while (index > 0 && !hasBit(finished, index - 1)) index -= 1;
      if (index > 0) end = Math.max(end, number * PAGE_RECORDS + index);
    }
    return end;
  }

  /** Records whose dead letter or failure reply is to be written. */
  *dead(): Generator<readonly [offset: number, tried: DeliveryState]> {
    for (const { tries } of this.#pages.values()) {
      for (const [offset, tried] of tries) {
        // A page that straddles the start offset may have stale entries below it.
        if (tried.deadReason !== '' && offset >= this.#startOffset) yield [offset, tried];
      }
    }
    for (const [offset, { tried }] of this.#redriven) {
      if (tried !== undefined && tried.deadReason !== '') yield [offset, tried];
    }
  }

  /** Marks offsets that hold no record for consumers as finished. Not persisted, because rereading finds them again. */
  skip(from: number, until: number): void {
    for (let offset = Math.max(from, this.#startOffset); offset < until; offset++) {
      if (offset % PAGE_RECORDS === 0 && until - offset >= PAGE_RECORDS) {
        const gapEnd = pageOf(until) * PAGE_RECORDS;
        this.#gaps.add(offset, gapEnd);
        offset = gapEnd - 1;
        continue;
      }
      const page = this.#pages.get(pageOf(offset)) ?? newPage();
      this.#pages.set(pageOf(offset), page);
      setBit(page.finished, offset % PAGE_RECORDS);
    }
  }

  replayStart(value: internal.SharePartitionValue | undefined): void {
    const before = this.#startOffset;
    this.#startOffset = value?.startOffset ?? -1;
    this.#holdsDeadLetters = value?.deadLetters === true;
    this.#gaps.dropBelow(value?.startOffset ?? Infinity);
    // Drop unpersisted pages, which may describe records that the log has lost.
    if (value === undefined)
      for (const [number, { isStored }] of this.#pages) if (!isStored) this.#pages.delete(number);
    for (const number of passedPages(this.#pages, before, this.#startOffset)) {
      if (this.#pages.get(number)?.isStored === false) this.#pages.delete(number);
    }
  }

  replayRedriven(offset: number, value: internal.ShareRedrivenValue | undefined): void {
    if (value === undefined) this.#redriven.delete(offset);
    else this.#redriven.set(offset, value);
  }

  replayPage(number: number, value: internal.SharePageValue | undefined): PageChange {
    const before = this.#pages.get(number);
    if (value === undefined) {
      this.#pages.delete(number);
      return { finished: [], tried: NO_DELIVERY_STATES, triedBefore: NO_DELIVERY_STATES };
    }
    const page = newPage();
    page.isStored = true;
    page.finished.set(value.finished.subarray(0, page.finished.length));
    const base = number * PAGE_RECORDS;
    for (const { index, deliveries, dueMs, deadReason, failureCode, replyOnly } of value.tries) {
      page.tries.set(base + index, { deliveries, dueMs, deadReason, failureCode, replyOnly });
    }
    this.#pages.set(number, page);
    const finished: number[] = [];
    for (const [at, bits] of page.finished.entries()) {
      const fresh = bits & ~(before?.finished[at] ?? 0);
      for (let bit = 0; fresh >> bit !== 0; bit++) if ((fresh >> bit) & 1) finished.push(base + at * 8 + bit);
    }
    return { finished, tried: page.tries, triedBefore: before?.tries ?? NO_DELIVERY_STATES };
  }

  /** The current contents of the pages that are stored in the log. */
  *storedPages(): Generator<v1.ShareGroupPage> {
    for (const [page, content] of this.#pages) if (content.isStored) yield { page, ...toValue(content, page) };
  }

  /** Tombstones for all of this partition's stored state. */
  tombstones(sharePartition: SharePartitionId): ShareRecord[] {
    const stored = [...this.#pages].filter(([, { isStored }]) => isStored);
    return [
      ...[...this.#redriven.keys()].map((offset) => redrivenRecord(sharePartition, offset, undefined)),
      ...stored.map(([page]): ShareRecord => ({ type: 'page', ...sharePartition, page, value: undefined })),
      { type: 'partition', ...sharePartition, value: undefined },
    ];
  }

  edit(sharePartition: SharePartitionId): ProgressEdit {
    return new ProgressEdit(sharePartition, this.#startOffset, this.#pages, this.#gaps, this.#redriven);
  }
}

export function redrivenRecord(
  sharePartition: SharePartitionId,
  offset: number,
  value: internal.ShareRedrivenValue | undefined,
): ShareRecord {
  return { type: 'redriven', ...sharePartition, offset, value };
}

/** The offset that a record had before it was given a substitute. */
export const originalOffset = (offset: number): number => offset % SUBSTITUTE_OFFSETS;

/** Collects changes to a partition's progress and turns them into records. */
export class ProgressEdit {
  readonly #edited = new Map<number, Page>();
  readonly #redrivenRecords: ShareRecord[] = [];
  /** Set for a partition of a dead letter topic. */
  #firstLetter: number | undefined;

  constructor(
    private readonly sharePartition: SharePartitionId,
    private readonly startOffset: number,
    private readonly pages: ReadonlyMap<number, Page>,
    private readonly gaps: OffsetRanges,
    private readonly redriven: ReadonlyMap<number, internal.ShareRedrivenValue>,
  ) {}

  /** Marks the partition as one of dead letters, none of which is open before `firstOffset`. */
  ofDeadLetters(firstOffset: number): this {
    this.#firstLetter = firstOffset;
    return this;
  }

  finish(offset: number): void {
    if (this.redriven.has(offset)) {
      this.#redrivenRecords.push(redrivenRecord(this.sharePartition, offset, undefined));
      return;
    }
    const page = this.#page(offset);
    setBit(page.finished, offset % PAGE_RECORDS);
    page.tries.delete(offset);
  }

  try(offset: number, tried: DeliveryState): void {
    const redriven = this.redriven.get(offset);
    if (redriven === undefined) {
      this.#page(offset).tries.set(offset, tried);
      return;
    }
    const value = { ...redriven, tried: { ...tried, index: 0 } };
    this.#redrivenRecords.push(redrivenRecord(this.sharePartition, offset, value));
  }

  /** Ordered so that every prefix is consistent: pages, then the start offset, then tombstones for obsolete pages. */
  records(): ShareRecord[] {
    const start = this.#newStart();
    const pages: ShareRecord[] = [...this.#redrivenRecords];
    for (const [number, page] of this.#edited) {
      const isNeeded = (number + 1) * PAGE_RECORDS > start && hasContent(page, number * PAGE_RECORDS, start);
      if (isNeeded) pages.push({ type: 'page', ...this.sharePartition, page: number, value: toValue(page, number) });
    }
    if (start === this.startOffset) return pages;
    const passed = passedPages(this.pages, this.startOffset, start).filter(
      (number) => this.pages.get(number)?.isStored,
    );
    const value = this.#firstLetter === undefined ? { startOffset: start } : { startOffset: start, deadLetters: true };
    return [
      ...pages,
      { type: 'partition', ...this.sharePartition, value },
      ...passed.map((page): ShareRecord => ({ type: 'page', ...this.sharePartition, page, value: undefined })),
    ];
  }

  #newStart(): number {
    const from = Math.max(this.startOffset, this.#firstLetter ?? -1);
    return nextUnfinished(from, this.gaps, (number) => this.#edited.get(number) ?? this.pages.get(number));
  }

  #page(offset: number): Page {
    const number = pageOf(offset);
    let page = this.#edited.get(number);
    if (page === undefined) {
      const before = this.pages.get(number) ?? newPage();
      const tries = new Map([...before.tries].filter(([tried]) => tried >= this.startOffset));
      page = { finished: before.finished.slice(), tries, isStored: before.isStored };
      this.#edited.set(number, page);
    }
    return page;
  }
}

function nextUnfinished(from: number, gaps: OffsetRanges, pageAt: (number: number) => Page | undefined): number {
  for (let offset = gaps.nextOutside(from); ; offset = gaps.nextOutside(offset)) {
    const page = pageAt(pageOf(offset));
    do {
      if (!isSet(page, offset)) return offset;
    } while (++offset % PAGE_RECORDS !== 0);
  }
}

/** The pages that end between two start offsets. Usually a few, out of possibly thousands. */
function passedPages(pages: ReadonlyMap<number, Page>, from: number, to: number): number[] {
  const [first, end] = [Math.max(0, pageOf(from)), pageOf(to)];
  if (end <= first) return [];
  if (end - first > pages.size) return [...pages.keys()].filter((number) => number < end);
  return Array.from({ length: end - first }, (_, index) => first + index);
}

function pageOf(offset: number): number {
  return Math.floor(offset / PAGE_RECORDS);
}

function newPage(): Page {
  return { finished: new Uint8Array(PAGE_RECORDS / 8), tries: new Map(), isStored: false };
}

function hasBit(bits: Uint8Array, index: number): boolean {
  return (((bits[index >> 3] ?? 0) >> (index & 7)) & 1) === 1;
}

function setBit(bits: Uint8Array, index: number): void {
  bits[index >> 3] = (bits[index >> 3] ?? 0) | (1 << (index & 7));
}

function isSet(page: Page | undefined, offset: number): boolean {
  return page !== undefined && hasBit(page.finished, offset % PAGE_RECORDS);
}

/** Whether the page has any state for records at or after the start offset. */
function hasContent({ finished, tries }: Page, base: number, start: number): boolean {
  if (tries.size > 0) return true;
  for (let index = Math.max(0, start - base); index < PAGE_RECORDS; index++) if (hasBit(finished, index)) return true;
  return false;
}

function toValue({ finished, tries }: Page, number: number): internal.SharePageValue {
  let length = finished.length;
  while (length > 0 && finished[length - 1] === 0) length -= 1;
  return {
    finished: Buffer.from(finished.subarray(0, length)),
    tries: [...tries].map(([offset, tried]) => ({ ...tried, index: offset - number * PAGE_RECORDS })),
  };
}
