/**
 * The value files that have extents in shared files, as far as this process knows them. A holder records only its range
 * of ids, so memory does not grow with the number of values. shared-files.ts completes the list from the disk. Pure.
 */
import type { SharedPlace } from '../../api/key-value-store.js';

/** Inclusive. Empty if `first` is greater than `last`. */
export interface IdRange {
  first: number;
  last: number;
}

export interface Holder extends IdRange {
  readonly location: string;
  readonly name: string;
  /** Whether its extents file has been read. Until then it may have extents outside the range. */
  isRead: boolean;
}

export class ExtentHolders {
  readonly #byLocation = new Map<string, Map<string, Holder>>();
  /** The stores whose files have been listed. */
  readonly #listed = new Set<string>();
  #released: IdRange[] = [];
  #version = 0;
  #renaming = 0;

  /** Changes whenever a holder is found, or may have moved. NaN, which equals nothing, while one is moving. */
  get version(): number {
    return this.#renaming > 0 ? NaN : this.#version;
  }

  *all(): Generator<Holder> {
    for (const holders of this.#byLocation.values()) yield* holders.values();
  }

  has(holder: Holder): boolean {
    return this.#byLocation.get(holder.location)?.get(holder.name) === holder;
  }

  added(location: string, name: string, extents: readonly SharedPlace[]): Holder {
    const holders = this.#byLocation.get(location) ?? new Map<string, Holder>();
    const holder = holders.get(name) ?? { location, name, first: Infinity, last: -Infinity, isRead: false };
    this.#byLocation.set(location, holders.set(name, holder));
    for (const { file } of extents) {
      holder.first = Math.min(holder.first, file);
      holder.last = Math.max(holder.last, file);
    }
    return holder;
  }

  removed(location: string, name: string): void {
    const holder = this.#byLocation.get(location)?.get(name);
    if (holder !== undefined) this.#released.push(holder);
    this.#byLocation.get(location)?.delete(name);
  }

  /** The store is gone, or must be listed again. */
  forget(location: string): void {
    for (const holder of this.#byLocation.get(location)?.values() ?? []) {
      this.#released.push(holder);
      this.#version++;
    }
    this.#byLocation.delete(location);
    this.#listed.delete(location);
  }

  async whileRenaming(from: string, to: string, rename: () => Promise<void>): Promise<void> {
    const count = this.#byLocation.has(from) || !this.#listed.has(from) ? 1 : 0;
    this.#renaming += count;
    try {
      await rename();
    } finally {
      this.#renaming -= count;
      this.#version += count;
      this.forget(from);
      this.forget(to);
    }
  }

  /** Forgets the listed stores that no longer exist, and lists the new ones. */
  async update(locations: readonly string[], list: (location: string) => Promise<readonly string[]>): Promise<void> {
    const existing = new Set(locations);
    for (const location of this.#listed) if (!existing.has(location)) this.forget(location);
    for (const location of locations) {
      if (this.#listed.has(location)) continue;
      // Before the listing, so that a rename meanwhile undoes it.
      this.#listed.add(location);
      this.#byLocation.set(location, this.#byLocation.get(location) ?? new Map<string, Holder>());
      const names = await list(location).catch((error: unknown) => {
        this.#listed.delete(location);
        throw error;
      });
      if (!this.#listed.has(location)) continue;
      for (const name of names) this.added(location, name, []);
      if (names.length > 0) this.#version++;
      else if (this.#byLocation.get(location)?.size === 0) this.#byLocation.delete(location);
    }
  }

  /** The ranges of the holders that were removed or forgotten since the previous call. */
  takeReleased(): readonly IdRange[] {
    const released = this.#released;
    this.#released = [];
    return released;
  }
}
