/** Finds the intact records on a broker's disk as `barnabas log dump` does, without asking the broker. */
import { CHECKPOINTS, dumpLog, partitionOfDirectory } from '@barnabas/log';
import { decodeRecords } from '@barnabas/protocol';
import { StoreError, ValueFileStores, withJournal } from '@barnabas/store';
import type { MemoryStoreFactory } from '@barnabas/store';
import { tagIn } from '../cluster/truth/replica-log.js';

/** Records by `recordKey`. A deleted log that only awaits the removal of its files counts as gone. */
export interface DiskContents {
  /** In a log that the broker would use. */
  readonly live: ReadonlySet<string>;
  /** Also those in stray, damaged and set-aside logs. */
  readonly all: ReadonlySet<string>;
}

/** By broker id. */
export type Census = ReadonlyMap<number, DiskContents>;

export function recordKey(tag: string, offset: number): string {
  return `${tag}@${offset}`;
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
  for (const location of snapshot.locations()) {
    if (location.endsWith(`/${CHECKPOINTS}`) || location.endsWith('.deleted')) continue;
    const sets = isLiveLog(location) ? [live, all] : [all];
    try {
      for await (const entry of dumpLog(location, { factory })) {
        for (const { value, offset } of entry.kind === 'batch' ? decodeRecords(entry.bytes) : []) {
          if (value !== null) for (const set of sets) set.add(recordKey(tagIn(value), offset));
        }
      }
    } catch (error) {
      // The rest of this log is not intact.
      if (!(error instanceof StoreError)) throw error;
    }
  }
  return { live, all };
}

export function holdersOf(census: Census, key: string, where: keyof DiskContents = 'all'): number[] {
  return [...census].filter(([, contents]) => contents[where].has(key)).map(([id]) => id);
}
