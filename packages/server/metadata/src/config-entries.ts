/**
 * Changes one key of a resource's configuration without modifying earlier images. All ACLs are the keys of one resource,
 * so a copy for each record would make replay quadratic. Versions of a large configuration therefore share their
 * entries. Unlike a PersistentMap, it keeps its keys in insertion order.
 */
import { PersistentMap } from './persistent-map.js';

type Entries = ReadonlyMap<string, string>;

/** Smaller configurations are copied. */
const MIN_SHARED_KEYS = 128;

/** An undefined value deletes the key. Returns undefined if no key remains. */
export function withEntry(entries: Entries, key: string, value: string | undefined): Entries | undefined {
  if (entries.size >= MIN_SHARED_KEYS) return SharedEntries.of(entries).with(key, value);
  const copy = new Map(entries);
  if (value === undefined) copy.delete(key);
  else copy.set(key, value);
  return copy.size === 0 ? undefined : copy;
}

/** The keys whose values may differ. For two versions of a large configuration, the cost follows their number. */
export function changedEntryKeys(before: Entries, after: Entries): readonly string[] {
  if (before instanceof SharedEntries && after instanceof SharedEntries)
    return after.byKey.keysChangedSince(before.byKey);
  return [...new Set([...before.keys(), ...after.keys()])].filter((key) => before.get(key) !== after.get(key));
}

class SharedEntries implements Entries {
  private constructor(
    readonly byKey: PersistentMap<string, { readonly value: string; readonly position: number }>,
    private readonly nextPosition: number,
  ) {}

  static of(entries: Entries): SharedEntries {
    if (entries instanceof SharedEntries) return entries;
    return [...entries].reduce(
      (shared, [key, value]) => shared.with(key, value),
      new SharedEntries(PersistentMap.empty(), 0),
    );
  }

  with(key: string, value: string | undefined): SharedEntries {
    const { byKey, nextPosition } = this;
    if (value === undefined) return new SharedEntries(byKey.delete(key), nextPosition);
    return new SharedEntries(
      byKey.set(key, { value, position: byKey.get(key)?.position ?? nextPosition }),
      nextPosition + 1,
    );
  }

  get #ordered(): Entries {
    const sorted = [...this.byKey].sort(([, one], [, other]) => one.position - other.position);
    return new Map(sorted.map(([key, { value }]) => [key, value]));
  }

  get size(): number {
    return this.byKey.size;
  }

  get(key: string): string | undefined {
    return this.byKey.get(key)?.value;
  }

  has(key: string): boolean {
    return this.byKey.has(key);
  }

  forEach(visit: (value: string, key: string, entries: Entries) => void, thisArg?: unknown): void {
    this.#ordered.forEach(visit, thisArg);
  }

  keys(): ReturnType<Entries['keys']> {
    return this.#ordered.keys();
  }

  values(): ReturnType<Entries['values']> {
    return this.#ordered.values();
  }

  entries(): ReturnType<Entries['entries']> {
    return this.#ordered.entries();
  }

  [Symbol.iterator](): ReturnType<Entries['entries']> {
    return this.entries();
  }
}
