/**
 * Encodes and decodes messages at the process boundary. grpc-js only sees Buffers, so that a malformed message causes a
 * typed error instead of an internal one.
 */
import { KEEP_TURN, messageOf, present, runSliced } from '@barnabas/common';
import type { Steps, Timers } from '@barnabas/common';
import { BarnabasError, listTooLarge } from '@barnabas/protocol';
import { tooLarge } from './call-errors.js';
import { MessageWriter } from './message-writer.js';
import { checkRequestCounts, countInSteps, needsScan } from './request-counts.js';
import { requestLayoutOf } from './request-layouts.js';
import { decodeInSteps } from './sliced-decoder.js';
import type { MessageType } from './types.js';

/** The identity function that grpc-js gets as its encoder and decoder. */
export const asBytes = (bytes: Buffer): Buffer => bytes;

/** The type of messages that pass through undecoded. */
export const RawMessage: MessageType<Uint8Array> = {
  encode: (bytes) => ({ finish: () => bytes }),
  decode: (bytes) => bytes,
};

/** Null until the message is first sent. */
const sharedEncodings = new WeakMap<object, Uint8Array | null>();

/**
 * Marks a message that many streams send, so that they share its bytes. It must not be modified afterwards. `bytes` is
 * its encoding, if the caller has that already.
 */
export function encodeOnce<T extends object>(message: T, bytes?: Uint8Array): T {
  sharedEncodings.set(message, bytes ?? null);
  return message;
}

/** Encodes a message to send. Throws MESSAGE_TOO_LARGE. */
export function encodeMessage<T>(type: MessageType<T>, message: T, maxBytes: number): Buffer {
  const shared = sharedEncodings.get(message as object);
  const bytes = shared ?? encode(type, message);
  if (shared === null) sharedEncodings.set(message as object, bytes);
  if (bytes.byteLength > maxBytes) throw tooLarge(bytes.byteLength, maxBytes);
  return Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

/** A list of more items is encoded in steps. An item can be large, such as a topic with its partitions. */
const LONG_LIST = { items: 500, itemsPerStep: 100 };

/** Like `encodeMessage`, but may return a promise for a message with a long list. */
export function encodeMessageSliced<T>(
  timers: Pick<Timers, 'slicer'>,
  type: MessageType<T>,
  message: T,
  maxBytes: number,
): Buffer | Promise<Buffer> {
  for (const name in message) {
    const items = message[name];
    if (Array.isArray(items) && items.length > LONG_LIST.items)
      return runSliced(timers, encodeInSteps(type, message, name, [...items], maxBytes));
  }
  return encodeMessage(type, message, maxBytes);
}

/** In Protobuf, concatenating messages concatenates their lists. */
function* encodeInSteps<T>(
  type: MessageType<T>,
  message: T,
  name: string,
  items: unknown[],
  maxBytes: number,
): Steps<Buffer> {
  const rest = encode(type, { ...message, [name]: [] });
  const empty = type.decode(new Uint8Array());
  const pieces = [rest];
  let bytes = rest.length;
  for (let start = 0; start < items.length; start += LONG_LIST.itemsPerStep) {
    yield KEEP_TURN;
    const piece = encode(type, { ...empty, [name]: items.slice(start, start + LONG_LIST.itemsPerStep) });
    bytes += piece.length;
    if (bytes <= maxBytes) pieces.push(piece);
  }
  if (bytes <= maxBytes) return Buffer.concat(pieces);
  throw 'nextPageToken' in (message as object) ? listTooLarge(maxBytes) : tooLarge(bytes, maxBytes);
}

/** Undefined while it is in use. */
let idleWriter: MessageWriter | undefined;

function encode<T>(type: MessageType<T>, message: T): Uint8Array {
  const writer = idleWriter ?? new MessageWriter();
  idleWriter = undefined;
  // Generated encoders take a writer as their second argument. Others ignore it.
  const generated: { encode(message: T, writer: MessageWriter): { finish(): Uint8Array } } = type;
  try {
    return generated.encode(message, writer).finish();
  } catch {
    // The default writer converts more types, such as a Long or a base64 string, and reports invalid values.
    return type.encode(message).finish();
  } finally {
    writer.reset();
    idleWriter = writer;
  }
}

/** Decodes a caller's message. Throws INVALID_REQUEST for malformed bytes, integers beyond 2^53 and too many items. */
export function decodeRequest<T>(
  type: Pick<MessageType<T>, 'decode'>,
  bytes: Uint8Array,
  method: string,
  maxElements?: number,
): T {
  try {
    checkRequestCounts(method, bytes, maxElements);
    return type.decode(bytes);
  } catch (error) {
    throw undecodableRequest(error, bytes, method);
  }
}

/** This many items take about 20 ms to decode. */
const MAX_ITEMS_AT_ONCE = 50_000;

/** Like `decodeRequest`, but may return a promise for a request with very many items. */
export function decodeRequestSliced<T>(
  timers: Pick<Timers, 'slicer'>,
  type: MessageType<T>,
  bytes: Uint8Array,
  method: string,
  maxElements?: number,
): T | Promise<T> {
  if (!needsScan(bytes)) return decodeRequest(type, bytes, method);
  return runSliced(timers, decodeLargeRequest(type, bytes, method, maxElements));
}

function* decodeLargeRequest<T>(
  type: MessageType<T>,
  bytes: Uint8Array,
  method: string,
  maxElements?: number,
): Steps<T> {
  try {
    if ((yield* countInSteps(method, bytes, maxElements)) <= MAX_ITEMS_AT_ONCE) return type.decode(bytes);
    yield;
    return (yield* decodeInSteps(
      type,
      present(requestLayoutOf(method), 'the layout of a counted request'),
      bytes,
    )) as T;
  } catch (error) {
    throw undecodableRequest(error, bytes, method);
  }
}

function undecodableRequest(error: unknown, { byteLength: bytes }: Uint8Array, method: string): BarnabasError {
  const text = messageOf(error);
  return new BarnabasError('INVALID_REQUEST', `Cannot decode the request of ${method}: ${text}`, { method, bytes });
}

/** Decodes a server's message. A malformed one is reported as a server error. */
export function decodeResponse<T>(type: MessageType<T>, bytes: Uint8Array, method: string): T {
  try {
    return type.decode(bytes);
  } catch (error) {
    const text = messageOf(error);
    throw new BarnabasError('UNKNOWN_SERVER_ERROR', `Cannot decode the response of ${method}: ${text}`, {
      method,
      bytes: bytes.byteLength,
    });
  }
}
