/**
 * Extracts two things that amqplib's API does not expose: the negotiated maximum frame size and the raw message
 * headers. Both come from internals of its connection object, which are checked for instead of assumed.
 */
import type { ChannelModel } from 'amqplib';
import { readTable } from './tables.js';

interface Frame {
  readonly id?: number;
  readonly fields?: { headers?: unknown };
}

interface Internals {
  frameMax?: number;
  /** Bytes that have come and are not read yet. */
  rest?: Buffer;
  recvFrame?: (this: Internals) => Frame | false;
}

const internalsOf = (connection: ChannelModel): Internals => (connection.connection ?? {}) as Internals;

/** Type, channel and length before a frame's payload, and a mark behind it. */
const [BEFORE, AROUND] = [7, 8];
const HEADER_FRAME = 2;
const BASIC = 60;
/** Class, weight, size of the body, and flags of the properties. */
const FLAGS_AT = 12;
const FLAG = { contentType: 0x8000, contentEncoding: 0x4000, headers: 0x2000 };

/** The most bytes of a message's properties and headers, which must be in one frame. */
export function mostHeaderBytes(connection: ChannelModel): number {
  return (internalsOf(connection).frameMax ?? Number.POSITIVE_INFINITY) - AROUND - FLAGS_AT - 2;
}

export function keepHeaders(connection: ChannelModel): void {
  const internals = internalsOf(connection);
  const receive = internals.recvFrame;
  if (receive === undefined) return;
  internals.recvFrame = function () {
    const bytes = this.rest;
    const frame = receive.call(this);
    if (frame === false || frame.id !== BASIC || frame.fields?.headers === undefined || bytes === undefined)
      return frame;
    // When bytes are missing the library waits for them and calls this again: the inner call has the whole frame.
    const isWhole =
      bytes.length >= BEFORE && bytes[0] === HEADER_FRAME && bytes.length >= AROUND + bytes.readUInt32BE(3);
    if (isWhole) frame.fields.headers = headersIn(bytes.subarray(BEFORE, BEFORE + bytes.readUInt32BE(3)));
    return frame;
  };
}

export function headersIn(payload: Buffer): unknown {
  const flags = payload.readUInt16BE(FLAGS_AT);
  let at = FLAGS_AT + 2;
  for (const before of [FLAG.contentType, FLAG.contentEncoding]) {
    if ((flags & before) !== 0) at += 1 + payload.readUInt8(at);
  }
  if ((flags & FLAG.headers) === 0) return undefined;
  return readTable(payload.subarray(at + 4, at + 4 + payload.readUInt32BE(at)));
}
