/** Locates a single flipped bit from a CRC32C mismatch. Pure. */
import { crc32c } from '@barnabas/protocol';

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
    const byte = at(BYTE_OF, difference >>> 24);
    difference = (((difference ^ at(TABLE, byte)) << 8) | byte) >>> 0;
  }
  return undefined;
}

function at(table: Uint32Array | Uint8Array, index: number): number {
  return table[index] ?? 0;
}
