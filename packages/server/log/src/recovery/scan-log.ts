/**
 * Reads all of a log that may be damaged, and reports what is intact and what a repair must change. It writes nothing,
 * so an election can compare logs before any loss is accepted. repair-log.ts applies the result.
 */
import { buildTransactionMarker } from '@barnabas/protocol';
import type { BatchHeader } from '@barnabas/protocol';
import { outcomeOf } from '../state/log-transactions.js';
import type { EpochRun } from '../checkpoints/checkpoints.js';
import { batchOf, CorruptEntry } from '../storage/stored-batches.js';
import type { StoredBatch } from '../storage/stored-batches.js';
import { isCorruption } from '../storage/stored-ranges.js';
import type { LogKey } from '../format/keys.js';
import { decodeSegmentEnd } from '../state/segment-end.js';
import type { ForeignKey, LogEntry, LogStorage } from '../storage/log-storage.js';
import type { EpochStart, OffsetRange } from '../api/partition-log.js';
import type { AcceptedLoss } from '../api/repair.js';
import { LostMarkers } from './lost-markers.js';
import type { ReplacedMarker } from './lost-markers.js';
import { isTruncated } from './truncated-batches.js';

export interface ScanOptions {
  /** Undefined if the log has no checkpoint, so that it is not known which batches were deleted on purpose. */
  readonly logStartOffset: number | undefined;
  /** Batches below this offset are in remote storage. */
  readonly localStartOffset: number;
  readonly maxLeaderEpoch: number;
  /** Entries of these runs count as unusable. */
  readonly truncated?: readonly EpochRun[] | undefined;
  /** The log's earlier unclean elections. */
  readonly losses?: readonly AcceptedLoss[];
}

export interface LogScan {
  /** The end of the last intact entry, or 0. */
  readonly endOffset: number;
  /** The lost offsets before and between entries, in order. */
  readonly gaps: readonly OffsetRange[];
  /** A gap counts toward the epoch before it, unless a later segment end lists its epochs. */
  readonly epochs: readonly EpochStart[];
  /** By leader epoch: the offset that an intact batch or segment end proves it to have reached. */
  readonly provenEnds: ReadonlyMap<number, number>;
  /** The epochs in the batches' own headers. A run may include gaps. */
  readonly storedEpochs: readonly EpochRun[];
  /** The offsets of the intact segment ends. */
  readonly segmentEnds: readonly number[];
  readonly damagedSegmentEnds: readonly number[];
  readonly unusableKeys: readonly (LogKey | ForeignKey)[];
  /** Batches that are kept with another leader epoch, or with corrected bytes. */
  readonly corrections: readonly Correction[];
  readonly markers: readonly ReplacedMarker[];
  readonly undecidedFromOffset: number;
}

interface Correction extends LogKey {
  readonly leaderEpoch: number;
  readonly bytes: Buffer | undefined;
}

const MARKER_BYTES = buildTransactionMarker({
  outcome: 'abort',
  coordinatorEpoch: 0,
  producerId: 0,
  producerEpoch: 0,
  timestamp: 0,
}).length;

/** `storage` is undefined if the log has no files. */
export async function scanLog(storage: LogStorage | undefined, options: ScanOptions): Promise<LogScan> {
  const scanner = new Scanner(options);
  if (storage !== undefined) for await (const entry of storage.scanDamaged()) await scanner.take(storage, entry);
  return scanner.result();
}

/** Whether the log has an unusable entry at or after the offset. */
export function hasDamageFrom({ unusableKeys }: LogScan, offset: number): boolean {
  return unusableKeys.some((key) => key.kind !== 'foreign' && key.offset >= offset);
}

/** A copy whose batch of this epoch ends at or below the returned offset has the log's history up to that batch. */
export function provenEndOf({ provenEnds }: LogScan, leaderEpoch: number | undefined): number {
  return provenEnds.get(leaderEpoch ?? -1) ?? 0;
}

class Scanner {
  readonly #provenEnds = new Map<number, number>();
  readonly #gaps: OffsetRange[] = [];
  readonly #segmentEnds: number[] = [];
  readonly #damagedSegmentEnds: number[] = [];
  readonly #unusableKeys: (LogKey | ForeignKey)[] = [];
  readonly #corrections: Correction[] = [];
  readonly #storedEpochs: EpochRun[] = [];
  readonly #markers = new LostMarkers();
  #epochs: EpochStart[] = [];
  #startOffset: number | undefined;
  #hasSegmentEnd = false;
  #endOffset = 0;

  constructor(private readonly options: ScanOptions) {}

  async take(storage: LogStorage, entry: LogEntry | ForeignKey): Promise<void> {
    if (entry.kind === 'foreign') return void this.#unusableKeys.push(entry);
    const { offset, kind } = entry;
    const key = { offset, kind };
    if (offset < this.#endOffset) return void this.#unusableKeys.push(key);
    if (this.#startOffset === undefined) {
      // Lost first records are a gap too. If the log started after them, followers and mirrors would delete their copies.
      const wasEmptied = key.kind === 'segmentEnd' && decodeSegmentEnd(entry.value)?.segments.length === 0;
      this.#startOffset = wasEmptied ? offset : Math.min(offset, this.options.logStartOffset ?? offset);
      this.#endOffset = this.#startOffset;
    }
    if (key.kind === 'segmentEnd') return this.#segmentEnd(offset, entry.value);
    const batch = intact(entry, offset) ?? correctedMarker(entry, offset);
    if (batch === undefined || this.#isTruncated(offset, batch.header.partitionLeaderEpoch))
      return void this.#unusableKeys.push(key);
    const { header } = batch;
    this.#advance(offset, header.lastOffset + 1);
    this.#markers.batch(header, outcomeOf(header, batch.bytes));
    this.#extendRun(header);
    const leaderEpoch = await this.#epochOf(storage, header);
    if (leaderEpoch !== this.#epochs.at(-1)?.leaderEpoch) this.#epochs.push({ leaderEpoch, startOffset: offset });
    this.#provenEnds.set(leaderEpoch, header.lastOffset + 1);
    const bytes = batch.bytes === entry.value ? undefined : batch.bytes;
    if (bytes !== undefined || leaderEpoch !== header.partitionLeaderEpoch) {
      this.#corrections.push({ ...key, leaderEpoch, bytes });
    }
  }

  result(): LogScan {
    // Recovery expects a log without a segment end to start at offset 0.
    const toOffset = this.#hasSegmentEnd ? 0 : (this.#startOffset ?? 0);
    return {
      endOffset: this.#endOffset,
      gaps: toOffset > 0 ? [{ fromOffset: 0, toOffset }, ...this.#gaps] : this.#gaps,
      epochs: this.#epochs,
      provenEnds: this.#provenEnds,
      storedEpochs: this.#storedEpochs,
      segmentEnds: this.#segmentEnds,
      damagedSegmentEnds: this.#damagedSegmentEnds,
      unusableKeys: this.#unusableKeys,
      corrections: this.#corrections,
      ...this.#markers.plan(this.#gaps),
    };
  }

  #isTruncated(offset: number, leaderEpoch: number | undefined): boolean {
    const { truncated = [], localStartOffset } = this.options;
    return offset >= localStartOffset && isTruncated(truncated, offset, leaderEpoch);
  }

  #extendRun({ baseOffset, lastOffset, partitionLeaderEpoch: leaderEpoch }: BatchHeader): void {
    const run = this.#storedEpochs.at(-1)?.leaderEpoch === leaderEpoch ? this.#storedEpochs.pop() : undefined;
    this.#storedEpochs.push({ leaderEpoch, fromOffset: run?.fromOffset ?? baseOffset, toOffset: lastOffset + 1 });
  }

  #segmentEnd(offset: number, value: Buffer): void {
    const end = decodeSegmentEnd(value);
    if (this.#isTruncated(offset - 1, end?.epochs.at(-1)?.leaderEpoch))
      return void this.#unusableKeys.push({ offset, kind: 'segmentEnd' });
    this.#advance(offset, offset);
    this.#hasSegmentEnd = true;
    if (end === undefined) return void this.#damagedSegmentEnds.push(offset);
    this.#segmentEnds.push(offset);
    this.#markers.segmentEnd(offset, end);
    // It also knows the epochs that started in a gap.
    const [first] = end.epochs;
    if (first === undefined || end.epochs.some(({ leaderEpoch }) => leaderEpoch > this.options.maxLeaderEpoch)) return;
    const earlier = this.#epochs.filter(
      (one) => one.leaderEpoch <= first.leaderEpoch && one.startOffset < first.startOffset,
    );
    this.#epochs = [...earlier, ...end.epochs.slice(earlier.at(-1)?.leaderEpoch === first.leaderEpoch ? 1 : 0)];
    for (const [at, { leaderEpoch }] of end.epochs.entries())
      this.#provenEnds.set(leaderEpoch, end.epochs[at + 1]?.startOffset ?? offset);
  }

  #advance(offset: number, endOffset: number): void {
    const fromOffset = Math.max(this.#endOffset, this.options.localStartOffset);
    this.#endOffset = endOffset;
    if (fromOffset >= offset) return;
    this.#gaps.push({ fromOffset, toOffset: offset });
    this.#markers.gap();
  }

  /** No checksum covers the epoch. If one does not fit, the records are kept with the epoch of the batch before. */
  async #epochOf(storage: LogStorage, { partitionLeaderEpoch: epoch, lastOffset }: BatchHeader): Promise<number> {
    const latest = this.#epochs.at(-1)?.leaderEpoch ?? 0;
    if (epoch <= latest || epoch > this.options.maxLeaderEpoch) return latest;
    const [entry] = await storage
      .read({ from: lastOffset + 1, limit: 1, chunkBytes: 1 })
      .catch((error: unknown): readonly LogEntry[] | Promise<never> =>
        isCorruption(error) ? [] : Promise.reject(error),
      );
    const next = entry && intact(entry, lastOffset + 1)?.header.partitionLeaderEpoch;
    return next !== undefined && next >= latest && epoch > next ? latest : epoch;
  }
}

/** Returns undefined for a batch that recovery or a reader would reject. */
function intact(entry: Pick<LogEntry, 'value'>, offset: number): StoredBatch | undefined {
  try {
    return batchOf(entry, offset);
  } catch (error) {
    if (error instanceof CorruptEntry) return undefined;
    throw error;
  }
}

/** A lost marker can cost a whole transaction. A marker is small enough to find a flipped bit by trying each one. */
function correctedMarker({ value: damaged }: LogEntry, offset: number): StoredBatch | undefined {
  if (damaged.length !== MARKER_BYTES) return undefined;
  for (let bit = 0; bit < 8 * MARKER_BYTES; bit++) {
    const value = Buffer.from(damaged);
    value.writeUInt8(value.readUInt8(bit >> 3) ^ (1 << (bit & 7)), bit >> 3);
    const batch = intact({ value }, offset);
    if (batch !== undefined) return batch.header.isControl ? batch : undefined;
  }
  return undefined;
}
