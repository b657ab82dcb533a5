/**
 * Splits a client's byte stream into messages, and reads their fields.
 *
 *   startup messages   length int32 (including itself) | body
 *   all others         type byte1 | length int32 (including itself) | body
 */
import { appendPiece } from '@barnabas/common/connection-memory';
import { PostgresError, SQLSTATE } from './errors.js';

export interface Message {
  /** A letter, or empty for startup messages. */
  readonly type: string;
  readonly body: Buffer;
}

const LENGTH_BYTES = 4;

export const malformed = (reason: string): PostgresError =>
  new PostgresError(SQLSTATE.protocolViolation, reason, { isFatal: true });

export class Frames {
  #pieces: Buffer[] = [];
  #size = 0;
  /** The declared size of the message that `take` has last seen; 0 if its header was incomplete. */
  expectedBytes = 0;

  /** The number of bytes received but not yet consumed. */
  get size(): number {
    return this.#size;
  }

  add(piece: Buffer): void {
    appendPiece(this.#pieces, piece);
    this.#size += piece.length;
  }

  /** Returns the next message once it is complete. Throws as soon as its declared length exceeds `maxBytes`. */
  take(isFirst: boolean, maxBytes: number): Message | undefined {
    const typeBytes = isFirst ? 0 : 1;
    const headerBytes = typeBytes + LENGTH_BYTES;
    this.expectedBytes = 0;
    if (this.#size < headerBytes) return undefined;
    const header = this.#takeBytes(headerBytes);
    const length = header.readInt32BE(typeBytes);
    if (length < LENGTH_BYTES) throw malformed(`invalid message length ${length}`);
    if (length > maxBytes) throw malformed(`a message of ${length} bytes exceeds the limit of ${maxBytes} bytes`);
    const end = typeBytes + length;
    this.expectedBytes = end;
    if (this.#size < end) return undefined;
    const whole = this.#takeBytes(end);
    // A short remainder must not keep a large message alive while the connection is idle.
    const rest = whole.subarray(end);
    this.#pieces[0] = rest.length < end ? Buffer.from(rest) : rest;
    this.#size -= end;
    return { type: whole.toString('latin1', 0, typeBytes), body: whole.subarray(headerBytes, end) };
  }

  /** Returns the first buffer, merging the buffers if it is shorter than `bytes`. */
  #takeBytes(bytes: number): Buffer {
    const [first = Buffer.alloc(0)] = this.#pieces;
    if (first.length >= bytes) return first;
    const buffer = Buffer.concat(this.#pieces);
    this.#pieces = [buffer];
    return buffer;
  }
}

/** Reads the fields of one message. Throws if the message is truncated. */
export class Fields {
  #at = 0;

  constructor(private readonly body: Buffer) {}

  get isAtEnd(): boolean {
    return this.#at >= this.body.length;
  }

  uint16(): number {
    return this.#take(2).readUInt16BE(0);
  }

  int32(): number {
    return this.#take(4).readInt32BE(0);
  }

  uint32(): number {
    return this.#take(4).readUInt32BE(0);
  }

  letter(): string {
    return this.#take(1).toString('latin1');
  }

  /** Reads a null-terminated string. */
  text(): string {
    const end = this.body.indexOf(0, this.#at);
    if (end === -1) throw malformed('a string in the message is not terminated');
    const text = this.body.toString('utf8', this.#at, end);
    this.#at = end + 1;
    return text;
  }

  /** Reads a length-prefixed value. Returns null for a length of -1. */
  value(): Buffer | null {
    const length = this.int32();
    return length === -1 ? null : this.#take(length);
  }

  rest(): Buffer {
    return this.#take(this.body.length - this.#at);
  }

  end(): void {
    if (!this.isAtEnd) throw malformed('the message has extra bytes after its last field');
  }

  list<T>(count: number, read: () => T): T[] {
    // Each item takes at least one byte, so an invalid count is rejected before any memory is allocated.
    if (count > this.body.length - this.#at) throw malformed(`the message is too short for ${count} items`);
    return Array.from({ length: count }, read);
  }

  #take(length: number): Buffer {
    const end = this.#at + length;
    if (length < 0 || end > this.body.length) throw malformed('the message ends in the middle of a field');
    const taken = this.body.subarray(this.#at, end);
    this.#at = end;
    return taken;
  }
}
