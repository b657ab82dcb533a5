/**
 * Transport-independent RPC types. Handlers written against them can be served over gRPC or called directly by a role
 * in the same process, and neither side can tell the difference.
 *
 * Both transports guarantee:
 *   RPC1  a stream's messages arrive complete, in order and at most once
 *   RPC2  `onClose` is called exactly once, however the stream ends, and nothing is delivered after it
 *   RPC3  every failure that reaches a caller is a BarnabasError
 *   RPC4  neither side modifies a message after it is sent. Byte fields may be views of a larger buffer, so a receiver
 *         that keeps one must copy it. A message that arrived over the network (the peer is not LOCAL_PEER) belongs
 *         to its receiver, which may keep and modify it
 *   RPC5  `write` never throws or blocks; if it returns false, wait for `onDrain`
 */
import type { InvariantError } from '@barnabas/common';
import type { BarnabasError } from '@barnabas/protocol';
import type { Caller } from './caller.js';

/** Encodes and decodes a message. Implemented by the generated code. */
export interface MessageType<T> {
  encode(message: T): { finish(): Uint8Array };
  decode(input: Uint8Array): T;
}

/** One method, as the generated code describes it. */
export interface MethodDefinition<Req, Res> {
  readonly name: string;
  readonly requestType: MessageType<Req>;
  readonly requestStream: boolean;
  readonly responseType: MessageType<Res>;
  readonly responseStream: boolean;
}

/** One service, as the generated code describes it. */
export interface ServiceDefinition {
  readonly name: string;
  readonly fullName: string;
  readonly methods: Readonly<Record<string, MethodDefinition<unknown, unknown>>>;
}

/**
 * The address of a caller in the same process. It still owns its messages; those of any other peer belong to the
 * handler.
 */
export const LOCAL_PEER = 'local';

/**
 * Returns a caller's address without its port, which is meaningless to users. An IPv4-mapped address from a dual-stack
 * listener is returned as plain IPv4, which is how ACLs specify it.
 */
export function peerHost(peer: string): string {
  return peer.replace(/:\d+$/, '').replace(/^::ffff:(?=\d+\.)/, '');
}

/** The information that a handler has about a call, apart from its messages. */
export interface CallContext {
  /** The service's full name and the method's name: `barnabas.v1.LogService/Produce`. */
  readonly method: string;
  /** The caller's identity, used for authorization, quotas, metrics and logs. */
  readonly caller: Caller;
  /** The caller's address, or LOCAL_PEER for a role in the same process. */
  readonly peer: string;
  /** The handler owns the call's messages, as with a remote peer, even though the peer is LOCAL_PEER. */
  readonly givesMessages?: boolean;
  /** Value of the `barnabas-client-id` header; empty if the client gave none. */
  readonly clientId: string;
  /** Other request headers, lower case; the first value of each. */
  readonly headers: ReadonlyMap<string, string>;
  /** Aborted when the caller is gone, has cancelled, or its deadline has passed. */
  readonly signal: AbortSignal;
  /** Milliseconds until the caller's deadline when the call arrived; undefined if it set none. */
  readonly timeoutMs: number | undefined;
  /** It is UNMETERED for a call whose responses the transport does not charge, such as a unary one. */
  readonly memory: StreamMemory;
}

/**
 * A stream's access to the memory budget. The transport charges the messages that it buffers, and a handler charges the
 * data that it holds for later messages. All of that is released when the stream closes.
 */
export interface StreamMemory {
  /** The budget has ended the stream, through no fault of the records that it carried. */
  readonly isAborted: boolean;
  /** For data that can be read again. If this returns false, discard the data and call `whenAvailable`. */
  tryHold(bytes: number): boolean;
  /** Reserves for the next `tryHold` and calls back, perhaps at once. Fails the stream if that takes too long. */
  whenAvailable(bytes: number, resume: () => void): void;
  /** For data that cannot be discarded. Fails the stream if the budget is overdrawn. */
  hold(bytes: number): void;
  release(bytes: number): void;
  /** Keeps the message that is being delivered charged, even after the stream closes, until the result is called. */
  keepRequest(): (() => void) | undefined;
}

/** Charges nothing, and grants everything. */
export const UNMETERED: StreamMemory = {
  isAborted: false,
  tryHold: () => true,
  whenAvailable: (_bytes, resume) => resume(),
  hold() {},
  release() {},
  keepRequest: () => undefined,
};

/** Receives the events of one stream end. Set it with `handle` before the first message. */
export interface StreamListener<In> {
  onMessage(message: In): void;
  /** The peer has finished writing, and has neither cancelled nor disconnected. A server may still write. */
  onEnd?(): void;
  /** `write` may be called again after it returned false. */
  onDrain?(): void;
  /** The stream has closed. `error` is undefined if both sides ended it gracefully. */
  onClose(error: BarnabasError | undefined): void;
}

/** One end of a stream of messages. */
export interface MessageStream<In, Out> {
  /** Must be called once, in the event loop turn in which the stream was obtained. */
  handle(listener: StreamListener<In>): void;
  /**
   * Returns false if the transport's buffer is full; continue after onDrain. On a closed stream it does nothing and
   * returns true.
   */
  write(message: Out): boolean;
  /** Ends writing on this side. On a server, passing an error fails the call with it. */
  end(error?: BarnabasError): void;
  /** Aborts the stream immediately in both directions. */
  cancel(): void;
  /** Pauses delivery of incoming messages, and eventually the sender. Messages in flight may still arrive. */
  pause(): void;
  resume(): void;
  /**
   * Resolves when the peer's host responds, even if its application is busy and not reading. Stays pending while there
   * is no response, and rejects if the connection is dropped. Absent if the peer cannot disappear unnoticed, and on a
   * client, whose channel monitors the server itself.
   */
  ping?(): Promise<void>;
  /** Bytes written and not yet handed to the operating system, as far as the transport knows. */
  readonly bufferedBytes: number;
  /**
   * On a client: the bytes that may still be written before a proxy resets the stream for its total size. The caller
   * should switch to a new stream before they run out. Absent or infinite if no such limit is known.
   */
  readonly remainingBytes?: number;
}

/** The sending end of a server stream. */
export type ResponseStream<Out> = MessageStream<never, Out>;

type RequestOf<M> = M extends { requestType: MessageType<infer T> } ? T : never;
type ResponseOf<M> = M extends { responseType: MessageType<infer T> } ? T : never;

export type UnaryHandler<Req, Res> = (request: Req, context: CallContext) => Promise<Res>;
export type ServerStreamHandler<Req, Res> = (request: Req, stream: ResponseStream<Res>, context: CallContext) => void;
export type BidiHandler<Req, Res> = (stream: MessageStream<Req, Res>, context: CallContext) => void;

type HandlerOf<M> = M extends { requestStream: true }
  ? BidiHandler<RequestOf<M>, ResponseOf<M>>
  : M extends { responseStream: true }
    ? ServerStreamHandler<RequestOf<M>, ResponseOf<M>>
    : UnaryHandler<RequestOf<M>, ResponseOf<M>>;

/** A handler for every method of a service. */
export type Handlers<S extends { methods: object }> = {
  readonly [K in keyof S['methods']]: HandlerOf<S['methods'][K]>;
};

/** Options of one call. */
export interface CallOptions {
  /**
   * The call fails with REQUEST_TIMED_OUT after this long. The default is 30,000 for unary calls, and none for streams.
   */
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal;
  readonly headers?: Readonly<Record<string, string>>;
  /** The caller on whose behalf this node calls. The callee sees it as its own caller. */
  readonly onBehalfOf?: Caller | undefined;
  /** The approximate size of a large request, so that a call within the process need not measure it. */
  readonly requestBytes?: number | undefined;
}

type CallerOf<M> = M extends { requestStream: true }
  ? (options?: CallOptions) => MessageStream<ResponseOf<M>, RequestOf<M>>
  : M extends { responseStream: true }
    ? (request: RequestOf<M>, options?: CallOptions) => MessageStream<ResponseOf<M>, never>
    : (request: RequestOf<M>, options?: CallOptions) => Promise<ResponseOf<M>>;

/** A typed client of a service over some channel. */
export type ServiceClient<S extends { methods: object }> = {
  readonly [K in keyof S['methods']]: CallerOf<S['methods'][K]>;
};

/** A channel to one address. It reconnects automatically; calls made while it is down fail with NETWORK_EXCEPTION. */
export interface Channel {
  /** `host:port`. */
  readonly address: string;
  client<S extends ServiceDefinition>(service: S): ServiceClient<S>;
  /**
   * Drops the connections to a peer that is known to be lost. Their calls fail with `error`. The channel stays usable,
   * and its next call connects again. Calls to a role in the same process are not affected.
   */
  disconnect?(error: BarnabasError): void;
  close(): void;
}

/** Opens channels, sharing one per address. */
export interface Connector {
  /** Returns the shared channel to a `host:port` address. */
  channel(address: string): Channel;
  /** Closes all channels. */
  close(): void;
}

/** Called for every invariant violation in code that this package calls. */
export type FaultListener = (fault: InvariantError, method: string) => void;

/** Runs for every call. Authentication and tracing plug in here. */
export interface ServerInterceptor {
  /**
   * Runs before any message is delivered. Throws a BarnabasError to reject the call, and may return a modified context.
   */
  admit(context: CallContext): CallContext | Promise<CallContext>;
}

/** Adds headers to every call that a client makes. */
export interface ClientInterceptor {
  /** Headers for the call, for example credentials or a trace id. */
  headers(method: string): Readonly<Record<string, string>>;
  /**
   * For interceptors that must authenticate before they can supply headers. Returns a promise that resolves when the
   * headers are available, or undefined if they already are. A unary call waits for it. A stream fails with
   * NETWORK_EXCEPTION in the meantime, and must be reopened.
   */
  ready?(method: string, channel: Channel): Promise<void> | undefined;
}

/** A running server. */
export interface RunningServer {
  /** The listening port: the requested one, or the one that the system assigned for 0. */
  readonly port: number;
  /** Sets the health of one service, or of the whole node with ''. */
  setServing(service: string, serving: boolean): void;
  /** Asks the current clients to reconnect, and aborts their calls after `graceMs`. New connections are accepted. */
  closeConnections?(graceMs: number): void;
  /** Rejects new calls, waits up to `graceMs` for running ones, and then aborts them. */
  stop(graceMs: number): Promise<void>;
}
