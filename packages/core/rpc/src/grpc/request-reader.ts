/**
 * Reads the messages of one call from its HTTP/2 stream. It replaces the reader of grpc-js, which buffers and
 * decompresses every message before anything can deny it memory.
 *
 * Invariants:
 *   RQ1  a message is reserved whole, from the length in its prefix, before it is assembled or decompressed. Half-read
 *        messages therefore never wait for each other
 *   RQ2  the stream is paused only while its flow control window is charged, because the client may still fill it
 *   RQ3  after `stop` nothing is charged, and further data is discarded
 */
import type { MemoryAccount, MemoryWait } from '@barnabas/common';
import { status as Status } from '@grpc/grpc-js';
import { gunzip, inflate } from 'node:zlib';
import { encodedCost } from '../memory/request-cost.js';
import type { StreamWindow } from './stream-window.js';

/** A compression flag and a length. */
export const PREFIX_BYTES = 5;
/** Unread data up to this size is charged exactly. Beyond it, the stream is paused. */
const MAX_BACKLOG_BYTES = 64 * 1024;
const CHUNK_OVERHEAD_BYTES = 128;
/** The assumed compression ratio, and the factor by which the reservation grows if the message does not fit. */
const EXPANSION = 8;
const MIN_EXPANDED_BYTES = 4096;

export interface RequestSink {
  readonly account: MemoryAccount;
  /** The value of `grpc-encoding`. */
  readonly encoding: string;
  /** Charges `requests` if the call may have the bytes now. */
  tryReserve(bytes: number): boolean;
  /** The sink takes over the charge of `encodedCost(message.length)`. */
  onMessage(message: Buffer): void;
  onHalfClose(): void;
  /** Like `onInvalid`, it must stop the reader. */
  onRejected(): void;
  onInvalid(code: Status, details: string): void;
}

export class RequestReader {
  receivedBytes = 0;
  #state: 'prefix' | 'waiting' | 'body' | 'decompressing' | 'stopped' = 'prefix';
  #chunks: Buffer[] = [];
  /** The position in the first chunk. */
  #position = 0;
  #backlogBytes = 0;
  #backlogCharge = 0;
  #backlogWait: MemoryWait | undefined;
  #isCompressed = false;
  #size = 0;
  #body: Buffer | undefined;
  #filled = 0;
  #messageCharge = 0;
  #messageWait: MemoryWait | undefined;
  /** The part of the backlog that the message's wait has charged. */
  #coveredBytes = 0;
  /** The largest window so far. Data that was sent before the window narrowed may still be buffered. */
  #windowBytes = 0;
  #isWanted = false;
  #isPaused = false;
  #isPumping = false;
  #hasEnded = false;

  constructor(
    private readonly stream: { pause(): void; resume(): void },
    private readonly sink: RequestSink,
    private readonly window: Pick<StreamWindow, 'bytes' | 'pausedStreams' | 'onAdmitted'>,
    private readonly maxMessageBytes: number,
  ) {}

  /** The memory that is reserved for a message that the client has not finished sending. */
  get incompleteBytes(): number {
    return this.#state === 'body' ? this.#messageCharge : 0;
  }

  get needsData(): boolean {
    return this.#isWanted && (this.#state === 'prefix' || this.#state === 'body');
  }

  onData(chunk: Buffer): void {
    if (this.#state === 'stopped') return;
    this.receivedBytes += chunk.length;
    this.#backlogBytes += chunk.length;
    this.#chunks.push(chunk);
    this.#pump();
  }

  onEnd(): void {
    this.#hasEnded = true;
    this.#pump();
  }

  /** Requests one message, or the half-close. */
  read(): void {
    this.#isWanted = true;
    this.#pump();
  }

  stop(): void {
    if (this.#state === 'stopped') return;
    this.#state = 'stopped';
    this.#messageWait?.cancel();
    this.#chunks = [];
    this.#body = undefined;
    this.#releaseBacklog();
    this.#releaseMessage();
    this.#setPaused(false);
  }

  #pump(): void {
    if (this.#isPumping) return;
    this.#isPumping = true;
    this.#windowBytes = Math.max(this.#windowBytes, this.window.bytes);
    try {
      while (this.#step());
    } finally {
      this.#isPumping = false;
    }
    if (this.#state !== 'stopped') this.#chargeBacklog();
    if (this.#state === 'body') this.window.onAdmitted(this.receivedBytes + this.#size - this.#filled);
  }

  #step(): boolean {
    if (!this.#isWanted) return false;
    if (this.#state === 'prefix' && this.#backlogBytes >= PREFIX_BYTES) this.#readPrefix();
    else if (this.#state === 'body' && (this.#backlogBytes > 0 || this.#size === 0)) this.#readBody();
    else if (this.#hasEnded && (this.#state === 'prefix' || this.#state === 'body')) {
      this.stop();
      this.sink.onHalfClose();
    } else return false;
    return true;
  }

  #readPrefix(): void {
    this.#isCompressed = this.#readByte() === 1 && this.sink.encoding !== 'identity';
    let size = 0;
    for (let index = 1; index < PREFIX_BYTES; index++) size = size * 256 + this.#readByte();
    const { maxMessageBytes } = this;
    if (size > maxMessageBytes) {
      this.sink.onInvalid(
        Status.RESOURCE_EXHAUSTED,
        `Received message larger than max (${size} vs ${maxMessageBytes})`,
      );
      return;
    }
    this.#size = size;
    this.#filled = 0;
    const bytes = encodedCost(this.#isCompressed ? this.#expanded(size) : size);
    if (this.#tryReserve(bytes)) this.#state = 'body';
    else {
      this.#releaseBacklog();
      this.#coveredBytes = Math.min(size, this.#windowBytes);
      this.#wait(bytes, this.#coveredBytes, () => (this.#state = 'body'));
    }
  }

  /** Copies the chunks, because each is a view that keeps a whole read from the socket alive. */
  #readBody(): void {
    const body = (this.#body ??= Buffer.allocUnsafe(this.#size));
    for (let chunk = this.#chunks[0]; chunk !== undefined && this.#filled < body.length; chunk = this.#chunks[0]) {
      const copied = chunk.copy(body, this.#filled, this.#position);
      this.#filled += copied;
      this.#advance(chunk, copied);
    }
    if (this.#filled < body.length) return;
    this.#body = undefined;
    if (this.#isCompressed) this.#decompress(body, this.#expanded(body.length));
    else this.#deliver(body);
  }

  #decompress(compressed: Buffer, maxOutputLength: number): void {
    const { encoding } = this.sink;
    if (encoding !== 'gzip' && encoding !== 'deflate') {
      this.sink.onInvalid(Status.UNIMPLEMENTED, `Received message compressed with unsupported encoding "${encoding}"`);
      return;
    }
    this.#state = 'decompressing';
    (encoding === 'gzip' ? gunzip : inflate)(compressed, { maxOutputLength }, (error, message) => {
      if (this.#state === 'stopped') return;
      if (error === null) this.#deliver(message);
      else if ('code' in error && error.code === 'ERR_BUFFER_TOO_LARGE') this.#expand(compressed, maxOutputLength);
      else this.sink.onInvalid(Status.INTERNAL, 'Failed to decompress message');
      this.#pump();
    });
  }

  /** Exchanges the reservation for a larger one, and decompresses again. */
  #expand(compressed: Buffer, triedBytes: number): void {
    const size = this.#expanded(triedBytes);
    if (size === triedBytes) {
      this.sink.onInvalid(
        Status.RESOURCE_EXHAUSTED,
        `Received message that decompresses to a size larger than ${size}`,
      );
      return;
    }
    this.#releaseMessage();
    if (this.#tryReserve(encodedCost(size))) this.#decompress(compressed, size);
    else this.#wait(encodedCost(size), compressed.length, () => this.#decompress(compressed, size));
  }

  #expanded(bytes: number): number {
    return Math.min(this.maxMessageBytes, Math.max(MIN_EXPANDED_BYTES, bytes * EXPANSION));
  }

  #deliver(message: Buffer): void {
    this.#messageCharge -= encodedCost(message.length);
    this.#releaseMessage();
    this.#state = 'prefix';
    this.#isWanted = false;
    this.sink.onMessage(message);
  }

  #readByte(): number {
    const chunk = this.#chunks[0] as Buffer;
    const byte = chunk[this.#position] as number;
    this.#advance(chunk, 1);
    return byte;
  }

  #advance(chunk: Buffer, bytes: number): void {
    this.#backlogBytes -= bytes;
    this.#position += bytes;
    if (this.#position < chunk.length) return;
    this.#chunks.shift();
    this.#position = 0;
  }

  // --- memory ---

  #tryReserve(bytes: number): boolean {
    if (!this.sink.tryReserve(bytes)) return false;
    this.#messageCharge = bytes;
    return true;
  }

  #wait(bytes: number, bufferedBytes: number, onGranted: () => void): void {
    this.#state = 'waiting';
    const onDone = (isGranted: boolean): void => {
      this.#coveredBytes = 0;
      if (!isGranted) return this.sink.onRejected();
      this.#messageCharge = bytes;
      onGranted();
      this.#pump();
    };
    this.#messageWait = this.sink.account.wait('requests', bytes, onDone, { bufferedBytes });
    if (this.#messageWait === undefined) this.sink.onRejected();
  }

  #releaseMessage(): void {
    if (this.#messageCharge > 0) this.sink.account.release('requests', this.#messageCharge);
    this.#messageCharge = 0;
  }

  /** Charges the data that has arrived but cannot be read yet, and pauses the stream if there is much of it (RQ2). */
  #chargeBacklog(): void {
    const streamWindowBytes = this.#windowBytes;
    const backlogBytes = this.#backlogBytes + this.#chunks.length * CHUNK_OVERHEAD_BYTES;
    const isCovered = this.#coveredBytes === streamWindowBytes;
    const exactBytes = Math.max(0, backlogBytes - this.#coveredBytes);
    // Node's buffer may still be full after a pause, until the stream has flowed with nothing left over.
    const isLong = exactBytes > MAX_BACKLOG_BYTES || (this.#isPaused && this.#state === 'prefix' && !this.#isWanted);
    this.#setPaused(isCovered || isLong);
    const bytes = isLong && !isCovered ? streamWindowBytes + MAX_BACKLOG_BYTES : exactBytes;
    if (bytes === this.#backlogCharge && this.#backlogWait === undefined) return;
    this.#releaseBacklog();
    if (bytes === 0 || this.sink.tryReserve(bytes)) {
      this.#backlogCharge = bytes;
      return;
    }
    const onGranted = (): void => void (this.#backlogCharge = bytes);
    this.#backlogWait = this.sink.account.wait('requests', bytes, onGranted, {
      bufferedBytes: bytes,
      timeoutMs: Infinity,
    });
    if (this.#backlogWait === undefined) this.sink.onRejected();
  }

  #releaseBacklog(): void {
    this.#backlogWait?.cancel();
    this.#backlogWait = undefined;
    if (this.#backlogCharge > 0) this.sink.account.release('requests', this.#backlogCharge);
    this.#backlogCharge = 0;
  }

  #setPaused(isPaused: boolean): void {
    if (isPaused === this.#isPaused) return;
    this.#isPaused = isPaused;
    this.window.pausedStreams += isPaused ? 1 : -1;
    if (isPaused) this.stream.pause();
    else this.stream.resume();
  }
}
