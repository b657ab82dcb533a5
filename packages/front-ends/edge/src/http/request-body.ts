/** Reads and decompresses HTTP request bodies. Each step reserves its memory first. */
import type { IncomingMessage } from 'node:http';
import { finished } from 'node:stream/promises';
import { promisify } from 'node:util';
import { gunzip, inflate } from 'node:zlib';
import { bodyMemoryOf } from '@barnabas/common/node';
import { BarnabasError } from '@barnabas/protocol';
import type { ErrorName } from '@barnabas/protocol';
import { memoryExhausted } from '@barnabas/rpc';

const DECODERS = new Map([
  ['gzip', promisify(gunzip)],
  ['x-gzip', promisify(gunzip)],
  ['deflate', promisify(inflate)],
]);

/** A body is also held as text, as parsed values, as records, as a batch and as a request to a broker. */
const COPIES = 6;
/** The buffer for a body of unknown size grows by this factor. */
const GROWTH = 4;
const FIRST_BUFFER_BYTES = 16 * 1024;

/**
 * Decodes the body's content-encoding. Throws `rejection` if it exceeds the size limit, before or after decoding, and
 * THROTTLING_QUOTA_EXCEEDED if the node has no memory for it.
 */
export async function readBody(
  request: IncomingMessage,
  maxBytes: number,
  rejection: ErrorName = 'INVALID_REQUEST',
): Promise<Buffer> {
  const body = await receive(request, maxBytes, rejection);
  if (body === undefined) {
    // Most clients read no response until they have sent the whole request.
    await finished(request.resume());
    throw memoryExhausted();
  }
  const decoded = await decompress(request, body, maxBytes, rejection);
  await reserveForBody(request, decoded, 0);
  return decoded;
}

/** Reserves `objectBytes` for the objects that the body is about to be decoded into. Throws as `readBody` does. */
export async function reserveForBody(request: IncomingMessage, body: Buffer, objectBytes: number): Promise<void> {
  if (!(await bodyMemoryOf(request).received(COPIES * body.length + objectBytes, body.length))) throw memoryExhausted();
}

/** Returns undefined if the memory budget rejects the body. */
async function receive(request: IncomingMessage, maxBytes: number, rejection: ErrorName): Promise<Buffer | undefined> {
  const memory = bodyMemoryOf(request);
  const declaredBytes = Number(request.headers['content-length'] ?? 0);
  let body = Buffer.alloc(0);
  let size = 0;
  for await (const chunk of request.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>) {
    const start = size;
    size += chunk.length;
    if (size > maxBytes) throw new BarnabasError(rejection, `The request exceeds the limit of ${maxBytes} bytes`);
    if (declaredBytes > maxBytes) continue;
    if (size > body.length) {
      const expectedBytes = declaredBytes || Math.min(maxBytes, GROWTH * size);
      if (!(await memory.receiving(COPIES * expectedBytes, size))) return undefined;
      const grown = Buffer.allocUnsafe(Math.min(expectedBytes, 2 * Math.max(size, memory.bytes)));
      body.copy(grown, 0, 0, start);
      body = grown;
    }
    chunk.copy(body, start);
  }
  return body.subarray(0, size);
}

async function decompress(
  request: IncomingMessage,
  body: Buffer,
  maxBytes: number,
  rejection: ErrorName,
): Promise<Buffer> {
  const encoding = request.headers['content-encoding']?.trim().toLowerCase() ?? '';
  // Some clients put the character set into this header, which means that the body is not compressed.
  if (/^(?:|identity|none|utf-?8)$/.test(encoding)) return body;
  const decode = DECODERS.get(encoding);
  if (decode === undefined) {
    throw new BarnabasError(
      'INVALID_REQUEST',
      `The content-encoding ${JSON.stringify(encoding.slice(0, 100))} is not supported. Use gzip or deflate, or send the body uncompressed.`,
    );
  }
  for (let bytes = Math.max(FIRST_BUFFER_BYTES, GROWTH * GROWTH * body.length); ; bytes *= GROWTH) {
    const maxOutputLength = Math.min(bytes, maxBytes);
    await reserveForBody(request, body, COPIES * maxOutputLength);
    try {
      return await decode(body, { maxOutputLength });
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ERR_BUFFER_TOO_LARGE') {
        throw new BarnabasError(
          'INVALID_REQUEST',
          `The content-encoding is ${encoding}, but the body is not valid ${encoding} data`,
        );
      }
    }
    if (bytes >= maxBytes)
      throw new BarnabasError(rejection, `The decompressed request exceeds the limit of ${maxBytes} bytes`);
  }
}
