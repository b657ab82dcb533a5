/** The memory of readers that fetch data before it is asked for. When memory is short, the idlest ones discard theirs. */
import type { MemoryBudget } from './memory-budget.js';
import { ShrinkableMemory } from './shrinkable-memory.js';

export interface ReadAhead {
  /** Discards the data that can be read again, and releases its bytes. */
  shrink(): void;
}

export class ReadAheadMemory {
  /** Each reader with the number of its last use. */
  readonly #readers = new Map<ReadAhead, number>();
  readonly #memory: ShrinkableMemory;
  #uses = 0;

  constructor(budget: MemoryBudget) {
    this.#memory = new ShrinkableMemory(budget, 'read-ahead', (bytes) => this.#shrink(bytes));
  }

  get bytes(): number {
    return this.#memory.bytes;
  }

  /** The size up to which it can grow now without being asked to shrink. */
  get capacityBytes(): number {
    return this.#memory.capacityBytes;
  }

  /** A negative value releases memory. */
  add(bytes: number): void {
    this.#memory.add(bytes);
  }

  /** Registers the reader, or notes that its data was asked for. */
  touch(reader: ReadAhead): void {
    this.#readers.set(reader, ++this.#uses);
  }

  remove(reader: ReadAhead): void {
    this.#readers.delete(reader);
  }

  #shrink(bytes: number): void {
    const targetBytes = this.bytes - bytes;
    for (const [reader] of [...this.#readers].toSorted(([, one], [, other]) => one - other)) {
      if (this.bytes <= targetBytes) return;
      reader.shrink();
    }
  }
}
