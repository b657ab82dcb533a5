/**
 * The client's end of a stream. A failed call ends immediately, discarding messages that were received but not yet
 * delivered. A successful call ends after its last message.
 */
import type { BarnabasError } from '@barnabas/protocol';
import { status as Status } from '@grpc/grpc-js';
import type { ClientDuplexStream, ClientReadableStream, Metadata, StatusObject } from '@grpc/grpc-js';
import { cancelledByCaller, resetByProxy } from '../call-errors.js';
import { decodeResponse, encodeMessage } from '../codec.js';
import type { ClientLimits } from '../limits.js';
import type { Classify } from '../stream-base.js';
import type { MethodDefinition } from '../types.js';
import { fromWireStatus, isProxyReset } from '../wire-status.js';
import { ClientShortcut } from './client-shortcut.js';
import { GrpcStream } from './grpc-stream.js';
import { hasHeartbeats, HEARTBEAT_BYTES, HEARTBEAT_HEADER, MISSED_INTERVALS, parseInterval } from './heartbeats.js';
import type { Hedging } from './hedging.js';
import type { ServerProfile } from './learned-server-limits.js';

type ClientCall = ClientDuplexStream<Buffer, Buffer> | ClientReadableStream<Buffer>;

/** While hedging is active, a stream waits for its headers for this many hedging delays. */
const HEADER_DELAYS = 4;

export class GrpcClientStream extends GrpcStream {
  /** The reason why this side aborted the call. grpc-js reports only a cancellation. */
  #failure: BarnabasError | undefined;
  /** The header timeout is shortened, so its expiry does not indicate a frozen gateway. */
  #hasShortWait = false;
  #shortcut: ClientShortcut | undefined;

  constructor(
    private readonly call: ClientCall,
    method: MethodDefinition<unknown, unknown>,
    name: string,
    limits: ClientLimits,
    classify: Classify,
    private readonly server: ServerProfile,
    private readonly hedging: Hedging | undefined,
    /** The interval that the call has requested. */
    heartbeatIntervalMs: number,
    private readonly onClosed: () => void,
  ) {
    super(
      {
        readable: call,
        writable: method.requestStream ? (call as ClientDuplexStream<Buffer, Buffer>) : undefined,
        encode: (message) => encodeMessage(method.requestType, message, limits.maxMessageBytes),
        decode: (bytes) => decodeResponse(method.responseType, bytes, name),
        hasHeartbeats: hasHeartbeats(name),
      },
      limits,
      classify,
    );
    // `status` reports the same error, but an error event without a listener would end the process.
    call.on('error', () => {});
    call.once('status', (status: StatusObject) => {
      // The messages that are still buffered can be read without the server.
      this.heartbeats?.stop();
      if (status.code === Status.OK) return;
      this.#close(this.#failure ?? this.#errorOf(status));
    });
    call.once('metadata', () => (this.#shortcut = new ClientShortcut(call, this, limits.maxMessageBytes)));
    if (!hasHeartbeats(name)) return;
    call.once('metadata', (headers: Metadata) => this.#onHeaders(headers));
    // Headers normally arrive immediately. Behind a proxy a retry may reach another gateway, so time out early.
    if (!server.sendsHeartbeats) return;
    this.#hasShortWait = hedging?.isActive === true;
    if (hedging !== undefined && this.#hasShortWait) this.#expectHeartbeats(hedging.delayMs, HEADER_DELAYS, undefined);
    else if (server.isProxy) this.#expectHeartbeats(limits.heartbeatIntervalMs, 1, undefined);
    else this.#expectHeartbeats(heartbeatIntervalMs, MISSED_INTERVALS, undefined);
  }

  get remainingBytes(): number {
    return this.server.maxStreamBytes - this.writtenBytes;
  }

  protected override tryWriteDirectly(bytes: Buffer): boolean {
    return this.#shortcut?.tryWrite(bytes) === true;
  }

  #errorOf(status: StatusObject): BarnabasError {
    const error = fromWireStatus(status, 'stream');
    const isForSize = isProxyReset(status) && this.server.wasReset(this.writtenBytes);
    return isForSize ? resetByProxy(this.writtenBytes, error) : error;
  }

  /** An older server does not return the interval. It sends no heartbeats, and rejects the client's. */
  #onHeaders(headers: Metadata): void {
    const intervalMs = parseInterval(String(headers.get(HEARTBEAT_HEADER)[0])) ?? 0;
    this.server.responded(String(headers.get('server')[0] ?? ''));
    // A proxy's error page says nothing about the gateways behind it.
    if (!String(headers.get('content-type')[0]).startsWith('application/grpc')) return;
    this.#hasShortWait = false;
    this.server.sendsHeartbeats = intervalMs > 0;
    this.#expectHeartbeats(intervalMs, MISSED_INTERVALS, HEARTBEAT_BYTES);
  }

  #expectHeartbeats(intervalMs: number, missed: number, ownHeartbeat: Buffer | undefined): void {
    this.startHeartbeats(intervalMs, { next: () => ownHeartbeat });
    this.heartbeats?.watch(missed * intervalMs);
  }

  protected onPeerSilent(error: BarnabasError): void {
    if (!this.#hasShortWait) this.hedging?.activate();
    this.abortStream(error);
  }

  cancel(): void {
    if (this.over) return;
    this.abortStream(cancelledByCaller());
  }

  protected abortStream(error: BarnabasError): void {
    this.#failure ??= error;
    this.suppressEvents();
    this.call.cancel();
  }

  /** Ends the stream because its connection is being dropped. */
  disconnect(error: BarnabasError): void {
    this.abortStream(error);
  }

  protected abandon(error: BarnabasError): void {
    this.abortStream(error);
  }

  protected sendEnd(error: BarnabasError | undefined): void {
    if (error !== undefined) this.abortStream(error);
    else if ('end' in this.call) this.call.end();
  }

  /** grpc-js emits the status before the end, so a failure has already closed the stream. */
  protected override onReadEnd(): void {
    this.receiveEnd();
    this.#close(this.#failure);
  }

  #close(error: BarnabasError | undefined): void {
    if (this.over) return;
    this.finish(error);
    this.onClosed();
  }
}
