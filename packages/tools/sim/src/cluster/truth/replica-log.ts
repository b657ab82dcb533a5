/**
 * The simulator's shadow copy of a replica's log, built from the calls to the log so that checks need not read the
 * disk. The copy survives broker restarts, and learns the log's end offset when the log is reopened.
 */
import { firstNotBefore } from '@barnabas/common';
import { decodeRecords, splitBatches } from '@barnabas/protocol';
import type { BatchHeader } from '@barnabas/protocol';

export interface ShadowBatch {
  readonly baseOffset: number;
  /** Exclusive. */
  readonly endOffset: number;
  readonly leaderEpoch: number;
  /** A fingerprint, equal for byte-identical batches or, in a compacted log, for batches at the same position. */
  readonly fingerprint: string;
  /** The value of each record, in order. */
  readonly values: readonly string[];
  /** As it was appended: base offset and leader epoch may be missing. */
  readonly bytes: Buffer;
}

export class ReplicaLog {
  #batches: ShadowBatch[] = [];
  #startOffset = 0;
  #hasLostPower = false;
  #truncations = 0;
  #isCorrupt = false;
  /** Whether records may be removed from batches, which keep their offsets. Set before any are added. */
  isCompacted = false;
  /** It was restored from an older copy, and the controller does not know that yet. */
  isRestored = false;
  /** A repair has started, and the log has not been read back since. */
  mayBeRepaired = false;
  /** While the log is being emptied: the offset at which it starts again. */
  beginning: number | undefined;
  /** Fingerprints of all batches ever held. */
  readonly #allFingerprints = new Set<string>();
  /** Fingerprints of the batches lost in a power failure and not rewritten since. */
  readonly #lostInPowerFailure = new Set<string>();

  get endOffset(): number {
    return this.#batches.at(-1)?.endOffset ?? this.#startOffset;
  }

  get startOffset(): number {
    return this.#startOffset;
  }

  /** Whether stored bytes were corrupted, and the log has not been emptied and refetched since. */
  get isCorrupt(): boolean {
    return this.#isCorrupt;
  }

  markCorrupt(): void {
    this.#isCorrupt = true;
  }

  /** Takes over the content of another shadow, as when a disk is copied or restored. */
  restore(from: ReplicaLog): this {
    this.#batches = [...from.#batches];
    this.#startOffset = from.#startOffset;
    this.#isCorrupt = from.#isCorrupt;
    this.beginning = from.beginning;
    this.mayBeRepaired = from.mayBeRepaired;
    this.#truncations += 1;
    return this;
  }

  /** The number of truncations. */
  get truncations(): number {
    return this.#truncations;
  }

  /** Records batches whose offsets this replica assigned as leader. */
  appendedAsLeader(batches: Buffer, baseOffset: number, leaderEpoch: number): void {
    let next = baseOffset;
    for (const { header, bytes } of splitBatches(batches)) {
      this.#add(this.#shadowOf(header, bytes, next, leaderEpoch));
      next += header.lastOffsetDelta + 1;
    }
  }

  /** `source` is the log that the batches came from, if known. */
  appendedAsFollower(batches: Buffer, source: ReplicaLog | undefined, checkBatch: (batch: ShadowBatch) => void): void {
    for (const { header, bytes } of splitBatches(batches)) {
      const batch = this.#shadowOf(header, bytes, header.baseOffset, header.partitionLeaderEpoch);
      // Compaction can replace several batches with one empty batch, which represents them all.
      const isFiller = this.isCompacted && header.recordCount === 0;
      for (const each of (isFiller ? source?.batchesCovering(batch) : undefined) ?? [batch]) {
        this.#add(each);
        checkBatch(each);
      }
    }
  }

  /** Takes over the local batches of a repaired log. Returns those with records that this log has never held. */
  repairedTo(batches: Buffer, endOffset: number): readonly ShadowBatch[] {
    const unknown: ShadowBatch[] = [];
    const repaired = [...splitBatches(batches)].flatMap(({ header, bytes }) => {
      const batch = this.#shadowOf(header, bytes, header.baseOffset, header.partitionLeaderEpoch);
      if (header.recordCount > 0 && !header.isControl && !this.hasEverHeld(batch)) unknown.push(batch);
      return (this.isCompacted ? this.batchesCovering(batch) : undefined) ?? [batch];
    });
    const startOffset = repaired[0]?.baseOffset ?? endOffset;
    this.cutTo(startOffset);
    if (this.endOffset < startOffset) this.beginAt(startOffset);
    for (const batch of repaired) this.#add(batch);
    this.mayBeRepaired = false;
    this.#isCorrupt = false;
    return unknown;
  }

  /** Returns the batches of the same epoch that exactly cover these offsets, or undefined if there are none. */
  batchesCovering({ baseOffset, endOffset, leaderEpoch }: ShadowBatch): readonly ShadowBatch[] | undefined {
    const pieces = this.between(baseOffset, endOffset);
    const coversRange = pieces[0]?.baseOffset === baseOffset && pieces.at(-1)?.endOffset === endOffset;
    return coversRange && pieces.every((piece) => piece.leaderEpoch === leaderEpoch) ? pieces : undefined;
  }

  /** Whether the log has ever held the batch. */
  hasEverHeld({ fingerprint }: ShadowBatch): boolean {
    return this.#allFingerprints.has(fingerprint);
  }

  /** Records a power loss, which accounts for anything missing when the log is next opened. */
  lostPower(): void {
    this.#hasLostPower = true;
  }

  /** Records the end offset at which a process opened the log. */
  openedAt(endOffset: number): void {
    if (this.#hasLostPower) {
      const from = this.#batches.findIndex((batch) => batch.endOffset > endOffset);
      if (from >= 0) for (const { fingerprint } of this.#batches.slice(from)) this.#lostInPowerFailure.add(fingerprint);
    }
    this.#hasLostPower = false;
    this.beginning = undefined;
    // An empty log has no damaged bytes any more.
    if (endOffset === 0) this.#isCorrupt = false;
    this.cutTo(endOffset);
  }

  /** Whether the batch was lost in a power failure and has not been rewritten. */
  wasLostInPowerFailure({ fingerprint }: ShadowBatch): boolean {
    return this.#lostInPowerFailure.has(fingerprint);
  }

  /** Removes all batches that extend past the offset. */
  cutTo(offset: number): void {
    if (this.endOffset > offset) this.#truncations += 1;
    while ((this.#batches.at(-1)?.endOffset ?? 0) > offset) this.#batches.pop();
    this.#startOffset = Math.min(this.#startOffset, offset);
  }

  beginAt(offset: number): void {
    this.beginning = undefined;
    this.#truncations += 1;
    this.#isCorrupt = false;
    this.#batches = [];
    this.#startOffset = offset;
  }

  /** The batches from one that begins at or after `from` up to `to`. */
  between(from: number, to: number): readonly ShadowBatch[] {
    const first = this.#firstAt(from);
    let last = first;
    while ((this.#batches[last]?.endOffset ?? Infinity) <= to) last += 1;
    return this.#batches.slice(first, last);
  }

  #firstAt(offset: number): number {
    return firstNotBefore(this.#batches, ({ baseOffset }) => baseOffset < offset);
  }

  #shadowOf(header: BatchHeader, bytes: Buffer, baseOffset: number, leaderEpoch: number): ShadowBatch {
    const endOffset = baseOffset + header.lastOffsetDelta + 1;
    const place = `${baseOffset}-${endOffset}@${leaderEpoch}`;
    // The CRC covers everything but base offset and leader epoch.
    const fingerprint = this.isCompacted ? place : `${place}:${header.crc}:${header.sizeInBytes}`;
    // A transaction marker has no record tag.
    const values = decodeRecords(bytes).map(({ value }) => (value === null || header.isControl ? '' : tagIn(value)));
    return { baseOffset, endOffset, leaderEpoch, fingerprint, values, bytes };
  }

  #add(batch: ShadowBatch): void {
    if (this.#batches.length === 0) this.#startOffset = batch.baseOffset;
    this.#batches.push(batch);
    this.#allFingerprints.add(batch.fingerprint);
    this.#lostInPowerFailure.delete(batch.fingerprint);
  }
}

/** A record's value without its padding. */
export function tagIn(value: Uint8Array): string {
  const bytes = Buffer.from(value.buffer, value.byteOffset, value.length);
  const index = bytes.indexOf(' ');
  return bytes.toString('latin1', 0, index < 0 ? bytes.length : index);
}
