/**
 * The Snappy codec, with the Java Kafka client's framing: a 16-byte xerial header followed by length-prefixed blocks.
 * Raw Snappy blocks, which other clients write, can also be read.
 *
 * Each block starts with its decompressed size, so the total is known before allocation. A block that declares more
 * than Snappy's maximum ratio allows is rejected, so that a few bytes cannot reserve megabytes.
 */
import type * as Snappy from 'snappy';
import { tooLargeWhenDecompressed, undecodable } from './limits.js';
import { onDemand } from './lazy-load.js';

const snappy = onDemand('snappy', () => require('snappy') as typeof Snappy);

/** 0x82 "SNAPPY" 0x00, version 1, compatible version 1. */
const XERIAL_HEADER = Buffer.from([0x82, 0x53, 0x4e, 0x41, 0x50, 0x50, 0x59, 0, 0, 0, 0, 1, 0, 0, 0, 1]);
const XERIAL_MAGIC_BYTES = 8;
/** The block size of Java's SnappyOutputStream. */
const XERIAL_BLOCK_BYTES = 32 * 1024;
/** The densest element, a copy with a two-byte offset, expands 3 bytes to 64. */
const MAX_EXPANSION = 64 / 3;

export function snappyCompress(data: Uint8Array): Buffer {
  const { compressSync } = snappy();
  const parts: Buffer[] = [XERIAL_HEADER];
  for (let position = 0; position < data.length; position += XERIAL_BLOCK_BYTES) {
    const block = compressSync(data.subarray(position, position + XERIAL_BLOCK_BYTES));
    const length = Buffer.allocUnsafe(4);
    length.writeUInt32BE(block.length);
    parts.push(length, block);
  }
  return Buffer.concat(parts);
}

export function snappyDecompress(data: Uint8Array, maxBytes: number): Buffer {
  const blocks = isXerial(data) ? xerialBlocks(data) : [data];
  const sizes = blocks.map(declaredSize);
  const total = sizes.reduce((sum, size) => sum + size, 0);
  if (total > maxBytes) throw tooLargeWhenDecompressed('snappy', maxBytes);
  const [only] = blocks;
  if (blocks.length === 1 && only !== undefined) return uncompressBlock(only);
  return Buffer.concat(blocks.map(uncompressBlock), total);
}

function isXerial(data: Uint8Array): boolean {
  if (data.length < XERIAL_HEADER.length) return false;
  for (let index = 0; index < XERIAL_MAGIC_BYTES; index++) if (data[index] !== XERIAL_HEADER[index]) return false;
  return true;
}

function xerialBlocks(data: Uint8Array): Uint8Array[] {
  const view = Buffer.from(data.buffer, data.byteOffset, data.length);
  if (view.readUInt32BE(12) !== 1) throw undecodable('snappy', 'this version of the xerial framing is not supported');
  const blocks: Uint8Array[] = [];
  let position = XERIAL_HEADER.length;
  while (position < view.length) {
    if (position + 4 > view.length) throw undecodable('snappy', 'a block length is truncated');
    const length = view.readUInt32BE(position);
    position += 4;
    if (length > view.length - position) throw undecodable('snappy', 'a block is truncated');
    blocks.push(view.subarray(position, position + length));
    position += length;
  }
  return blocks;
}

/** Reads the unsigned 32-bit varint at the start of a block. */
function declaredSize(block: Uint8Array): number {
  let size = 0;
  for (let index = 0; index < 5; index++) {
    const byte = block[index];
    if (byte === undefined) throw undecodable('snappy', 'a block has no size');
    size += (byte & 0x7f) * 2 ** (7 * index);
    if (byte < 0x80) {
      if (size > block.length * MAX_EXPANSION)
        throw undecodable('snappy', 'a block declares more bytes than it can hold');
      return size;
    }
  }
  throw undecodable('snappy', 'the size of a block is not a 32-bit number');
}

function uncompressBlock(block: Uint8Array): Buffer {
  const { uncompressSync } = snappy();
  try {
    return uncompressSync(block, { asBuffer: true }) as Buffer;
  } catch (error) {
    throw undecodable('snappy', error);
  }
}
