/**
 * The uncommitted part of one store. Processors read and write through it synchronously. Writes stay in memory until
 * the task commits, so stored state is never ahead of the committed input.
 *
 * Invariants:
 *   SB1  a read sees the latest write to its key: pending first, then being committed, then stored
 *   SB2  a change is removed from memory only after `committed`
 */

/** Read access to stored state. Point reads are synchronous, as LevelDB allows. */
export interface StateReader {
  get(key: Uint8Array): Buffer | undefined;
  /** Entries in ascending or descending key order. `from` is inclusive and `to` is exclusive. */
  read(from?: Uint8Array, to?: Uint8Array, isReverse?: boolean): AsyncIterable<readonly [key: Buffer, value: Buffer]>;
}

/** A change that a commit writes to the store and its changelog. A null value deletes the key. */
export interface StateChange {
  readonly key: Buffer;
  readonly value: Buffer | null;
}

/** A value that is kept decoded until the commit. */
export interface Encodable {
  /** Returns null if there is nothing left to store. */
  encode(): Buffer | null;
}

interface Pending {
  readonly key: Buffer;
  value: Buffer | Encodable | null;
}

export class StateBuffer {
  #pending = new Map<string, Pending>();
  #committing = new Map<string, Pending>();

  constructor(private readonly stored: StateReader) {}

  /**
   * Returns bytes, an object passed to `put` since the last commit, or undefined. Pass `isStored` false if the key is
   * known not to be on disk.
   */
  get(key: Buffer, isStored = true): Buffer | Encodable | undefined {
    const name = key.toString('latin1');
    const found = this.#pending.get(name) ?? this.#committing.get(name);
    if (found !== undefined) return found.value ?? undefined;
    return isStored ? this.stored.get(key) : undefined;
  }

  put(key: Buffer, value: Buffer | Encodable | null): void {
    const name = key.toString('latin1');
    const existing = this.#pending.get(name);
    if (existing === undefined) this.#pending.set(name, { key, value });
    else existing.value = value;
  }

  /**
   * Drops pending writes, oldest first, until a key is not less than `below`. Entries that expire before they are
   * committed need not be written.
   */
  expire(below: Buffer): void {
    for (const [name, { key }] of this.#pending) {
      if (key.compare(below) >= 0) return;
      this.#pending.delete(name);
    }
  }

  /** Returns the unexpired changes since the last call. Call `committed` once they are stored. */
  take(expiredBelow?: Buffer): StateChange[] {
    for (const [name, entry] of this.#pending) {
      if (expiredBelow !== undefined && entry.key.compare(expiredBelow) < 0) continue;
      this.#committing.set(name, { key: entry.key, value: encodeValue(entry.value) });
    }
    this.#pending = new Map();
    return [...this.#committing.values()] as StateChange[];
  }

  committed(): void {
    this.#committing = new Map();
  }

  /** Iterates over the entries as of the start of the iteration, in ascending or descending key order. */
  async *read(
    from?: Buffer,
    to?: Buffer,
    isReverse = false,
  ): AsyncGenerator<readonly [Buffer, Buffer], void, undefined> {
    const order = (a: Buffer, b: Buffer) => (isReverse ? b.compare(a) : a.compare(b));
    const isWithin = (key: Buffer) =>
      (from === undefined || key.compare(from) >= 0) && (to === undefined || key.compare(to) < 0);
    const changed = new Map([...this.#committing, ...this.#pending]);
    const own = [...changed.values()]
      .filter(({ key }) => isWithin(key))
      .map(({ key, value }) => ({ key, value: encodeValue(value) }));
    own.sort((a, b) => order(a.key, b.key));
    let at = 0;
    for await (const [key, value] of this.stored.read(from, to, isReverse)) {
      for (let next = own[at]; next !== undefined && order(next.key, key) < 0; next = own[++at]) {
        if (next.value !== null) yield [next.key, next.value];
      }
      if (!changed.has(key.toString('latin1'))) yield [key, value];
    }
    for (const { key, value } of own.slice(at)) if (value !== null) yield [key, value];
  }
}

function encodeValue(value: Buffer | Encodable | null): Buffer | null {
  return value === null || Buffer.isBuffer(value) ? value : value.encode();
}
