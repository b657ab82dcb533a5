/**
 * Decides whether a power cut explains a checksum mismatch. Pure.
 *
 * A file system can store a file's new length before its new bytes, which then read as zeros. It writes sectors in any
 * order, and may write one before it is full. Unwritten bytes therefore begin anywhere, and extend to the end of a
 * sector or of the file.
 */
import { lastBytesExplain } from './crc-bit-repair.js';

/** The unit that a disk writes atomically. */
const SECTOR_BYTES = 512;
/** Data often has a few zeros at the end of a sector, for example in a batch's base offset. */
const MIN_GAP_BYTES = 16;

/** Part of a file. */
export interface FileBytes {
  readonly content: Buffer;
  /** The file position of `content`. */
  readonly position: number;
}

export function isZero(bytes: Uint8Array): boolean {
  return bytes.every((byte) => byte === 0);
}

export function trailingZeros(bytes: Uint8Array): number {
  return bytes.length - 1 - bytes.findLastIndex((byte) => byte !== 0);
}

/** Whether the content is zero from `at` to the end of that sector, or to its own end if that comes first. */
export function isZeroToSectorEnd({ content, position }: FileBytes, at: number): boolean {
  return isZero(content.subarray(at, at + SECTOR_BYTES - ((position + at) % SECTOR_BYTES)));
}

/** Whether the range overlaps a long run of zeros that ends at a sector boundary within it. */
export function hasZeroGap({ content, position }: FileBytes, from: number, to: number): boolean {
  for (let end = from + SECTOR_BYTES - ((position + from) % SECTOR_BYTES); end <= to; end += SECTOR_BYTES) {
    if (end >= MIN_GAP_BYTES && isZero(content.subarray(end - MIN_GAP_BYTES, end))) return true;
  }
  return false;
}

/** Whether unwritten bytes can be the reason why a range does not have the CRC32C `expected`. */
export function mayBeUnwritten(file: FileBytes, from: number, to: number, expected: number): boolean {
  if (hasZeroGap(file, from, to)) return true;
  if (to === from || !isZeroToSectorEnd(file, to - 1)) return false;
  const bytes = file.content.subarray(from, to);
  // Most batches end with a zero, so the checksum has to confirm that a short run of zeros replaced something.
  return lastBytesExplain(bytes, expected, trailingZeros(bytes));
}
