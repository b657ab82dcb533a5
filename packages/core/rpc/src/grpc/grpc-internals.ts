/**
 * With client-shortcut.ts, all uses of grpc-js internals. package.json pins the exact version. Before upgrading it, read
 * both files and run their tests, which check the behavior on the wire.
 *
 *   _getSecureContextOptions                 a server's certificates, to apply our rule of trust to them
 *   commonServerOptions, createHttp2Server   a server's HTTP/2 settings: the public options widen only a client's
 *                                            window, and the server default of 64 KiB at least halves upload speed
 *   call.stream                              the public API cannot reset a stream whose peer is not reading (the status
 *                                            would wait behind the data), check whether a caller is still connected
 *                                            without ending the call, or distinguish a half-close from an abort
 *   call.stream.session                      identifies a call's connection, so that its caller is created only once
 *   handleDataFrame, handleEndEvent,         requests are read by request-reader.ts, which reserves their memory first
 *   incomingEncoding, cancelled
 *   notifyOnCancel                           ends a call before stream-resets.ts resets its stream
 *   deadline                                 long-deadlines.ts sets the deadlines that grpc-js would truncate
 *   metadataSent                             a unary response's headers are constant, and grpc-js builds them each time
 *   metadata.internalRepr                    lists a call's headers without copying them into an object first
 *   handlers                                 the public API has no handler for methods that are not registered
 *   http2Server.listen                       binds to `::`, which fails on a machine without IPv6
 *   tcpConnect                               has no timeout: a dead host would block a channel for the two minutes that
 *                                            the kernel keeps trying to connect
 *   createSession, session.closed            Node fails every ping after a GOAWAY, and grpc-js then drops the connection
 *                                            and its streams long before their grace period ends
 *   activeCalls                              connection-monitor.ts watches only a connection that calls wait for
 *   createCall, endCall, finalStatus         a failed write would replace an OK status and discard unread messages
 *   session.close                            tryShutdown relies on a callback from every session
 */
import { InvariantError } from '@barnabas/common';
import { hostToListenOn } from '@barnabas/common/hosts';
import { callerDisconnected } from '../call-errors.js';
import { asBytes } from '../codec.js';
import type {
  Metadata,
  MetadataValue,
  Server,
  ServerCredentials,
  ServerInterceptingCallInterface,
} from '@grpc/grpc-js';
import { Http2SubchannelConnector } from '@grpc/grpc-js/build/src/transport.js';
import type {
  ClientHttp2Session,
  Http2SecureServer,
  Http2Server,
  Http2Session,
  ServerHttp2Session,
  ServerHttp2Stream,
  ServerOptions,
} from 'node:http2';
import type { ListenOptions, Socket, TcpSocketConnectOpts } from 'node:net';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { applyTrust } from '@barnabas/common/trust';
import type { PeerFacts } from '../admission.js';
import type { MonitoredConnection } from './connection-monitor.js';
import { Dialer } from './dialer.js';
import { ConnectionLifetime, limitLinger } from './connection-lifetime.js';
import { deferResets } from './stream-resets.js';
import type { ConnectionAge, ServerLimits } from '../limits.js';
import { certificateFacts } from './connection-server.js';
import { peerHost } from '../types.js';

interface ServerInternals {
  /** The last two options are newer than the type definitions. */
  commonServerOptions: ServerOptions & { streamResetBurst?: number; streamResetRate?: number };
  createHttp2Server(credentials: ServerCredentials): Http2Server;
}

/** The call that grpc-js passes to the first server interceptor. */
export interface BaseCall extends ServerInterceptingCallInterface {
  readonly stream: ServerHttp2Stream;
  readonly metadata: { get(name: string): readonly unknown[] };
  readonly incomingEncoding: string;
  readonly cancelled: boolean;
  metadataSent: boolean;
  deadline: number;
  handleDataFrame(chunk: Buffer): void;
  handleEndEvent(): void;
  notifyOnCancel(): void;
}

const UNARY_HEADERS = {
  ':status': 200,
  'content-type': 'application/grpc+proto',
  'grpc-accept-encoding': 'identity,deflate,gzip',
};
const UNARY_OPTIONS = { endStream: false, waitForTrailers: true, sendDate: false };

export function sendUnaryHeaders(call: BaseCall): void {
  if (call.metadataSent || call.cancelled || call.stream.destroyed || call.stream.closed) return;
  call.metadataSent = true;
  call.stream.respond(UNARY_HEADERS, UNARY_OPTIONS);
}

/** Returns the call that the last server interceptor has created for a handler's call. */
export function interceptedCallOf(call: object): unknown {
  return (call as { readonly call: unknown }).call;
}

/** Passes the calls of unregistered methods to a unary handler, if `accepts` returns true for their path. */
export function handleOtherPaths(server: Server, accepts: (path: string) => boolean, func: unknown): void {
  const { handlers } = server as unknown as { readonly handlers: Map<string, object> };
  const registered = handlers.get.bind(handlers);
  handlers.get = (path) =>
    registered(path) ??
    (accepts(path) ? { func, serialize: asBytes, deserialize: asBytes, type: 'unary', path } : undefined);
}

/** A server's open connections. */
export type Sessions = ReadonlySet<ServerHttp2Session>;

/** Applies the HTTP/2 limits. Call it before the server is bound. */
export function tuneServer(
  server: Server,
  limits: ServerLimits,
  age: ConnectionAge = {},
  onCreated?: (server: Http2Server) => void,
): Sessions {
  const internals = server as unknown as ServerInternals;
  if (typeof internals.commonServerOptions !== 'object' || typeof internals.createHttp2Server !== 'function') {
    throw new InvariantError(
      'The internals of grpc-js have changed; update packages/core/rpc/src/grpc/grpc-internals.ts',
    );
  }
  internals.commonServerOptions = {
    ...internals.commonServerOptions,
    streamResetBurst: limits.streamResetBurst,
    streamResetRate: limits.streamResetRate,
    settings: {
      ...internals.commonServerOptions.settings,
      initialWindowSize: limits.streamWindowBytes,
      maxConcurrentStreams: limits.maxStreamsPerConnection,
      maxHeaderListSize: limits.maxHeaderBytes,
    },
  };
  const sessions = new Set<ServerHttp2Session>();
  const create = internals.createHttp2Server;
  internals.createHttp2Server = (credentials) => {
    const http2Server = create.call(server, credentials);
    const tls = credentials._getSecureContextOptions();
    if (tls !== null) applyTrust(http2Server as unknown as Http2SecureServer, tls);
    http2Server.maxConnections = limits.maxConnections;
    onCreated?.(http2Server);
    fallBackToIpv4(http2Server);
    http2Server.on('session', (session) => {
      sessions.add(session);
      session.once('close', () => sessions.delete(session));
      ensureCloseCallback(session);
      allowPingsWhileDraining(session);
      limitLinger(session);
      session.setLocalWindowSize(limits.connectionWindowBytes);
      new ConnectionLifetime(session, age);
    });
    // grpc-js handles one error per stream and none per session. Additional errors must not end the process.
    http2Server.prependListener('stream', (stream: ServerHttp2Stream) => stream.on('error', () => {}));
    http2Server.on('sessionError', () => {});
    http2Server.on('error', () => {});
    return http2Server;
  };
  return sessions;
}

/** grpc-js binds explicitly to `::`, which fails on a machine without IPv6. */
function fallBackToIpv4(http2Server: Http2Server): void {
  const listen = http2Server.listen.bind(http2Server) as (address: object, onListening?: () => void) => Http2Server;
  http2Server.listen = ((address: ListenOptions, onListening?: () => void) => {
    const { host, ...rest } = address;
    const named = host === undefined ? undefined : hostToListenOn(host);
    return listen(named === undefined ? rest : address, onListening);
  }) as Http2Server['listen'];
}

/**
 * Node never calls the `close` callback of a session that is destroyed but not yet closed. A server that stops just as
 * a client disconnects would wait for its whole grace period.
 */
function ensureCloseCallback(session: ServerHttp2Session): void {
  const close = session.close.bind(session);
  session.close = (callback) => {
    if (session.destroyed && callback !== undefined) session.once('close', callback);
    else close(callback);
  };
}

/** HTTP/2 allows pings after a GOAWAY, and a connection that drains for minutes needs them. Node checks only `closed`. */
function allowPingsWhileDraining(session: Http2Session): void {
  const ping = session.ping.bind(session) as (...parameters: unknown[]) => boolean;
  session.ping = (...parameters: unknown[]) => {
    if (!session.closed) return ping(...parameters);
    Object.defineProperty(session, 'closed', { value: false, configurable: true });
    try {
      return ping(...parameters);
    } finally {
      Reflect.deleteProperty(session, 'closed');
    }
  };
}

/** Concurrent pings on a connection are shared, because Node allows only ten in flight. */
const pings = new WeakMap<Http2Session, Promise<void>>();

/** Resolves when the caller's HTTP/2 stack responds to a ping. Rejects if its connection is closed. */
export function pingPeer(call: object): Promise<void> {
  const { session } = streamOf(call);
  if (session === undefined || session.destroyed) return Promise.reject(callerDisconnected());
  const existing = pings.get(session);
  if (existing !== undefined) return existing;
  const ping = new Promise<void>((resolve, reject) => {
    const isSent = session.ping((error) => (error === null ? resolve() : reject(callerDisconnected())));
    if (!isSent) reject(callerDisconnected());
  }).finally(() => pings.delete(session));
  pings.set(session, ping);
  return ping;
}

/**
 * Whether the end of a call's requests was a real half-close. Node also ends the requests when the connection is lost,
 * and its clients half-close just before they cancel. Such a reset arrives by the time that a new ping is acknowledged.
 */
export async function isHalfClosed(call: object): Promise<boolean> {
  const stream = streamOf(call);
  const earlier = stream.session && pings.get(stream.session);
  await earlier?.catch(() => {});
  if (!stream.closed) await pingPeer(call).catch(() => {});
  // The ping acknowledgement overtakes a reset that is sent with it.
  await nextTurn();
  return !stream.closed && stream.session?.destroyed === false;
}

/** A custom channel option; see `tcpConnect` above. */
export const DIALER_OPTION = 'barnabas.dialer';

/** A custom channel option, whose value is a ConnectionListener. */
export const CONNECTION_OPTION = 'barnabas.on_connection';

/** Called with each established connection. Its result is called when the connection has closed. */
export type ConnectionListener = (connection: MonitoredConnection) => () => void;

interface ConnectorInternals {
  tcpConnect(address: TcpSocketConnectOpts, options: Readonly<Record<string, unknown>>): Promise<Socket>;
  createSession(
    connection: { readonly socket: Socket },
    address: unknown,
    options: Readonly<Record<string, unknown>>,
  ): Promise<TransportInternals>;
}

interface TransportInternals {
  readonly session: ClientHttp2Session;
  readonly activeCalls: ReadonlySet<unknown>;
  createCall(...parameters: unknown[]): ClientCallInternals;
}

interface ClientCallInternals {
  readonly finalStatus: object | null;
  endCall(status: { readonly details: string }): void;
}

/** A server may complete a call without reading all requests. Its last messages and its status remain valid. */
function ignoreLateWriteErrors(transport: TransportInternals): void {
  const createCall = transport.createCall.bind(transport);
  transport.createCall = (...parameters) => {
    const call = createCall(...parameters);
    call.endCall = endUnlessCompleted;
    return call;
  };
}

function endUnlessCompleted(this: ClientCallInternals, status: { readonly details: string }): void {
  if (this.finalStatus !== null && status.details.startsWith('Write ')) return;
  (Object.getPrototypeOf(this) as ClientCallInternals).endCall.call(this, status);
}

/**
 * Gives channels with DIALER_OPTION that dialer, pings after a GOAWAY, and deferred resets. Other channels of this
 * process are not affected. Idempotent.
 */
export function tuneClients(): void {
  if (areClientsTuned) return;
  areClientsTuned = true;
  const internals = Http2SubchannelConnector.prototype as unknown as ConnectorInternals;
  const original = internals.tcpConnect;
  const create = internals.createSession;
  if (typeof original !== 'function' || typeof create !== 'function') {
    throw new InvariantError(
      'The internals of grpc-js have changed; update packages/core/rpc/src/grpc/grpc-internals.ts',
    );
  }
  internals.tcpConnect = function tcpConnect(address, options) {
    const dialer = options[DIALER_OPTION];
    return dialer instanceof Dialer ? dialer.connect(address) : original.call(this, address, options);
  };
  internals.createSession = async function createSession(connection, address, options) {
    const transport = await create.call(this, connection, address, options);
    if (!(DIALER_OPTION in options)) return transport;
    allowPingsWhileDraining(transport.session);
    deferResets(transport.session);
    ignoreLateWriteErrors(transport);
    const onClose = (options[CONNECTION_OPTION] as ConnectionListener)(monitored(transport, connection.socket));
    if (connection.socket.destroyed) onClose();
    else connection.socket.once('close', onClose);
    return transport;
  };
}

let areClientsTuned = false;

function monitored({ session, activeCalls }: TransportInternals, socket: Socket): MonitoredConnection {
  return {
    get bytesRead() {
      return socket.bytesRead;
    },
    get hasCalls() {
      return activeCalls.size > 0;
    },
    ping() {
      if (!session.destroyed) session.ping(() => {});
    },
    destroy: () => void socket.destroy(),
  };
}

/** Returns the transport's information about the peer of the call's connection. */
export function peerFacts(call: object, peer: string): PeerFacts {
  const address = peerHost(peer);
  return { address, ...certificateFacts(connectionOf(call)?.socket ?? {}) };
}

/** Returns the call's connection, or undefined if it is closed. */
export function connectionOf(call: object): Http2Session | undefined {
  return streamOf(call).session;
}

/** The values of each header, by lowercase name. */
export function metadataEntries(metadata: Metadata): ReadonlyMap<string, readonly MetadataValue[]> {
  return metadata['internalRepr'];
}

function streamOf(call: object): ServerHttp2Stream {
  const stream = (call as { call?: { stream?: Partial<ServerHttp2Stream> } }).call?.stream;
  if (typeof stream?.close !== 'function') {
    throw new InvariantError(
      'The internals of grpc-js have changed; update packages/core/rpc/src/grpc/grpc-internals.ts',
    );
  }
  return stream as ServerHttp2Stream;
}

/**
 * Whether a closing connection refused the call before the server processed it, which makes any call safe to resend.
 */
export function isRefusedStream({ details }: { readonly details: string }): boolean {
  return /^Stream refused by server|NGHTTP2_REFUSED_STREAM/.test(details);
}
