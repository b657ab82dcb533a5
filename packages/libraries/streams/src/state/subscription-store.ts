/**
 * The state of a foreign-key join: for each foreign key, the primary keys in the other table that reference it.
 *
 * The primary keys of a foreign key are distributed over buckets by linear hashing. Buckets are split or merged one at
 * a time, so an update touches two or three small entries, and a scan is a few point reads, which LevelDB serves
 * synchronously.
 *
 *   key                length of the foreign key (4 bytes), foreign key, bucket number (4 bytes)
 *   value              for each subscription: lengths of primary key (4) and hash (1), partition (4), primary key, hash
 *   bucket 0xffffffff  the number of subscriptions (4) and of buckets (4)
 */
import type { Encodable, StateBuffer } from './state-buffer.js';
import type { StateStore } from './stores.js';

/** A left table row's subscription to changes in the right table. */
export interface Subscription {
  readonly primaryKey: Buffer;
  /** The hash of the row's value when it subscribed. Empty if there is none. */
  readonly hash: Buffer;
  /** The partition of the left task to notify. */
  readonly partition: number;
}

const HEAD = 0xffffffff;
const ENTRY_HEAD_BYTES = 9;
/** Average subscriptions per bucket at which another bucket is added. */
const FULL = 32;

class Bucket implements Encodable {
  constructor(readonly entries: Map<string, Subscription>) {}

  static decode(bytes: Buffer): Bucket {
    const entries = new Map<string, Subscription>();
    for (let index = 0; index < bytes.length; ) {
      const keyAt = index + ENTRY_HEAD_BYTES;
      const hashAt = keyAt + bytes.readUInt32BE(index);
      const end = hashAt + bytes.readUInt8(index + 4);
      const primaryKey = bytes.subarray(keyAt, hashAt);
      entries.set(primaryKey.toString('latin1'), {
        primaryKey,
        hash: bytes.subarray(hashAt, end),
        partition: bytes.readUInt32BE(index + 5),
      });
      index = end;
    }
    return new Bucket(entries);
  }

  encode(): Buffer | null {
    if (this.entries.size === 0) return null;
    return Buffer.concat(
      [...this.entries.values()].flatMap(({ primaryKey, hash, partition }) => {
        const head = Buffer.allocUnsafe(ENTRY_HEAD_BYTES);
        head.writeUInt32BE(primaryKey.length);
        head.writeUInt8(hash.length, 4);
        head.writeUInt32BE(partition, 5);
        return [head, primaryKey, hash];
      }),
    );
  }
}

export class SubscriptionStore implements StateStore {
  constructor(
    readonly name: string,
    private readonly buffer: StateBuffer,
  ) {}

  /** The subscriptions to a foreign key, in the order of their primary keys' bytes. */
  of(foreignKey: Buffer): readonly Subscription[] {
    const subscriptions: Subscription[] = [];
    for (let bucket = 0; bucket < this.#head(foreignKey).buckets; bucket++) {
      subscriptions.push(...this.#bucket(foreignKey, bucket).entries.values());
    }
    return subscriptions.sort((a, b) => a.primaryKey.compare(b.primaryKey));
  }

  put(foreignKey: Buffer, subscription: Subscription): void {
    const { count, buckets } = this.#head(foreignKey);
    const id = subscription.primaryKey.toString('latin1');
    const isNew = this.#change(foreignKey, bucketOf(id, buckets), (entries) => {
      const isAbsent = !entries.has(id);
      entries.set(id, subscription);
      return isAbsent;
    });
    if (!isNew) return;
    if (count + 1 > buckets * FULL) this.#split(foreignKey, buckets);
    this.#putHead(foreignKey, count + 1, count + 1 > buckets * FULL ? buckets + 1 : buckets);
  }

  remove(foreignKey: Buffer, primaryKey: Buffer): void {
    const { count, buckets } = this.#head(foreignKey);
    const id = primaryKey.toString('latin1');
    if (!this.#change(foreignKey, bucketOf(id, buckets), (entries) => entries.delete(id))) return;
    const isSparse = buckets > 1 && count - 1 < (buckets * FULL) / 4;
    if (isSparse) this.#merge(foreignKey, buckets - 1);
    this.#putHead(foreignKey, count - 1, isSparse ? buckets - 1 : buckets);
  }

  take() {
    return { changes: this.buffer.take(), expiredBelow: undefined };
  }

  committed(): void {
    this.buffer.committed();
  }

  /** Creates bucket `opened` and moves into it the subscriptions of its parent that now hash to it. */
  #split(foreignKey: Buffer, opened: number): void {
    const moved = new Map<string, Subscription>();
    this.#change(foreignKey, parentOf(opened), (entries) => {
      for (const [id, subscription] of entries) {
        if (bucketOf(id, opened + 1) !== opened) continue;
        entries.delete(id);
        moved.set(id, subscription);
      }
    });
    this.buffer.put(storedKey(foreignKey, opened), new Bucket(moved));
  }

  #merge(foreignKey: Buffer, closed: number): void {
    const moved = this.#bucket(foreignKey, closed).entries;
    this.buffer.put(storedKey(foreignKey, closed), null);
    this.#change(foreignKey, parentOf(closed), (entries) => {
      for (const [id, subscription] of moved) entries.set(id, subscription);
    });
  }

  #change<T>(foreignKey: Buffer, number: number, change: (entries: Map<string, Subscription>) => T): T {
    const bucket = this.#bucket(foreignKey, number);
    const result = change(bucket.entries);
    this.buffer.put(storedKey(foreignKey, number), bucket);
    return result;
  }

  #bucket(foreignKey: Buffer, number: number): Bucket {
    const entry = this.buffer.get(storedKey(foreignKey, number));
    if (entry === undefined) return new Bucket(new Map());
    return entry instanceof Bucket ? entry : Bucket.decode(entry as Buffer);
  }

  #head(foreignKey: Buffer): { readonly count: number; readonly buckets: number } {
    const entry = this.buffer.get(storedKey(foreignKey, HEAD)) as Buffer | undefined;
    if (entry === undefined) return { count: 0, buckets: 1 };
    return { count: entry.readUInt32BE(), buckets: entry.readUInt32BE(4) };
  }

  #putHead(foreignKey: Buffer, count: number, buckets: number): void {
    const bytes = Buffer.allocUnsafe(8);
    bytes.writeUInt32BE(count);
    bytes.writeUInt32BE(buckets, 4);
    this.buffer.put(storedKey(foreignKey, HEAD), count === 0 ? null : bytes);
  }
}

function storedKey(foreignKey: Buffer, bucket: number): Buffer {
  const bytes = Buffer.allocUnsafe(8 + foreignKey.length);
  bytes.writeUInt32BE(foreignKey.length);
  foreignKey.copy(bytes, 4);
  bytes.writeUInt32BE(bucket, 4 + foreignKey.length);
  return bytes;
}

/** The bucket that a bucket was split from: its number without the highest bit. */
const parentOf = (bucket: number): number => bucket - 2 ** Math.floor(Math.log2(bucket));

function bucketOf(id: string, buckets: number): number {
  // FNV-1a.
  let hash = 0x811c9dc5;
  for (let index = 0; index < id.length; index++) hash = Math.imul(hash ^ id.charCodeAt(index), 0x01000193);
  const range = 2 ** Math.ceil(Math.log2(buckets));
  const bucket = (hash >>> 0) % range;
  return bucket < buckets ? bucket : bucket - range / 2;
}
