/** Finds the intact records on a broker's disk as `barnabas log dump` does, without asking the broker. */
import { CHECKPOINTS, dumpLog, partitionOfDirectory } from '@barnabas/log';
import { isInternalTopic } from '@barnabas/metadata';
import { decodeRecords, readBatchHeader } from '@barnabas/protocol';
import { StoreError, ValueFileStores, withJournal } from '@barnabas/store';
import type { MemoryStoreFactory } from '@barnabas/store';
import { tagIn } from '../cluster/truth/replica-log.js';

/** Records by `recordKey`. A deleted log that only awaits the removal of its files counts as gone. */
export interface DiskContents {
  /** In a log that the broker would use. */
  readonly live: ReadonlySet<string>;
  /** Also those in stray, damaged and set-aside logs. */
  readonly all: ReadonlySet<string>;
  /** The records of each log that is not live, by its location. */
  readonly copies?: ReadonlyMap<string, ReadonlySet<string>>;
}

/** In a census, the id of the bucket of tiered storage. */
export const BUCKET = 0;

/** By broker id. */
export type Census = ReadonlyMap<number, DiskContents>;

export function recordKey(tag: string, offset: number): string {
  return `${tag}@${offset}`;
}

/** The records of a batch. Markers and the records of coordinators have no tag, so their checksum stands in for it. */
export function tagsOf(batch: Buffer, topic = ''): { tag: string; offset: number; messageKey: string | undefined }[] {
  const { isControl, crc } = readBatchHeader(batch);
  return decodeRecords(batch).map(({ key, value, offset }) =>
    isControl || value === null || isInternalTopic(topic)
      ? { tag: `#${crc}`, offset, messageKey: undefined }
      : { tag: tagIn(value), offset, messageKey: key?.toString() },
  );
}

export function isLiveLog(location: string): boolean {
  const partition = partitionOfDirectory(location);
  return partition !== undefined && location.endsWith(partition.topicId);
}

/** Reads the disk as it is at the time of the call. It takes no virtual time. */
export async function readDisk(files: MemoryStoreFactory): Promise<DiskContents> {
  const snapshot = files.snapshot();
  const factory = withJournal(new ValueFileStores(snapshot, { isAllowed: () => false, minWriteBytes: 0 }), CHECKPOINTS);
  const [live, all] = [new Set<string>(), new Set<string>()];
  const copies = new Map<string, ReadonlySet<string>>();
  for (const location of snapshot.locations()) {
    if (location.endsWith(`/${CHECKPOINTS}`) || location.endsWith('.deleted')) continue;
    const own = isLiveLog(location) ? live : new Set<string>();
    if (own !== live) copies.set(location, own);
    const topic = partitionOfDirectory(location)?.topic;
    try {
      for await (const entry of dumpLog(location, { factory })) {
        for (const { tag, offset } of entry.kind === 'batch' ? tagsOf(entry.bytes, topic) : []) {
          for (const set of [own, all]) set.add(recordKey(tag, offset));
        }
      }
    } catch (error) {
      // The rest of this log is not intact.
      if (!(error instanceof StoreError)) throw error;
    }
  }
  return { live, all, copies };
}

export function holdersOf(census: Census, key: string, where: 'live' | 'all' = 'all'): number[] {
  return [...census].filter(([, contents]) => contents[where].has(key)).map(([id]) => id);
}
