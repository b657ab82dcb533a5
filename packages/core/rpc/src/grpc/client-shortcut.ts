/**
 * Passes an established stream's messages straight to and from its HTTP/2 stream. grpc-js takes each one through five
 * layers for name resolution, retries and compression, which have nothing left to do once the headers have arrived.
 * Like grpc-internals.ts, this file depends on the exact version of grpc-js.
 *
 * Invariant: a message takes the shortcut only while those layers hold no earlier message, so the order is kept.
 */
import type { ClientHttp2Stream } from 'node:http2';
import type { Readable, Writable } from 'node:stream';
import { PREFIX_BYTES } from './request-reader.js';

interface SubchannelCall {
  readonly http2Stream: ClientHttp2Stream;
  readonly isPushPending: boolean;
  readonly statusOutput: boolean;
  readonly decoder: { readonly readState: number; write(chunk: Buffer): Buffer[] };
  /** A read is pending, so no message is queued here. */
  canPush: boolean;
  tryPush(frame: Buffer): void;
  startRead(): void;
}

interface Attempt {
  readonly nextMessageToSend: number;
  readonly call: { readonly child: SubchannelCall };
}

interface ResolvingCall {
  readonly readFilterPending: boolean;
  readonly child: { readonly underlyingCalls: readonly Attempt[]; getNextBufferIndex(): number };
}

/** A stream that can receive messages without its Node stream. */
export interface DirectReceiver {
  readonly acceptsDirectly: boolean;
  /** Returns false if reading must stop until the receiver calls `read`. */
  receiveDirectly(message: Buffer, read: () => void): boolean;
}

const BETWEEN_MESSAGES = 0;
/** A direct write counts as sent at once, so larger backlogs go through grpc-js, which applies backpressure. */
const MAX_UNSENT_BYTES = 256 * 1024;
/** Up to this size, copying a message behind its prefix costs less than a second write. */
const MAX_COPIED_BYTES = 32 * 1024;

export class ClientShortcut {
  readonly #resolving: ResolvingCall;
  readonly #attempt: Attempt;
  readonly #transport: SubchannelCall;

  /** Call it when the response headers have arrived. */
  constructor(
    private readonly call: Readable & Partial<Pick<Writable, 'writableLength'>>,
    receiver: DirectReceiver,
    maxMessageBytes: number,
  ) {
    const resolving = (call as unknown as { call: { call: ResolvingCall } }).call.call;
    this.#resolving = resolving;
    this.#attempt = resolving.child.underlyingCalls.at(-1) as Attempt;
    const transport = this.#attempt.call.child;
    this.#transport = transport;

    const { decoder, tryPush } = transport;
    const { write } = decoder;
    decoder.write = (chunk) =>
      decoder.readState === BETWEEN_MESSAGES && chunk.length <= maxMessageBytes && isOneMessage(chunk)
        ? [chunk]
        : write.call(decoder, chunk);
    const read = (): void => transport.startRead();
    transport.tryPush = (frame) => {
      const isNext = transport.canPush && !transport.isPushPending && !resolving.readFilterPending;
      if (!isNext || frame[0] !== 0 || !receiver.acceptsDirectly) tryPush.call(transport, frame);
      else if (!receiver.receiveDirectly(frame.subarray(PREFIX_BYTES), read) && !transport.statusOutput) {
        transport.canPush = false;
        transport.http2Stream.pause();
      }
    };
  }

  tryWrite(message: Buffer): boolean {
    const { http2Stream } = this.#transport;
    const isNext =
      this.call.writableLength === 0 && this.#attempt.nextMessageToSend === this.#resolving.child.getNextBufferIndex();
    if (!isNext || !http2Stream.writable || http2Stream.writableLength + message.length > MAX_UNSENT_BYTES)
      return false;
    const isCopied = message.length <= MAX_COPIED_BYTES;
    const frame = Buffer.allocUnsafe(PREFIX_BYTES + (isCopied ? message.length : 0));
    frame[0] = 0;
    frame.writeUInt32BE(message.length, 1);
    // A failed write destroys the stream, which ends the call.
    if (isCopied) {
      frame.set(message, PREFIX_BYTES);
      http2Stream.write(frame);
    } else {
      http2Stream.cork();
      http2Stream.write(frame);
      http2Stream.write(message);
      http2Stream.uncork();
    }
    return true;
  }
}

/** A chunk is a view of a read from the socket. A small part of a large read is left to be copied. */
function isOneMessage(chunk: Buffer): boolean {
  const { length } = chunk;
  return (
    length >= PREFIX_BYTES &&
    chunk.readUInt32BE(1) === length - PREFIX_BYTES &&
    chunk.buffer.byteLength <= length + Buffer.poolSize
  );
}
