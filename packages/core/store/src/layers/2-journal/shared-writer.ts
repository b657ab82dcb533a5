/** Writes the large values of one journal file to its shared file, where they can stay (3-value-files/shared-files.ts). */
import { crc32c } from '@node-rs/crc32';
import type { ValueFile } from '../../api/key-value-store.js';
import type { SharedFiles } from '../3-value-files/shared-files.js';
import type { NewPuts } from './journal-records.js';

export interface SharingOptions {
  /** Smaller values stay in the journal's records. Reading them one by one from a shared file would be slow. */
  readonly minValueBytes: number;
  /** So do all values of a write that has fewer bytes of large values: the second sync would cost more than it saves. */
  readonly minWriteBytes: number;
  /** See SharedFilesOptions. */
  readonly minFileBytes: number;
}

export interface Sharing extends SharingOptions {
  readonly files: SharedFiles;
  readonly isAllowed: () => boolean;
}

export class SharedWriter {
  #created: { readonly id: number; readonly file: ValueFile } | undefined;
  #end = 0;

  constructor(private readonly sharing: Sharing) {}

  /** Undefined until a value is written. */
  get id(): number | undefined {
    return this.#created?.id;
  }

  /** Syncs the records' large values, and sets their references. One call at a time, and none after a failed one. */
  async write(records: readonly NewPuts[]): Promise<void> {
    const { files, minValueBytes, minWriteBytes } = this.sharing;
    const isLarge = (value: Uint8Array): boolean => value.length >= minValueBytes;
    // The values of a store are adjacent, so that they can be read together.
    const byStore = new Map<Buffer, NewPuts[]>();
    for (const record of records)
      if (byStore.get(record.store)?.push(record) === undefined) byStore.set(record.store, [record]);
    const sorted = [...byStore.values()].flat();
    const values = sorted.flatMap(({ puts }) => puts.map(({ value }) => value)).filter(isLarge);
    if (values.reduce((sum, { length }) => sum + length, 0) < minWriteBytes) return;
    const { id, file } = (this.#created ??= await files.create());
    const written = file.write(values, this.#end, { sync: true });
    // While the disk works.
    for (const record of sorted) {
      record.references = record.puts.map(({ value, known }) => {
        if (!isLarge(value)) return undefined;
        this.#end += value.length;
        const { length } = value;
        const crc = known === undefined ? crc32c(value) : crc32c(value.subarray(0, known.from), known.crc32c);
        return { file: id, at: this.#end - length, length, checkedFrom: known?.from ?? 0, crc32c: crc };
      });
    }
    await written;
  }

  async close(): Promise<void> {
    await this.#created?.file.close();
  }
}
