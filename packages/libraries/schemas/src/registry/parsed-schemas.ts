/** Caches the parsed form of stored schemas. It is emptied when memory is short. */
import { ShrinkableMemory } from '@barnabas/common';
import type { MemoryBudget } from '@barnabas/common';
import type { ParsedSchema } from '../schema.js';

/** An estimate of the heap memory of a parsed schema, for each character of its text. */
const BYTES_PER_CHARACTER = 10;

export class ParsedSchemas {
  #entries = new WeakMap<object, { readonly parsed: ParsedSchema; readonly bytes: number }>();
  readonly #memory: ShrinkableMemory;

  constructor(budget?: MemoryBudget) {
    this.#memory = new ShrinkableMemory(budget, 'cache', () => {
      this.#entries = new WeakMap();
      this.#memory.set(0);
    });
  }

  get(stored: object): ParsedSchema | undefined {
    return this.#entries.get(stored)?.parsed;
  }

  set(stored: { readonly text: string }, parsed: ParsedSchema): void {
    const bytes = stored.text.length * BYTES_PER_CHARACTER;
    this.#entries.set(stored, { parsed, bytes });
    this.#memory.add(bytes);
  }

  delete(stored: object): void {
    this.#memory.add(-(this.#entries.get(stored)?.bytes ?? 0));
    this.#entries.delete(stored);
  }
}
