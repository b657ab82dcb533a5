/**
 * Dissolves the shared files that release 0.4 has left in a log directory, `shared/<id>.shared`. Each holds large values
 * of many stores, which refer to them by extents (sparse-value-files.ts). The file itself does not name those stores.
 *
 * A step writes the values at the end of a file into their stores, and truncates the file. So it needs very little free
 * space, it can be repeated after a crash, and release 0.4 can read every state in between, except
 * for `.unclaimed` files.
 *
 * Invariants:
 *   SF1  a file is unchanged while a journal file refers to it;
 *   SF2  a byte is cut off only if its store has synced it or deleted it, or the owner gives a permit for the bytes that
 *        no store claims. Any other byte is first synced to `<id>.unclaimed`, because its store may only be absent;
 *   SF3  an extents file is removed only once its value file is seen to have every value;
 *   SF4  the file with the highest id is removed last, because release 0.4 continues from that id after a rollback.
 */
import { join } from 'node:path';
import { DISPOSABLE, firstNotBefore, MiB } from '@barnabas/common';
import type { Permit } from '@barnabas/common';
import { StoreError } from '../../api/errors.js';
import type { ValueFiles } from '../../api/key-value-store.js';
import { decodeExtents, EXTENT_BYTES } from '../../files/extents.js';
import type { Extent } from '../../files/extents.js';
import { isZero } from '../../files/torn-writes.js';
import { SHARED_DIRECTORY, sharedIdOf, sharedNameOf, unclaimedNameOf } from '../../files/value-file-names.js';
import { COPY_BYTES, SparseValueFiles, undefinedIfMissing, withFile } from './sparse-value-files.js';
import type { SparseContext } from './sparse-value-files.js';

export interface SharedFilesOwner {
  /** The permit for bytes that no store claims. Undefined unless every store that may have values is among `names`. */
  readonly permitUnclaimed: (names: readonly string[]) => Promise<Permit | undefined>;
  /** Whether `.unclaimed` files may be written. If not, nothing is dissolved without that permit. */
  readonly mayKeepUnclaimed: () => boolean;
  /** The files of this store have changed. */
  readonly onChanged: (location: string) => void;
  /** Values of this store are missing or unreadable. Called once for each location. */
  readonly onLost: (location: string) => void;
  /** The work is retried later. */
  readonly onFailed: (error: unknown) => void;
}

interface Source {
  readonly id: number;
  readonly name: string;
  size: number;
}

type Range = { readonly at: number; readonly length: number };

/** The bytes of a file from `from` on, which a step cuts off, and the ranges of them that their stores have synced. */
interface Cut {
  readonly source: Source;
  readonly from: number;
  readonly filled: Range[];
}

/** The lowest and the highest id in the extents of a value file. */
type IdRange = readonly [first: number, last: number];

const STEP = { minBytes: 64 * 1024, maxBytes: 64 * MiB, freeSpaceShare: 1 / 4 };
/** A call of maintain() gives up after this many failed steps. After any failure, this many calls do nothing. */
const [MAX_FAILURES, PAUSE_RUNS] = [8, 5];
/** No value begins with this many zeros. */
const PROBE_BYTES = 64;

export class SharedFiles {
  readonly #files: ValueFiles;
  readonly #pinned: Set<number>;
  /** By name, in the order of the work. Undefined until they are listed. */
  #sources: Map<string, Source> | undefined;
  #highestId = 0;
  /** The files that have deleted values, which go first. Their ranges are kept only while there is no permit. */
  readonly #released = new Map<number, Range[]>();
  #permit: Permit | undefined;
  /** The value files whose extents have been checked, by store and name. */
  readonly #checked = new Map<string, Map<string, IdRange>>();
  /** The stores that were reported, and their value files that lack values. A partly filled value can pass a later check. */
  readonly #lost = new Map<string, Set<string>>();
  #renames = 0;
  /** Nothing is left but unclaimed bytes and files that the journal refers to. */
  #isTidy = false;
  /** The latest visit has left an extents file, because a store was being copied. */
  #isPostponed = false;
  #pauseRuns = 0;
  #sweeping: Promise<void> | undefined;
  #isClosed = false;

  /** `pinned` are the files that the journal of the previous process refers to. */
  constructor(
    private readonly context: SparseContext,
    private readonly directory: string,
    pinned: readonly number[],
    private readonly owner: SharedFilesOwner,
  ) {
    this.#files = context.disk.valueFiles(join(directory, SHARED_DIRECTORY));
    this.#pinned = new Set(pinned);
    context.listener = {
      released: (extents) => {
        this.#pauseRuns = 0;
        for (const { file, at, length } of extents) {
          const ranges = this.#released.get(file) ?? [];
          this.#released.set(file, ranges);
          if (this.#permit === undefined) ranges.push({ at, length });
        }
      },
      renamed: (to) => {
        this.#renames++;
        this.#checked.delete(to);
        this.#isTidy = false;
      },
    };
  }

  /** Call it once the journal file that refers to it is durably removed. */
  unpin(id: number): void {
    this.#pinned.delete(id);
    this.#isTidy = false;
  }

  /** Call it every few seconds. It resolves when no work is due, which may take long, and never rejects. */
  maintain(): Promise<void> {
    if (this.#pauseRuns-- > 0) return Promise.resolve();
    this.#sweeping ??= this.#sweep()
      .catch(this.#fail)
      .finally(() => (this.#sweeping = undefined));
    return this.#sweeping;
  }

  /** The next process continues the work. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#sweeping;
  }

  readonly #fail = (error: unknown): void => {
    this.#pauseRuns = PAUSE_RUNS;
    if (!this.#isClosed) this.owner.onFailed(error);
  };

  async #sweep(): Promise<void> {
    const sources = (this.#sources ??= await this.#listSources());
    const failed = new Set<Source>();
    while (!this.#isClosed && failed.size < MAX_FAILURES) {
      this.#permit = sources.size === 0 ? undefined : await this.#askPermit();
      const due = [...sources.values()].filter(
        (source) =>
          !failed.has(source) &&
          !this.#pinned.has(source.id) &&
          (source.size > 0 || source.id !== this.#highestId) &&
          this.#mayCut(source, this.#permit),
      );
      due.sort((a, b) => Number(this.#released.has(b.id)) - Number(this.#released.has(a.id)));
      const [first] = due;
      if (first === undefined) return this.#isTidy || failed.size > 0 ? undefined : this.#tidy(sources);
      this.#isTidy = false;
      // After a failure, files go one by one, so that a bad block does not retain the others.
      await this.#step(sources, failed.size > 0 ? [first] : due).catch((error: unknown) => {
        this.#fail(error);
        failed.add(first);
        if (sources.delete(first.name)) sources.set(first.name, first);
      });
    }
  }

  /** The newest first, because retention may delete the oldest values before their turn. */
  async #listSources(): Promise<Map<string, Source>> {
    const sources = new Map<string, Source>();
    for (const name of (await this.#files.list()).toSorted().toReversed()) {
      const id = sharedIdOf(name) ?? 0;
      this.#highestId = Math.max(this.#highestId, id);
      sources.set(name, { id, name, size: await withFile(this.#files, name, (file) => file.size()) });
    }
    return sources;
  }

  async #storeNames(): Promise<readonly string[]> {
    const names = await this.context.disk.list(this.directory, { includesLinks: true });
    return names.filter((name) => name !== SHARED_DIRECTORY && name !== 'lost+found');
  }

  async #askPermit(): Promise<Permit | undefined> {
    return this.owner.permitUnclaimed(await this.#storeNames());
  }

  async #step(sources: Map<string, Source>, due: readonly Source[]): Promise<void> {
    const usableBytes = this.context.disk.diskNow(this.directory)?.usableBytes ?? Infinity;
    let budget = Math.floor(Math.min(STEP.maxBytes, Math.max(STEP.minBytes, usableBytes * STEP.freeSpaceShare)));
    const cuts = new Map<number, Cut>();
    for (const source of due) {
      if (budget <= 0 || cuts.has(source.id)) break;
      cuts.set(source.id, { source, from: Math.max(0, source.size - budget), filled: [] });
      budget -= source.size;
    }
    const ids = [...cuts.keys()].sort((a, b) => a - b);
    const renames = this.#renames;
    const errors = await this.#visit(async (files, name, [first, last]) => {
      if ((ids[firstNotBefore(ids, (id) => id < first)] ?? Infinity) > last) return;
      const extents = (await files.extentsOf(name)).flatMap((extent) => within(cuts.get(extent.file), extent));
      if (extents.length === 0) return;
      await files.fill(name, extents).finally(() => this.owner.onChanged(files.location));
      for (const extent of extents) cuts.get(extent.file)?.filled.push(extent);
    });
    // A store that was renamed meanwhile may have been missed.
    if (await this.context.changes.run(async () => this.#isClosed || renames !== this.#renames)) return;
    // Every store must have been present both before and after the visit.
    const permit = errors.length === 0 ? this.#permit && (await this.#askPermit()) : undefined;
    for (const cut of cuts.values()) {
      if (!this.#mayCut(cut.source, permit)) continue;
      await this.#cutOff(sources, cut, permit ?? (await this.#keepUnclaimed(sources, cut)));
    }
    if (errors.length > 0) throw errors[0];
  }

  #mayCut(source: Source, permit: Permit | undefined): boolean {
    return permit !== undefined || (!isUnclaimed(source) && this.owner.mayKeepUnclaimed());
  }

  /** Afterwards, every byte of the cut is deleted or has another copy. */
  async #keepUnclaimed(sources: Map<string, Source>, { source, from, filled }: Cut): Promise<Permit> {
    const known = [...filled, ...(this.#released.get(source.id) ?? []), { at: source.size, length: 0 }];
    const gaps: Range[] = [];
    let next = from;
    for (const { at, length } of known.sort((a, b) => a.at - b.at)) {
      const end = Math.min(at, source.size);
      for (let start = next; start < end; start += COPY_BYTES)
        gaps.push({ at: start, length: Math.min(COPY_BYTES, end - start) });
      next = Math.max(next, at + length);
    }
    const last = gaps.at(-1);
    if (last === undefined) return DISPOSABLE.temporary;
    const name = unclaimedNameOf(source.id);
    const target = (await this.#files.open(name).catch(undefinedIfMissing)) ?? (await this.#files.create(name));
    const kept = sources.get(name) ?? { id: source.id, name, size: 0 };
    kept.size = Math.max(kept.size, last.at + last.length);
    sources.set(name, kept);
    await withFile(this.#files, source.name, async (file) => {
      for (const { at, length } of gaps) await target.write([await file.read(at, length)], at, { sync: false });
      await target.sync();
    })
      .catch(undefinedIfMissing)
      .finally(() => target.close());
    return DISPOSABLE.temporary;
  }

  async #cutOff(sources: Map<string, Source>, { source, from }: Cut, _permit: Permit): Promise<void> {
    const isKept = from > 0 || (source.id === this.#highestId && !isUnclaimed(source));
    if (isKept) await withFile(this.#files, source.name, (file) => file.truncate(from)).catch(undefinedIfMissing);
    else await this.#files.remove(source.name);
    source.size = from;
    if (!isKept) sources.delete(source.name);
    if (from === 0) this.#released.delete(source.id);
  }

  /** Checks every extents file again, which removes those that are no longer needed. */
  async #tidy(sources: Map<string, Source>): Promise<void> {
    const renames = this.#renames;
    this.#checked.clear();
    const errors = await this.#visit(async () => undefined);
    if (errors.length > 0) throw errors[0];
    if (this.#isClosed || renames !== this.#renames || this.#isPostponed) return;
    this.#isTidy = true;
    for (const { name, size } of sources.values()) {
      if (size > 0 || this.#pinned.size > 0) continue;
      await this.#files.remove(name);
      sources.delete(name);
    }
  }

  /** Visits each value file that has extents, whether its store is in use or not. Returns the stores' failures. */
  async #visit(work: (files: SparseValueFiles, name: string, ids: IdRange) => Promise<void>): Promise<unknown[]> {
    const errors: unknown[] = [];
    this.#isPostponed = false;
    for (const store of await this.#storeNames()) {
      if (this.#isClosed) break;
      const files = new SparseValueFiles(this.context, `${this.directory}/${store}`);
      const checked = this.#checked.get(files.location) ?? new Map<string, IdRange>();
      const visitFile = async (name: string): Promise<void> => {
        const ids = checked.get(name) ?? (await this.#check(files, name));
        this.#checked.set(files.location, checked.set(name, ids));
        await work(files, name, ids);
      };
      const onError = (error: unknown): void => void errors.push(error);
      for (const name of (await files.listSparse().catch(onError)) ?? []) {
        // The owner may have just removed the file.
        const visiting = this.context.changes.run(() => visitFile(name)).catch(undefinedIfMissing);
        await visiting.catch((error: unknown) => {
          if (error instanceof StoreError && error.kind === 'no-space') throw error;
          if (error instanceof StoreError && error.kind === 'io') this.#reportLost(files);
          onError(error);
        });
      }
    }
    return errors;
  }

  /** Looks in the value file for the values that no shared file has. If it has all values, its extents are removed. */
  async #check(files: SparseValueFiles, name: string): Promise<IdRange> {
    const stored = (await files.readExtentsFile(name)) ?? Buffer.alloc(0);
    const { extents } = decodeExtents(stored);
    const sizeOf = (nameOf: (id: number) => string, id: number): number => this.#sources?.get(nameOf(id))?.size ?? 0;
    let [first, last] = [Infinity, -Infinity];
    let isLost = extents.length < Math.floor(stored.length / EXTENT_BYTES);
    isLost ||= this.#lost.get(files.location)?.has(name) === true;
    await withFile(this.context.disk.valueFiles(files.location), name, async (file) => {
      for (const { file: id, at, position, length } of extents) {
        const heldBytes = Math.max(0, sizeOf(sharedNameOf, id) - at, sizeOf(unclaimedNameOf, id) - at);
        if (heldBytes > 0) [first, last] = [Math.min(first, id), Math.max(last, id)];
        // The last byte of a hole may have been written to extend the file.
        const probed = Math.min(heldBytes === 0 ? PROBE_BYTES : Infinity, length - heldBytes - 1);
        if (isLost || probed <= 0) continue;
        const bytes = await file.read(position + heldBytes, probed);
        isLost = bytes.length > 0 && isZero(bytes);
      }
    });
    if (isLost) this.#reportLost(files).add(name);
    else if (first <= last) return [first, last];
    else if (this.context.copies > 0) this.#isPostponed = true;
    else await files.removeExtents(name).finally(() => this.owner.onChanged(files.location));
    return [first, last];
  }

  #reportLost({ location }: SparseValueFiles): Set<string> {
    if (!this.#lost.has(location)) this.owner.onLost(location);
    const names = this.#lost.get(location) ?? new Set<string>();
    this.#lost.set(location, names);
    return names;
  }
}

const isUnclaimed = ({ id, name }: Source): boolean => name === unclaimedNameOf(id);

/** The part of an extent that a cut covers, if any. */
function within(cut: Cut | undefined, { file, at, position, length }: Extent): Extent[] {
  if (cut === undefined) return [];
  const [from, to] = [Math.max(at, cut.from), Math.min(at + length, cut.source.size)];
  return from < to ? [{ file, at: from, position: position + from - at, length: to - from }] : [];
}
