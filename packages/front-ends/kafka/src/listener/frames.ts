/** Reads and writes length-prefixed requests and responses on a socket. */
import type { Socket } from 'node:net';
import { appendPiece } from '@barnabas/common/connection-memory';

const LENGTH_BYTES = 4;

/** Splits incoming bytes into requests. Each request has its own buffer, or is a view into one socket read. */
export class Frames {
  readonly #pieces: Buffer[] = [];
  #size = 0;
  /** The next request, once it is complete. */
  #next: Buffer | undefined;

  add(piece: Buffer): void {
    appendPiece(this.#pieces, piece);
    this.#size += piece.length;
  }

  /** The buffered bytes, without the request that `peek` has returned. */
  get size(): number {
    return this.#size;
  }

  /** The length of the next request; undefined until its prefix has arrived. */
  get nextLength(): number | undefined {
    if (this.#next !== undefined) return this.#next.length;
    if (this.#size < LENGTH_BYTES) return undefined;
    const [first] = this.#pieces;
    const begin = first !== undefined && first.length >= LENGTH_BYTES ? first : Buffer.concat(this.#pieces);
    return begin.readInt32BE(0);
  }

  /** The next request without its length prefix; undefined until it is complete. */
  peek(): Buffer | undefined {
    if (this.#next !== undefined) return this.#next;
    const length = this.nextLength;
    if (length === undefined || this.#size < LENGTH_BYTES + length) return undefined;
    this.#take(LENGTH_BYTES);
    this.#next = this.#take(length);
    return this.#next;
  }

  /** Removes the request that `peek` returned. */
  drop(): void {
    this.#next = undefined;
  }

  /** Removes and returns this many bytes, which must already be buffered. */
  #take(bytes: number): Buffer {
    this.#size -= bytes;
    const [first] = this.#pieces;
    if (first !== undefined && first.length >= bytes) {
      this.#cut(first, bytes);
      return first.subarray(0, bytes);
    }
    const buffer = Buffer.allocUnsafeSlow(bytes);
    for (let position = 0; position < bytes; ) {
      const piece = this.#pieces[0] ?? buffer;
      const part = piece.subarray(0, bytes - position);
      buffer.set(part, position);
      position += part.length;
      this.#cut(piece, part.length);
    }
    return buffer;
  }

  #cut(first: Buffer, bytes: number): void {
    if (bytes === first.length) this.#pieces.shift();
    else this.#pieces[0] = first.subarray(bytes);
  }
}

/**
 * Writes a length-prefixed response without concatenating its pieces. Responses in the same event loop turn share one
 * system call. `onWrite` is called when the socket's buffer may have grown or shrunk.
 */
export function writeFrame(socket: Socket, pieces: readonly Buffer[], onWrite?: () => void): void {
  const length = Buffer.allocUnsafe(LENGTH_BYTES);
  length.writeInt32BE(pieces.reduce((sum, piece) => sum + piece.length, 0));
  if (socket.writableCorked === 0) {
    socket.cork();
    process.nextTick(() => {
      socket.uncork();
      onWrite?.();
    });
  }
  socket.write(length, onWrite);
  for (const piece of pieces) socket.write(piece);
}
