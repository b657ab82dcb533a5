/**
 * CRC32C (Castagnoli), the record batch checksum. Large inputs use native code. Small inputs use a lookup table,
 * because the native call costs more below about NATIVE_FROM_BYTES.
 */
import { crc32c as nativeCrc32c } from '@node-rs/crc32';

/** Measured on Node 20, x64: native 150 to 200 ns a call, the table 2.3 ns a byte. */
const NATIVE_FROM_BYTES = 80;

const TABLE = makeTable();

function makeTable(): Uint32Array {
  const reversedPolynomial = 0x82f63b78;
  const table = new Uint32Array(256);
  for (let byte = 0; byte < 256; byte++) {
    let crc = byte;
    for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >>> 1) ^ reversedPolynomial : crc >>> 1;
    table[byte] = crc;
  }
  return table;
}

/** CRC32C in JavaScript. Exported so that tests can compare both implementations at every length. */
export function crc32cByTable(bytes: Uint8Array, seed = 0): number {
  let crc = ~seed;
  for (let index = 0; index < bytes.length; index++) {
    crc = (TABLE[(crc ^ (bytes[index] as number)) & 0xff] as number) ^ (crc >>> 8);
  }
  return ~crc >>> 0;
}

/** Returns the CRC32C of `bytes` as an unsigned 32-bit integer. `seed` is the CRC of any preceding data. */
export function crc32c(bytes: Uint8Array, seed = 0): number {
  return bytes.length < NATIVE_FROM_BYTES ? crc32cByTable(bytes, seed) : nativeCrc32c(bytes, seed);
}
