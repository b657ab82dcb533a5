/**
 * A priority queue of offsets, ranked by due time or by the offset itself. It is a binary heap in two typed arrays, so
 * a million waiting records cost 16 bytes each and a single timer.
 *
 * Entries may be duplicated or stale. Callers of pop() must check for that.
 */
const FIRST_SIZE = 64;
/** Most queues stay empty, and a group has several for each partition. */
const EMPTY = new Float64Array(0);

export class OffsetIndex {
  #ranks = EMPTY;
  #offsets = EMPTY;
  #size = 0;

  get size(): number {
    return this.#size;
  }

  /** The lowest rank, or Infinity if the queue is empty. */
  get firstRank(): number {
    return this.#size === 0 ? Infinity : (this.#ranks[0] as number);
  }

  push(rank: number, offset: number): void {
    if (this.#size === this.#ranks.length) this.#resize(Math.max(FIRST_SIZE, this.#size * 2));
    let index = this.#size++;
    while (index > 0) {
      const parent = (index - 1) >> 1;
      if ((this.#ranks[parent] as number) <= rank) break;
      this.#move(parent, index);
      index = parent;
    }
    this.#ranks[index] = rank;
    this.#offsets[index] = offset;
  }

  /** Removes and returns the offset with the lowest rank, or undefined if the queue is empty. */
  pop(): number | undefined {
    if (this.#size === 0) return undefined;
    const first = this.#offsets[0];
    const last = --this.#size;
    const rank = this.#ranks[last] as number;
    const offset = this.#offsets[last] as number;
    let at = 0;
    for (let child = 1; child < last; child = 2 * at + 1) {
      if (child + 1 < last && (this.#ranks[child + 1] as number) < (this.#ranks[child] as number)) child += 1;
      if ((this.#ranks[child] as number) >= rank) break;
      this.#move(child, at);
      at = child;
    }
    this.#ranks[at] = rank;
    this.#offsets[at] = offset;
    if (last > FIRST_SIZE && last * 4 < this.#ranks.length) this.#resize(this.#ranks.length / 2);
    return first;
  }

  clear(): void {
    this.#size = 0;
    this.#ranks = EMPTY;
    this.#offsets = EMPTY;
  }

  #move(from: number, to: number): void {
    this.#ranks[to] = this.#ranks[from] as number;
    this.#offsets[to] = this.#offsets[from] as number;
  }

  #resize(size: number): void {
    const ranks = new Float64Array(size);
    const offsets = new Float64Array(size);
    ranks.set(this.#ranks.subarray(0, this.#size));
    offsets.set(this.#offsets.subarray(0, this.#size));
    this.#ranks = ranks;
    this.#offsets = offsets;
  }
}
