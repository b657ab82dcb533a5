/** Derives from a CRC32C mismatch which bits have changed. Pure. */
import { crc32c } from '@barnabas/protocol';

export interface Flip {
  readonly position: number;
  /** The mask of the bit within its byte. */
  readonly bit: number;
}

/** The CRC register after each byte value, starting from zero. */
const TABLE = Uint32Array.from({ length: 256 }, (_, byte) => crc32c(Uint8Array.of(byte)) ^ crc32c(Uint8Array.of(0)));
/** Maps the high byte of a table entry, which is unique, back to its index. */
const BYTE_OF = new Uint8Array(256);
TABLE.forEach((entry, byte) => {
  BYTE_OF[entry >>> 24] = byte;
});
/** The register difference that each single-bit flip causes immediately after its byte. */
const FLIPS = new Map(Array.from({ length: 8 }, (_, bit) => [at(TABLE, 1 << bit), 1 << bit]));

/**
 * CRCs are linear, so the difference between two depends only on the flipped bits. This function rewinds the difference
 * one byte at a time until it matches a single-bit flip. Other corruption matches by chance with a probability of 2^-32
 * per bit covered.
 */
export function findFlippedBit(
  bytes: Uint8Array,
  expected: number,
): { readonly index: number; readonly bit: number } | undefined {
  let difference = (crc32c(bytes) ^ expected) >>> 0;
  for (let bytesFromEnd = 0; bytesFromEnd < bytes.length; bytesFromEnd++) {
    const bit = FLIPS.get(difference);
    if (bit !== undefined) return { index: bytes.length - 1 - bytesFromEnd, bit };
    difference = rewind(difference);
  }
  return undefined;
}

/** Whether other values of the last `count` bytes would give the expected CRC. From four bytes on, some always do. */
export function lastBytesExplain(bytes: Uint8Array, expected: number, count: number): boolean {
  if (count >= 4) return true;
  let difference = (crc32c(bytes) ^ expected) >>> 0;
  for (let step = 0; step < count; step++) difference = rewind(difference);
  return difference < 2 ** (8 * count);
}

/** The byte and the bit in which two uint32 differ, counted from the lowest byte; undefined unless it is one bit. */
export function findFlipBetween(
  one: number,
  other: number,
): { readonly index: number; readonly bit: number } | undefined {
  const difference = one ^ other;
  if (difference === 0 || (difference & (difference - 1)) !== 0) return undefined;
  const place = 31 - Math.clz32(difference);
  return { index: place >> 3, bit: 1 << (place & 7) };
}

/** A copy of the bytes with the flips undone. */
export function withoutFlips(bytes: Buffer, flips: readonly Flip[]): Buffer {
  const corrected = Buffer.from(bytes);
  for (const { position, bit } of flips) corrected[position] = corrected.readUInt8(position) ^ bit;
  return corrected;
}

/** The difference before one more byte was processed. */
function rewind(difference: number): number {
  const byte = at(BYTE_OF, difference >>> 24);
  return (((difference ^ at(TABLE, byte)) << 8) | byte) >>> 0;
}

function at(table: Uint32Array | Uint8Array, index: number): number {
  return table[index] ?? 0;
}
