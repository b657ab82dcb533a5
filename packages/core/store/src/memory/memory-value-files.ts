/** In-memory value files. A simulated machine crash may lose or tear unsynced data. */
import type { Random } from '@barnabas/common';
import { StoreError } from '../api/errors.js';
import type { ValueFile, ValueFiles } from '../api/key-value-store.js';

const SECTOR_BYTES = 512;

/** A file's contents in the page cache and on disk. It outlives its open handles. */
export class MemoryFile {
  /** The content that reads return, including unsynced writes. */
  content: Buffer = Buffer.alloc(0);
  #durable: Buffer = Buffer.alloc(0);
  /** Ranges that the next sync writes. */
  #dirty: (readonly [from: number, to: number])[] = [];

  put(bytes: Buffer, position: number): void {
    const resize = position >= this.content.length ? extended : resized;
    this.content = resize(this.content, Math.max(this.content.length, position + bytes.length));
    bytes.copy(this.content, position);
    this.#dirty.push([position, position + bytes.length]);
  }

  truncate(size: number): void {
    this.content = this.content.subarray(0, size);
    this.#durable = this.#durable.subarray(0, size);
  }

  sync(): void {
    this.#writeBack(this.content.length);
  }

  /** As on Linux: the dirty pages become clean without being written. Reads still return them. */
  failSync(): void {
    this.#dirty = [];
  }

  copy(): MemoryFile {
    const copy = new MemoryFile();
    copy.content = this.content;
    copy.#durable = this.content;
    return copy;
  }

  /**
   * A prefix of the unsynced data survives; with `holes`, any of its sectors. As on ext4 and XFS, the file may have a
   * greater length than the data that reached the disk, and then ends in zeros.
   */
  crash(random?: Random, { holes = false }: { readonly holes?: boolean } = {}): void {
    const size = this.#durable.length + (random?.below(this.content.length - this.#durable.length + 1) ?? 0);
    this.#writeBack(size, () => random !== undefined && (!holes || random.below(2) === 1));
    if (random?.below(2) === 0)
      this.#durable = resized(this.#durable, size + random.below(this.content.length - size + 1));
    this.content = this.#durable;
  }

  /** `isWritten` decides for each sector. By default, all are written. */
  #writeBack(size: number, isWritten?: () => boolean): void {
    const { length } = this.#durable;
    const isAppend = size >= length && this.#dirty.every(([from]) => from >= length);
    this.#durable = (isAppend ? extended : resized)(this.#durable, size);
    for (const [from, to] of this.#dirty) {
      const end = Math.min(to, size);
      for (let at = from; at < end; ) {
        const next = isWritten === undefined ? end : Math.min(end, at + SECTOR_BYTES - (at % SECTOR_BYTES));
        if (isWritten?.() !== false) this.content.copy(this.#durable, at, at, next);
        at = next;
      }
    }
    this.#dirty = [];
  }
}

/** Always a copy: buffers are shared between copies of a file. */
function resized(bytes: Buffer, size: number): Buffer {
  const copy = Buffer.alloc(size);
  bytes.copy(copy);
  return copy;
}

/** The length up to which each buffer of `extended` is in use. */
const usedBytes = new WeakMap<ArrayBufferLike, number>();

/** Like `resized`, for a caller that changes only the added bytes. A copy for each append would take quadratic time. */
function extended(bytes: Buffer, size: number): Buffer {
  let { buffer } = bytes;
  if (usedBytes.get(buffer) !== bytes.length || size > buffer.byteLength) buffer = resized(bytes, 2 * size).buffer;
  usedBytes.set(buffer, size);
  return Buffer.from(buffer, 0, size);
}

/** Applies a disk change through its store, where it may fail or stall. */
export type ChangeDisk = (change: () => void) => Promise<void>;

/** `writeOnce` for files that have no faster way. */
export async function writeInSteps(
  files: ValueFiles,
  ...[name, bytes, position, isNew]: Parameters<ValueFiles['writeOnce']>
): Promise<void> {
  const file = await (isNew ? files.create(name) : files.open(name));
  await file.write(bytes, position, { sync: true }).finally(() => file.close());
}

export class MemoryValueFiles implements ValueFiles {
  constructor(
    private readonly location: string,
    private readonly files: () => Map<string, MemoryFile> | undefined,
    private readonly change: ChangeDisk,
  ) {}

  async list(): Promise<readonly string[]> {
    return [...(this.files()?.keys() ?? [])];
  }

  async create(name: string): Promise<ValueFile> {
    await this.change(() => this.files()?.set(name, new MemoryFile()));
    return this.open(name);
  }

  async open(name: string): Promise<ValueFile> {
    const file = this.#find(name);
    const { change } = this;
    return {
      size: async () => file.content.length,
      write: (bytes, position, { sync }) => {
        const copy = Buffer.concat(bytes);
        return change(() => {
          file.put(copy, position);
          if (sync) file.sync();
        });
      },
      sync: () => change(() => file.sync()),
      truncate: (size) => change(() => file.truncate(size)),
      read: async (position, length) => Buffer.from(file.content.subarray(position, position + length)),
      readParts: async (parts) =>
        Buffer.concat(parts.map(({ position, length }) => file.content.subarray(position, position + length))),
      close: async () => undefined,
    };
  }

  writeOnce(...write: Parameters<ValueFiles['writeOnce']>): Promise<void> {
    return writeInSteps(this, ...write);
  }

  async setAside(): Promise<undefined> {}

  remove(name: string): Promise<void> {
    return this.change(() => this.files()?.delete(name));
  }

  #find(name: string): MemoryFile {
    const file = this.files()?.get(name);
    if (file === undefined) throw new StoreError('not-found', `file ${name} does not exist`, this.location);
    return file;
  }
}
