/**
 * The server's end of a stream. It sends the response headers immediately, and heartbeats while it is idle.
 *
 * grpc-js emits `cancelled` whenever a call ends, cleanly or not. The call ended cleanly if all output was flushed
 * first.
 */
import { deferred } from '@barnabas/common';
import type { Deferred } from '@barnabas/common';
import type { BarnabasError } from '@barnabas/protocol';
import { Metadata } from '@grpc/grpc-js';
import type { ServerDuplexStream, ServerWritableStream } from '@grpc/grpc-js';
import { abortedByServer, callerDisconnected, deadlineExceeded } from '../call-errors.js';
import type { Cancellation } from '../call-context.js';
import { encodeMessage } from '../codec.js';
import type { Route } from '../dispatch.js';
import { maxResponseBytes } from '../limits.js';
import type { Limits } from '../limits.js';
import { toWireStatus } from '../wire-status.js';
import { GrpcStream } from './grpc-stream.js';
import {
  hasHeartbeats,
  HEARTBEAT_HEADER,
  MIN_CLIENT_SILENCE_MS,
  MISSED_INTERVALS,
  planHeartbeats,
} from './heartbeats.js';
import type { HeartbeatPlan } from './heartbeats.js';
import { isHalfClosed, pingPeer } from './grpc-internals.js';
import type { MeteredCall } from './metered-call.js';

type ServerCall = ServerDuplexStream<Buffer, Buffer> | ServerWritableStream<Buffer, Buffer>;

/** The objects that a queued message keeps alive. */
const MESSAGE_OVERHEAD_BYTES = 384;
/** A client with this many unsent messages is not keeping up. */
const BACKLOG_MESSAGES = 32;

export class GrpcServerStream extends GrpcStream {
  #flushed = false;
  #unsentMessages = 0;
  #failure: BarnabasError | undefined;
  #plan: HeartbeatPlan | undefined;
  #hasSentHeaders = false;
  #nextArrival: Deferred<void> | undefined;

  constructor(
    private readonly call: ServerCall,
    private readonly metered: MeteredCall,
    private readonly route: Route,
    limits: Limits,
    private readonly cancellation: Cancellation,
  ) {
    super(
      {
        readable: route.kind === 'bidi' ? (call as ServerDuplexStream<Buffer, Buffer>) : undefined,
        writable: call,
        encode: (message) => encodeMessage(route.method.responseType, message, maxResponseBytes(route.name, limits)),
        decode: (bytes) => metered.decode(bytes),
        hasHeartbeats: hasHeartbeats(route.name),
      },
      limits,
      route.classify,
    );
    if (route.kind === 'bidi') metered.receiver = this;
    call.once('finish', () => {
      this.#flushed = true;
    });
    call.once('cancelled', () => this.#onTerminated());
  }

  /** Call before the handler runs. Throws INVALID_REQUEST for a malformed heartbeat header. */
  open(): void {
    const [header] = this.call.metadata.get(HEARTBEAT_HEADER);
    this.#plan = planHeartbeats(this.route.name, header?.toString());
    if (this.#plan !== undefined) this.startHeartbeats(this.#plan.intervalMs, this.#plan.source);
    // After this turn, so that a call that is rejected at once gets only trailers: gRPC libraries retry only those.
    setImmediate(() => {
      if (!this.over && !this.eventsSuppressed && !this.isEnded) this.#sendHeaders();
    });
  }

  override write(message: unknown): boolean {
    this.#plan?.source.observe?.(message);
    return super.write(message);
  }

  protected override send(bytes: Buffer): boolean {
    this.#sendHeaders();
    // A small message is a view of a pooled buffer, all of which it would keep alive.
    const isPinning = ++this.#unsentMessages > BACKLOG_MESSAGES && bytes.buffer.byteLength > 2 * bytes.length;
    const hasCapacity = super.send(isPinning ? Buffer.from(new Uint8Array(bytes).buffer) : bytes);
    this.#chargeUnsent();
    return hasCapacity;
  }

  protected override onSent(): void {
    this.#unsentMessages -= 1;
    this.#chargeUnsent();
  }

  #chargeUnsent(): void {
    this.metered.responses.setUnsent(this.bufferedBytes + this.#unsentMessages * MESSAGE_OVERHEAD_BYTES);
  }

  protected override onConsumed(): void {
    if (this.route.kind === 'bidi') this.metered.releaseRequest();
  }

  #sendHeaders(): void {
    if (this.#hasSentHeaders) return;
    this.#hasSentHeaders = true;
    const headers = new Metadata();
    if (this.#plan !== undefined) headers.set(HEARTBEAT_HEADER, String(this.#plan.intervalMs));
    this.call.sendMetadata(headers);
  }

  /** A proxy responds to HTTP/2 pings itself, so a client that has missed a heartbeat must send a message instead. */
  ping(): Promise<void> {
    if (this.over) return Promise.reject(callerDisconnected());
    if (this.heartbeats?.isOverdue !== true) return pingPeer(this.call);
    this.#nextArrival ??= deferred<void>();
    return this.#nextArrival.promise;
  }

  protected override onArrival(isHeartbeat: boolean): void {
    const intervalMs = this.#plan?.intervalMs ?? 0;
    if (isHeartbeat) this.heartbeats?.watch(Math.max(MISSED_INTERVALS * intervalMs, MIN_CLIENT_SILENCE_MS));
    this.#nextArrival?.resolve();
    this.#nextArrival = undefined;
  }

  /** Resets the stream, because a status would wait behind the messages that the client has not read. */
  protected onPeerSilent(error: BarnabasError): void {
    this.#failure ??= error;
    this.cancel();
  }

  cancel(): void {
    if (this.over) return;
    this.#failure ??= abortedByServer();
    this.suppressEvents();
    this.metered.reset('cancelled');
  }

  protected override onReadEnd(): void {
    if (this.over || this.eventsSuppressed) return;
    void isHalfClosed(this.call).then((halfClosed) => {
      if (halfClosed) this.receiveEnd();
    });
  }

  protected abortStream(error: BarnabasError): void {
    this.end(error);
  }

  protected abandon(error: BarnabasError): void {
    this.#failure ??= error;
    this.suppressEvents();
    this.metered.reset('too-slow');
  }

  protected sendEnd(error: BarnabasError | undefined): void {
    this.suppressEvents();
    if (error === undefined) {
      this.call.end();
      return;
    }
    this.#failure ??= error;
    // This is how a stream's status is passed to grpc-js, whose listener sends it after the pending writes.
    this.call.emit('error', toWireStatus(error));
  }

  #onTerminated(): void {
    const error = this.#failure ?? (this.#flushed ? undefined : terminationError(this.call));
    if (error !== undefined) this.cancellation.abort(error);
    this.#nextArrival?.reject(callerDisconnected());
    this.finish(error);
  }
}

/** Returns the reason why a call ended before its handler ended it. */
export function terminationError(call: { getDeadline(): Date | number }): BarnabasError {
  return Date.now() >= Number(call.getDeadline()) ? deadlineExceeded() : callerDisconnected();
}
