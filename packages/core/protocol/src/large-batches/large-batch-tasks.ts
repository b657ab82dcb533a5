/** The worker thread's part of index.ts. */
import { BarnabasError, compress, decompress, errorToProto, filterBatches } from '../index.js';
import type { CompressionType, v1 } from '../index.js';

export interface Decompression {
  readonly type: CompressionType;
  readonly data: Uint8Array;
  readonly maxBytes: number;
}

export function decompressBatch({ type, data, maxBytes }: Decompression): Uint8Array | { error: v1.Error } {
  try {
    const content = decompress(type, Buffer.from(data), maxBytes);
    // The buffers of native addons cannot be transferred.
    return type === 'snappy' || type === 'lz4' ? new Uint8Array(content) : content;
  } catch (error) {
    if (error instanceof BarnabasError) return { error: errorToProto(error) };
    throw error;
  }
}

export function filterBatch(input: { batch: Uint8Array; filter: v1.RecordFilter }): ReturnType<typeof filterBatches> {
  // Buffers arrive as plain byte arrays.
  const revive = ({ key, value }: v1.Header): v1.Header => ({ key, value: value && Buffer.from(value) });
  const { headers, headerPrefix } = input.filter;
  const filter = { ...input.filter, headers: headers.map(revive), headerPrefix: headerPrefix && revive(headerPrefix) };
  return filterBatches(Buffer.from(input.batch), filter, false);
}

export function compressRecords({ type, data }: { type: CompressionType; data: Uint8Array }): Uint8Array {
  return new Uint8Array(compress(type, Buffer.from(data.buffer, data.byteOffset, data.length)));
}
