/**
 * The LZ4 frame codec, as used in Kafka's magic 2 batches. It writes independent blocks without a content checksum, and
 * reads any valid single frame.
 */
import { asBuffer } from '@barnabas/common';
import type * as Lz4 from 'lz4-napi';
import { undecodable } from './limits.js';
import { lz4ContentSize } from './lz4-frame.js';
import { onDemand } from './lazy-load.js';

const lz4 = onDemand('lz4-napi', () => require('lz4-napi') as typeof Lz4);

export function lz4Compress(data: Uint8Array): Buffer {
  return lz4().compressFrameSync(asBuffer(data));
}

export function lz4Decompress(data: Uint8Array, maxBytes: number): Buffer {
  const size = lz4ContentSize(data, maxBytes);
  const { decompressFrameSync } = lz4();
  let content: Buffer;
  try {
    content = decompressFrameSync(asBuffer(data));
  } catch (error) {
    throw undecodable('lz4', error);
  }
  if (content.length !== size) throw undecodable('lz4', 'the content length does not match its blocks');
  return content;
}
