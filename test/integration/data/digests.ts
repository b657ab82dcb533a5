/**
 * Compares two streams of lines by a digest of all their bytes, or by one digest for each key's lines. Pure, except
 * for the hashing.
 */
import { createHash } from 'node:crypto';
import type { Hash } from 'node:crypto';
import { linesOf } from './corpus.js';

const NEWLINE = 0x0a;
export const KEY_SEPARATOR = '|';

/** The digests by name, sorted. */
export type Digests = readonly (readonly [name: string, digest: string])[];

/** Adds a chunk of the stream. Chunk boundaries are arbitrary. */
export interface Digest {
  readonly bytes: number;
  add(chunk: Buffer): void;
  /** Call once, at the end of the stream. */
  finish(): Digests;
}

/** A digest of all bytes, in order. */
export class WholeDigest implements Digest {
  readonly #hash = createHash('sha256');
  #bytes = 0;

  get bytes(): number {
    return this.#bytes;
  }

  add(chunk: Buffer): void {
    this.#hash.update(chunk);
    this.#bytes += chunk.length;
  }

  finish(): Digests {
    return [['all bytes', this.#hash.digest('hex')]];
  }
}

/** One digest for each key's lines. The key is the text before the first separator. */
export class KeyedDigest implements Digest {
  readonly #hashes = new Map<string, Hash>();
  #pending: Buffer[] = [];
  #bytes = 0;

  get bytes(): number {
    return this.#bytes;
  }

  add(chunk: Buffer): void {
    this.#bytes += chunk.length;
    const end = chunk.lastIndexOf(NEWLINE) + 1;
    if (end === 0) {
      this.#pending.push(chunk);
      return;
    }
    const buffer = Buffer.concat([...this.#pending, chunk.subarray(0, end)]);
    this.#pending = end === chunk.length ? [] : [chunk.subarray(end)];
    for (const line of linesOf(buffer)) this.#parseLine(line);
  }

  finish(): Digests {
    if (this.#pending.length > 0) throw new Error('the last line has no end');
    const digests = [...this.#hashes].map(([key, hash]) => [key, hash.digest('hex')] as const);
    return digests.sort(([left], [right]) => (left < right ? -1 : 1));
  }

  #parseLine(line: Buffer): void {
    const index = line.indexOf(KEY_SEPARATOR);
    if (index === -1) throw new Error(`a line without a key: ${line.toString('latin1').slice(0, 80)}`);
    const key = line.toString('latin1', 0, index);
    let hash = this.#hashes.get(key);
    if (hash === undefined) this.#hashes.set(key, (hash = createHash('sha256')));
    hash.update(line.subarray(index));
  }
}

/** Describes the differences. Empty if the digests are equal. */
export function differences(sent: Digests, received: Digests): string[] {
  const wanted = new Map(sent);
  const got = new Map(received);
  const results: string[] = [];
  for (const [name, digest] of wanted) {
    if (got.get(name) !== digest) results.push(`${name}: sent ${digest}, received ${got.get(name) ?? 'nothing'}`);
  }
  for (const name of got.keys()) if (!wanted.has(name)) results.push(`${name}: received and never sent`);
  return results;
}
