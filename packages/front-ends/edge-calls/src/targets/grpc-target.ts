/**
 * Makes unary gRPC calls with messages that are already encoded. It uses node:http2 directly, because grpc-js resolves
 * names and selects proxies by itself, and does not report whether a failed call was sent.
 */
import http2 from 'node:http2';
import { DAY_MS, MiB } from '@barnabas/common';
import type { Clock, Timers } from '@barnabas/common';
import { CONNECTED, connectionFailure, PROBE_TIMEOUT_MS, ResponseBody, timedOut } from './target.js';
import type { Outcome, ProbeKind, Target, TargetRequest, TargetResponse } from './target.js';
import { notConnected } from './target-connector.js';
import type { TargetConnector } from './target-connector.js';
import type { TargetUrl } from './target-url.js';

/** Indexed by status code. */
const STATUSES = `OK CANCELLED UNKNOWN INVALID_ARGUMENT DEADLINE_EXCEEDED NOT_FOUND ALREADY_EXISTS PERMISSION_DENIED
  RESOURCE_EXHAUSTED FAILED_PRECONDITION ABORTED OUT_OF_RANGE UNIMPLEMENTED INTERNAL UNAVAILABLE DATA_LOSS
  UNAUTHENTICATED`.split(/\s+/);

const OUTCOMES: Readonly<Record<string, Outcome>> = {
  OK: 'ok',
  DEADLINE_EXCEEDED: 'overloaded',
  RESOURCE_EXHAUSTED: 'overloaded',
  ABORTED: 'retry',
  UNAVAILABLE: 'unavailable',
};

/** gRPC's statuses for a response that has only an HTTP status. */
const FROM_HTTP: Readonly<Record<number, string>> = {
  400: 'INTERNAL',
  401: 'UNAUTHENTICATED',
  403: 'PERMISSION_DENIED',
  404: 'UNIMPLEMENTED',
  429: 'UNAVAILABLE',
  502: 'UNAVAILABLE',
  503: 'UNAVAILABLE',
  504: 'UNAVAILABLE',
};

const PREFIX_BYTES = 5;
const WINDOW_BYTES = 4 * MiB;
/** Half of HTTP/2's stream ids. */
const MAX_STREAM_ID = 2 ** 30;
const NOT_FORWARDED = /^(:|grpc-(?!status-details-bin$)|(content-type|content-length|date|server|trailer)$)/;
/** A server responds UNIMPLEMENTED, and a proxy routes it like the service's other methods. */
const PROBE_METHOD = 'BarnabasProbe';

interface Connection {
  readonly session: http2.ClientHttp2Session;
  /** After a GOAWAY, the last stream that the server may have processed. */
  lastStreamId: number;
}

export class GrpcTarget implements Target {
  #connection: Connection | undefined;
  #connecting: Promise<Connection> | undefined;

  /** `service` is the full name of the service whose methods are called. */
  constructor(
    private readonly url: TargetUrl,
    private readonly service: string,
    private readonly connector: TargetConnector,
    private readonly time: { readonly timers: Timers; readonly clock: Clock },
  ) {}

  send(request: TargetRequest): Promise<TargetResponse> {
    if (this.#connection !== undefined) return this.#call(this.#connection, request, request.timeoutMs);
    const { clock } = this.time;
    const deadlineMs = clock.monotonic() + request.timeoutMs;
    return this.#connect().then((connection) => {
      const timeoutMs = Math.floor(deadlineMs - clock.monotonic());
      return timeoutMs > 0 ? this.#call(connection, request, timeoutMs) : timedOut('unreachable', request.timeoutMs);
    }, notConnected);
  }

  async probe(kind: ProbeKind): Promise<TargetResponse> {
    if (kind === 'connect') return this.#connection ? CONNECTED : this.#connect().then(() => CONNECTED, notConnected);
    const path = `/${this.service}/${PROBE_METHOD}`;
    const response = await this.send({ path, headers: {}, body: Buffer.alloc(0), timeoutMs: PROBE_TIMEOUT_MS });
    if (response.outcome === 'stalled' && this.#connection !== undefined) this.#retire(this.#connection);
    return response;
  }

  close(): void {
    this.#connection?.session.destroy();
    this.connector.close();
  }

  #connect(): Promise<Connection> {
    return (this.#connecting ??= this.#open().finally(() => (this.#connecting = undefined)));
  }

  async #open(): Promise<Connection> {
    const socket = await this.connector.connect();
    const session = http2.connect(`${this.url.isTls ? 'https' : 'http'}://${this.url.authority}`, {
      createConnection: () => socket,
      settings: { enablePush: false, initialWindowSize: WINDOW_BYTES },
      // In megabytes. The memory budget limits the records instead.
      maxSessionMemory: 2 ** 20,
    });
    const connection = { session, lastStreamId: Infinity };
    session.on('goaway', (_code: number, lastStreamId: number) => {
      connection.lastStreamId = lastStreamId;
      this.#retire(connection);
    });
    session.on('close', () => this.#retire(connection));
    // A TCP proxy accepts connections even if the target is down, so only the server's settings count.
    await this.connector.ready(session, 'remoteSettings');
    if (session.closed || session.destroyed) throw new Error('The target is shutting down');
    session.setLocalWindowSize(WINDOW_BYTES);
    return (this.#connection = connection);
  }

  /** Calls in flight continue. */
  #retire(connection: Connection): void {
    if (this.#connection === connection) this.#connection = undefined;
    connection.session.close();
  }

  #call(connection: Connection, request: TargetRequest, timeoutMs: number): Promise<TargetResponse> {
    const { session } = connection;
    if (session.closed || session.destroyed) {
      this.#retire(connection);
      return Promise.resolve(connectionFailure('unreachable', 'The target closed the connection'));
    }
    const { headers, body } = request;
    headers[':method'] = 'POST';
    headers[':path'] = request.path ?? this.url.path;
    headers[':authority'] = this.url.authority;
    headers['content-type'] = 'application/grpc';
    headers['te'] = 'trailers';
    headers['grpc-accept-encoding'] = 'identity';
    headers['grpc-timeout'] = `${timeoutMs}m`;
    const stream = session.request(headers);
    if ((stream.id ?? 0) > MAX_STREAM_ID) this.#retire(connection);
    return new Promise((resolve) => {
      const content = new ResponseBody(request.mayKeep, PREFIX_BYTES);
      let httpStatus = 0;
      /** Names and values alternate. A response without messages has its status in the headers. */
      let trailers: readonly string[] = [];
      let failure = 'The target closed the stream without a status';
      let isDone = false;
      const finish = (response: TargetResponse): void => {
        isDone = true;
        timer.cancel();
        resolve(response);
        if (!stream.closed && (response.outcome !== 'ok' || !stream.writableFinished))
          stream.close(http2.constants.NGHTTP2_CANCEL);
      };
      const timer = this.time.timers.after(timeoutMs, () => finish(timedOut('stalled', timeoutMs)));
      const conclude = (): void => {
        const response = isDone ? undefined : responseOf(httpStatus, trailers, content);
        if (response !== undefined) finish(response);
      };
      stream.on('response', (given: http2.IncomingHttpStatusHeader, _flags: number, raw: string[] = []) => {
        httpStatus = given[':status'] ?? 0;
        trailers = raw;
      });
      stream.on('trailers', (_given: unknown, _flags: number, raw: string[] = []) => (trailers = raw));
      stream.on('data', (chunk: Buffer) => content.add(chunk));
      stream.on('error', (error: Error) => (failure = error.message));
      stream.on('end', conclude);
      stream.on('close', () => {
        conclude();
        if (isDone) return;
        const isRefused =
          stream.rstCode === http2.constants.NGHTTP2_REFUSED_STREAM || (stream.id ?? 0) > connection.lastStreamId;
        if (isRefused) this.#retire(connection);
        finish(connectionFailure(isRefused ? 'refused' : 'interrupted', failure));
      });
      const frame = Buffer.allocUnsafe(PREFIX_BYTES + body.length);
      frame[0] = 0;
      frame.writeUInt32BE(body.length, 1);
      body.copy(frame, PREFIX_BYTES);
      stream.end(frame);
    });
  }
}

/** Returns undefined if no status has arrived. */
function responseOf(httpStatus: number, raw: readonly string[], content: ResponseBody): TargetResponse | undefined {
  let code: string | undefined;
  let message = '';
  let pushback: string | undefined;
  const trailers = [];
  for (let index = 0; index < raw.length; index += 2) {
    const [key = '', value = ''] = [raw[index], raw[index + 1]];
    if (key === 'grpc-status') code = (/^\d+$/.test(value) ? STATUSES[Number(value)] : undefined) ?? 'UNKNOWN';
    else if (key === 'grpc-message') message = percentDecoded(value);
    else if (key === 'grpc-retry-pushback-ms') pushback = value;
    else if (NOT_FORWARDED.test(key)) continue;
    else if (!key.endsWith('-bin')) trailers.push({ key, value: Buffer.from(value, 'latin1') });
    else for (const part of value.split(',')) trailers.push({ key, value: Buffer.from(part, 'base64') });
  }
  if (code === undefined) {
    if (httpStatus === 0 || httpStatus === 200) return undefined;
    code = FROM_HTTP[httpStatus] ?? 'UNKNOWN';
    const outcome = OUTCOMES[code] ?? (httpStatus >= 500 || httpStatus === 408 ? 'retry' : 'final');
    return { outcome, code, message: `The target responded with HTTP status ${httpStatus}` };
  }
  const outcome = OUTCOMES[code] ?? 'final';
  if (outcome === 'ok') {
    const body = messageIn(content);
    if (body !== undefined) return { outcome, code, message, body, trailers };
    return { outcome, code, message: content.problem || "The target's response is not one gRPC message" };
  }
  if (pushback === undefined) return { outcome, code, message, trailers };
  // By gRPC's retry design, a negative or malformed pushback forbids a retry.
  if (!/^\d+$/.test(pushback)) return { outcome: 'final', code, message, trailers };
  return { outcome, code, message, trailers, retryDelayMs: Math.min(Number(pushback), DAY_MS) };
}

/** Servers on gRPC's C core compress responses even if the client accepts no encoding. */
function messageIn(body: ResponseBody): Buffer | undefined {
  const frame = body.content;
  if (frame === undefined || frame.length < PREFIX_BYTES) return undefined;
  const message = frame.subarray(PREFIX_BYTES);
  if (frame.readUInt32BE(1) !== message.length) return undefined;
  return frame[0] === 0 ? message : body.decompress(message);
}

function percentDecoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}
