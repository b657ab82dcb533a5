/**
 * Keeps a queue's key order across added partitions, when a key's records may be in more than one partition.
 *
 * While a partition may hold unfinished records from before the change, keyed records are ordered across partitions by
 * their timestamps. The first record of a key in its partition waits:
 *   1. until every partition has been read up to its timestamp, or to an end offset that was looked up later;
 *   2. while another partition has an earlier record with that key, or one that is already being delivered.
 * Neither rule blocks the oldest record of the partition that has been read the least, so there is no deadlock.
 * Protocol: docs/protocols/added-partitions.md.
 */
import { OffsetIndex } from './offset-index.js';
import type { Entry, KeyGate, SharePartition } from './share-partition.js';

/** Producers may use the old partition count for up to metadata.max.age.ms. */
const STALE_PRODUCERS_MS = 300_000;
const COMPLETION_CHECK_MS = 1_000;

/** A request for a partition's end offset. */
export interface EndLookup {
  readonly partition: SharePartition;
  /** Once the partition has been read to the end offset, it has no unread record up to this timestamp. */
  readonly coversMs: number;
  /** Set by the caller. */
  endOffset: number | undefined;
}

interface Reading {
  readonly partition: SharePartition;
  /** The records that wait by rule 1, ordered by timestamp. May contain stale entries. */
  readonly waiting: OffsetIndex;
  /** The `coversMs` of the last lookup whose end offset has been reached. */
  coveredMs: number;
  lookup: EndLookup | undefined;
}

export class KeyHandover implements KeyGate {
  /** By partition number. */
  #readings: readonly Reading[] = [];
  /** Records with later timestamps were partitioned by the current count. */
  #untilMs = 0;
  /** Rule 1 holds for timestamps up to this one. */
  #readToMs = -Infinity;
  #checkedAtMs = -Infinity;
  #isActive = false;

  get partitionCount(): number {
    return this.#readings.length;
  }

  /** Call it with all of a topic's partitions when some were added, and when any is read from its start offset. */
  begin(partitions: readonly SharePartition[], grownAtMs: number): void {
    this.#readings = partitions.map((partition, number) => {
      partition.gate = this;
      const waiting = this.#readings[number]?.waiting ?? new OffsetIndex();
      return { partition, waiting, coveredMs: -Infinity, lookup: undefined };
    });
    this.#untilMs = grownAtMs + STALE_PRODUCERS_MS;
    this.#readToMs = -Infinity;
    this.#isActive = true;
  }

  holds(entry: Entry): boolean {
    const { partition, timestampMs, keyHash, offset } = entry;
    // A redriven record was not read from a partition, so reading may never reach its timestamp.
    if (timestampMs > this.#readToMs && entry.letterTimestampMs === undefined) {
      this.#readings[partition.sharePartition.partition]?.waiting.push(timestampMs, offset);
      return true;
    }
    return this.#readings.some(
      (other) => other.partition !== partition && this.#precedes(other.partition.firstWithKey(keyHash), entry),
    );
  }

  finished(keyHash: number, nowMs: number): void {
    for (const { partition } of this.#readings) partition.admit(partition.firstWithKey(keyHash), nowMs);
  }

  /** Releases the records for which enough has been read, and returns the new lookups. Call it after reading. */
  advance(nowMs: number): EndLookup[] {
    if (!this.#isActive) return [];
    for (const reading of this.#readings) {
      const { lookup, partition } = reading;
      if (lookup?.endOffset === undefined || partition.readOffset < lookup.endOffset) continue;
      reading.coveredMs = Math.max(reading.coveredMs, lookup.coversMs);
      reading.lookup = undefined;
    }
    this.#readToMs = this.#readings.reduce((least, one) => Math.min(least, this.#readToMsOf(one)), Infinity);
    for (const { partition, waiting } of this.#readings) {
      while (waiting.size > 0 && waiting.firstRank <= this.#readToMs)
        partition.admit(partition.find(waiting.pop() as number), nowMs);
    }
    if (this.#readToMs < Infinity) return this.#beginLookups(nowMs);
    this.#endIfComplete(nowMs);
    return [];
  }

  #beginLookups(nowMs: number): EndLookup[] {
    const waiting = this.#readings.filter((reading) => reading.waiting.size > 0);
    const wantedMs = waiting.reduce((most, { partition }) => Math.max(most, partition.maxReadTimestampMs), -Infinity);
    const coversMs = nowMs > this.#untilMs ? Infinity : wantedMs;
    return this.#readings
      .filter((reading) => reading.lookup === undefined && this.#readToMsOf(reading) < wantedMs)
      .map((reading) => (reading.lookup = { partition: reading.partition, coversMs, endOffset: undefined }));
  }

  #endIfComplete(nowMs: number): void {
    if (Math.abs(nowMs - this.#checkedAtMs) < COMPLETION_CHECK_MS) return;
    this.#checkedAtMs = nowMs;
    if (this.#readings.some(({ partition }) => partition.hasKeyedRecordUntil(this.#untilMs))) return;
    this.#isActive = false;
    for (const { partition } of this.#readings) partition.gate = undefined;
  }

  #readToMsOf({ partition: { maxReadTimestampMs }, coveredMs }: Reading): number {
    return maxReadTimestampMs > this.#untilMs ? Infinity : Math.max(maxReadTimestampMs, coveredMs);
  }

  #precedes(other: Entry | undefined, entry: Entry): boolean {
    if (other === undefined || other.timestampMs > this.#untilMs) return false;
    if (other.state !== 'held') return true;
    const [theirs, ours] = [other.partition.sharePartition.partition, entry.partition.sharePartition.partition];
    return other.timestampMs === entry.timestampMs ? theirs < ours : other.timestampMs < entry.timestampMs;
  }
}
