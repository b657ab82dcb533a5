/**
 * Converts a share group's progress in a partition between Kafka's offset ranges and ShareService's 256-record pages.
 */
import type { v1 } from '@barnabas/protocol';

/** A range of records with the same state. */
export interface ShareBatch {
  readonly firstOffset: number;
  readonly lastOffset: number;
  /** 0 means available. Any other value means complete. */
  readonly deliveryState: number;
  readonly deliveryCount: number;
}

export const AVAILABLE = 0;
const [ACKNOWLEDGED, ARCHIVED] = [2, 4];
const PAGE_RECORDS = 256;

/** The delivery count of a completed record is not stored, so it is reported as acknowledged on its first delivery. */
export function batchesOf(pages: readonly v1.ShareGroupPage[]): ShareBatch[] {
  const batches: ShareBatch[] = [];
  const add = (offset: number, deliveryState: number, deliveryCount: number): void => {
    const last = batches.at(-1);
    const isAlike = last?.deliveryState === deliveryState && last.deliveryCount === deliveryCount;
    if (isAlike && last.lastOffset === offset - 1) batches[batches.length - 1] = { ...last, lastOffset: offset };
    else batches.push({ firstOffset: offset, lastOffset: offset, deliveryState, deliveryCount });
  };
  for (const { page, finished, tries } of pages) {
    const attemptsByIndex = new Map(tries.map((item) => [item.index, item]));
    for (let index = 0; index < PAGE_RECORDS; index++) {
      const [offset, one] = [page * PAGE_RECORDS + index, attemptsByIndex.get(index)];
      if (isSet(finished, index)) add(offset, ACKNOWLEDGED, 1);
      else if (one !== undefined) add(offset, one.deadReason === '' ? AVAILABLE : ARCHIVED, one.deliveries);
    }
  }
  return batches;
}

/**
 * As in Kafka, a record's state only advances: completed records stay complete, and delivery counts never decrease. The
 * cost is linear in the number of offsets, which the caller must limit.
 */
export function withBatches(known: readonly v1.ShareGroupPage[], batches: readonly ShareBatch[]): v1.ShareGroupPage[] {
  const opened = ({ finished, tries }: Pick<v1.ShareGroupPage, 'finished' | 'tries'>) => ({
    finished: Buffer.concat([finished], PAGE_RECORDS / 8),
    tries: new Map(tries.map((item) => [item.index, item])),
  });
  const pages = new Map(known.map((item) => [item.page, opened(item)]));
  for (const { firstOffset, lastOffset, deliveryState, deliveryCount: deliveries } of batches) {
    for (let offset = firstOffset; offset <= lastOffset; offset++) {
      const [number, index] = [Math.floor(offset / PAGE_RECORDS), offset % PAGE_RECORDS];
      const page = pages.get(number) ?? opened({ finished: Buffer.alloc(0), tries: [] });
      pages.set(number, page);
      const tried = page.tries.get(index);
      if (deliveryState !== AVAILABLE) {
        page.finished[index >> 3] = (page.finished[index >> 3] ?? 0) | (1 << (index & 7));
        page.tries.delete(index);
      } else if (!isSet(page.finished, index) && deliveries > (tried?.deliveries ?? 0)) {
        page.tries.set(index, { index, deliveries, dueMs: 0, deadReason: tried?.deadReason ?? '' });
      }
    }
  }
  return [...pages].map(([page, { finished, tries }]) => ({ page, finished, tries: [...tries.values()] }));
}

const isSet = (bits: Uint8Array, index: number): boolean => (((bits[index >> 3] ?? 0) >> (index & 7)) & 1) === 1;
