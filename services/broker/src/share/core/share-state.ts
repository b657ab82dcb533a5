/**
 * A snapshot of a share group's state, as returned by ReadShareGroupState and accepted by WriteShareGroupState. Another
 * cluster with the same records at the same offsets, such as a mirror or a restored backup, can resume from it. The
 * messages are in share_service.proto.
 *
 * The encoding is canonical: pages omit records before the start offset and empty pages are dropped, so equal states
 * have equal bytes.
 */
import { internal } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import { originalOffset, PAGE_RECORDS, redrivenRecord, SUBSTITUTE_OFFSETS } from './progress.js';
import type { SharePartitionId, ShareRecord } from './record.js';
import type { SharePartition } from './share-partition.js';

export interface PartitionState extends SharePartitionId {
  readonly startOffset: number;
  readonly pages: readonly v1.ShareGroupPage[];
  readonly deadLetters?: boolean | undefined;
  /** By offset. */
  readonly redriven?: ReadonlyMap<number, internal.ShareRedrivenValue> | undefined;
}

export interface GroupState {
  readonly groupId: string;
  readonly settings: v1.ShareGroupSettings | undefined;
  readonly config: v1.ShareGroupSettings | undefined;
  readonly isMirrored: boolean;
  readonly partitions: readonly PartitionState[];
}

/** A special start offset: the group discards its position and starts in the partition as a new group would. */
export const DISCARD_POSITION = -1;

export function partitionState({ sharePartition, startOffset, progress }: SharePartition): PartitionState {
  return {
    ...sharePartition,
    startOffset,
    pages: pagesBetween(progress.storedPages(), startOffset, Infinity),
    deadLetters: progress.holdsDeadLetters || undefined,
    redriven: progress.redriven.size === 0 ? undefined : new Map(progress.redriven),
  };
}

type Position = Pick<PartitionState, 'startOffset' | 'pages'>;

/** The records that are finished in either position, without delivery counts. */
export function finishedInEither(one: Position, other = one): { startOffset: number; pages: v1.ShareGroupPage[] } {
  const pages = new Map<number, v1.ShareGroupPage>();
  for (const { page, finished } of [...one.pages, ...other.pages]) {
    const union = pages.get(page) ?? { page, finished: Buffer.alloc(PAGE_RECORDS / 8), tries: [] };
    for (const [at, bits] of finished.entries()) union.finished[at] = (union.finished[at] ?? 0) | bits;
    pages.set(page, union);
  }
  return { startOffset: Math.max(one.startOffset, other.startOffset), pages: [...pages.values()] };
}

/** The number of unfinished offsets in a range. `until` is exclusive. */
export function countUnfinished({ startOffset, pages }: Position, from: number, until: number): number {
  const first = Math.max(from, startOffset);
  let count = Math.max(0, until - first);
  for (const page of pages) {
    const [position, base] = [{ startOffset, pages: [page] }, page.page * PAGE_RECORDS];
    for (let offset = Math.max(first, base); offset < Math.min(until, base + PAGE_RECORDS); offset++)
      if (isFinishedIn(position, offset)) count -= 1;
  }
  return count;
}

export function isFinishedIn({ startOffset, pages }: Position, offset: number): boolean {
  if (offset < startOffset) return true;
  const index = offset % PAGE_RECORDS;
  const bits = pages.find(({ page }) => page * PAGE_RECORDS === offset - index)?.finished[index >> 3] ?? 0;
  return ((bits >> (index & 7)) & 1) === 1;
}

/** Restricts the pages to the records between these offsets. */
function pagesBetween(pages: Iterable<v1.ShareGroupPage>, from: number, until: number): v1.ShareGroupPage[] {
  const remaining: v1.ShareGroupPage[] = [];
  for (const { page, finished, tries } of pages) {
    const base = page * PAGE_RECORDS;
    const isInRange = (index: number): boolean => base + index >= from && base + index < until;
    const bits = Buffer.alloc(PAGE_RECORDS / 8);
    let length = 0;
    for (let index = 0; index < Math.min(finished.length * 8, PAGE_RECORDS); index++) {
      if ((((finished[index >> 3] ?? 0) >> (index & 7)) & 1) === 0 || !isInRange(index)) continue;
      bits[index >> 3] = (bits[index >> 3] ?? 0) | (1 << (index & 7));
      length = (index >> 3) + 1;
    }
    const inRange = tries.filter(({ index }) => isInRange(index)).sort((one, other) => one.index - other.index);
    if (length + inRange.length > 0) remaining.push({ page, finished: bits.subarray(0, length), tries: inRange });
  }
  return remaining.sort((one, other) => one.page - other.page);
}

/** Drops the state of records at or after `endOffset`. */
export function clipped(state: v1.ShareGroupPartitionState, endOffset: number): v1.ShareGroupPartitionState {
  const startOffset = Math.min(state.startOffset, endOffset);
  return { ...state, startOffset, pages: pagesBetween(state.pages, startOffset, endOffset) };
}

/** Returns the records that bring a partition to the given state, omitting those that would change nothing. */
export function recordsOf(state: PartitionState, known: SharePartition | undefined): ShareRecord[] {
  const { groupId, topicId, partition, startOffset, pages, deadLetters } = state;
  const sharePartition = { groupId, topicId, partition };
  if (startOffset === DISCARD_POSITION) return known === undefined ? [] : known.progress.tombstones(sharePartition);
  const stored = [...(known?.progress.storedPages() ?? [])];
  const before = new Map(pagesBetween(stored, startOffset, Infinity).map((page) => [page.page, page]));
  const records: ShareRecord[] = [];
  const wanted = new Set<number>();
  for (const { page, finished, tries } of pagesBetween(pages, startOffset, Infinity)) {
    wanted.add(page);
    if (isSame(before.get(page), { page, finished, tries })) continue;
    records.push({ type: 'page', ...sharePartition, page, value: { finished, tries } });
  }
  if (known?.startOffset !== startOffset || known.progress.holdsDeadLetters !== (deadLetters ?? false))
    records.push({ type: 'partition', ...sharePartition, value: { startOffset, deadLetters } });
  for (const { page } of stored) {
    const isBelowStart = (page + 1) * PAGE_RECORDS <= startOffset;
    if (isBelowStart || (before.has(page) && !wanted.has(page))) {
      records.push({ type: 'page', ...sharePartition, page, value: undefined });
    }
  }
  return [...records, ...redrivenRecordsOf(state, known?.progress.redriven ?? new Map())];
}

function redrivenRecordsOf(
  state: PartitionState,
  known: ReadonlyMap<number, internal.ShareRedrivenValue>,
): ShareRecord[] {
  const { groupId, topicId, partition, redriven = [] } = state;
  // A copy of the partition may end before the original record, so that another record will get its offset.
  const wanted = new Map(
    [...redriven].map(([offset, value]) => [
      isFinishedIn(state, offset) ? offset : SUBSTITUTE_OFFSETS + originalOffset(offset),
      value,
    ]),
  );
  const textOf = (value: internal.ShareRedrivenValue | undefined): string | undefined =>
    value && Buffer.from(internal.ShareRedrivenValue.encode(value).finish()).toString('latin1');
  return [...new Set([...known.keys(), ...wanted.keys()])]
    .filter((offset) => textOf(known.get(offset)) !== textOf(wanted.get(offset)))
    .map((offset) => redrivenRecord({ groupId, topicId, partition }, offset, wanted.get(offset)));
}

function isSame(one: v1.ShareGroupPage | undefined, other: v1.ShareGroupPage): boolean {
  return (
    one !== undefined &&
    Buffer.compare(one.finished, other.finished) === 0 &&
    one.tries.length === other.tries.length &&
    one.tries.every(({ index, deliveries, dueMs, deadReason, failureCode, replyOnly }, position) => {
      const otherTry = other.tries[position];
      const isSameDeliveryState = otherTry?.index === index && otherTry.deliveries === deliveries;
      if (otherTry?.failureCode !== failureCode || otherTry?.replyOnly !== replyOnly) return false;
      return isSameDeliveryState && otherTry.dueMs === dueMs && otherTry.deadReason === deadReason;
    })
  );
}
