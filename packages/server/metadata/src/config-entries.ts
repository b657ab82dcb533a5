/**
 * Changes one key of a resource's configuration without modifying earlier images. All ACLs are the keys of one resource,
 * so a copy for each record would make replay quadratic. A large configuration therefore collects its changes, and is
 * copied once when it is read. Unlike a PersistentMap, it keeps its keys in insertion order.
 */
type Entries = ReadonlyMap<string, string>;

/** Smaller configurations are copied immediately. */
const MIN_DEFERRED_KEYS = 128;

interface Change {
  readonly key: string;
  readonly value: string | undefined;
  readonly previous: Change | undefined;
  /** The number of changes up to this one. */
  readonly count: number;
}

/** An undefined value deletes the key. Returns undefined if no key remains. */
export function withEntry(entries: Entries, key: string, value: string | undefined): Entries | undefined {
  const [base, previous] = entries instanceof DeferredEntries ? entries.parts : [entries, undefined];
  const change = { key, value, previous, count: (previous?.count ?? 0) + 1 };
  // With fewer changes than keys, the result cannot be empty, and the changes at most double the memory.
  if (base.size >= MIN_DEFERRED_KEYS && change.count < base.size) return new DeferredEntries(base, change);
  const copy = applyChanges(base, change);
  return copy.size === 0 ? undefined : copy;
}

function applyChanges(base: Entries, last: Change): Entries {
  const changes: Change[] = [];
  for (let change: Change | undefined = last; change !== undefined; change = change.previous) changes.push(change);
  const copy = new Map(base);
  for (const { key, value } of changes.reverse()) {
    if (value === undefined) copy.delete(key);
    else copy.set(key, value);
  }
  return copy;
}

class DeferredEntries implements Entries {
  #base: Entries;
  #last: Change | undefined;

  constructor(base: Entries, last: Change) {
    this.#base = base;
    this.#last = last;
  }

  get parts(): readonly [base: Entries, last: Change | undefined] {
    return [this.#base, this.#last];
  }

  get #current(): Entries {
    if (this.#last !== undefined) this.#base = applyChanges(this.#base, this.#last);
    this.#last = undefined;
    return this.#base;
  }

  get size(): number {
    return this.#current.size;
  }

  get(key: string): string | undefined {
    return this.#current.get(key);
  }

  has(key: string): boolean {
    return this.#current.has(key);
  }

  forEach(visit: (value: string, key: string, entries: Entries) => void, thisArg?: unknown): void {
    this.#current.forEach(visit, thisArg);
  }

  keys(): ReturnType<Entries['keys']> {
    return this.#current.keys();
  }

  values(): ReturnType<Entries['values']> {
    return this.#current.values();
  }

  entries(): ReturnType<Entries['entries']> {
    return this.#current.entries();
  }

  [Symbol.iterator](): ReturnType<Entries['entries']> {
    return this.entries();
  }
}
