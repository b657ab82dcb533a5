/**
 * Caches byte ranges of remote objects, and decides how far to read ahead. The aim is that sequential readers download
 * each byte once, however many partitions they read: the read-ahead is divided among the partitions in use, and ranges
 * that have been read to their end are evicted before those that are still waiting for their reader.
 */
export interface CachedRange {
  /** The object's name. */
  readonly name: string;
  readonly from: number;
  /** Exclusive. */
  readonly to: number;
  readonly bytes: Promise<Buffer>;
  /** Whether a reader has reached its end. */
  isConsumed: boolean;
}

const MIB = 1024 * 1024;
const CAPACITY_BYTES = 64 * MIB;
/** The part of the capacity that consumed ranges may keep, for other readers of the same records. */
const CONSUMED_BYTES = 16 * MIB;
const MAX_RANGE_BYTES = 4 * MIB;
/** A partition is in use if one of this many latest reads was for it. */
const RECENT_READS = 1_024;

export class RangeCache {
  /** The least recently used first. */
  readonly #ranges = new Set<CachedRange>();
  /** The number of each partition's latest read, oldest first. */
  readonly #lastReads = new Map<string, number>();
  #reads = 0;

  /** Returns the range that contains the position, and counts the read. */
  find(name: string, position: number): CachedRange | undefined {
    this.#count(name.slice(0, name.lastIndexOf('/')));
    for (const range of this.#ranges) {
      if (range.name !== name || position < range.from || position >= range.to) continue;
      this.#ranges.delete(range);
      this.#ranges.add(range);
      return range;
    }
    return undefined;
  }

  /** The position up to which a read that missed the cache should download. Only sequential readers read ahead. */
  endOfDownload(name: string, position: number, wantedBytes: number): number {
    const others = [...this.#ranges].filter((range) => range.name === name);
    const isSequential = others.some(({ to }) => to === position);
    const share = isSequential ? (CAPACITY_BYTES - CONSUMED_BYTES - MAX_RANGE_BYTES) / this.#lastReads.size : 0;
    const end = position + Math.min(MAX_RANGE_BYTES, Math.max(1, wantedBytes, share));
    return Math.min(end, ...others.map(({ from }) => from).filter((from) => from > position));
  }

  /** A download that fails is not cached. */
  add(range: CachedRange): void {
    this.#ranges.add(range);
    range.bytes.catch(() => this.delete(range));
    for (;;) {
      const all = [...this.#ranges];
      if (sizeOf(all) <= CAPACITY_BYTES) return;
      const consumed = all.filter(({ isConsumed }) => isConsumed);
      const [oldest = range] = sizeOf(consumed) > CONSUMED_BYTES ? consumed : all;
      this.#ranges.delete(oldest);
    }
  }

  delete(range: CachedRange): void {
    this.#ranges.delete(range);
  }

  #count(partition: string): void {
    this.#lastReads.delete(partition);
    this.#lastReads.set(partition, ++this.#reads);
    for (const [other, read] of this.#lastReads) {
      if (read > this.#reads - RECENT_READS) return;
      this.#lastReads.delete(other);
    }
  }
}

function sizeOf(ranges: readonly CachedRange[]): number {
  return ranges.reduce((sum, { from, to }) => sum + to - from, 0);
}
