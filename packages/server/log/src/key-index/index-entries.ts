/**
 * The key layout of the key index's database. Pure.
 *
 *   0x00                                                   value: version, and the offset up to which the log is indexed
 *   0x01 | stretch (4 bytes) | hash (8) | offset (8)       one record of a key; no value
 *
 * Numbers are big-endian. A stretch is a range of 2^22 offsets, so writes go to one end of the database and retention
 * drops whole stretches.
 *
 * An encrypted store encrypts values but not keys. In such a store the hash is keyed with the store's secret, so that
 * someone who steals the disk cannot test whether a guessed key is in the index. The mark then has version 2.
 */
import { createHash, createHmac } from 'node:crypto';
import type { KeyRange, KeyValueStore, StoreOperation } from '@barnabas/store';

const OFFSETS_PER_BUCKET = 2 ** 22;
const ENTRY = 0x01;
const OFFSET_AT = 13;
const ENTRY_BYTES = 21;
const HASH_AT = 5;
const HASH_BYTES = 8;
const VERSION = 1;
const HIDDEN_VERSION = 2;

export const MARK_KEY = Buffer.from([0x00]);

type MaybeSecret = Pick<KeyValueStore, 'secret'>;

const versionIn = ({ secret }: MaybeSecret): number => (secret === undefined ? VERSION : HIDDEN_VERSION);

export function encodeMark(store: MaybeSecret, indexedTo: number): Buffer {
  const value = Buffer.alloc(9);
  value.writeUInt8(versionIn(store), 0);
  value.writeBigUInt64BE(BigInt(indexedTo), 1);
  return value;
}

/** Returns 0 for a mark of another version, which causes a full reindex. */
export function decodeMark(store: MaybeSecret, value: Buffer | undefined): number {
  return value?.length === 9 && value.readUInt8(0) === versionIn(store) ? Number(value.readBigUInt64BE(1)) : 0;
}

/** Two keys may have the same hash, so a reader of the index also compares the keys of the records that it finds. */
export function hashOf(key: Uint8Array): Buffer {
  return createHash('sha256').update(key).digest().subarray(0, HASH_BYTES);
}

/** The hash as it is in the keys of this store. */
export function hashIn({ secret }: MaybeSecret, hash: Buffer): Buffer {
  return secret === undefined ? hash : createHmac('sha256', secret).update(hash).digest().subarray(0, HASH_BYTES);
}

/** Converts index operations to the keys that this store uses. */
export function changesIn(store: MaybeSecret, changes: readonly StoreOperation[]): readonly StoreOperation[] {
  if (store.secret === undefined) return changes;
  return changes.map((change) => {
    const key = Buffer.from(change.key);
    key.set(hashIn(store, key.subarray(HASH_AT, HASH_AT + HASH_BYTES)), HASH_AT);
    return { ...change, key };
  });
}

export function bucketOf(offset: number): number {
  return Math.floor(offset / OFFSETS_PER_BUCKET);
}

export function entryKey(hash: Buffer, offset: number): Buffer {
  const key = Buffer.allocUnsafe(ENTRY_BYTES);
  key.writeUInt8(ENTRY, 0);
  key.writeUInt32BE(bucketOf(offset), 1);
  hash.copy(key, HASH_AT);
  key.writeBigUInt64BE(BigInt(offset), OFFSET_AT);
  return key;
}

export function offsetOf(key: Buffer): number {
  return Number(key.readBigUInt64BE(OFFSET_AT));
}

/** The key range of a hash's entries within one stretch, for offsets in [from, to). */
export function entriesOf(hash: Buffer, bucket: number, from: number, to: number): KeyRange {
  const first = Math.max(from, bucket * OFFSETS_PER_BUCKET);
  const end = Math.min(to, (bucket + 1) * OFFSETS_PER_BUCKET);
  // The end offset may be in the next stretch, but the key must not be.
  const lt = entryKey(hash, Math.max(first, end - 1));
  return {
    gte: entryKey(hash, first),
    lt: end <= first ? entryKey(hash, first) : Buffer.concat([lt, Buffer.alloc(1)]),
  };
}

/** The key range of all stretches before this one. */
export function entriesBefore(bucket: number): KeyRange {
  const lt = Buffer.alloc(5);
  lt.writeUInt8(ENTRY, 0);
  lt.writeUInt32BE(bucket, 1);
  return { gte: Buffer.from([ENTRY]), lt };
}
