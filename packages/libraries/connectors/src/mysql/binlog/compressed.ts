/** Decompresses binary log data: whole transactions (MySQL), and events and columns (MariaDB). */
import zlib from 'node:zlib';
import { decompress } from '@barnabas/protocol';
import { BinlogError, Bytes } from './bytes.js';

/** Servers limit an event or a value to 1 GB. */
const MAX_BYTES = 2 ** 30;

function inflateData(data: Buffer, isRaw: boolean): Buffer {
  const options = { maxOutputLength: MAX_BYTES };
  try {
    return isRaw ? zlib.inflateRawSync(data, options) : zlib.inflateSync(data, options);
  } catch (error) {
    throw new BinlogError(`Cannot decompress binary log data: ${(error as Error).message}`);
  }
}

/** Decompresses a MariaDB event: a byte with the size of the length field, the big-endian length, and the zlib data. */
export function eventContent(data: Buffer): Buffer {
  const bytes = new Bytes(data);
  const head = bytes.uint(1);
  if ((head & 0xe0) !== 0x80) throw new BinlogError(`A binary log event has unknown compression header ${head}`);
  bytes.take(head & 7);
  return inflateData(bytes.rest(), false);
}

/**
 * Decompresses a MariaDB column. The format is that of an event, but a short value is stored uncompressed after a zero
 * byte.
 */
export function columnContent(data: Buffer): Buffer {
  if (data.length === 0) return data;
  const bytes = new Bytes(data);
  const head = bytes.uint(1);
  if (head === 0) return bytes.rest();
  if (head >> 4 !== 8) throw new BinlogError(`A column value has unknown compression header ${head}`);
  bytes.take(head & 7);
  return inflateData(bytes.rest(), (head & 8) !== 0);
}

const PAYLOAD = { end: 0, compression: 2 } as const;
const COMPRESSION = { zstd: 0, none: 255 } as const;

/** Unpacks MySQL's Transaction_payload_event: type-length-value fields, followed by the events. */
export function payloadEvents(data: Buffer): Buffer[] {
  const bytes = new Bytes(data);
  let compression: number = COMPRESSION.none;
  for (let field = bytes.length(); field !== PAYLOAD.end; field = bytes.length()) {
    const content = new Bytes(bytes.take(bytes.length()));
    if (field === PAYLOAD.compression) compression = content.length();
  }
  if (compression !== COMPRESSION.zstd && compression !== COMPRESSION.none) {
    throw new BinlogError(`A transaction has unknown compression type ${compression}`);
  }
  const events = new Bytes(compression === COMPRESSION.none ? bytes.rest() : decompressBlock(bytes.rest()));
  const results: Buffer[] = [];
  while (events.left > 0) results.push(events.event());
  return results;
}

function decompressBlock(data: Buffer): Buffer {
  try {
    return decompress('zstd', data, MAX_BYTES);
  } catch (error) {
    throw new BinlogError(`Cannot decompress a transaction: ${(error as Error).message}`);
  }
}
