/** Finds the single flipped bit by which some bytes differ from their CRC32C. Pure. */
import { crc32c } from '@barnabas/protocol';

/** What a byte alone makes of an empty register. */
const TABLE = Uint32Array.from({ length: 256 }, (_, byte) => crc32c(Uint8Array.of(byte)) ^ crc32c(Uint8Array.of(0)));
/** The byte by the highest byte of its entry: no two are the same. */
const BYTE_OF = new Uint8Array(256);
TABLE.forEach((entry, byte) => {
  BYTE_OF[entry >>> 24] = byte;
});
/** What a single flipped bit makes of the register, right behind its byte. */
const FLIPS = new Map(Array.from({ length: 8 }, (_, bit) => [at(TABLE, 1 << bit), 1 << bit]));

/**
 * CRCs are linear: the difference of two depends on the flipped bits alone. Takes the bytes behind the flipped one
 * back out of it, one after the other, until it is that of a single bit. Another damage looks like that once in
 * 2^32 for each bit covered.
 */
export function findFlippedBit(
  bytes: Uint8Array,
  expected: number,
): { readonly index: number; readonly bit: number } | undefined {
  let difference = (crc32c(bytes) ^ expected) >>> 0;
  for (let behind = 0; behind < bytes.length; behind++) {
    const bit = FLIPS.get(difference);
    if (bit !== undefined) return { index: bytes.length - 1 - behind, bit };
    const byte = at(BYTE_OF, difference >>> 24);
    difference = (((difference ^ at(TABLE, byte)) << 8) | byte) >>> 0;
  }
  return undefined;
}

function at(table: Uint32Array | Uint8Array, index: number): number {
  return table[index] ?? 0;
}
