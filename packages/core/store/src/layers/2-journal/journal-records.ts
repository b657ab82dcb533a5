/**
 * The records of the journal. Each is stored as one record of LevelDB's log format (write-ahead-log.ts). Pure.
 *
 *   begin    1, append, stamp                              ties the journal to one opening of the directory
 *   puts     2, append, sequence, store, (key, value) …    one append to a store
 *   settled  3, append, below, store                       the store has synced its puts with lower sequences
 *   end      4, append                                     the last record of a file
 *   shared   5, append, sequence, store, (key, 0, value or key, 1, reference) …    like puts; only release 0.4 writes it
 *
 * A reference locates a value in the journal file's shared file: its id, the position, and the three uint32
 * of Reference.
 *
 * `append` is the file position at which the write that contains the record began; everything before it was synced by
 * then. The kind is one byte, numbers are uint48, and strings and bytes have a uint32 length prefix; all big-endian.
 */
import type { Entry, SharedPlace, StoreOperation } from '../../api/key-value-store.js';

export interface Reference extends SharedPlace {
  readonly length: number;
  /** The checksum covers the bytes from here on and then those before, which reuses the checksum that a batch has. */
  readonly checkedFrom: number;
  readonly crc32c: number;
}

/** The value is empty if there is a reference. */
type JournalEntry = Entry & { readonly reference?: Reference };

export type JournalRecord = { readonly append: number } & (
  | { readonly kind: 'begin'; readonly stamp: string }
  | { readonly kind: 'puts'; readonly sequence: number; readonly store: string; readonly puts: readonly JournalEntry[] }
  | { readonly kind: 'settled'; readonly below: number; readonly store: string }
  | { readonly kind: 'end' }
);

const BEGIN = 1;
const PUTS = 2;
const SETTLED = 3;
const END = 4;
const SHARED = 5;
const INLINE = 0;
const NUMBER_BYTES = 6;
const LENGTH_BYTES = 4;
const APPEND_AT = 1;

/** A record to be written. Its `append` position is known only when its write begins. */
export type NewRecord =
  | { readonly kind: 'begin'; readonly stamp: Buffer }
  | { readonly kind: 'puts'; readonly sequence: number; readonly store: Buffer; readonly puts: readonly Put[] }
  | { readonly kind: 'settled'; readonly below: number; readonly store: Buffer }
  | { readonly kind: 'end' };

export type Put = Extract<StoreOperation, { readonly type: 'put' }>;

const KIND_BYTES = { begin: BEGIN, puts: PUTS, settled: SETTLED, end: END } as const;
const HEAD_BYTES = APPEND_AT + NUMBER_BYTES;

export function encodedBytes(record: NewRecord): number {
  if (record.kind === 'end') return HEAD_BYTES;
  if (record.kind === 'begin') return HEAD_BYTES + LENGTH_BYTES + record.stamp.length;
  let bytes = HEAD_BYTES + NUMBER_BYTES + LENGTH_BYTES + record.store.length;
  if (record.kind === 'settled') return bytes;
  for (const { key, value } of record.puts) bytes += 2 * LENGTH_BYTES + key.length + value.length;
  return bytes;
}

/** Encodes the record at the start of `target`, which has room for encodedBytes(), and returns that part of it. */
export function encodeJournalRecord(record: NewRecord, append: number, target: Buffer): Buffer {
  target[0] = KIND_BYTES[record.kind];
  let end = target.writeUIntBE(append, APPEND_AT, NUMBER_BYTES);
  if (record.kind === 'begin') end = writeSized(record.stamp, target, end);
  else if (record.kind !== 'end') {
    end = target.writeUIntBE(record.kind === 'puts' ? record.sequence : record.below, end, NUMBER_BYTES);
    end = writeSized(record.store, target, end);
  }
  if (record.kind === 'puts')
    for (const { key, value } of record.puts) end = writeSized(value, target, writeSized(key, target, end));
  return target.subarray(0, end);
}

function writeSized(bytes: Uint8Array, target: Buffer, at: number): number {
  target.set(bytes, target.writeUInt32BE(bytes.length, at));
  return at + LENGTH_BYTES + bytes.length;
}

/** Returns undefined for anything but a valid record. Keys and values are views of the record. */
export function decodeJournalRecord(record: Buffer): JournalRecord | undefined {
  const reader = new Reader(record);
  const kind = reader.byte();
  const append = reader.number();
  switch (kind) {
    case BEGIN: {
      const stamp = reader.bytes().toString();
      return reader.isWhole ? { kind: 'begin', append, stamp } : undefined;
    }
    case PUTS:
    case SHARED: {
      const sequence = reader.number();
      const store = reader.bytes().toString();
      const puts: JournalEntry[] = [];
      while (reader.hasMore) {
        const key = reader.bytes();
        if (kind === PUTS || reader.byte() === INLINE) puts.push({ key, value: reader.bytes() });
        else puts.push({ key, value: Buffer.alloc(0), reference: reader.reference() });
      }
      return reader.isWhole ? { kind: 'puts', append, sequence, store, puts } : undefined;
    }
    case SETTLED: {
      const below = reader.number();
      const store = reader.bytes().toString();
      return reader.isWhole ? { kind: 'settled', append, below, store } : undefined;
    }
    case END:
      return reader.isWhole ? { kind: 'end', append } : undefined;
    default:
      return undefined;
  }
}

/** The sequence and store at the start of a puts record whose remainder may be damaged. */
export function decodePutsHead(record: Buffer): { readonly sequence: number; readonly store: string } | undefined {
  const reader = new Reader(record);
  const [kind, , sequence] = [reader.byte(), reader.number(), reader.number()];
  const store = reader.bytes().toString();
  return (kind === PUTS || kind === SHARED) && reader.hasMore ? { sequence, store } : undefined;
}

/** A read past the end returns an empty value and marks the record as invalid. */
class Reader {
  #at = 0;
  #hasFailed = false;

  constructor(private readonly source: Buffer) {}

  get hasMore(): boolean {
    return !this.#hasFailed && this.#at < this.source.length;
  }

  /** Whether the input was consumed exactly, with no read past its end. */
  get isWhole(): boolean {
    return !this.#hasFailed && this.#at === this.source.length;
  }

  byte(): number {
    return this.#take(1).at(0) ?? 0;
  }

  number(size = NUMBER_BYTES): number {
    const bytes = this.#take(size);
    return this.#hasFailed ? 0 : bytes.readUIntBE(0, size);
  }

  reference(): Reference {
    return {
      file: this.number(),
      at: this.number(),
      length: this.number(4),
      checkedFrom: this.number(4),
      crc32c: this.number(4),
    };
  }

  bytes(): Buffer {
    const length = this.#take(LENGTH_BYTES);
    return this.#hasFailed ? length : this.#take(length.readUInt32BE());
  }

  #take(length: number): Buffer {
    const found = this.source.subarray(this.#at, this.#at + length);
    this.#hasFailed ||= found.length < length;
    this.#at += length;
    return found;
  }
}
