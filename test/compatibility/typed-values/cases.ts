/** A case of the matrix: types and values, spelled independently for each party. */
import { SeededRandom } from '@barnabas/common';
import type { SchemaType } from '@barnabas/client';
import type { EventType } from '@barnabas/schemas';

export const PARTIES = ['typescript', 'python', 'go', 'confluent'] as const;
export type Party = (typeof PARTIES)[number];

/** One type; one type that is read with a later schema; or several event types in one topic. */
export const VARIANTS = ['single', 'evolved', 'events'] as const;
export type Variant = (typeof VARIANTS)[number];

/** A value for TypeScript, and as source code for the others. */
export interface Literal {
  readonly typescript: unknown;
  readonly python: string;
  readonly go: string;
  readonly confluent: string;
}

export interface CaseType {
  readonly name: string;
  readonly schema: EventType;
  readonly python: string;
  readonly go: string;
}

export interface Sample {
  /** An index into the case's types. */
  readonly type: number;
  readonly written: Literal;
  readonly read: Literal;
}

export interface Case {
  readonly name: string;
  readonly format: SchemaType;
  readonly variant: Variant;
  /** Whether all parties register under the same subjects. */
  readonly isShared: boolean;
  readonly writerTypes: readonly CaseType[];
  readonly readerTypes: readonly CaseType[];
  readonly samples: readonly Sample[];
}

export type Content = Pick<Case, 'writerTypes' | 'readerTypes' | 'samples'>;

/** An encoded sample, or the error that took its place. */
export interface Written {
  readonly case: number;
  readonly sample: number;
  readonly hex: string;
  readonly error: string;
}

export const SAMPLES = 6;
export const topicOf = ({ name, isShared }: Case, party: Party): string => (isShared ? name : `${name}-${party}`);

/** Valid in Python and Go. Go does not allow a literal byte order mark. */
export const quote = (text: string): string => JSON.stringify(text).replaceAll('\ufeff', '\\ufeff');

export const TEXTS = [
  '',
  'abcd',
  '42',
  'null',
  'ü€😀',
  '\u0000\n"\\<&',
  '\ufeffa',
  '__proto__',
  'constructor',
  'string',
];
export const DOUBLES = [0, 0.1, -1.5, 3, 1e20, 2 ** 63, 5e-324, Number.MAX_VALUE];
export const FLOATS = [0, 1.5, Math.fround(0.1), Math.fround(-3.4e38)];

/** As the TypeScript library returns an integer. */
export const integerValue = (value: bigint): number | bigint =>
  Number.isSafeInteger(Number(value)) ? Number(value) : value;

/** The random choices of a run, and the declarations that its programs need. */
export class Generator {
  readonly python: string[] = [];
  readonly go: string[] = [];
  /** The texts of .proto files by package, which is also the file name. */
  readonly protos = new Map<string, string>();
  readonly #random: SeededRandom;
  #names = 0;

  constructor(seed: number) {
    this.#random = new SeededRandom(seed);
  }

  name(prefix: string): string {
    return `${prefix}${this.#names++}`;
  }

  below(bound: number): number {
    return this.#random.below(bound);
  }

  pick<Item>(items: readonly Item[]): Item {
    return items[this.below(items.length)] as Item;
  }

  some<Item>(min: number, max: number, make: (index: number) => Item): Item[] {
    return Array.from({ length: min + this.below(max - min + 1) }, (_, index) => make(index));
  }

  shuffled<Item>(items: readonly Item[]): Item[] {
    const rest = [...items];
    return items.flatMap(() => rest.splice(this.below(rest.length), 1));
  }

  bytes(min = 0, max = 5): Buffer {
    return Buffer.from(this.some(min, max, () => this.pick([0, 0x61, 0xfb, 0xff, this.below(256)])));
  }

  /** Prefers the limits of the type. */
  integer(bits: number, isUnsigned = false): bigint {
    const top = 1n << BigInt(bits - 1);
    const value = this.pick([
      0n,
      -1n,
      42n,
      12_345_678n,
      top,
      top - 1n,
      2n ** 53n + 1n,
      this.bytes(8, 8).readBigInt64LE(),
    ]);
    return isUnsigned ? BigInt.asUintN(bits, value) : BigInt.asIntN(bits, value);
  }
}
