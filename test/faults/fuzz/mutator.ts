/** The seeded choices of one case, and mutations of bytes, tokens and JSON trees. */
import { SeededRandom } from '@barnabas/common';
import { crc32c } from '@barnabas/protocol';
import { internal } from './internal.js';

const mutateBytes = internal<Buffer>('core/protocol:record-batch/fuzz-inputs', 'mutate');

export const NUMBERS = [0, 1, -1, -2, 2, 3, 127, 255, 65_535, 2 ** 31 - 1, -(2 ** 31), 2 ** 32, 2 ** 53 - 1];
export const WORDS = [
  '',
  ' ',
  '\0',
  '\n',
  '__proto__',
  'constructor',
  'toString',
  'é',
  '😀',
  '\ud800',
  '%',
  '*',
  '1e999',
];
const TOKENS = [...WORDS, ...NUMBERS.map(String), ...'()[]{}<>"\'`\\,;:=.-+/$#&|?^'];
const PAIRS = ['()', '[]', '{}'];
/** Long enough that a quadratic parser takes seconds. */
const MAX_REPEATED_CHARACTERS = 100_000;

export class Mutator extends SeededRandom {
  /** Each case has its own sequence, so it can be replayed alone. */
  static of(seed: number, target: string, index: number): Mutator {
    return new Mutator(crc32c(Buffer.from(`${seed} ${target} ${index}`)));
  }

  oneIn(count: number): boolean {
    return this.below(count) === 0;
  }

  pick<T>(items: readonly T[]): T {
    return items[this.below(items.length)] as T;
  }

  several<T>(max: number, make: () => T): T[] {
    return Array.from({ length: 1 + this.below(max) }, make);
  }

  bytes(valid: Uint8Array): Buffer {
    const bytes = Buffer.from(valid);
    if (this.oneIn(6)) return bytes;
    if (bytes.length < 4 || !this.oneIn(4)) return mutateBytes(bytes, this);
    bytes[this.pick(['writeInt32BE', 'writeInt32LE'] as const)](this.pick(NUMBERS) | 0, this.below(bytes.length - 3));
    return bytes;
  }

  /** Replaces, removes, repeats and nests tokens. */
  text(valid: string): string {
    const tokens: string[] = valid.match(/\w+|[^]/gu) ?? [''];
    for (let count = this.below(3); count > 0; count--) {
      const inserted = this.oneIn(4) ? '' : this.pick(this.oneIn(2) ? TOKENS : tokens);
      tokens.splice(this.below(tokens.length), this.below(2), inserted);
    }
    if (this.oneIn(12)) {
      const at = this.below(tokens.length);
      const span = tokens.splice(at, 1 + this.below(4)).join('');
      const times = Math.min(this.pick([30, 1_000, Infinity]), MAX_REPEATED_CHARACTERS / (span.length || 1));
      const [open = '', close = ''] = this.pick(PAIRS);
      tokens.splice(at, 0, this.oneIn(4) ? open.repeat(times) + span + close.repeat(times) : span.repeat(times));
    }
    return tokens.join('');
  }

  /** Usually changes one node of the tree, so the text remains valid JSON. */
  json(valid: unknown): string {
    return this.oneIn(4) ? this.text(JSON.stringify(valid)) : JSON.stringify(this.#tree(valid, valid));
  }

  #tree(value: unknown, root: unknown): unknown {
    if (typeof value === 'string' && this.oneIn(2)) return this.text(value);
    if (typeof value !== 'object' || value === null || this.oneIn(6)) {
      return this.pick([value, null, true, 0.5, [], {}, [value, value], root, this.pick(NUMBERS), this.pick(WORDS)]);
    }
    const entries = Object.entries(value);
    const entry = this.pick(entries) ?? ['', null];
    if (this.oneIn(6)) entry[0] = this.pick(WORDS);
    else entry[1] = this.#tree(entry[1], root);
    return Array.isArray(value) ? entries.map(([, item]) => item) : Object.fromEntries(entries);
  }
}
