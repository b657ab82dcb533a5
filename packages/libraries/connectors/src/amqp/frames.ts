/**
 * Extracts two things that amqplib's API does not expose: the negotiated maximum frame size and the raw message
 * headers. Both come from internals of its connection object, which are checked for instead of assumed.
 */
import type { ChannelModel } from 'amqplib';
import { readTable } from './field-tables.js';

interface Frame {
  readonly id?: number;
  readonly fields?: { headers?: unknown };
}

interface Internals {
  frameMax?: number;
  /** Bytes received but not yet parsed. */
  rest?: Buffer;
  recvFrame?: (this: Internals) => Frame | false;
}

const internalsOf = (connection: ChannelModel): Internals => (connection.connection ?? {}) as Internals;

/** A frame has its type, channel and length before the payload, and an end marker after it. */
const [BEFORE, AROUND] = [7, 8];
const HEADER_FRAME = 2;
const BASIC = 60;
/** The property flags follow the class, weight and body size. */
const FLAGS_AT = 12;
const FLAG = { contentType: 0x8000, contentEncoding: 0x4000, headers: 0x2000 };

/** The maximum size of a message's properties and headers, which must fit in one frame. */
export function maxHeaderBytes(connection: ChannelModel): number {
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
    // If the frame is incomplete, the library waits for more bytes and calls this again with the whole frame.
    const isComplete =
      bytes.length >= BEFORE && bytes[0] === HEADER_FRAME && bytes.length >= AROUND + bytes.readUInt32BE(3);
    if (isComplete) frame.fields.headers = headersIn(bytes.subarray(BEFORE, BEFORE + bytes.readUInt32BE(3)));
    return frame;
  };
}

export function headersIn(payload: Buffer): unknown {
  const flags = payload.readUInt16BE(FLAGS_AT);
  let position = FLAGS_AT + 2;
  for (const before of [FLAG.contentType, FLAG.contentEncoding]) {
    if ((flags & before) !== 0) position += 1 + payload.readUInt8(position);
  }
  if ((flags & FLAG.headers) === 0) return undefined;
  return readTable(payload.subarray(position + 4, position + 4 + payload.readUInt32BE(position)));
}
