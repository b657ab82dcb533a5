/**
 * Computes an upper bound on the content size of a zstd frame without decompressing it.
 *
 * Declaring the content size is optional, and Java's streaming compressor omits it. Every block has a header, however:
 * raw and run-length blocks give their size, and a compressed block expands to at most the maximum block size. The
 * bound is therefore accurate to 128 KiB per compressed block. Format: RFC 8878, section 3.1.1.
 */
import { tooLargeWhenDecompressed, undecodable } from './limits.js';

const MAGIC = 0xfd2fb528;
const BLOCK_MAX_BYTES = 128 * 1024;
/** zstd's own default window limit (--long=27). */
const WINDOW_MAX_BYTES = 128 * 1024 * 1024;
const CONTENT_SIZE_BYTES: readonly number[] = [0, 2, 4, 8];

export interface ZstdFrame {
  /** An upper bound on the decompressed size. */
  readonly contentBound: number;
  /** The exact decompressed size, if the frame declares it. */
  readonly contentSize: number | undefined;
}

interface ZstdFrameHeader {
  readonly headerBytes: number;
  readonly checksumBytes: 0 | 4;
  readonly blockMaxBytes: number;
  readonly contentSize: number | undefined;
}

/** Throws unless the data is exactly one complete frame whose content could fit in `maxBytes`. */
export function walkZstdFrame(data: Uint8Array, maxBytes: number): ZstdFrame {
  const frame = Buffer.from(data.buffer, data.byteOffset, data.length);
  const header = readHeader(frame);
  const { contentSize } = header;
  if (contentSize !== undefined && contentSize > maxBytes) throw tooLargeWhenDecompressed('zstd', maxBytes);
  let position = header.headerBytes;
  let atLeast = 0;
  let upperBound = 0;
  let isLast = false;
  while (!isLast) {
    if (position + 3 > frame.length) throw undecodable('zstd', 'the frame has no last block');
    const word = frame.readUIntLE(position, 3);
    position += 3;
    isLast = (word & 1) === 1;
    const size = word >>> 3;
    if (size > header.blockMaxBytes) throw undecodable('zstd', 'a block is larger than its frame allows');
    switch ((word >>> 1) & 3) {
      case 0: // raw
        position += size;
        atLeast += size;
        upperBound += size;
        break;
      case 1: // one byte, repeated
        position += 1;
        atLeast += size;
        upperBound += size;
        break;
      case 2: // compressed
        position += size;
        upperBound += header.blockMaxBytes;
        break;
      default:
        throw undecodable('zstd', 'a block has the reserved type');
    }
    if (atLeast > maxBytes) throw tooLargeWhenDecompressed('zstd', maxBytes);
  }
  if (position + header.checksumBytes !== frame.length)
    throw undecodable('zstd', 'the frame does not end at the end of the data');
  if (contentSize !== undefined && contentSize > upperBound)
    throw undecodable('zstd', 'the frame declares more bytes than it holds');
  return { contentBound: Math.min(contentSize ?? upperBound, maxBytes), contentSize };
}

function readHeader(frame: Buffer): ZstdFrameHeader {
  if (frame.length < 6 || frame.readUInt32LE(0) !== MAGIC) throw undecodable('zstd', 'the data is not a zstd frame');
  const descriptor = frame.readUInt8(4);
  if ((descriptor & 0x08) !== 0) throw undecodable('zstd', 'the frame uses reserved bits');
  if ((descriptor & 0x03) !== 0) throw undecodable('zstd', 'the frame requires a dictionary');
  const isSingleSegment = (descriptor & 0x20) !== 0;
  const sizeFlag = descriptor >>> 6;
  const sizeBytes = sizeFlag === 0 && isSingleSegment ? 1 : (CONTENT_SIZE_BYTES[sizeFlag] ?? 0);
  const sizeAt = 5 + (isSingleSegment ? 0 : 1);
  const headerBytes = sizeAt + sizeBytes;
  if (frame.length < headerBytes) throw undecodable('zstd', 'the frame header is truncated');
  const contentSize = readContentSize(frame, sizeAt, sizeBytes);
  const windowBytes = isSingleSegment ? (contentSize ?? 0) : windowSize(frame.readUInt8(5));
  if (!isSingleSegment && windowBytes > WINDOW_MAX_BYTES)
    throw undecodable('zstd', 'the window is larger than 128 MiB');
  return {
    headerBytes,
    checksumBytes: (descriptor & 0x04) === 0 ? 0 : 4,
    blockMaxBytes: Math.min(windowBytes, BLOCK_MAX_BYTES),
    contentSize,
  };
}

function readContentSize(frame: Buffer, at: number, bytes: number): number | undefined {
  switch (bytes) {
    case 0:
      return undefined;
    case 1:
      return frame.readUInt8(at);
    case 2:
      return frame.readUInt16LE(at) + 256;
    case 4:
      return frame.readUInt32LE(at);
    default:
      return frame.readUInt32LE(at) + frame.readUInt32LE(at + 4) * 2 ** 32;
  }
}

function windowSize(descriptor: number): number {
  const base = 2 ** (10 + (descriptor >>> 3));
  return base + (base / 8) * (descriptor & 7);
}
