/**
 * Computes the content size of an LZ4 frame without decompressing it.
 *
 * Neither frames nor blocks have to declare their size, so the scan reads each block's sequences (token, literals,
 * match) and sums their lengths. The result is exact and costs a fraction of decompression. The decoder verifies
 * checksums and match offsets. Format: https://github.com/lz4/lz4/blob/dev/doc/lz4_Frame_format.md
 */
import { tooLargeWhenDecompressed, undecodable } from './limits.js';

const MAGIC = 0x184d2204;
/** The maximum block size in bytes, indexed by the code in the frame's block descriptor. */
const BLOCK_MAX_BYTES: readonly (number | undefined)[] = [
  undefined,
  undefined,
  undefined,
  undefined,
  64 * 1024,
  256 * 1024,
  1024 * 1024,
  4 * 1024 * 1024,
];
const UNCOMPRESSED_BLOCK = 0x8000_0000;

interface Lz4FrameHeader {
  readonly headerBytes: number;
  readonly blockMaxBytes: number;
  readonly blockChecksumBytes: 0 | 4;
  readonly contentChecksumBytes: 0 | 4;
  readonly contentSize: number | undefined;
}

/**
 * Returns the content size. Throws unless the data is exactly one complete frame with at most `maxBytes` of content.
 */
export function lz4ContentSize(data: Uint8Array, maxBytes: number): number {
  const frame = Buffer.from(data.buffer, data.byteOffset, data.length);
  const header = readHeader(frame);
  if (header.contentSize !== undefined && header.contentSize > maxBytes)
    throw tooLargeWhenDecompressed('lz4', maxBytes);
  let position = header.headerBytes;
  let total = 0;
  for (;;) {
    if (position + 4 > frame.length) throw undecodable('lz4', 'the frame has no end mark');
    const word = frame.readUInt32LE(position);
    position += 4;
    if (word === 0) break;
    const size = word % UNCOMPRESSED_BLOCK;
    if (size > header.blockMaxBytes || size > frame.length - position) throw undecodable('lz4', 'a block is truncated');
    const contentSize = word >= UNCOMPRESSED_BLOCK ? size : blockContentSize(frame, position, position + size);
    if (contentSize > header.blockMaxBytes) throw undecodable('lz4', 'a block is larger than its frame allows');
    total += contentSize;
    if (total > maxBytes) throw tooLargeWhenDecompressed('lz4', maxBytes);
    position += size + header.blockChecksumBytes;
  }
  if (position + header.contentChecksumBytes !== frame.length)
    throw undecodable('lz4', 'the frame does not end at the end of the data');
  if (header.contentSize !== undefined && header.contentSize !== total) {
    throw undecodable('lz4', 'the declared content size is wrong');
  }
  return total;
}

function readHeader(frame: Buffer): Lz4FrameHeader {
  if (frame.length < 7 || frame.readUInt32LE(0) !== MAGIC) throw undecodable('lz4', 'the data is not an LZ4 frame');
  const flags = frame.readUInt8(4);
  const descriptor = frame.readUInt8(5);
  if (flags >>> 6 !== 1 || (flags & 0x02) !== 0) throw undecodable('lz4', 'the frame version is not supported');
  if ((flags & 0x01) !== 0) throw undecodable('lz4', 'the frame requires a dictionary');
  const blockMaxBytes = BLOCK_MAX_BYTES[(descriptor >>> 4) & 0x07];
  if (blockMaxBytes === undefined || (descriptor & 0x8f) !== 0)
    throw undecodable('lz4', 'the block size is not supported');
  const hasContentSize = (flags & 0x08) !== 0;
  const headerBytes = hasContentSize ? 15 : 7;
  if (frame.length < headerBytes) throw undecodable('lz4', 'the frame header is truncated');
  return {
    headerBytes,
    blockMaxBytes,
    blockChecksumBytes: (flags & 0x10) === 0 ? 0 : 4,
    contentChecksumBytes: (flags & 0x04) === 0 ? 0 : 4,
    contentSize: hasContentSize ? frame.readUInt32LE(6) + frame.readUInt32LE(10) * 2 ** 32 : undefined,
  };
}

/** Returns the decompressed size of the sequences between `start` and `end`. */
function blockContentSize(frame: Uint8Array, start: number, end: number): number {
  let position = start;
  let size = 0;
  while (position < end) {
    const token = frame[position++] as number;
    let literals = token >>> 4;
    if (literals === 15) {
      let more: number;
      do {
        if (position >= end) throw undecodable('lz4', 'a literal length is truncated');
        more = frame[position++] as number;
        literals += more;
      } while (more === 255);
    }
    position += literals;
    size += literals;
    // The last sequence has literals only.
    if (position === end) return size;
    position += 2;
    if (position > end) throw undecodable('lz4', 'a sequence is truncated');
    let match = (token & 0x0f) + 4;
    if (match === 19) {
      let more: number;
      do {
        if (position >= end) throw undecodable('lz4', 'a match length is truncated');
        more = frame[position++] as number;
        match += more;
      } while (more === 255);
    }
    size += match;
  }
  throw undecodable('lz4', 'a block does not end with literals');
}
