/**
 * The value files of one store, with the values that the journal has left in shared files (shared-files.ts). Such a
 * value is a hole in its value file, and an entry in the extents file (extents.ts). Reads return the value in place of
 * the hole, so all other code sees ordinary value files.
 *
 * Invariants:
 *   SV1  an extent is synced before its frame is written, and its value file exists by then;
 *   SV2  an extent's bytes are in its shared file or, once that is removed, in the value file;
 *   SV3  no extent outlives its frame: truncating, removing or creating a value file drops such extents first.
 * Bytes that are lost read as zeros, which the checksums of frames and batches detect.
 */
import { join } from 'node:path';
import { firstNotBefore } from '@barnabas/common';
import type { ConcurrencyLimit } from '@barnabas/common';
import { StoreError } from '../../api/errors.js';
import type { Disk, SharedPlaces, ValueFile, ValueFiles } from '../../api/key-value-store.js';
import { decodeExtents, encodeExtents, EXTENT_BYTES } from '../../files/extents.js';
import type { Extent } from '../../files/extents.js';
import { isZero } from '../../files/torn-writes.js';
import type { Put } from '../../files/value-file-frames.js';
import { extentsNameOf, isValueFile, SHARED_DIRECTORY, sharedNameOf } from '../../files/value-file-names.js';
import { writeInSteps } from '../../memory/memory-value-files.js';
import type { ExtentHolders } from './extent-holders.js';

const FILL_BYTES = 2 * 1024 * 1024;
/** Writing less than this again costs less than the additional call that a hole needs. */
const MIN_HOLE = { values: 3, bytes: 64 * 1024 };

type Part = { readonly position: number; readonly length: number };

/** What the stores of a factory have in common. */
export interface SparseContext {
  readonly disk: Disk;
  readonly holders: ExtentHolders;
  /** Limits the shared files that are open for reading. */
  readonly sharedReads: ConcurrencyLimit;
  /** Runs one job at a time, so that a file is not filled while it is truncated. */
  readonly fills: ConcurrencyLimit;
}

/** Undefined if none of the values is in a shared file. */
export function sharedPlacesOf(puts: readonly Put[]): SharedPlaces | undefined {
  const places = puts.flatMap(({ value, shared }) => (shared === undefined ? [] : [[value, shared] as const]));
  return places.length === 0 ? undefined : new Map(places);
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
  /** The value files that have an extents file, and its size if that is known. Undefined before the first listing. */
  #sparse: Map<string, number | undefined> | undefined;

  /** `origin` is the store of which `location` is a read-only copy. */
  constructor(
    private readonly context: SparseContext,
    private readonly location: string,
    private readonly origin = location,
  ) {
    this.#files = context.disk.valueFiles(location);
  }

  async list(): Promise<readonly string[]> {
    const names = await this.#files.list();
    this.#sparse ??= new Map(names.filter((name) => !isValueFile(name)).map((name) => [name, undefined]));
    return names.filter(isValueFile);
  }

  /** The value files that have extents. */
  async listSparse(): Promise<readonly string[]> {
    return (await this.list()).filter((name) => this.#sparse?.has(extentsNameOf(name)));
  }

  async create(name: string): Promise<ValueFile> {
    await this.#removeExtents(name);
    return this.#over(name, await this.#files.create(name));
  }

  async open(name: string): Promise<ValueFile> {
    if (this.#sparse === undefined) await this.list();
    return this.#over(name, await this.#files.open(name));
  }

  async writeOnce(...write: Parameters<ValueFiles['writeOnce']>): Promise<void> {
    const [name, bytes, position, isNew, places] = write;
    if (places !== undefined) return writeInSteps(this, ...write);
    // A store without a listing is empty.
    if (isNew && this.#sparse !== undefined) await this.#removeExtents(name);
    return this.#files.writeOnce(name, bytes, position, isNew);
  }

  setAside(name: string, bytes: Buffer): Promise<string | undefined> {
    return this.#files.setAside(name, bytes);
  }

  async remove(name: string): Promise<void> {
    await this.#removeExtents(name);
    await this.#files.remove(name);
  }

  /** Rejects with 'not-found' if the file has none. */
  async extentsOf(name: string): Promise<Extent[]> {
    return decodeExtents(await readWhole(this.#files, extentsNameOf(name))).extents;
  }

  /** Whether the value file has a hole for this extent, rather than its value. */
  async isUnfilled(name: string, { position, length }: Extent): Promise<boolean> {
    const bytes = await withFile(this.#files, name, (file) => file.read(position, length - 1));
    return bytes.length > 0 && isZero(bytes);
  }

  /** Writes the values that are in the given shared files into their holes, and syncs them. */
  fill(name: string, sharedFiles: ReadonlySet<number>): Promise<boolean> {
    return this.context.fills.run(() =>
      withFile(this.#files, name, async (file) => {
        const extents = (await this.extentsOf(name)).filter((extent) => sharedFiles.has(extent.file));
        await this.#copyExtents(name, extents, file, file);
        return extents.length > 0;
      }),
    );
  }

  /** Writes all shared values into a copy of the value file in another store, which then needs no extents. */
  async fillCopy(name: string, copies: ValueFiles): Promise<void> {
    const filling = this.extentsOf(name).then((extents) =>
      withFile(this.#files, name, (file) =>
        withFile(copies, name, (copy) => this.#copyExtents(name, extents, file, copy)),
      ),
    );
    // It has no extents, or its owner has just removed it.
    await filling.catch(undefinedIfMissing);
  }

  async #copyExtents(name: string, extents: readonly Extent[], source: ValueFile, target: ValueFile): Promise<void> {
    const size = await target.size();
    const runs: { readonly position: number; length: number }[] = [];
    for (const { position, length } of extents) {
      if (position + length > size) break;
      const last = runs.at(-1);
      if (last !== undefined && last.position + last.length === position && last.length < FILL_BYTES)
        last.length += length;
      else runs.push({ position, length });
    }
    for (const run of runs)
      await target.write([await this.#read(name, source, extents, [run])], run.position, { sync: false });
    await target.sync();
  }

  #over(name: string, file: ValueFile): ValueFile {
    const isSparse = (): boolean => this.#sparse?.has(extentsNameOf(name)) === true;
    let loaded: Promise<Extent[]> | undefined;
    const extents = (): Promise<Extent[]> =>
      (loaded ??= this.extentsOf(name).catch((error: unknown) => {
        loaded = undefined;
        return undefinedIfMissing(error) ?? [];
      }));
    const read = async (position: number, length: number): Promise<Buffer> => {
      const part = { position, length: Math.max(0, Math.min(length, (await file.size()) - position)) };
      return this.#read(name, file, await extents(), [part]);
    };
    const writeSparse = async (bytes: readonly Uint8Array[], start: number, sync: boolean, places: SharedPlaces) => {
      const { added, runs } = layOut(bytes, start, places);
      await this.#addExtents(name, added);
      const known = await loaded;
      for (const extent of added) if (extent.position > (known?.at(-1)?.position ?? -1)) known?.push(extent);
      for (const run of runs) await file.write(run.bytes, run.position, { sync: sync && run === runs.at(-1) });
    };
    const truncateSparse = async (size: number): Promise<void> => {
      await this.#dropExtentsAfter(name, size);
      loaded = undefined;
      await file.truncate(size);
    };
    return {
      size: () => file.size(),
      sync: () => file.sync(),
      close: () => file.close(),
      write: (bytes, position, { sync, places }) =>
        places === undefined ? file.write(bytes, position, { sync }) : writeSparse(bytes, position, sync, places),
      truncate: (size) => (isSparse() ? this.context.fills.run(() => truncateSparse(size)) : file.truncate(size)),
      read: (position, length) => (isSparse() ? read(position, length) : file.read(position, length)),
      readParts: (parts) =>
        isSparse() ? extents().then((all) => this.#read(name, file, all, parts)) : file.readParts(parts),
    };
  }

  async #addExtents(name: string, extents: readonly Extent[]): Promise<void> {
    const extentsName = extentsNameOf(name);
    const isNew = this.#sparse?.has(extentsName) !== true;
    const size = isNew
      ? 0
      : (this.#sparse?.get(extentsName) ?? (await withFile(this.#files, extentsName, (file) => file.size())));
    const position = Math.ceil(size / EXTENT_BYTES) * EXTENT_BYTES;
    try {
      await this.#files.writeOnce(extentsName, [encodeExtents(extents)], position, isNew);
    } finally {
      this.context.holders.added(this.location, name, extents);
    }
    this.#sparse?.set(extentsName, position + extents.length * EXTENT_BYTES);
  }

  async #dropExtentsAfter(name: string, valueFileBytes: number): Promise<void> {
    await withFile(this.#files, extentsNameOf(name), async (file) => {
      const { end } = decodeExtents(await file.read(0, await file.size()), valueFileBytes);
      await file.truncate(end);
      await file.sync();
      this.#sparse?.set(extentsNameOf(name), end);
    });
  }

  async #removeExtents(name: string): Promise<void> {
    if (this.#sparse === undefined) await this.list();
    if (this.#sparse?.has(extentsNameOf(name)) !== true) return;
    await this.#files.remove(extentsNameOf(name));
    this.#sparse.delete(extentsNameOf(name));
    this.context.holders.removed(this.location, name);
  }

  /** Like ValueFile.readParts. The shared files come first: if one is gone, the value file has been filled (SV2). */
  async #read(name: string, file: ValueFile, extents: readonly Extent[], parts: readonly Part[]): Promise<Buffer> {
    const { disk, sharedReads } = this.context;
    const sharedFiles = disk.valueFiles(join(this.origin, '..', SHARED_DIRECTORY));
    const found: { readonly offset: number; readonly bytes: Buffer }[] = [];
    const load = (source: ValueFile, pieces: readonly Piece[], from: 'at' | 'position'): Promise<unknown> =>
      Promise.all(
        pieces.map(async (piece) =>
          found.push({ offset: piece.offset, bytes: await source.read(piece[from], piece.length) }),
        ),
      );
    await Promise.all(
      [...piecesOf(extents, parts)].map(([id, pieces]) =>
        sharedReads.run(async () => {
          const reading = withFile(sharedFiles, sharedNameOf(id), (shared) => load(shared, pieces, 'at'));
          if ((await reading.catch(undefinedIfMissing)) !== undefined || this.origin === this.location) return;
          // The original may have been filled after it was copied.
          const originals = disk.valueFiles(this.origin);
          await withFile(originals, name, (original) => load(original, pieces, 'position')).catch(undefinedIfMissing);
        }),
      ),
    );
    const total = parts.reduce((sum, { length }) => sum + length, 0);
    const isCovered = found.reduce((sum, { bytes }) => sum + bytes.length, 0) === total;
    const result = isCovered ? Buffer.allocUnsafeSlow(total) : await file.readParts(parts);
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

/**
 * Splits a write into extents and the runs of bytes to write. Its last byte is always written, to extend the file, and
 * so are the values of a short hole before a value that is not shared.
 */
function layOut(
  chunks: readonly Uint8Array[],
  start: number,
  places: SharedPlaces,
): { readonly added: readonly Extent[]; readonly runs: readonly { position: number; bytes: Uint8Array[] }[] } {
  const added: Extent[] = [];
  const runs: { position: number; bytes: Uint8Array[] }[] = [];
  let [position, runEnd, firstInHole] = [start, -Infinity, 0];
  chunks.forEach((chunk, index) => {
    const place = places.get(chunk);
    if (place !== undefined) added.push({ position, length: chunk.length, file: place.file, at: place.at });
    position += chunk.length;
    if (place !== undefined && index < chunks.length - 1) return;
    const bytes = place === undefined ? chunk : chunk.subarray(-1);
    const holeBytes = position - bytes.length - runEnd;
    const isShort = place === undefined && index - firstInHole < MIN_HOLE.values && holeBytes < MIN_HOLE.bytes;
    if (isShort) runs.at(-1)?.bytes.push(...chunks.slice(firstInHole, index + 1));
    else runs.push({ position: position - bytes.length, bytes: [bytes] });
    [runEnd, firstInHole] = [position, index + 1];
  });
  return { added, runs };
}
