/**
 * The shared files of a log directory, `shared/<id>.shared`. Each holds the large values of one journal file, and
 * nothing else. The stores refer to them (sparse-value-files.ts) instead of writing the values again.
 *
 * Owns their removal. A file that no store needs is removed. A file with any unneeded bytes is dissolved: its other
 * values are written into their value files, and then it is removed. Deleted values thus leave the disk whatever their
 * neighbours are.
 *
 * Invariants:
 *   SF1  a file stays while a journal file refers to it, and gets no new extents afterwards;
 *   SF2  a file is removed only after every store in the directory, set aside or not, has synced its values from it;
 *   SF3  ids are not reused, because extents outlive the files that they name: the highest id always has a file.
 */
import { randomInt } from 'node:crypto';
import { join } from 'node:path';
import { firstNotBefore } from '@barnabas/common';
import type { ValueFile, ValueFiles } from '../../api/key-value-store.js';
import type { Extent } from '../../files/extents.js';
import { SHARED_DIRECTORY, sharedIdOf, sharedNameOf } from '../../files/value-file-names.js';
import type { Holder, IdRange } from './extent-holders.js';
import { SparseValueFiles, undefinedIfMissing, withFile } from './sparse-value-files.js';
import type { SparseContext } from './sparse-value-files.js';

export interface SharedFilesOptions {
  /** Smaller files are dissolved, which bounds the number of files. */
  readonly minFileBytes: number;
  /** The files of this store have changed. */
  readonly onChanged: (location: string) => void;
  readonly onFailed: (error: unknown) => void;
  /** A file that a store needs is missing. Called once for each file. */
  readonly onLost: (path: string) => void;
}

/** A file that is to be dissolved. */
interface Dissolution {
  readonly neededBytes: number;
  readonly dueRun: number;
  readonly failures: number;
}

/** Each process skips a random number of ids, up to this many, in case the newest files are lost. */
const MAX_SKIPPED_IDS = 2 ** 24;
/** A partly deleted file waits for this many calls of maintain(), because the rest is often deleted soon. */
const GRACE_RUNS = 4;
/** The wait doubles after each failure, up to this many calls, because a retry writes the values again. */
const MAX_RETRY_RUNS = 120;
/** The passes over the stores that have moved during the previous pass, after which the work starts again. */
const MAX_PASSES = 16;
/** The values that are written before files are removed, at most, and their share of the free space. */
const [ROUND_BYTES, ROUND_SPACE_SHARE] = [256 * 1024 * 1024, 1 / 2];
/**
 * An absent file counts as dissolved once this many bytes of its values are found in value files. One value proves
 * nothing, because a flush writes the values of short holes. Each value counts as at least `minBytes`.
 */
const PROBE = { bytes: 128 * 1024, minBytes: 16 * 1024 };

export class SharedFiles {
  readonly #location: string;
  readonly #files: ValueFiles;
  /** The files that no journal file refers to. */
  readonly #released = new Set<number>();
  readonly #pinned: Set<number>;
  /** Released files whose needed bytes have yet to be counted: the new ones, and those that may have lost some. */
  readonly #fresh = new Set<number>();
  readonly #suspect = new Set<number>();
  readonly #toDissolve = new Map<number, Dissolution>();
  /** Files that extents name, but that do not exist, with the bytes probed so far. Infinity for a lost one. */
  readonly #absent = new Map<number, number>();
  #lastId = 0;
  #highestStoredId = 0;
  #marker: number | undefined;
  #listing: Promise<void> | undefined;
  #runs = 0;
  #sweeping: Promise<void> | undefined;
  #isClosed = false;

  /** `pinned` are the files that the journal of the previous process refers to. */
  constructor(
    private readonly context: SparseContext,
    private readonly directory: string,
    pinned: readonly number[],
    private readonly options: SharedFilesOptions,
  ) {
    this.#location = join(directory, SHARED_DIRECTORY);
    this.#files = context.disk.valueFiles(this.#location);
    this.#pinned = new Set(pinned);
  }

  /** The file stays until it is released. */
  async create(): Promise<{ readonly id: number; readonly file: ValueFile }> {
    await this.#list();
    await this.context.disk.reserve(this.#location);
    const id = ++this.#lastId;
    this.#pinned.add(id);
    try {
      const file = await this.#files.create(sharedNameOf(id));
      this.#highestStoredId = Math.max(this.#highestStoredId, id);
      return { id, file };
    } catch (error) {
      this.release(id);
      throw error;
    }
  }

  /** Call it once the journal file that refers to it is durably removed. */
  release(id: number): void {
    this.#pinned.delete(id);
    this.#released.add(id);
    this.#fresh.add(id);
  }

  /** Call it every few seconds. It resolves when no work is due, which may take long, and never rejects. */
  maintain(): Promise<void> {
    // Counting reads the extents of every busy store, so new files are counted together.
    if (this.#runs++ % GRACE_RUNS === 0) {
      for (const id of this.#fresh) this.#suspect.add(id);
      this.#fresh.clear();
    }
    this.#sweeping ??= this.#sweep()
      .catch(this.options.onFailed)
      .finally(() => (this.#sweeping = undefined));
    return this.#sweeping;
  }

  /** The next process continues the work. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#sweeping;
  }

  #list(): Promise<void> {
    this.#listing ??= this.#files.list().then(
      (names) => {
        for (const id of names.flatMap((name) => sharedIdOf(name) ?? [])) {
          this.#highestStoredId = Math.max(this.#highestStoredId, id);
          if (this.#pinned.has(id)) continue;
          this.#released.add(id);
          this.#suspect.add(id);
        }
        this.#lastId = this.#highestStoredId + randomInt(MAX_SKIPPED_IDS);
      },
      (error: unknown) => {
        this.#listing = undefined;
        throw error;
      },
    );
    return this.#listing;
  }

  async #sweep(): Promise<void> {
    await this.#list();
    // Files that are released later are counted anyway.
    if (this.#released.size === 0) this.context.holders.takeReleased();
    while (this.#released.size > 0 && !this.#isClosed) {
      await this.#findHolders();
      if (!(await this.#count()) || !(await this.#dissolve())) return;
    }
  }

  async #findHolders(): Promise<void> {
    const names = await this.context.disk.list(this.directory, { includesLinks: true });
    const stores = names.filter((name) => name !== SHARED_DIRECTORY && name !== 'lost+found');
    await this.context.holders.update(
      stores.map((name) => `${this.directory}/${name}`),
      (location) => new SparseValueFiles(this.context, location).listSparse(),
    );
  }

  /** Removes the suspect files that nobody needs, and schedules those that are partly needed. False if interrupted. */
  async #count(): Promise<boolean> {
    const ranges = this.context.holders.takeReleased();
    const released = ranges.length === 0 ? [] : ascending(this.#released);
    for (const range of ranges) for (const id of within(released, range)) this.#suspect.add(id);
    const needed = new Map(ascending(this.#suspect).map((id) => [id, 0]));
    if (needed.size === 0) return true;
    const isComplete = await this.#visitHolders([...needed.keys()], async (files, holder) => {
      const extents = await files.extentsOf(holder.name);
      if (!holder.isRead) await this.#reportLost(files, holder, extents);
      if (!this.context.holders.has(holder)) return;
      this.context.holders.added(holder.location, holder.name, extents).isRead = true;
      for (const { file, length } of extents) if (needed.has(file)) needed.set(file, (needed.get(file) ?? 0) + length);
    });
    if (!isComplete) return false;
    for (const [id, neededBytes] of needed) {
      if (this.#isClosed) return false;
      if (neededBytes === 0) await this.#remove(id);
      else await this.#schedule(id, neededBytes);
      this.#suspect.delete(id);
    }
    return true;
  }

  /** An absent file was dissolved, or else is lost. */
  async #reportLost(files: SparseValueFiles, { name }: Holder, extents: readonly Extent[]): Promise<void> {
    for (const extent of extents) {
      const { file, length } = extent;
      const probedBytes = this.#absent.get(file) ?? 0;
      if (this.#released.has(file) || this.#pinned.has(file) || probedBytes >= PROBE.bytes) continue;
      const isLost = await files.isUnfilled(name, extent);
      if (isLost) this.options.onLost(join(this.#location, sharedNameOf(file)));
      this.#absent.set(file, isLost ? Infinity : probedBytes + Math.max(length, PROBE.minBytes));
    }
  }

  async #schedule(id: number, neededBytes: number): Promise<void> {
    const size = await withFile(this.#files, sharedNameOf(id), (file) => file.size()).catch(undefinedIfMissing);
    if (size === undefined) {
      this.options.onLost(join(this.#location, sharedNameOf(id)));
      this.#absent.set(id, Infinity);
      return this.#remove(id);
    }
    const isSmall = size < this.options.minFileBytes;
    if (neededBytes >= size && !isSmall) return;
    const { dueRun = this.#runs + (isSmall ? 0 : GRACE_RUNS), failures = 0 } = this.#toDissolve.get(id) ?? {};
    this.#toDissolve.set(id, { neededBytes, dueRun, failures });
  }

  /** Tries to dissolve some of the files that are due. False if there are none, or if it was interrupted. */
  async #dissolve(): Promise<boolean> {
    const round = this.#nextRound();
    if (round.size === 0) return false;
    const ids = new Set(round.keys());
    try {
      const isComplete = await this.#visitHolders(ascending(ids), async (files, { location, name }) => {
        if (await files.fill(name, ids)) this.options.onChanged(location);
      });
      if (!isComplete) return false;
    } catch (error) {
      this.options.onFailed(error);
      for (const [id, { neededBytes, failures }] of round) {
        const dueRun = this.#runs + Math.min(GRACE_RUNS * 2 ** failures, MAX_RETRY_RUNS);
        // Other files go first next time.
        this.#toDissolve.delete(id);
        this.#toDissolve.set(id, { neededBytes, dueRun, failures: failures + 1 });
      }
      return true;
    }
    for (const id of ascending(ids)) await this.#remove(id);
    return true;
  }

  /** A file whose round has failed is retried alone, so that one bad block does not retain the others. */
  #nextRound(): ReadonlyMap<number, Dissolution> {
    const usableBytes = this.context.disk.diskNow(this.directory)?.usableBytes ?? Infinity;
    const round = new Map<number, Dissolution>();
    let [bytes, smallestBytes] = [0, Infinity];
    for (const [id, file] of this.#toDissolve) {
      if (file.dueRun > this.#runs || (file.failures > 0 && round.size > 0)) continue;
      smallestBytes = Math.min(smallestBytes, file.neededBytes);
      if (bytes + file.neededBytes > usableBytes * ROUND_SPACE_SHARE) continue;
      round.set(id, file);
      bytes += file.neededBytes;
      if (bytes >= ROUND_BYTES || file.failures > 0) break;
    }
    if (round.size > 0 || smallestBytes === Infinity) return round;
    throw new Error(
      `Cannot dissolve the files in ${this.#location}: that needs ${smallestBytes / ROUND_SPACE_SHARE} bytes of free ` +
        `space, but the disk has ${usableBytes}. Free some space, or enlarge the disk.`,
    );
  }

  /** Visits every value file that may have extents in these files. False if one may have been missed (SF2). */
  async #visitHolders(
    ids: readonly number[],
    visit: (files: SparseValueFiles, holder: Holder) => Promise<void>,
  ): Promise<boolean> {
    const { holders } = this.context;
    // A holder that has moved is a new one. Further passes visit only those, so deleting topics cannot starve the work.
    const visited = new Set<Holder>();
    for (let pass = 0; pass < MAX_PASSES; pass++) {
      const { version } = holders;
      for (const holder of [...holders.all()]) {
        if (this.#isClosed) return false;
        if (visited.has(holder) || !holders.has(holder)) continue;
        if (holder.isRead && within(ids, holder).length === 0) continue;
        visited.add(holder);
        await visit(new SparseValueFiles(this.context, holder.location), holder).catch((error: unknown) => {
          undefinedIfMissing(error);
          if (holders.has(holder)) holders.forget(holder.location);
        });
      }
      await this.#findHolders();
      if (holders.version === version) return true;
    }
    return false;
  }

  async #remove(id: number): Promise<void> {
    if (id === this.#highestStoredId) await this.#createMarker();
    await this.#files.remove(sharedNameOf(id));
    for (const ids of [this.#released, this.#fresh, this.#suspect, this.#toDissolve]) ids.delete(id);
  }

  /** An empty file from whose id the next process continues (SF3). */
  async #createMarker(): Promise<void> {
    const { id, file } = await this.create();
    if (this.#marker !== undefined) this.release(this.#marker);
    this.#marker = id;
    await file.close();
  }
}

function ascending(ids: Iterable<number>): number[] {
  return [...ids].sort((a, b) => a - b);
}

function within(ids: readonly number[], { first, last }: IdRange): readonly number[] {
  return ids.slice(
    firstNotBefore(ids, (id) => id < first),
    firstNotBefore(ids, (id) => id <= last),
  );
}
