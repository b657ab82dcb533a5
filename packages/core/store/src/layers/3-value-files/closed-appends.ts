/**
 * Appends to a store whose database is closed or not yet created, by writing to a value file alone. That takes one sync,
 * whereas opening and closing LevelDB takes about ten. The file has no end frame, so the next open recovers it as it
 * would after a crash (recovery.ts), and only then does the database get the pointers.
 *
 * V5 of value-file-store.ts does not hold for such a file: the store cannot notice that it is missing. A partition log
 * does, because it then ends below its checkpoints.
 */
import type { ConcurrencyLimit } from '@barnabas/common';
import type { StoreOperation, ValueFiles } from '../../api/key-value-store.js';
import { encodeWrite, fitsInFile } from '../../files/value-file-frames.js';
import type { Put } from '../../files/value-file-frames.js';
import { nameOf } from '../../files/value-file-names.js';

/** Bounds the work of the next open, which reads the whole file. */
const MAX_FILE_BYTES = 8 * 1024 * 1024;

/** The number of the next value file, or the synced file that has no end frame. */
export type AppendTarget = { readonly number: number } | { readonly name: string; readonly end: number };

/** The value files of one store, from a clean close to the next open. */
export class ClosedAppends {
  #isAvailable = true;
  #writing: Promise<unknown> = Promise.resolve();

  constructor(
    private readonly files: ValueFiles,
    private target: AppendTarget,
    /** Limits the files that all closed stores have open. */
    private readonly writes: ConcurrencyLimit,
  ) {}

  /** No append is in flight, and none has failed. */
  get isAvailable(): boolean {
    return this.#isAvailable;
  }

  /** Resolves when the puts are synced. Returns undefined if the store must be opened for them. */
  append(operations: readonly StoreOperation[], beginsStretch: boolean): Promise<void> | undefined {
    const needsNewFile = 'end' in this.target && (beginsStretch || this.target.end >= MAX_FILE_BYTES);
    if (!this.#isAvailable || needsNewFile || !fitsInFile(operations)) return undefined;
    // It stays unavailable after a failure, until an open has recovered the file.
    this.#isAvailable = false;
    const writing = this.writes.run(async () => {
      await this.#write(operations);
      this.#isAvailable = true;
    });
    this.#writing = writing.catch(() => undefined);
    return writing;
  }

  /** Resolves when no append is in flight. */
  async idle(): Promise<void> {
    await this.#writing;
  }

  async #write(puts: readonly Put[]): Promise<void> {
    const { files, target } = this;
    const isNew = 'number' in target;
    const name = isNew ? nameOf(target.number, puts[0]?.key ?? Buffer.alloc(0)).name : target.name;
    const position = isNew ? 0 : target.end;
    const values = puts.map(({ value }) => value).filter(({ length }) => length > 0);
    const chunks = [encodeWrite(puts, position, position), ...values];
    await files.writeOnce(name, chunks, position, isNew);
    this.target = { name, end: chunks.reduce((end, { length }) => end + length, position) };
  }
}
