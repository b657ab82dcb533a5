/**
 * The format of an extents file, `<value file>.extents`. It lists the ranges of a value file that are holes, because
 * their bytes are in a shared file (layers/3-value-files/shared-files.ts). Pure.
 *
 *   entry  uint32 position in the value file, uint32 length, uint48 id of the shared file, uint48 position in it,
 *          uint32 CRC32C of these fields; big-endian
 *
 * Entries have a fixed size and ascending positions, so damage costs only the entries that it hits.
 */
import { crc32c } from '@node-rs/crc32';
import { findFlipBetween, findFlippedBit, withoutFlips } from './crc-bit-repair.js';
import type { SharedPlace } from '../api/key-value-store.js';

export interface Extent extends SharedPlace {
  readonly position: number;
  readonly length: number;
}

export const EXTENT_BYTES = 24;
const CRC_AT = 20;

/** Corrects a flipped bit, and skips entries with other damage. `end` follows the last entry that was returned. */
export function decodeExtents(bytes: Buffer, valueFileBytes = Infinity): { extents: Extent[]; end: number } {
  const extents: Extent[] = [];
  let end = 0;
  for (let start = 0; start + EXTENT_BYTES <= bytes.length; start += EXTENT_BYTES) {
    const entry = verified(bytes.subarray(start, start + CRC_AT), bytes.readUInt32BE(start + CRC_AT));
    if (entry === undefined) continue;
    const [position, length] = [entry.readUInt32BE(0), entry.readUInt32BE(4)];
    if (position + length > valueFileBytes) break;
    extents.push({ position, length, file: entry.readUIntBE(8, 6), at: entry.readUIntBE(14, 6) });
    end = start + EXTENT_BYTES;
  }
  return { extents, end };
}

/** The bytes if they match the checksum, a corrected copy if one bit explains the mismatch, or else undefined. */
export function verified(bytes: Buffer, expected: number): Buffer | undefined {
  const computed = crc32c(bytes);
  if (computed === expected || findFlipBetween(computed, expected) !== undefined) return bytes;
  const flip = findFlippedBit(bytes, expected);
  return flip && withoutFlips(bytes, [{ position: flip.index, bit: flip.bit }]);
}
