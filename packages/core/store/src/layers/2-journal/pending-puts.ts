/**
 * The puts that are in the journal but not yet in their store, in key order.
 *
 * Their bytes are copied into chunks that all stores of a directory share and reuse. Holding on to the producers'
 * buffers instead would move them to V8's old generation, and cause a full garbage collection every 64 MiB.
 */
import type { ShrinkableMemory } from '@barnabas/common';
import type { Entry, KeyRange, ReadOptions } from '../../api/key-value-store.js';
import type { Put } from './journal-records.js';

const CHUNK_BYTES = 256 * 1024;

/** An entry is: flags (1 byte), key length, value length, known.from, known.crc32c (uint32 each), key, value. */
const KEY_LENGTH_AT = 1;
const VALUE_LENGTH_AT = 5;
const KNOWN_FROM_AT = 9;
const KNOWN_CRC_AT = 13;
const KEY_AT = 17;
const BEGINS_STRETCH = 1;
const HAS_KNOWN = 2;
const EMPTY = Buffer.alloc(0);

interface Chunk {
  readonly bytes: Buffer;
  used: number;
  /** The number of entries that are still needed. */
  live: number;
}

export class ChunkPool {
  #current: Chunk | undefined;
  readonly #free: Chunk[] = [];
  /** The fewest free chunks since the last trim(): that many were not needed. */
  #minFree = 0;

  constructor(private readonly memory?: ShrinkableMemory) {}

  /** A chunk with room for an entry of this size. */
  reserve(bytes: number): Chunk {
    if (bytes > CHUNK_BYTES / 4) return this.#allocate(bytes);
    if (this.#current === undefined || this.#current.used + bytes > CHUNK_BYTES) {
      this.#current = this.#free.pop() ?? this.#allocate(CHUNK_BYTES);
      this.#minFree = Math.min(this.#minFree, this.#free.length);
    }
    return this.#current;
  }

  release(chunk: Chunk): void {
    if (--chunk.live > 0) return;
    chunk.used = 0;
    if (chunk === this.#current) return;
    if (chunk.bytes.length === CHUNK_BYTES) this.#free.push(chunk);
    else this.memory?.add(-chunk.bytes.length);
  }

  /** Frees the chunks that were not used since the previous call. */
  trim(): void {
    this.shrink(this.#minFree * CHUNK_BYTES);
    this.#minFree = this.#free.length;
  }

  /** Frees unused chunks for about this many bytes, and returns the bytes freed. */
  shrink(bytes: number): number {
    const freedBytes = this.#free.splice(0, Math.ceil(bytes / CHUNK_BYTES)).length * CHUNK_BYTES;
    this.#minFree = Math.min(this.#minFree, this.#free.length);
    this.memory?.add(-freedBytes);
    return freedBytes;
  }

  #allocate(bytes: number): Chunk {
    this.memory?.add(bytes);
    return { bytes: Buffer.allocUnsafeSlow(bytes), used: 0, live: 0 };
  }
}

/** Consecutive puts for one write. Their values are views that are valid until the puts are dropped. */
export interface PutSlice {
  readonly puts: readonly Put[];
  readonly beginsStretch: boolean;
}

export class PendingPuts {
  readonly #chunks: Chunk[] = [];
  readonly #positions: number[] = [];
  #bytes = 0;

  constructor(private readonly pool: ChunkPool) {}

  get length(): number {
    return this.#chunks.length;
  }

  /** The size of the keys and values. */
  get bytes(): number {
    return this.#bytes;
  }

  /** A copy of the first key. */
  get firstKey(): Buffer | undefined {
    return this.length === 0 ? undefined : Buffer.from(this.#keyOf(0));
  }

  add({ key, value, known }: Pick<Put, 'key' | 'value' | 'known'>, beginsStretch: boolean): void {
    const size = key.length + value.length;
    const chunk = this.pool.reserve(KEY_AT + size);
    const { bytes, used: at } = chunk;
    bytes[at] = (beginsStretch ? BEGINS_STRETCH : 0) | (known === undefined ? 0 : HAS_KNOWN);
    bytes.writeUInt32LE(key.length, at + KEY_LENGTH_AT);
    bytes.writeUInt32LE(value.length, at + VALUE_LENGTH_AT);
    bytes.writeUInt32LE(known?.from ?? 0, at + KNOWN_FROM_AT);
    bytes.writeUInt32LE(known?.crc32c ?? 0, at + KNOWN_CRC_AT);
    bytes.set(key, at + KEY_AT);
    bytes.set(value, at + KEY_AT + key.length);
    chunk.used += KEY_AT + size;
    chunk.live++;
    this.#chunks.push(chunk);
    this.#positions.push(at);
    this.#bytes += size;
  }

  /** At least one and at most `maxCount` puts from an index on. A piece ends at `maxBytes` and before a new stretch. */
  slice(from: number, maxCount: number, maxBytes: number): PutSlice {
    const puts: Put[] = [];
    for (let index = from, size = 0; puts.length < maxCount && size < maxBytes; index++) {
      if (index > from && this.#has(index, BEGINS_STRETCH)) break;
      const bytes = this.#chunks[index]?.bytes ?? EMPTY;
      const at = this.#positions[index] ?? 0;
      // Stores keep keys for longer than the write takes.
      const key = Buffer.allocUnsafe(bytes.readUInt32LE(at + KEY_LENGTH_AT));
      for (let byte = 0; byte < key.length; byte++) key[byte] = bytes[at + KEY_AT + byte] ?? 0;
      const valueAt = at + KEY_AT + key.length;
      const value = bytes.subarray(valueAt, valueAt + bytes.readUInt32LE(at + VALUE_LENGTH_AT));
      if (this.#has(index, HAS_KNOWN)) {
        const known = { from: bytes.readUInt32LE(at + KNOWN_FROM_AT), crc32c: bytes.readUInt32LE(at + KNOWN_CRC_AT) };
        puts.push({ type: 'put', key, value, known });
      } else puts.push({ type: 'put', key, value });
      size += key.length + value.length;
    }
    return { puts, beginsStretch: this.#has(from, BEGINS_STRETCH) };
  }

  /** Removes the first puts. */
  drop(count: number): void {
    if (count === this.length) this.#bytes = 0;
    else for (let index = 0; index < count; index++) this.#bytes -= this.#sizeOf(index);
    this.#positions.splice(0, count);
    for (const chunk of this.#chunks.splice(0, count)) this.pool.release(chunk);
  }

  /** The number of puts with lower keys. */
  countBelow(key: Uint8Array): number {
    return this.#indexOf(key);
  }

  /** Whether the range reaches the first pending key. */
  overlaps({ lt }: KeyRange): boolean {
    return this.length > 0 && (lt === undefined || this.#keyOf(0).compare(lt) < 0);
  }

  /** Copies of the entries in the range, by the rules of KeyValueStore.readChunk. */
  readChunk(options: ReadOptions): { readonly entries: readonly Entry[]; readonly done: boolean } {
    const { gte, lt, reverse = false, keysOnly = false, limit = Infinity, chunkEntries = Infinity } = options;
    const from = gte === undefined ? 0 : this.#indexOf(gte);
    const last = (lt === undefined ? this.length : this.#indexOf(lt)) - 1;
    const available = Math.min(limit, last + 1 - from);
    const found: Entry[] = [];
    let size = 0;
    while (found.length < Math.min(available, chunkEntries) && size < Math.max(1, options.chunkBytes)) {
      const index = reverse ? last - found.length : from + found.length;
      const entry = { key: this.#keyOf(index), value: keysOnly ? EMPTY : this.#valueOf(index) };
      found.push(entry);
      size += entry.key.length + entry.value.length;
    }
    const copies = Buffer.allocUnsafe(size);
    let end = 0;
    const copy = (bytes: Buffer): Buffer => {
      copies.set(bytes, end);
      end += bytes.length;
      return copies.subarray(end - bytes.length, end);
    };
    const entries = found.map(({ key, value }) => ({ key: copy(key), value: copy(value) }));
    return { entries, done: found.length >= available };
  }

  /** The index of the first key that is not below the given one. */
  #indexOf(key: Uint8Array): number {
    let [low, high] = [0, this.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#keyOf(middle).compare(key) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  #locate(index: number): readonly [Buffer, number] {
    return [this.#chunks[index]?.bytes ?? EMPTY, this.#positions[index] ?? 0];
  }

  #has(index: number, flag: number): boolean {
    return ((this.#chunks[index]?.bytes[this.#positions[index] ?? 0] ?? 0) & flag) !== 0;
  }

  #sizeOf(index: number): number {
    const [bytes, at] = this.#locate(index);
    return bytes.readUInt32LE(at + KEY_LENGTH_AT) + bytes.readUInt32LE(at + VALUE_LENGTH_AT);
  }

  #keyOf(index: number): Buffer {
    const [bytes, at] = this.#locate(index);
    return bytes.subarray(at + KEY_AT, at + KEY_AT + bytes.readUInt32LE(at + KEY_LENGTH_AT));
  }

  #valueOf(index: number): Buffer {
    const [bytes, at] = this.#locate(index);
    const start = at + KEY_AT + bytes.readUInt32LE(at + KEY_LENGTH_AT);
    return bytes.subarray(start, start + bytes.readUInt32LE(at + VALUE_LENGTH_AT));
  }
}
