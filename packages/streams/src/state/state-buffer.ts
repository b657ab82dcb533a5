/**
 * The uncommitted part of one store. Processors read and write through it synchronously. Writes stay in memory until
 * the task commits, so stored state is never ahead of the committed input.
 *
 * Invariants:
 *   SB1  a read sees the latest write to its key: pending first, then being committed, then stored
 *   SB2  a change is removed from memory only after `committed`
 */

/** Stored state as processors read it. Reads answer at once: LevelDB offers that for single keys. */
export interface StateReader {
  get(key: Uint8Array): Buffer | undefined;
  /** Entries in the order of their keys, or from the highest one down; `from` inclusive, `to` exclusive. */
  read(from?: Uint8Array, to?: Uint8Array, isReverse?: boolean): AsyncIterable<readonly [key: Buffer, value: Buffer]>;
}

/** What a commit writes to the store and to its changelog; null deletes. */
export interface StateChange {
  readonly key: Buffer;
  readonly value: Buffer | null;
}

/** A value that is kept decoded until the commit. */
export interface Encodable {
  /** Null when nothing is left to store. */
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

  /** Bytes, an object given to `put` since the last commit, or undefined. `isStored` false: the store has no such key. */
  get(key: Buffer, isStored = true): Buffer | Encodable | undefined {
    const name = key.toString('latin1');
    const found = this.#pending.get(name) ?? this.#committing.get(name);
    if (found !== undefined) return found.value ?? undefined;
    return isStored ? this.stored.get(key) : undefined;
  }

  put(key: Buffer, value: Buffer | Encodable | null): void {
    const name = key.toString('latin1');
    const known = this.#pending.get(name);
    if (known === undefined) this.#pending.set(name, { key, value });
    else known.value = value;
  }

  /**
   * Forgets what was written first, up to the first key that is not below: what expires before it is committed need not
   * be written anywhere.
   */
  expire(below: Buffer): void {
    for (const [name, { key }] of this.#pending) {
      if (key.compare(below) >= 0) return;
      this.#pending.delete(name);
    }
  }

  /** Everything written since the last call, but what has expired. `committed` follows once it is stored. */
  take(expiredBelow?: Buffer): StateChange[] {
    for (const [name, entry] of this.#pending) {
      if (expiredBelow !== undefined && entry.key.compare(expiredBelow) < 0) continue;
      this.#committing.set(name, { key: entry.key, value: encoded(entry.value) });
    }
    this.#pending = new Map();
    return [...this.#committing.values()] as StateChange[];
  }

  committed(): void {
    this.#committing = new Map();
  }

  /** All entries in the order of their keys, or from the highest one down, as they stand when the iteration begins. */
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
      .map(({ key, value }) => ({ key, value: encoded(value) }));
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

function encoded(value: Buffer | Encodable | null): Buffer | null {
  return value === null || Buffer.isBuffer(value) ? value : value.encode();
}
