/**
 * The value files of one store, with the values that release 0.4 has left in shared files (shared-files.ts). Such a
 * value is a hole in its value file, and an entry in the extents file (extents.ts). Reads return the value in place of
 * the hole, so all other code sees ordinary value files.
 *
 * Invariants:
 *   SV1  each byte of an extent is in its shared file, in that file's unclaimed bytes, or in the value file. It moves
 *        only in that order, which is also the order in which a read looks for it;
 *   SV2  no extent outlives its frame: truncating, removing or creating a value file drops such extents first.
 * Bytes that are lost read as zeros, which the checksums of frames and batches detect.
 */
import { join } from 'node:path';
import { firstNotBefore } from '@barnabas/common';
import type { ConcurrencyLimit } from '@barnabas/common';
import { StoreError } from '../../api/errors.js';
import type { Disk, ValueFile, ValueFiles } from '../../api/key-value-store.js';
import { decodeExtents } from '../../files/extents.js';
import type { Extent } from '../../files/extents.js';
import {
  extentsNameOf,
  isExtentsFile,
  isValueFile,
  SHARED_DIRECTORY,
  sharedNameOf,
  unclaimedNameOf,
} from '../../files/value-file-names.js';

export const COPY_BYTES = 2 * 1024 * 1024;

type Part = { readonly position: number; readonly length: number };

/** What the stores of a factory have in common. */
export interface SparseContext {
  readonly disk: Disk;
  /** Limits the shared files that are open for reading. */
  readonly sharedReads: ConcurrencyLimit;
  /** Runs one job at a time, so that a file is not truncated or renamed while its holes are filled. */
  readonly changes: ConcurrencyLimit;
  /** The number of stores that are being copied. Their extents files must stay meanwhile. */
  copies: number;
  listener?: {
    /** The owner of these values is deleting them, with a permit. */
    released(extents: readonly Extent[]): void;
    /** A store with extents may have moved to this location. */
    renamed(to: string): void;
  };
}

export function undefinedIfMissing(error: unknown): undefined {
  if (error instanceof StoreError && error.kind === 'not-found') return undefined;
  throw error;
}

export async function withFile<T>(files: ValueFiles, name: string, work: (file: ValueFile) => Promise<T>): Promise<T> {
  const file = await files.open(name);
  return work(file).finally(() => file.close());
}

export function readWhole(files: ValueFiles, name: string): Promise<Buffer> {
  return withFile(files, name, async (file) => file.read(0, await file.size()));
}

export class SparseValueFiles implements ValueFiles {
  readonly #files: ValueFiles;
  /** The extents files at the first listing. No more are created. */
  #extentsFiles: Set<string> | undefined;

  /** `origin` is the store of which `location` is a read-only copy. */
  constructor(
    private readonly context: SparseContext,
    readonly location: string,
    private readonly origin = location,
  ) {
    this.#files = context.disk.valueFiles(location);
  }

  async list(): Promise<readonly string[]> {
    const names = await this.#files.list();
    this.#extentsFiles ??= new Set(names.filter(isExtentsFile));
    return names.filter(isValueFile);
  }

  /** The value files that have extents. */
  async listSparse(): Promise<readonly string[]> {
    return (await this.list()).filter((name) => this.#isSparse(name));
  }

  async create(name: string): Promise<ValueFile> {
    await this.removeExtents(name);
    return this.#files.create(name);
  }

  async open(name: string): Promise<ValueFile> {
    if (this.#extentsFiles === undefined) await this.list();
    const file = await this.#files.open(name);
    return this.#isSparse(name) ? this.#over(name, file) : file;
  }

  async writeOnce(...write: Parameters<ValueFiles['writeOnce']>): Promise<void> {
    const [name, , , isNew] = write;
    // A store without a listing is empty.
    if (isNew && this.#isSparse(name)) await this.removeExtents(name);
    return this.#files.writeOnce(...write);
  }

  setAside(name: string, bytes: Buffer): Promise<string | undefined> {
    return this.#files.setAside(name, bytes);
  }

  async remove(name: string): Promise<void> {
    await this.#release(name);
    await this.removeExtents(name);
    await this.#files.remove(name);
  }

  /** Call it before the store is destroyed. Never rejects. */
  async releaseAll(): Promise<void> {
    for (const name of await this.listSparse().catch(() => [])) await this.#release(name);
  }

  async renameStore(to: string): Promise<void> {
    const { disk, changes, listener } = this.context;
    const rename = (): Promise<void> => disk.rename(this.location, to);
    if ((await this.listSparse().catch(() => undefined))?.length === 0) return rename();
    return changes.run(() => rename().finally(() => listener?.renamed(to)));
  }

  /** The copy has all values, and no extents. */
  copyStore(to: string, signal: AbortSignal | undefined): Promise<number> {
    const { context } = this;
    const complete = async (name: string): Promise<void> => {
      const extents = await this.extentsOf(name);
      // The owner may have just removed the file.
      if (extents.length > 0) await this.fill(name, extents, context.disk.valueFiles(to)).catch(undefinedIfMissing);
    };
    context.copies++;
    return context.disk.copy(this.location, to, signal, complete).finally(() => context.copies--);
  }

  /** Undefined if the file has no extents file. */
  readExtentsFile(name: string): Promise<Buffer | undefined> {
    return readWhole(this.#files, extentsNameOf(name)).catch(undefinedIfMissing);
  }

  async extentsOf(name: string): Promise<readonly Extent[]> {
    return decodeExtents((await this.readExtentsFile(name)) ?? Buffer.alloc(0)).extents;
  }

  async removeExtents(name: string): Promise<void> {
    if (this.#extentsFiles === undefined) await this.list();
    if (!this.#isSparse(name)) return;
    await this.#files.remove(extentsNameOf(name));
    this.#extentsFiles?.delete(extentsNameOf(name));
  }

  /** Writes values into their holes in the value file, or in a copy of it, and syncs them. */
  fill(name: string, extents: readonly Extent[], targets = this.#files): Promise<void> {
    return withFile(this.#files, name, (source) =>
      withFile(targets, name, async (target) => {
        const size = await target.size();
        const runs: { readonly position: number; length: number }[] = [];
        for (const { position, length } of extents) {
          // A crash has torn its frame.
          if (position + length > size) break;
          const last = runs.at(-1);
          if (last !== undefined && last.position + last.length === position && last.length < COPY_BYTES)
            last.length += length;
          else runs.push({ position, length });
        }
        for (const run of runs)
          await target.write([await this.#read(name, source, extents, [run])], run.position, { sync: false });
        await target.sync();
      }),
    );
  }

  #isSparse(name: string): boolean {
    return this.#extentsFiles?.has(extentsNameOf(name)) === true;
  }

  /** Extents that cannot be read are not released, which only delays their removal. */
  async #release(name: string): Promise<void> {
    if (this.#isSparse(name)) this.context.listener?.released(await this.extentsOf(name).catch(() => []));
  }

  #over(name: string, file: ValueFile): ValueFile {
    let loaded: readonly Extent[] | undefined;
    const readParts = async (parts: readonly Part[]): Promise<Buffer> =>
      this.#read(name, file, (loaded ??= await this.extentsOf(name)), parts);
    const truncate = async (size: number): Promise<void> => {
      await withFile(this.#files, extentsNameOf(name), async (extents) => {
        await extents.truncate(decodeExtents(await extents.read(0, await extents.size()), size).end);
        await extents.sync();
      }).catch(undefinedIfMissing);
      loaded = undefined;
      await file.truncate(size);
    };
    return {
      size: () => file.size(),
      sync: () => file.sync(),
      close: () => file.close(),
      write: (...write) => file.write(...write),
      truncate: (size) => this.context.changes.run(() => truncate(size)),
      read: async (position, length) =>
        readParts([{ position, length: Math.max(0, Math.min(length, (await file.size()) - position)) }]),
      readParts,
    };
  }

  /** Like ValueFile.readParts. See SV1. */
  async #read(name: string, file: ValueFile, extents: readonly Extent[], parts: readonly Part[]): Promise<Buffer> {
    const { disk, sharedReads } = this.context;
    const sharedFiles = disk.valueFiles(join(this.origin, '..', SHARED_DIRECTORY));
    const [found, withHoles]: [Found[], Found[]] = [[], []];
    const load = async (files: ValueFiles, source: string, pieces: readonly Piece[], from: 'at' | 'position') => {
      const reading = withFile(files, source, (open) =>
        Promise.all(pieces.map(async (piece) => ({ ...piece, bytes: await open.read(piece[from], piece.length) }))),
      );
      return (await reading.catch(undefinedIfMissing)) ?? [];
    };
    await Promise.all(
      [...piecesOf(extents, parts)].map(([id, pieces]) =>
        sharedReads.run(async () => {
          const shared = await load(sharedFiles, sharedNameOf(id), pieces, 'at');
          found.push(...shared);
          const rest = pieces.filter(({ length }, index) => shared[index]?.bytes.length !== length);
          if (rest.length === 0) return;
          withHoles.push(...(await load(sharedFiles, unclaimedNameOf(id), rest, 'at')));
          // The original may have been filled after it was copied.
          if (this.origin !== this.location)
            withHoles.push(...(await load(disk.valueFiles(this.origin), name, rest, 'position')));
        }),
      ),
    );
    const total = parts.reduce((sum, { length }) => sum + length, 0);
    const isCovered = found.reduce((sum, { bytes }) => sum + bytes.length, 0) === total;
    const result = isCovered ? Buffer.allocUnsafeSlow(total) : await file.readParts(parts);
    for (const { offset, bytes } of withHoles)
      for (let index = 0; index < bytes.length; index++) result[offset + index] ||= bytes[index] ?? 0;
    for (const { offset, bytes } of found) if (offset < result.length) bytes.copy(result, offset);
    return result;
  }
}

/** Consecutive bytes of a shared file, and their offset in the result of a read. */
interface Piece {
  readonly offset: number;
  readonly position: number;
  readonly at: number;
  length: number;
}

type Found = Piece & { readonly bytes: Buffer };

/** The pieces that a read needs, by shared file. */
function piecesOf(extents: readonly Extent[], parts: readonly Part[]): Map<number, Piece[]> {
  const byFile = new Map<number, Piece[]>();
  let partOffset = 0;
  for (const part of parts) {
    const end = part.position + part.length;
    const first = firstNotBefore(extents, ({ position, length }) => position + length <= part.position);
    const last = firstNotBefore(extents, ({ position }) => position < end, first);
    for (const extent of extents.slice(first, last)) {
      const position = Math.max(extent.position, part.position);
      const length = Math.min(extent.position + extent.length, end) - position;
      const [offset, at] = [partOffset + position - part.position, extent.at + position - extent.position];
      const pieces = byFile.get(extent.file) ?? [];
      byFile.set(extent.file, pieces);
      const previous = pieces.at(-1);
      const gaps = previous && [at - previous.at, offset - previous.offset, position - previous.position];
      if (previous !== undefined && gaps?.every((gap) => gap === previous.length) === true) previous.length += length;
      else pieces.push({ offset, position, at, length });
    }
    partOffset += part.length;
  }
  return byFile;
}
