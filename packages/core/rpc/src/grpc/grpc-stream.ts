/**
 * The code shared by both ends of a grpc-js stream: counting bytes until the operating system has them, pausing that
 * really stops reading, and heartbeats (heartbeats.ts).
 *
 * Invariants:
 *   GS1  bufferedBytes is the total size of the messages whose write has not completed; a client's channel holds up to
 *        1 MiB more per stream (channel.ts)
 *   GS2  at most `maxBufferedBytes` are buffered, except for a single larger message
 *   GS3  while paused, at most one more message is taken from the transport
 *   GS4  messages are delivered for a few milliseconds per event loop turn; then other streams run, and pending writes
 *        leave the process
 */
import { systemTimers } from '@barnabas/common/system';
import type { BarnabasError } from '@barnabas/protocol';
import type { Duplex, Readable, Writable } from 'node:stream';
import { heartbeatTimeout, sendBufferOverflow } from '../call-errors.js';
import type { Limits } from '../limits.js';
import { StreamEnd } from '../stream-base.js';
import type { Classify } from '../stream-base.js';
import type { DirectReceiver } from './client-shortcut.js';
import { HeartbeatTimer, isHeartbeat } from './heartbeats.js';
import type { HeartbeatSource } from './heartbeats.js';

/** The Node streams of a grpc-js call. In a server stream, the client cannot write and the server cannot read. */
export interface GrpcStreamParts {
  readonly readable: Readable | Duplex | undefined;
  readonly writable: Writable | Duplex | undefined;
  encode(message: unknown): Buffer;
  /** May return a promise. Later messages and the half-close wait for it. */
  decode(bytes: Buffer): unknown;
  /** Incoming messages may be heartbeats, which are discarded. */
  readonly hasHeartbeats: boolean;
}

/** Long enough that yielding costs almost nothing, and short compared with a client's latency. */
const TIME_SLICE_MS = 5;
/** A compression flag and a length. */
const MESSAGE_PREFIX_BYTES = 5;

/**
 * Limits how long one event loop turn spends delivering messages to handlers. A socket delivers hundreds of messages at
 * once. Handling them all would delay everything else, especially the handlers' own writes, which leave the process
 * only when the turn ends. A stream therefore pauses when the time is used up, and resumes in the next turn.
 *
 * There is one instance per process, because there is one event loop. It uses real time, not virtual time.
 */
class TimeSlice {
  #startedAt: number | undefined;

  /** Whether the current turn has used up its time. The first check in a turn starts the clock. */
  get isOver(): boolean {
    const now = performance.now();
    if (this.#startedAt === undefined) {
      this.#startedAt = now;
      setImmediate(() => (this.#startedAt = undefined));
    }
    return now - this.#startedAt >= TIME_SLICE_MS;
  }
}

const timeSlice = new TimeSlice();

export abstract class GrpcStream extends StreamEnd<unknown, unknown> implements DirectReceiver {
  #buffered = 0;
  /** `write` has returned false, so `onDrain` must be called. */
  #rejected = false;
  #hasEnded = false;
  #paused = false;
  /** Paused until the next event loop turn, or until a message has been decoded. */
  #yielding = false;
  #isDelivering = false;
  /** The Node stream is reading. Its caller does not expect a delivery. */
  #isReading = false;
  #decoding: Promise<void> | undefined;
  #readWhenResumed: (() => void) | undefined;
  #writtenBytes = 0;
  protected heartbeats: HeartbeatTimer | undefined;

  protected constructor(
    private readonly parts: GrpcStreamParts,
    private readonly limits: Limits,
    classify: Classify,
  ) {
    super(classify);
    if (parts.readable !== undefined) this.#enableBackpressure(parts.readable);
  }

  get bufferedBytes(): number {
    return this.#buffered;
  }

  /** The total size of all messages written, including gRPC's prefixes. A proxy counts this as the body size. */
  protected get writtenBytes(): number {
    return this.#writtenBytes;
  }

  /** This end has sent its status, or has half-closed. */
  protected get isEnded(): boolean {
    return this.#hasEnded;
  }

  /** Called when a message arrives, before it is delivered or discarded. */
  protected onArrival(_isHeartbeat: boolean): void {}

  /** Called when the listener has finished with its messages: it has returned without pausing, or has resumed. */
  protected onConsumed(): void {}

  /** Returns true if the message has been sent without the Node stream. */
  protected tryWriteDirectly(_bytes: Buffer): boolean {
    return false;
  }

  /** Called when a message has left `bufferedBytes`. */
  protected onSent(): void {}

  /** The other end has stopped sending heartbeats. `finish` follows. */
  protected abstract onPeerSilent(error: BarnabasError): void;
  /** Sends the status or half-closes, after any pending writes. */
  protected abstract sendEnd(error: BarnabasError | undefined): void;
  /** Aborts the stream because its peer is not reading. `finish` follows. */
  protected abstract abandon(error: BarnabasError): void;

  /** Replaces any earlier interval. An interval of 0 disables heartbeats. */
  protected startHeartbeats(intervalMs: number, source: HeartbeatSource): void {
    this.heartbeats?.stop();
    this.heartbeats = undefined;
    if (intervalMs === 0 || this.over) return;
    this.heartbeats = new HeartbeatTimer(systemTimers, intervalMs, {
      onIdle: () => {
        // While messages are still buffered, a heartbeat would only use memory.
        const bytes = this.#buffered === 0 && this.#isWritable ? source.next() : undefined;
        if (bytes !== undefined) this.send(bytes);
      },
      isListening: () =>
        this.handled && !this.#paused && this.#decoding === undefined && this.parts.readable?.readableEnded === false,
      onSilent: (silentMs) => this.onPeerSilent(heartbeatTimeout(silentMs)),
    });
  }

  protected override finish(error: BarnabasError | undefined): void {
    this.heartbeats?.stop();
    super.finish(error);
  }

  protected begin(): void {
    const { readable } = this.parts;
    if (readable === undefined) return;
    readable.on('data', (bytes: Buffer) => this.#onData(bytes));
    readable.on('end', () => {
      if (this.#decoding === undefined) this.onReadEnd();
      else void this.#decoding.then(() => this.onReadEnd());
    });
    if (this.#paused) readable.pause();
  }

  protected onReadEnd(): void {
    this.receiveEnd();
  }

  write(message: unknown): boolean {
    if (!this.#isWritable) return true;
    let bytes: Buffer;
    try {
      bytes = this.parts.encode(message);
    } catch (error) {
      this.abortStream(this.classify(error));
      return true;
    }
    return this.send(bytes);
  }

  get #isWritable(): boolean {
    return this.parts.writable !== undefined && !this.over && !this.eventsSuppressed && !this.#hasEnded;
  }

  protected send(bytes: Buffer): boolean {
    const size = bytes.byteLength;
    this.#writtenBytes += MESSAGE_PREFIX_BYTES + size;
    this.heartbeats?.sent();
    if (this.tryWriteDirectly(bytes)) return !this.#rejected;
    this.#buffered += size;
    this.parts.writable?.write(bytes, () => this.#onWritten(size));
    if (this.#buffered > this.limits.maxBufferedBytes && this.#buffered > size) {
      this.abandon(sendBufferOverflow(this.#buffered, this.limits.maxBufferedBytes));
      return true;
    }
    this.#rejected ||= this.#buffered >= this.limits.writeHighWaterBytes;
    return !this.#rejected;
  }

  end(error?: BarnabasError): void {
    if (this.over || this.#hasEnded) return;
    this.#hasEnded = true;
    this.sendEnd(error);
  }

  pause(): void {
    this.#paused = true;
    if (this.handled) this.parts.readable?.pause();
  }

  resume(): void {
    this.#paused = false;
    this.onConsumed();
    if (this.handled && !this.#yielding) this.#flow();
  }

  #flow(): void {
    this.parts.readable?.resume();
    const read = this.#readWhenResumed;
    this.#readWhenResumed = undefined;
    read?.();
  }

  get acceptsDirectly(): boolean {
    const { readable } = this.parts;
    return (
      readable?.readableFlowing === true && readable.readableLength === 0 && !this.#isDelivering && !this.#isReading
    );
  }

  receiveDirectly(bytes: Buffer, read: () => void): boolean {
    this.#onData(bytes);
    if (!this.#paused && !this.#yielding) return true;
    this.#readWhenResumed = read;
    return false;
  }

  #onData(bytes: Buffer): void {
    if (this.over) return;
    let message: unknown;
    try {
      message = this.parts.decode(bytes);
    } catch (error) {
      this.abortStream(this.classify(error));
      return;
    }
    if (message instanceof Promise) this.#decoding = this.#deliverWhenDecoded(message);
    else this.#deliver(message);
  }

  async #deliverWhenDecoded(decoding: Promise<unknown>): Promise<void> {
    this.#yielding = true;
    this.parts.readable?.pause();
    const message = await decoding.catch((error: unknown) => this.abortStream(this.classify(error)));
    this.#decoding = undefined;
    this.#yielding = false;
    if (message !== undefined && !this.over) this.#deliver(message);
    if (!this.#paused && !this.#yielding) this.#flow();
  }

  #deliver(message: unknown): void {
    const isDiscarded = this.parts.hasHeartbeats && isHeartbeat(message);
    this.heartbeats?.received();
    this.onArrival(isDiscarded);
    this.#isDelivering = true;
    if (!isDiscarded) this.receive(message);
    this.#isDelivering = false;
    if (!this.#paused) this.onConsumed();
    if (timeSlice.isOver) this.#yield();
  }

  #yield(): void {
    if (this.#yielding || this.over) return;
    this.#yielding = true;
    this.parts.readable?.pause();
    setImmediate(() => {
      this.#yielding = false;
      if (!this.#paused) this.#flow();
    });
  }

  #onWritten(size: number): void {
    this.#buffered -= size;
    this.onSent();
    if (!this.#rejected || this.#buffered > this.limits.writeHighWaterBytes / 2) return;
    this.#rejected = false;
    this.receiveDrain();
  }

  /**
   * Stops Node from reading 16 messages of any size ahead of a paused reader. The first read must still go through,
   * because until then the grpc-js client buffers incoming data without limit.
   */
  #enableBackpressure(readable: Readable | Duplex): void {
    const read = readable._read.bind(readable);
    let first = true;
    readable._read = (size) => {
      this.#isReading = true;
      if ((this.#paused || this.#yielding) && !first) this.#readWhenResumed = () => read(size);
      else read(size);
      first = false;
      this.#isReading = false;
    };
  }
}
