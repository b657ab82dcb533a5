/**
 * Appends to a store whose database is closed, by writing to a value file alone. That takes one sync, whereas opening
 * and closing LevelDB takes about ten. The file has no end frame, so the next open recovers it as it would after a crash
 * (recovery.ts), and only then does the database get the pointers.
 *
 * V5 of value-file-store.ts does not hold for such a file: the store cannot notice that it is missing. A partition log
 * does, because it then ends below its checkpointed high watermark.
 */
import type { StoreOperation, ValueFiles } from '../types.js';
import { encodeWrite, fitsInFile } from './frames.js';
import type { Put } from './frames.js';
import { nameOf } from './names.js';

/** Bounds the work of the next open, which reads the whole file. */
const MAX_FILE_BYTES = 8 * 1024 * 1024;

/** The value files of one store, from a clean close to the next open. */
export class ClosedAppends {
  #name: string | undefined;
  #end = 0;
  #isAvailable = true;
  #writing: Promise<unknown> = Promise.resolve();

  constructor(
    private readonly files: ValueFiles,
    /** The number of the store's next value file. */
    private readonly number: number,
  ) {}

  /** Resolves when the puts are synced. Returns undefined if the store must be opened for them. */
  append(operations: readonly StoreOperation[], beginsStretch: boolean): Promise<void> | undefined {
    const needsNewFile = this.#name !== undefined && (beginsStretch || this.#end >= MAX_FILE_BYTES);
    if (!this.#isAvailable || needsNewFile || !fitsInFile(operations)) return undefined;
    // It stays unavailable after a failure, until an open has recovered the file.
    this.#isAvailable = false;
    const writing = this.#write(operations).then(() => {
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
    const name = this.#name ?? nameOf(this.number, puts[0]?.key ?? Buffer.alloc(0)).name;
    const file = await (this.#name === undefined ? this.files.create(name) : this.files.open(name));
    this.#name = name;
    const position = this.#end;
    const values = puts.map(({ value }) => value).filter(({ length }) => length > 0);
    const chunks = [encodeWrite(puts, position, position), ...values];
    await file.write(chunks, position, { sync: true }).finally(() => file.close());
    for (const { length } of chunks) this.#end += length;
  }
}
