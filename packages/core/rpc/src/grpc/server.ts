/** The gRPC server: binding, limits, routing and shutdown. Calls are handled by dispatch.ts. */
import { MemoryBudget, present, silentLogger } from '@barnabas/common';
import type { Logger } from '@barnabas/common';
import { BarnabasError } from '@barnabas/protocol';
import { Server, ServerCredentials } from '@grpc/grpc-js';
import type { Http2Session, Http2Stream } from 'node:http2';
import type { Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import type {
  ConnectionInjector,
  Metadata,
  sendUnaryData,
  ServerDuplexStream,
  ServerInterceptingCall,
  ServerUnaryCall,
  ServerWritableStream,
} from '@grpc/grpc-js';
import { systemTimers, cappedDelay } from '@barnabas/common/system';
import { closeOnCertificateExpiry } from '@barnabas/common/client-certificate';
import { ConnectionGuard } from '@barnabas/common/connection-guard';
import { ListenerAdmission } from '../admission.js';
import type { CallAdmission, ListenerIdentity } from '../admission.js';
import { callContext, Cancellation } from '../call-context.js';
import { asBytes, encodeMessage, encodeMessageSliced, RawMessage } from '../codec.js';
import { routesOf } from '../dispatch.js';
import type { DispatchOptions, Route } from '../dispatch.js';
import { isBuiltInService } from '../dynamic-services.js';
import type { DynamicServices, RawResponse } from '../dynamic-services.js';
import { Health } from '../health.js';
import { serverLimits } from '../limits.js';
import type { ConnectionAge, ServerLimits } from '../limits.js';
import { reflectionServices } from '../reflection.js';
import type { ServiceRegistration } from '../role.js';
import type { CallContext, FaultListener, RunningServer, ServerInterceptor, StreamMemory } from '../types.js';
import { RenewableServerCredentials } from '../tls/credentials.js';
import type { ListenerTls } from '../tls/credentials.js';
import { toWireStatus } from '../wire-status.js';
import { gateConnections } from './connection-gate.js';
import type { ConnectionGate } from './connection-gate.js';
import {
  connectionOf,
  handleOtherPaths,
  interceptedCallOf,
  metadataEntries,
  peerFacts,
  tuneServer,
} from './grpc-internals.js';
import { hideLongDeadline, restoreLongDeadline } from './long-deadlines.js';
import { MeteredCall } from './metered-call.js';
import { MeteredConnection } from './metered-connection.js';
import { metadataOf, trailersOf, wireStatusOf } from './raw-calls.js';
import { rejectKafkaClients } from './reject-kafka-clients.js';
import './disable-grpc-logging.js';
import type { BaseCall, Sessions } from './grpc-internals.js';
import { GrpcServerStream, terminationError } from './server-stream.js';

/** TLS settings of a server, as PEM contents. */
export interface ServerTls {
  readonly cert: Buffer;
  readonly key: Buffer;
  /** The CA certificates for verifying clients. Defaults to the system's. */
  readonly ca?: Buffer | undefined;
  /** Reject clients without a certificate signed by `ca` (Kafka's ssl.client.auth=required). */
  readonly requireClientCertificate?: boolean | undefined;
}

export interface ServeOptions {
  /** Port 0 lets the system choose. */
  readonly listen: { readonly host: string; readonly port: number };
  readonly services: readonly ServiceRegistration[];
  /** Receives the calls of all methods outside the built-in packages. */
  readonly dynamicServices?: DynamicServices | undefined;
  readonly tls?: ServerTls | ListenerTls | undefined;
  /**
   * The listener's name and how it identifies callers. By default it is unnamed, and every caller is User:ANONYMOUS.
   */
  readonly identity?: ListenerIdentity | undefined;
  readonly connectionAge?: ConnectionAge | undefined;
  /** Decides which connections are accepted, and when. */
  readonly connectionGate?: ConnectionGate | undefined;
  /** Run in order for every call except health checks. */
  readonly interceptors?: readonly ServerInterceptor[] | undefined;
  readonly limits?: Partial<ServerLimits> | undefined;
  /** The budget on which connections, requests and responses draw. Default: no limit. */
  readonly memory?: MemoryBudget | undefined;
  readonly logger?: Logger | undefined;
  /** Receives the faults of services that have no fault listener of their own. */
  readonly onFault?: FaultListener | undefined;
}

/** Starts a server. Health begins as NOT_SERVING for the node and for each service. */
export async function serve(options: ServeOptions): Promise<RunningServer> {
  const limits = serverLimits(options.limits);
  const logger = options.logger ?? silentLogger;
  const budget = options.memory ?? new MemoryBudget(Number.MAX_SAFE_INTEGER, systemTimers);
  const connections = new WeakMap<Http2Session, MeteredConnection>();
  const routesByPath = new Map<string, Route>();
  const { dynamicServices } = options;
  const meter = (path: string, call: BaseCall): unknown => {
    const { session } = call.stream;
    const connection = session && connections.get(session);
    // grpc-js starts no handler for a stream that has already been destroyed.
    if (connection === undefined) return call;
    restoreLongDeadline(call);
    const route = routesByPath.get(path);
    const served = route ?? present(dynamicRoute, 'the route of a served path');
    const metered = new MeteredCall(call, served, connection, limits);
    if (route === undefined && dynamicServices !== undefined)
      metered.precondition = () => rejectionOf(dynamicServices, path, call, admission, served);
    return metered;
  };
  const server = new Server({
    interceptors: [({ path }, call) => meter(path, call as BaseCall) as ServerInterceptingCall],
    'grpc.max_send_message_length': -1,
    // A client that vanishes silently is detected within 40 s, and its streams end.
    'grpc.keepalive_time_ms': 20_000,
    'grpc.keepalive_timeout_ms': 20_000,
    'grpc.enable_channelz': 0,
  });
  const { connectionAge, connectionGate, tls } = options;
  const acceptsPlaintext = tls !== undefined && 'certificates' in tls && tls.acceptsPlaintext === true;
  // If both are accepted, the plaintext server listens and hands over connections that begin with TLS.
  let secure: ConnectionInjector | undefined;
  const serveTls = acceptsPlaintext ? (socket: Socket) => secure?.injectConnection(socket) : undefined;
  const guard = new ConnectionGuard(logger);
  const sessions = tuneServer(server, limits, connectionAge, (http2Server) => {
    guard.protect(http2Server);
    http2Server.prependListener('stream', hideLongDeadline);
    if (dynamicServices !== undefined) {
      http2Server.prependListener('stream', (stream, headers, _flags, raw: readonly string[] = []) => {
        if (!routesByPath.has(headers[':path'] ?? '')) rawHeaders.set(stream, raw);
      });
    }
    http2Server.on('session', (session) =>
      connections.set(session, new MeteredConnection(session, budget, limits.streamWindowBytes)),
    );
    if (tls !== undefined) http2Server.on('session', (session) => watchCertificate(session, tls));
    rejectKafkaClients(http2Server, logger, serveTls);
    const isGated = acceptsPlaintext && 'setSecureContext' in http2Server;
    if (connectionGate !== undefined && !isGated) gateConnections(http2Server, connectionGate, guard);
  });
  if (acceptsPlaintext) secure = server.createConnectionInjector(serverCredentials(tls));

  const names = options.services.map((service) => service.definition.fullName);
  const { authenticator, principalOf } = options.identity ?? {};
  const health = new Health(names, dynamicServices, (authenticator ?? principalOf) !== undefined);
  const open: DispatchOptions = { interceptors: [], logger, onFault: options.onFault };
  const guarded: DispatchOptions = { ...open, interceptors: options.interceptors ?? [] };
  const routes = [
    ...routesOf([health.service], open),
    ...routesOf(
      [...options.services, ...reflectionServices([...names, health.service.definition.fullName], dynamicServices)],
      guarded,
    ),
  ];
  const admission = new ListenerAdmission(options.identity ?? { name: '' }, systemTimers);
  for (const route of routes) {
    routesByPath.set(`/${route.name}`, route);
    register(server, route, { limits, admission });
  }
  const [dynamicRoute] = routesOf(dynamicServices === undefined ? [] : [registrationOf(dynamicServices)], guarded);
  if (dynamicRoute !== undefined)
    handleOtherPaths(server, isDynamicPath, dynamicHandler(dynamicRoute, { limits, admission }));

  const port = await bind(server, options.listen, serverCredentials(acceptsPlaintext ? undefined : tls));
  return {
    port,
    setServing: (service, serving) => health.set(service, serving),
    closeConnections: (graceMs) => {
      for (const session of sessions) closeSession(session, graceMs);
    },
    stop: (graceMs) => {
      health.stop();
      return stop(server, sessions, graceMs);
    },
  };
}

/**
 * How long to wait for aborted connections to close. Shutdown must not hang on one that the transport has lost track
 * of.
 */
const CLOSING_MS = 1_000;

function bind(server: Server, listen: ServeOptions['listen'], credentials: ServerCredentials): Promise<number> {
  const host = listen.host.includes(':') ? `[${listen.host}]` : listen.host;
  return new Promise((resolve, reject) => {
    server.bindAsync(`${host}:${listen.port}`, credentials, (error, port) => {
      if (error === null) {
        resolve(port);
        return;
      }
      reject(
        new BarnabasError('INVALID_CONFIG', `Cannot listen on ${host}:${listen.port}: ${error.message}`, {
          host: listen.host,
          port: listen.port,
        }),
      );
    });
  });
}

function watchCertificate(session: Http2Session, tls: ServerTls | ListenerTls): void {
  if (session.destroyed) return;
  const isRequired = 'certificates' in tls ? tls.clientAuth === 'required' : tls.requireClientCertificate === true;
  closeOnCertificateExpiry(session.socket as TLSSocket, {
    isRequired,
    connection: session,
    drain: () => session.close(),
  });
}

function serverCredentials(tls: ServerTls | ListenerTls | undefined): ServerCredentials {
  if (tls === undefined) return ServerCredentials.createInsecure();
  if ('certificates' in tls) return new RenewableServerCredentials(tls);
  const keys = [{ cert_chain: tls.cert, private_key: tls.key }];
  // oxlint-disable-next-line barnabas/shared-trust -- tuneServer calls applyTrust
  return ServerCredentials.createSsl(tls.ca ?? null, keys, tls.requireClientCertificate ?? false);
}

function closeSession(session: Http2Session, graceMs: number): void {
  const timer = systemTimers.after(graceMs, () => session.destroy());
  session.once('close', () => timer.cancel());
  session.close();
}

/** Resolves when all connections are closed. Those still open after `graceMs` are aborted, with a bounded wait. */
async function stop(server: Server, sessions: Sessions, graceMs: number): Promise<void> {
  let timer: NodeJS.Timeout | undefined;
  const closed = new Promise<void>((resolve) => server.tryShutdown(() => resolve()));
  const aborted = new Promise<void>((resolve) => {
    timer = setTimeout(() => {
      for (const session of sessions) session.destroy();
      server.forceShutdown();
      timer = setTimeout(resolve, CLOSING_MS);
    }, cappedDelay(graceMs));
  });
  await Promise.race([closed, aborted]);
  clearTimeout(timer);
}

interface RouteParts {
  readonly limits: ServerLimits;
  readonly admission: ListenerAdmission;
}

function register(server: Server, route: Route, parts: RouteParts): void {
  const path = `/${route.name}`;
  switch (route.kind) {
    case 'unary':
      server.register<Buffer, Buffer>(path, unaryHandler(route, parts), asBytes, asBytes, 'unary');
      return;
    case 'server-stream':
      server.register<Buffer, Buffer>(path, streamHandler(route, parts), asBytes, asBytes, 'serverStream');
      return;
    case 'bidi':
      server.register<Buffer, Buffer>(path, streamHandler(route, parts), asBytes, asBytes, 'bidi');
  }
}

function unaryHandler(route: Route, { limits, admission }: RouteParts) {
  return (call: ServerUnaryCall<Buffer, Buffer>, respond: sendUnaryData<Buffer>): void => {
    const metered = interceptedCallOf(call) as MeteredCall;
    const cancellation = cancellationOf(call, metered);
    const admitted = admissionOf(call, admission);
    const context = contextOf(call, route.name, cancellation, admitted, undefined);
    const request = () => {
      metered.identify(context);
      return metered.decode(metered.unaryRequest);
    };
    metered.isHandling = true;
    route
      .unary(request, context, route.isOpen ? undefined : admitted)
      .then((response) =>
        encodeMessageSliced(
          route.isReserved ? {} : systemTimers,
          route.method.responseType,
          response,
          limits.maxMessageBytes,
        ),
      )
      .then(
        (bytes) => {
          metered.onHandled();
          respond(null, bytes);
        },
        (error: unknown) => {
          metered.onHandled();
          respond(toWireStatus(route.classify(error)));
        },
      );
  };
}

function cancellationOf(call: ServerUnaryCall<Buffer, Buffer>, metered: MeteredCall): Cancellation {
  const cancellation = new Cancellation();
  call.once('cancelled', () => {
    if (metered.isHandling) cancellation.abort(terminationError(call));
  });
  return cancellation;
}

/** The headers of the calls of dynamic services, as they arrived. */
const rawHeaders = new WeakMap<Http2Stream, readonly string[]>();

const isDynamicPath = (path: string): boolean => /^\/[\w.]+\/\w+$/.test(path) && !isBuiltInService(path.slice(1));

/** All dynamic methods share one route, so that their names cannot affect how they are metered. */
function registrationOf(services: DynamicServices): ServiceRegistration {
  const call = {
    name: 'Call',
    requestType: RawMessage,
    requestStream: false,
    responseType: RawMessage,
    responseStream: false,
  };
  return {
    definition: { name: 'Dynamic', fullName: 'Dynamic', methods: { call } },
    handlers: { call: services.call.bind(services) },
  };
}

/** Authenticates first, so that a caller without credentials cannot learn which services exist. */
function rejectionOf(
  services: DynamicServices,
  path: string,
  call: BaseCall,
  admission: ListenerAdmission,
  route: Route,
) {
  const convert = (response: RawResponse | undefined) => response && wireStatusOf(response);
  const reject = (error: unknown) => toWireStatus(route.classify(error));
  const findMethod = () => {
    const routed = services.route(path.slice(1));
    return routed instanceof Promise ? routed.then(convert) : convert(routed);
  };
  try {
    const admitted = admission
      .call(call.stream.session, () => peerFacts({ call }, call.getPeer()))
      .admit(() => call.metadata.get('authorization')[0] as string | undefined);
    return admitted === undefined ? findMethod() : admitted.then(findMethod, reject);
  } catch (error) {
    return reject(error);
  }
}

function dynamicHandler(route: Route, { limits, admission }: RouteParts) {
  return async (call: ServerUnaryCall<Buffer, Buffer>, respond: sendUnaryData<Buffer>): Promise<void> => {
    const metered = interceptedCallOf(call) as MeteredCall;
    const admitted = admissionOf(call, admission);
    const context = contextOf(call, call.getPath().slice(1), cancellationOf(call, metered), admitted, undefined);
    const request = () => {
      metered.identify(context);
      return { message: metered.takeRaw(), metadata: metadataOf(rawHeaders.get(metered.stream) ?? []) };
    };
    metered.isHandling = true;
    try {
      const response = (await route
        .unary(request, context, admitted)
        .finally(() => metered.onHandled())) as RawResponse;
      const { status, message = Buffer.alloc(0), trailers } = response;
      if (status !== 'OK') respond(wireStatusOf(response));
      else respond(null, encodeMessage(RawMessage, message, limits.maxMessageBytes), trailers && trailersOf(trailers));
    } catch (error) {
      respond(toWireStatus(route.classify(error)));
    }
  };
}

function streamHandler(route: Route, { limits, admission }: RouteParts) {
  return (call: ServerDuplexStream<Buffer, Buffer> | ServerWritableStream<Buffer, Buffer>): void => {
    const cancellation = new Cancellation();
    const metered = interceptedCallOf(call) as MeteredCall;
    const stream = new GrpcServerStream(call, metered, route, limits, cancellation);
    try {
      stream.open();
    } catch (error) {
      route.reject(stream, error);
      return;
    }
    const admitted = admissionOf(call, admission);
    const context = contextOf(call, route.name, cancellation, admitted, metered.responses);
    const request = () => {
      metered.identify(context);
      return 'request' in call ? metered.decode(call.request) : undefined;
    };
    route.stream(stream, request, context, route.isOpen ? undefined : admitted);
  };
}

interface ServerCall {
  readonly metadata: Metadata;
  getPeer(): string;
  getDeadline(): Date | number;
}

function admissionOf(call: ServerCall, admission: ListenerAdmission): CallAdmission {
  return admission.call(connectionOf(call), () => peerFacts(call, call.getPeer()));
}

function contextOf(
  call: ServerCall,
  method: string,
  cancellation: Cancellation,
  admission: CallAdmission,
  memory: StreamMemory | undefined,
): CallContext {
  const deadline = Number(call.getDeadline());
  return callContext(
    {
      method,
      peer: peerOf(call),
      timeoutMs: Number.isFinite(deadline) ? Math.max(0, deadline - Date.now()) : undefined,
      callers: admission.callers,
      memory,
      headers: () => firstValues(call.metadata),
    },
    cancellation,
  );
}

/** Peer addresses by connection. grpc-js reads the address through a proxy object for every call. */
const peers = new WeakMap<object, string>();

function peerOf(call: ServerCall): string {
  const connection = connectionOf(call);
  if (connection === undefined) return call.getPeer();
  let peer = peers.get(connection);
  if (peer === undefined) peers.set(connection, (peer = call.getPeer()));
  return peer;
}

function firstValues(metadata: Metadata): ReadonlyMap<string, string> {
  const values = new Map<string, string>();
  for (const [name, [value]] of metadataEntries(metadata)) {
    if (value === undefined) continue;
    values.set(name, Buffer.isBuffer(value) ? value.toString('base64') : value);
  }
  return values;
}
