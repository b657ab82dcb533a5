/** Reads HTTP request bodies and writes JSON responses, for all of the gateway's HTTP endpoints except metrics. */
import type { IncomingMessage, ServerResponse } from 'node:http';
import { promisify } from 'node:util';
import { gunzip, inflate } from 'node:zlib';
import { decodeText } from '@barnabas/common/text';
import { BarnabasError, checkJsonLimits } from '@barnabas/protocol';
import type { ErrorName } from '@barnabas/protocol';
import { CONSOLE_HEADER } from './guards.js';

const JSON_TYPE = 'application/json; charset=utf-8';

const DECODERS = new Map([
  ['gzip', promisify(gunzip)],
  ['x-gzip', promisify(gunzip)],
  ['deflate', promisify(inflate)],
]);

/** Decodes the body's content-encoding. Throws `rejection` if it exceeds the size limit, before or after decoding. */
export async function readBody(
  request: IncomingMessage,
  maxBytes: number,
  rejection: ErrorName = 'INVALID_REQUEST',
): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let size = 0;
  for await (const chunk of request as AsyncIterable<Buffer>) {
    size += chunk.length;
    if (size > maxBytes) throw new BarnabasError(rejection, `The request exceeds the limit of ${maxBytes} bytes`);
    chunks.push(chunk);
  }
  const body = Buffer.concat(chunks);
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
  try {
    return await decode(body, { maxOutputLength: maxBytes });
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ERR_BUFFER_TOO_LARGE')
      throw new BarnabasError(rejection, `The decompressed request exceeds the limit of ${maxBytes} bytes`);
    throw new BarnabasError(
      'INVALID_REQUEST',
      `The content-encoding is ${encoding}, but the body is not valid ${encoding} data`,
    );
  }
}

/** Decodes the body in the encoding that it declares, because clients send files unmodified. */
export function textOf(body: Buffer): string {
  try {
    return decodeText(body);
  } catch (error) {
    throw new BarnabasError(
      'INVALID_REQUEST',
      `The request body is not valid text: ${error instanceof Error ? error.message : String(error)}`,
    );
  }
}

export function jsonOf(body: Buffer): unknown {
  const text = textOf(body);
  checkJsonLimits(text);
  try {
    return JSON.parse(text);
  } catch {
    throw new BarnabasError('INVALID_REQUEST', 'The request body is not valid JSON');
  }
}

export function fail(response: ServerResponse, error: BarnabasError): void {
  const status = setErrorHeaders(response, error);
  if (status !== undefined) sendJson(response, status, { error: error.errorName, message: error.message });
}

/**
 * Sets the headers of an error response and returns its status. If the response has already started, aborts it and
 * returns undefined.
 */
export function setErrorHeaders(response: ServerResponse, error: BarnabasError): number | undefined {
  if (response.headersSent) {
    response.destroy();
    return undefined;
  }
  const status = statusOf(error);
  if (status === 401) {
    // The console has its own sign-in form. For Basic, browsers would open their own dialog and cache the password
    // until they exit.
    const isPage = response.req.headers[CONSOLE_HEADER] !== undefined;
    response.setHeader('www-authenticate', `${isPage ? 'Bearer' : 'Basic'} realm="Barnabas"`);
  }
  // The unread rest of the body would be parsed as the next request.
  if (!response.req.complete) response.setHeader('connection', 'close');
  return status;
}

export function statusOf({ status }: BarnabasError): number {
  switch (status) {
    case 'UNAUTHENTICATED':
      return 401;
    case 'PERMISSION_DENIED':
      return 403;
    case 'NOT_FOUND':
      return 404;
    case 'ALREADY_EXISTS':
      return 409;
    case 'INVALID_ARGUMENT':
    case 'OUT_OF_RANGE':
    case 'FAILED_PRECONDITION':
      return 400;
    case 'RESOURCE_EXHAUSTED':
      return 429;
    case 'INTERNAL':
      return 500;
    default:
      return 503;
  }
}

export function sendJson(response: ServerResponse, status: number, body: unknown): void {
  send(response, status, JSON_TYPE, Buffer.from(JSON.stringify(body)));
}

export function send(response: ServerResponse, status: number, type: string, body: Buffer): void {
  response.writeHead(status, { 'content-type': type, 'content-length': body.length });
  response.end(response.req.method === 'HEAD' ? undefined : body);
}
