/**
 * Makes calls to one address over one gRPC connection, which is opened by the first call and reopened after it breaks.
 * A call that a server may have seen is never retried here, because only the caller knows whether that is safe. The
 * exception is hedging (hedging.ts), which the caller must enable.
 */
import { systemTimers } from '@barnabas/common/system';
import { BarnabasError } from '@barnabas/protocol';
import { Client, credentials, Metadata, status as Status } from '@grpc/grpc-js';
import type { ChannelCredentials, ClientOptions, ServiceError } from '@grpc/grpc-js';
import { cancelledByCaller } from '../call-errors.js';
import { asBytes, decodeResponse, encodeMessage } from '../codec.js';
import { MAX_TIMEOUT_MS } from '../deadline.js';
import type { ClientLimits } from '../limits.js';
import type { OutgoingCall } from '../outgoing-call.js';
import type { StreamEnd } from '../stream-base.js';
import { fromWireStatus } from '../wire-status.js';
import { fixedChannelCredentials, renewableChannelCredentials } from '../tls/credentials.js';
import type { ChannelTls } from '../tls/credentials.js';
import { GrpcClientStream } from './client-stream.js';
import { ConnectionMonitor } from './connection-monitor.js';
import { hasHeartbeats, HEARTBEAT_HEADER, parseInterval } from './heartbeats.js';
import { Hedging } from './hedging.js';
import { CONNECTION_TIMERS, Dialer } from './dialer.js';
import { CONNECTION_OPTION, DIALER_OPTION, isRefusedStream, tuneClients } from './grpc-internals.js';
import type { ConnectionListener } from './grpc-internals.js';
import './disable-grpc-logging.js';
import { ServerProfile } from './learned-server-limits.js';

/** TLS settings of a client, as PEM contents. */
export interface ClientTls {
  /** The CA certificates for verifying servers. Defaults to the system's. */
  readonly ca?: Buffer | undefined;
  /** The client certificate, used with `key` if servers request one. */
  readonly cert?: Buffer | undefined;
  /** The private key of `cert`. */
  readonly key?: Buffer | undefined;
  /** The name expected in the server's certificate, if it differs from the address. */
  readonly serverName?: string | undefined;
}

export class GrpcChannel {
  readonly #client: Client;
  readonly #dialer: Dialer;
  readonly #server = new ServerProfile(() => performance.now());
  readonly #hedging: Hedging | undefined;
  /** Fails each call in flight. */
  readonly #aborts = new Set<(error: BarnabasError) => void>();
  #openStreams = 0;
  #isClosed = false;

  constructor(
    private readonly address: string,
    private readonly tls: ClientTls | ChannelTls | undefined,
    private readonly limits: ClientLimits,
    private readonly onStreamClosed: () => void = () => {},
  ) {
    this.#dialer = new Dialer(address, limits);
    tuneClients();
    const onConnection: ConnectionListener = (connection) => {
      const monitor = new ConnectionMonitor(connection, () => this.#canReplace(), CONNECTION_TIMERS);
      return () => monitor.stop();
    };
    const options = {
      ...channelOptions(limits, tls),
      [DIALER_OPTION]: this.#dialer,
      [CONNECTION_OPTION]: onConnection,
    };
    this.#client = new Client(address, channelCredentials(tls), options);
    if (limits.hedgingDelayMs === undefined) return;
    this.#hedging = new Hedging(limits.hedgingDelayMs, {
      timers: systemTimers,
      nowMs: () => performance.now(),
      sendHealthCheck: () => void this.#responds(HEALTH_CHECK_TIMEOUT_MS),
    });
  }

  /** The number of open streams. */
  get openStreams(): number {
    return this.#openStreams;
  }

  close(): void {
    this.#isClosed = true;
    this.#client.close();
    this.#dialer.close();
  }

  disconnect(error: BarnabasError): void {
    for (const abort of [...this.#aborts]) abort(error);
    this.#dialer.disconnect(error);
  }

  unary(call: OutgoingCall, request: unknown): Promise<unknown> {
    const deadline = deadlineOf(call);
    if (this.#hedging === undefined) return this.#unary(call, request, deadline);
    return this.#hedging.unary(call.name, request, call.signal, (signal) =>
      this.#unary({ ...call, signal }, request, deadline),
    );
  }

  #responds(timeoutMs: number): Promise<boolean> {
    const deadline = Date.now() + timeoutMs;
    return new Promise((resolve) => {
      this.#client.makeUnaryRequest(HEALTH_CHECK_PATH, asBytes, asBytes, EMPTY, { deadline }, (error) =>
        resolve(error?.code !== Status.UNAVAILABLE && error?.code !== Status.DEADLINE_EXCEEDED),
      );
    });
  }

  /** Whether a new connection to this address, or to an alternative, gets a response. */
  #canReplace(): Promise<boolean> {
    const addresses = this.#isClosed ? [] : [this.address, ...(this.limits.alternativesOf?.(this.address) ?? [])];
    const probes = addresses.map(async (address) => {
      const probe = new GrpcChannel(address, this.tls, { ...this.limits, connectTimeoutMs: PROBE_TIMEOUT_MS });
      if (!(await probe.#responds(PROBE_TIMEOUT_MS).finally(() => probe.close()))) throw new Error('no response');
    });
    return Promise.any(probes).then(
      () => true,
      () => false,
    );
  }

  #unary(call: OutgoingCall, request: unknown, deadline: SentCall['deadline']): Promise<unknown> {
    return new Promise((resolve, reject) => {
      if (call.signal?.aborted === true || this.#isClosed) throw cancelledByCaller();
      const bytes = encodeMessage(call.method.requestType, request, this.limits.maxMessageBytes);
      const sent = { bytes, metadata: metadataOf(call), deadline };
      this.#send(call, sent, RESENDS, (error, response) => {
        if (error !== undefined) reject(error);
        else settle(resolve, reject, () => decodeResponse(call.method.responseType, response ?? EMPTY, call.name));
      });
    });
  }

  #send(call: OutgoingCall, sent: SentCall, resends: number, done: (error?: BarnabasError, response?: Buffer) => void) {
    let failure: BarnabasError | undefined;
    const abort = (error: BarnabasError) => {
      failure ??= error;
      grpcCall.cancel();
    };
    const onAbort = () => abort(cancelledByCaller());
    const { bytes, metadata, deadline } = sent;
    const onResponse = (error: ServiceError | null, response?: Buffer) => {
      call.signal?.removeEventListener('abort', onAbort);
      this.#aborts.delete(abort);
      if (error === null) done(undefined, response);
      else if (failure !== undefined) done(failure);
      // grpc-js throws if a closed channel is used, and nothing would catch that here.
      else if (resends > 0 && !this.#isClosed && isRefusedStream(error)) this.#send(call, sent, resends - 1, done);
      else done(fromWireStatus(error));
    };
    const path = `/${call.name}`;
    const grpcCall = this.#client.makeUnaryRequest(path, asBytes, asBytes, bytes, metadata, deadline, onResponse);
    this.#aborts.add(abort);
    call.signal?.addEventListener('abort', onAbort, { once: true });
  }

  /** `request` is absent for a bidirectional stream. Throws a BarnabasError if the call cannot start. */
  stream(call: OutgoingCall, request: unknown): StreamEnd<unknown, unknown> {
    const path = `/${call.name}`;
    const metadata = metadataOf(call);
    if (hasHeartbeats(call.name) && call.headers[HEARTBEAT_HEADER] === undefined) {
      metadata.set(HEARTBEAT_HEADER, String(this.limits.heartbeatIntervalMs));
    }
    this.#hedging?.beforeSingleCall(call.name);
    const grpcCall = call.method.requestStream
      ? this.#client.makeBidiStreamRequest<Buffer, Buffer>(path, asBytes, asBytes, metadata, deadlineOf(call))
      : this.#client.makeServerStreamRequest<Buffer, Buffer>(
          path,
          asBytes,
          asBytes,
          encodeMessage(call.method.requestType, request, this.limits.maxMessageBytes),
          metadata,
          deadlineOf(call),
        );
    this.#openStreams += 1;
    const abort = (error: BarnabasError) => stream.disconnect(error);
    this.#aborts.add(abort);
    grpcCall.once('status', () => {
      this.#aborts.delete(abort);
      this.#openStreams -= 1;
      this.onStreamClosed();
    });
    const onAbort = () => stream.cancel();
    const stream = new GrpcClientStream(
      grpcCall,
      call.method,
      call.name,
      this.limits,
      call.classify,
      this.#server,
      this.#hedging,
      parseInterval(call.headers[HEARTBEAT_HEADER] ?? '') || this.limits.heartbeatIntervalMs,
      () => call.signal?.removeEventListener('abort', onAbort),
    );
    if (call.signal?.aborted === true) onAbort();
    else call.signal?.addEventListener('abort', onAbort, { once: true });
    return stream;
  }
}

/** Maximum number of resends of a call that a closing connection refused before any server processed it. */
const RESENDS = 3;

const HEALTH_CHECK_PATH = '/grpc.health.v1.Health/Check';
const HEALTH_CHECK_TIMEOUT_MS = 1_000;
/** For a new connection and a health check on it. */
const PROBE_TIMEOUT_MS = 1_500;

interface SentCall {
  readonly bytes: Buffer;
  readonly metadata: Metadata;
  readonly deadline: { deadline?: number };
}

const EMPTY = Buffer.alloc(0);

function settle<T>(resolve: (value: T) => void, reject: (error: unknown) => void, result: () => T): void {
  try {
    resolve(result());
  } catch (error) {
    reject(error);
  }
}

function metadataOf(call: OutgoingCall): Metadata {
  const metadata = new Metadata();
  for (const [name, value] of Object.entries(call.headers)) {
    try {
      metadata.set(name, value);
    } catch (error) {
      throw new BarnabasError('INVALID_REQUEST', `Cannot send header ${name}: ${String(error)}`, { name });
    }
  }
  return metadata;
}

function deadlineOf({ timeoutMs }: OutgoingCall): { deadline?: number } {
  return timeoutMs === undefined || timeoutMs > MAX_TIMEOUT_MS ? {} : { deadline: Date.now() + timeoutMs };
}

function channelCredentials(tls: ClientTls | ChannelTls | undefined): ChannelCredentials {
  if (tls === undefined) return credentials.createInsecure();
  return 'certificates' in tls ? renewableChannelCredentials(tls) : fixedChannelCredentials(tls);
}

function channelOptions(limits: ClientLimits, tls: ClientTls | ChannelTls | undefined): ClientOptions {
  return {
    'grpc.max_receive_message_length': limits.maxMessageBytes,
    'grpc.max_send_message_length': -1,
    'grpc-node.flow_control_window': limits.flowControlWindowBytes,
    // The last resort, if neither the metadata nor connection-monitor.ts ends a dead connection sooner. A server that
    // is busy for less than 20 s keeps its connection.
    'grpc.keepalive_time_ms': 10_000,
    'grpc.keepalive_timeout_ms': 20_000,
    'grpc.keepalive_permit_without_calls': 1,
    'grpc.initial_reconnect_backoff_ms': 100,
    'grpc.max_reconnect_backoff_ms': 1_000,
    // A replaced pod has a new address under its old name.
    'grpc.dns_min_time_between_resolutions_ms': 1_000,
    'grpc.enable_retries': 0,
    // grpc-js completes a write as soon as the message is in this buffer, even with retries disabled. The buffer lets
    // writes overlap (measured: 64 KiB uploads are twice as fast) and adds at most this much to a stream's
    // bufferedBytes.
    'grpc.per_rpc_retry_buffer_size': 1024 * 1024,
    'grpc.retry_buffer_size': 16 * 1024 * 1024,
    'grpc.service_config_disable_resolution': 1,
    'grpc.enable_http_proxy': 0,
    'grpc.enable_channelz': 0,
    'grpc.use_local_subchannel_pool': 1,
    ...(tls?.serverName === undefined
      ? {}
      : { 'grpc.ssl_target_name_override': tls.serverName, 'grpc.default_authority': tls.serverName }),
  };
}
