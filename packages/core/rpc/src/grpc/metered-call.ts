/**
 * Wraps a grpc-js server call so that its fixed cost, its requests and its responses draw on the memory budget.
 *
 * Invariants:
 *   MCA1  when the HTTP/2 stream has closed, only requests that a handler has kept are still charged
 *   MCA2  a call that may have written something never fails with THROTTLING_QUOTA_EXCEEDED
 * Protocol: docs/protocols/memory.md.
 */
import type { MemoryAccount, Transfer } from '@barnabas/common';
import { systemTimers } from '@barnabas/common/system';
import { Metadata } from '@grpc/grpc-js';
import type { ServerInterceptingCallInterface, status as Status } from '@grpc/grpc-js';
import type { ServerHttp2Stream } from 'node:http2';
import { memoryExhausted, writesInterrupted } from '../call-errors.js';
import { NODE_HEADER } from '../caller.js';
import { decodeRequest, decodeRequestSliced } from '../codec.js';
import type { Route } from '../dispatch.js';
import type { ServerLimits } from '../limits.js';
import { isWriteStream } from '../memory/method-classes.js';
import { decodedCost, encodedCost } from '../memory/request-cost.js';
import { ResponseMemory } from '../memory/response-memory.js';
import type { CallContext } from '../types.js';
import { toWireStatus } from '../wire-status.js';
import type { WireStatus } from '../wire-status.js';
import type { DirectReceiver } from './client-shortcut.js';
import { sendUnaryHeaders } from './grpc-internals.js';
import type { BaseCall } from './grpc-internals.js';
import type { MeteredConnection } from './metered-connection.js';
import { PREFIX_BYTES, RequestReader } from './request-reader.js';
import type { RequestSink } from './request-reader.js';
import { destroyIfReset, resetCall } from './stream-resets.js';
import type { ResetReason } from './stream-resets.js';
import { StreamStarts } from './stream-starts.js';

type Call = ServerInterceptingCallInterface;
type Listener = Parameters<Call['start']>[0];

/** Measured resident memory of an idle call. A stream's includes its handler, and on a gateway its upstream call. */
const UNARY_BYTES = 8 * 1024;
const STREAM_BYTES = 40 * 1024;
/** The largest reservation that a call may take from the reserve before its connection is known to be a node's. */
const MAX_RESERVED_BYTES = 256 * 1024;
/** Up to this size, a gateway's connection can open streams when other clients cannot. */
const MAX_GATEWAY_BYTES = 2 * 1024 * 1024;
const LARGE_MESSAGE_BYTES = 64 * 1024;
const NO_BYTES = Buffer.alloc(0);
const FETCH_METHOD = 'barnabas.v1.LogService/Fetch';

/** One for the process, like the event loop. */
const streamStarts = new StreamStarts();
/** Shared, because a node rejects calls when it is busiest. */
let rejectionStatus: WireStatus | undefined;

export class MeteredCall implements Call, RequestSink, Transfer {
  readonly stream: ServerHttp2Stream;
  readonly account: MemoryAccount;
  /** A unary handler is running. It may outlive its caller. */
  isHandling = false;
  /**
   * The request's bytes, until it is handled. grpc-js would keep them for as long as the call. On Node.js 26 that is often
   * until a full garbage collection: V8 allocates one closure of every Writable in the old generation.
   */
  unaryRequest: Buffer = NO_BYTES;
  /** Takes a stream's messages while none is queued in grpc-js. */
  receiver: DirectReceiver | undefined;
  watchIndex: number | undefined;
  /** Runs before the request is read. If it returns a status, the call ends with that. */
  precondition: (() => Promise<WireStatus | undefined> | WireStatus | undefined) | undefined;
  readonly #reader: RequestReader;
  readonly #fixedUse: 'requests' | 'connections';
  #fixedBytes: number;
  #listener: Listener | undefined;
  #responses: ResponseMemory | undefined;
  /** The account of the client on whose behalf a gateway has opened this stream. */
  #forwarded: MemoryAccount | undefined;
  /** The charge for complete messages, and the part of it for those that have been decoded. */
  #requestBytes = 0;
  #decodedBytes = 0;
  #hasDecoded = false;
  #hasHalfClosed = false;
  #hasStatus = false;
  #isWriting = false;
  #isClosed = false;
  #endWrite: (() => void) | undefined;

  constructor(
    private readonly base: BaseCall,
    private readonly route: Route,
    private readonly connection: MeteredConnection,
    limits: ServerLimits,
  ) {
    this.stream = base.stream;
    this.account = connection.account;
    this.#fixedUse = route.kind === 'unary' ? 'requests' : 'connections';
    this.#fixedBytes = route.kind === 'unary' ? UNARY_BYTES : STREAM_BYTES;
    const reader = new RequestReader(this.stream, this, connection.window, limits.maxMessageBytes);
    this.#reader = reader;
    // V8 allocates a function literal that is assigned to a property in the old generation, where it would keep the
    // call and its request alive until a full garbage collection.
    base.handleDataFrame = reader.onData.bind(reader);
    base.handleEndEvent = reader.onEnd.bind(reader);
  }

  // --- for the server ---

  get responses(): ResponseMemory {
    if (this.#responses !== undefined) return this.#responses;
    const priority = this.route.isInternal ? 'reserved' : 'client';
    this.#responses = new ResponseMemory(this.connection.budget, this.account, priority, this);
    if (this.#isClosed) this.#responses.close();
    return this.#responses;
  }

  reset(reason: ResetReason): void {
    resetCall(this.base, reason);
  }

  /** Names the account. Call it once the caller has been authenticated. */
  identify(context: CallContext): void {
    const { connection, route } = this;
    if (route.isReserved || route.isOpen || this.#isClosed) return;
    if (connection.isIdentified && route.kind === 'unary') return;
    const { address, principal, clientId, gateway, isNode } = context.caller;
    connection.isGateway ||= gateway !== undefined || isNode === true;
    const client = { protocol: 'grpc', address, principal, clientId };
    if (gateway === undefined) {
      this.account.client = client;
      connection.isIdentified = true;
    } else if (route.kind !== 'unary') {
      this.#forwarded = connection.budget.account(client);
      this.responses.moveTo(this.#forwarded);
    }
  }

  /**
   * Decodes a message and charges its objects. Throws INVALID_REQUEST, or THROTTLING_QUOTA_EXCEEDED. Returns a promise
   * for a message with very many items, except in a server stream, whose request carries no records.
   */
  decode(bytes: Buffer): unknown {
    const { method, name, maxElements, kind } = this.route;
    const message =
      kind === 'server-stream'
        ? decodeRequest(method.requestType, bytes, name, maxElements)
        : decodeRequestSliced(systemTimers, method.requestType, bytes, name, maxElements);
    return message instanceof Promise
      ? message.then((decoded) => this.#onDecoded(decoded, bytes.length))
      : this.#onDecoded(message, bytes.length);
  }

  /** Like `decode`, for a unary request that is handled as bytes. */
  takeRaw(): Buffer {
    this.#hasDecoded = true;
    return this.unaryRequest;
  }

  #onDecoded(message: unknown, bytes: number): unknown {
    if (!this.#isClosed) this.#chargeDecoded(message, bytes);
    this.#hasDecoded = true;
    return message;
  }

  /** A unary handler has finished. */
  onHandled(): void {
    this.isHandling = false;
    this.unaryRequest = NO_BYTES;
    if (this.#isClosed) this.#releaseCall();
  }

  #chargeDecoded(message: unknown, bytes: number): void {
    const { budget } = this.connection;
    const objectBytes = decodedCost(message, bytes);
    this.#decodedBytes += encodedCost(bytes) + objectBytes;
    if (objectBytes === 0) return;
    this.#requestBytes += objectBytes;
    this.account.charge('requests', objectBytes);
    if (objectBytes <= bytes || this.route.isInternal || budget.mayKeep(this.#decodedBytes)) return;
    budget.counts.rejections += 1;
    throw this.#mayHaveWritten ? writesInterrupted() : memoryExhausted();
  }

  /** Releases the decoded messages. */
  releaseRequest(): void {
    if (this.#decodedBytes > 0) this.account.release('requests', this.#takeDecoded());
  }

  keepRequest(): (() => void) | undefined {
    const bytes = this.#takeDecoded();
    return bytes === 0 ? undefined : () => this.account.release('requests', bytes);
  }

  #takeDecoded(): number {
    const bytes = this.#decodedBytes;
    this.#requestBytes -= bytes;
    this.#decodedBytes = 0;
    return bytes;
  }

  // --- for the budget ---

  /** The node waits for the rest of a message, for the end of a single request, or for a finished call to close. */
  get heldBytes(): number {
    const isSending = this.route.kind !== 'bidi' && !this.#hasHalfClosed && this.#reader.needsData;
    const idleBytes = isSending || this.#hasStatus ? this.#fixedBytes + this.#requestBytes : 0;
    return this.#reader.incompleteBytes + idleBytes;
  }

  get movedBytes(): number {
    return this.#reader.receivedBytes;
  }

  /** Resets the stream if a status would wait behind unread messages. */
  abort(): void {
    if (this.#isWriting || this.#hasStatus || this.stream.closed)
      return this.reset(this.#mayHaveWritten ? 'cancelled' : 'too-slow');
    this.onRejected();
    if (!this.#isClosed) this.connection.budget.watch(this);
  }

  get #mayHaveWritten(): boolean {
    return this.#hasDecoded && (this.route.kind === 'unary' || isWriteStream(this.route.name));
  }

  // --- for the reader ---

  get encoding(): string {
    return this.base.incomingEncoding;
  }

  tryReserve(bytes: number, use: 'requests' | 'connections' = 'requests'): boolean {
    const { route, connection } = this;
    const isReserved =
      route.isReserved &&
      ((route.isInternal && connection.isNode) || (bytes <= MAX_RESERVED_BYTES && connection.budget.hasReserve));
    if (!isReserved) return this.account.tryReserve(use, bytes);
    this.account.charge(use, bytes);
    return true;
  }

  /** A gateway's first streams carry the writes of all its clients. The claim to be one is verified by `identify`. */
  #tryReserveForGateway(): boolean {
    const { connection, account } = this;
    if (this.#fixedUse !== 'connections' || !connection.budget.hasReserve) return false;
    const isClaimed = !connection.isIdentified && this.base.metadata.get(NODE_HEADER).length > 0;
    const maxBytes = connection.isGateway ? MAX_GATEWAY_BYTES : isClaimed ? MAX_RESERVED_BYTES : 0;
    if (account.bytesOf('connections') + this.#fixedBytes > maxBytes) return false;
    account.charge('connections', this.#fixedBytes);
    return true;
  }

  onMessage(message: Buffer): void {
    this.#requestBytes += encodedCost(message.length);
    // The call has been cancelled, or its deadline has passed.
    if (this.base.cancelled) this.#reader.stop();
    else if (this.route.kind === 'unary') {
      this.unaryRequest = message;
      this.#listener?.onReceiveMessage(NO_BYTES);
    } else if (this.receiver?.acceptsDirectly !== true) this.#listener?.onReceiveMessage(message);
    else if (this.receiver.receiveDirectly(message, () => this.#reader.read())) this.#reader.read();
  }

  onHalfClose(): void {
    this.#hasHalfClosed = true;
    if (!this.base.cancelled) this.#listener?.onReceiveHalfClose();
  }

  onRejected(): void {
    this.connection.window.narrow();
    rejectionStatus ??= toWireStatus(memoryExhausted());
    this.sendStatus(this.#mayHaveWritten ? toWireStatus(writesInterrupted()) : rejectionStatus);
  }

  onInvalid(code: Status, details: string): void {
    this.sendStatus({ code, details });
  }

  // --- for grpc-js ---

  start(listener: Listener): void {
    this.#listener = listener;
    this.stream.on('close', () => this.#close()).on('end', destroyIfReset);
    this.stream.resume();
    if (!(this.route.isInternal && this.connection.isNode)) this.connection.budget.watch(this);
    if (this.tryReserve(this.#fixedBytes, this.#fixedUse) || this.#tryReserveForGateway()) {
      if (this.precondition !== undefined) this.#startUnless(this.precondition(), listener);
      else if (this.route.kind === 'unary' || this.route.isReserved) this.base.start(listener);
      else streamStarts.add(() => this.base.start(listener));
      return;
    }
    // Even a rejected call stays open until its client has finished sending.
    this.#fixedBytes = UNARY_BYTES;
    this.account.charge(this.#fixedUse, this.#fixedBytes);
    this.connection.budget.counts.rejections += 1;
    this.onRejected();
  }

  #startUnless(status: Promise<WireStatus | undefined> | WireStatus | undefined, listener: Listener): void {
    if (status instanceof Promise) void status.then((settled) => this.#startUnless(settled, listener));
    else if (this.#isClosed || this.#hasStatus) return;
    else if (status === undefined) this.base.start(listener);
    else this.sendStatus(status);
  }

  startRead(): void {
    // A bidirectional stream is read only once it has a handler, or has been rejected.
    if (this.route.isInternal && this.route.kind === 'bidi' && !this.#hasStatus) this.#trust();
    this.#reader.read();
  }

  /**
   * HTTP/2 interleaves the messages of a connection's streams, and a gateway must buffer every incomplete one. Its
   * fetches are therefore sent one at a time. That cannot block, because a gateway never pauses a fetch stream.
   */
  sendMessage(message: Buffer, callback: () => void): void {
    if (this.#hasStatus) return;
    const isLarge = message.length >= LARGE_MESSAGE_BYTES;
    if (this.route.isInternal) this.#trust();
    if (this.route.kind === 'unary' && message.length <= UNARY_BYTES) {
      // The status follows in the same turn. The call's fixed cost covers the message.
      sendUnaryHeaders(this.base);
      this.base.sendMessage(message, () => {});
      return callback();
    }
    this.#isWriting = true;
    if (this.route.kind === 'unary') this.responses.setUnsent(message.length);
    const onWritten = (): void => {
      this.#isWriting = false;
      this.#endWrite?.();
      callback();
    };
    if (!isLarge) this.base.sendMessage(message, onWritten);
    else if (this.#forwarded === undefined || this.route.name !== FETCH_METHOD) this.#writeLarge(message, onWritten);
    else {
      void this.connection.largeWrites.run(
        () =>
          new Promise<void>((resolve) => {
            this.#endWrite = resolve;
            if (!this.#writeLarge(message, onWritten)) resolve();
          }),
      );
    }
  }

  /** An internal call has been accepted, so the connection is a node's. */
  #trust(): void {
    this.connection.isNode = true;
    this.connection.budget.unwatch(this);
  }

  sendStatus(status: Parameters<Call['sendStatus']>[0]): void {
    this.#hasStatus = true;
    this.#reader.stop();
    this.base.sendStatus(status);
  }

  sendMetadata(metadata: Metadata): void {
    this.base.sendMetadata(metadata);
  }

  getPeer(): string {
    return this.base.getPeer();
  }

  getDeadline(): ReturnType<Call['getDeadline']> {
    return this.base.getDeadline();
  }

  getHost(): string {
    return this.base.getHost();
  }

  getAuthContext(): ReturnType<Call['getAuthContext']> {
    return this.base.getAuthContext();
  }

  getConnectionInfo(): ReturnType<Call['getConnectionInfo']> {
    return this.base.getConnectionInfo();
  }

  getMetricsRecorder(): ReturnType<Call['getMetricsRecorder']> {
    return this.base.getMetricsRecorder();
  }

  /** grpc-js would keep a second copy of the message until the client has read it. Returns false if the call is over. */
  #writeLarge(message: Buffer, onWritten: () => void): boolean {
    const { stream } = this;
    if (!stream.headersSent) this.base.sendMetadata(new Metadata());
    if (this.base.cancelled || !stream.writable) return false;
    const prefix = Buffer.alloc(PREFIX_BYTES);
    prefix.writeUInt32BE(message.length, 1);
    stream.cork();
    stream.write(prefix);
    // A failed write destroys the stream.
    stream.write(message, (error) => error ?? onWritten());
    stream.uncork();
    return true;
  }

  #close(): void {
    this.#isClosed = true;
    this.#reader.stop();
    this.#responses?.close();
    this.#forwarded?.close();
    this.#endWrite?.();
    this.connection.budget.unwatch(this);
    if (!this.isHandling) this.#releaseCall();
  }

  #releaseCall(): void {
    this.unaryRequest = NO_BYTES;
    this.account.release('requests', this.#requestBytes);
    this.account.release(this.#fixedUse, this.#fixedBytes);
    this.#requestBytes = 0;
    this.#decodedBytes = 0;
  }
}
