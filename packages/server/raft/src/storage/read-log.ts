/**
 * Reads a stopped node's log from disk for inspection. Modifies nothing, and reports corruption and continues instead
 * of failing. The disk does not record whether an entry was committed.
 */
import type { KeyValueStore } from '@barnabas/store';
import { decodeConfiguration, isMembershipChange } from '../core/index.js';
import type { Configuration, Entry, SnapshotMark } from '../core/index.js';
import * as layout from './layout.js';
import type { SnapshotPointer } from './layout.js';

export type StoredPart =
  /** Always first, followed by the snapshot's content. The index is 0 if the log has no snapshot yet. */
  | { readonly kind: 'snapshot'; readonly mark: SnapshotMark; readonly configuration: Configuration }
  /** Part of the snapshot's content, in order. */
  | { readonly kind: 'pieces'; readonly pieces: readonly Buffer[] }
  /** `configuration` is set for a membership change. */
  | { readonly kind: 'entry'; readonly entry: Entry; readonly configuration: Configuration | undefined }
  /** A torn last entry, which is truncated at startup. */
  | { readonly kind: 'unfinished'; readonly index: number }
  /** `index` is the corrupt entry's index, or undefined for the snapshot. */
  | { readonly kind: 'damage'; readonly index: number | undefined; readonly reason: string };

const READ_BYTES = 1 << 20;
const AFTER_ENTRIES = Buffer.from('f');

/** Skips the entries below `fromIndex`, and the content of a snapshot that ends below it. */
export async function* readStoredLog(store: KeyValueStore, fromIndex = 0): AsyncGenerator<StoredPart, void, undefined> {
  const value = await store.get(layout.SNAPSHOT_KEY);
  const pointer = value === undefined ? 'missing' : layout.decodeSnapshotPointer(value);
  if (typeof pointer === 'string') {
    yield { kind: 'damage', index: undefined, reason: `the snapshot pointer is ${pointer}` };
    yield* readEntries(store, undefined);
    return;
  }
  yield { kind: 'snapshot', mark: pointer.mark, configuration: pointer.configuration };
  if (fromIndex <= pointer.mark.index) yield* readContent(store, pointer);
  yield* readEntries(store, Math.max(fromIndex, pointer.mark.index + 1));
}

async function* readContent(store: KeyValueStore, pointer: SnapshotPointer): AsyncGenerator<StoredPart> {
  let count = 0;
  const range = { gte: layout.chunkKey(pointer.id, 0), lt: layout.chunkKey(pointer.id + 1, 0) };
  for await (const chunks of store.read({ ...range, chunkBytes: READ_BYTES })) {
    for (const { key, value } of chunks) {
      const records = key.equals(layout.chunkKey(pointer.id, count)) ? layout.decodeChunk(value) : 'missing';
      count += 1;
      if (typeof records !== 'string') yield { kind: 'pieces', pieces: records };
      else yield { kind: 'damage', index: undefined, reason: `chunk ${count} of the snapshot is ${records}` };
    }
  }
  if (count < pointer.chunks) {
    yield { kind: 'damage', index: undefined, reason: `the snapshot ends after ${count} of ${pointer.chunks} chunks` };
  }
}

async function* readEntries(store: KeyValueStore, firstIndex: number | undefined): AsyncGenerator<StoredPart> {
  let next = firstIndex;
  let unfinished: number | undefined;
  const range = { gte: layout.entryKey(next ?? 0), lt: AFTER_ENTRIES, chunkBytes: READ_BYTES };
  for await (const chunk of store.read(range)) {
    for (const { key, value } of chunk) {
      const index = layout.indexOfEntryKey(key);
      if (unfinished !== undefined) {
        yield { kind: 'damage', index: unfinished, reason: 'the entry is truncated, and more entries follow' };
      }
      if (next !== undefined && index !== next) {
        yield { kind: 'damage', index: next, reason: `the entries from this index up to ${index} are missing` };
      }
      next = index + 1;
      const entry = layout.decodeEntry(value);
      unfinished = entry === 'torn' ? index : undefined;
      if (entry !== 'torn') yield entryPart(index, entry);
    }
  }
  if (unfinished !== undefined) yield { kind: 'unfinished', index: unfinished };
}

function entryPart(index: number, entry: Entry | 'corrupt'): StoredPart {
  if (entry === 'corrupt') return { kind: 'damage', index, reason: 'the entry fails its checksum' };
  if (entry.index !== index) return { kind: 'damage', index, reason: `entry ${entry.index} is stored at this index` };
  const configuration = isMembershipChange(entry.kind) ? decodeConfiguration(entry.command) : undefined;
  return { kind: 'entry', entry, configuration };
}
