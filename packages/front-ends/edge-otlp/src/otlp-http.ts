/**
 * OTLP over HTTP: POST /v1/logs, /v1/metrics and /v1/traces, in Protocol Buffers or JSON, optionally gzipped. Each
 * request calls the service (otlp-service.ts) as the caller that local-server.ts authenticated. Cross-site browser
 * requests are rejected (guards.ts). Errors are returned as a google.rpc.Status in the request's encoding.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { HttpSite } from '@barnabas/common/node';
import { BarnabasError, otlp, toBarnabasError } from '@barnabas/protocol';
import type { LocalServer } from '@barnabas/edge/local-server';
import { OriginGuard, readBody, reserveForBody, send, setErrorHeaders } from '@barnabas/edge/http';
import { requestFromJson } from './json-conversion.js';

export interface OtlpSitesOptions {
  readonly localServer: LocalServer;
  /** The host names that callers may use, in addition to IP addresses and localhost. */
  readonly hosts: readonly string[];
  readonly signals: readonly otlp.Signal[];
}

const PROTOBUF = 'application/x-protobuf';
const JSON_TYPE = 'application/json';
const CLIENT_ID = 'otlp';
/** Applies both before and after decompression. gRPC calls have the same limit. */
const MAX_BODY_BYTES = 16 * 1024 * 1024;
/** An estimate of how much larger the decoded objects and the records in JSON are than Protocol Buffers. */
const PROTOBUF_EXPANSION = 8;

export function otlpSites({ localServer, hosts, signals }: OtlpSitesOptions): readonly HttpSite[] {
  const guard = new OriginGuard(hosts);
  return signals.map((signal) => ({
    path: `/v1/${signal}`,
    handle: async (request, response) => {
      response.setHeader('x-content-type-options', 'nosniff');
      const isJson = typeOf(request) === JSON_TYPE;
      try {
        guard.checkSite(request);
        const result = await exportTelemetry(localServer, signal, request, isJson);
        const body = isJson
          ? Buffer.from(otlp.responseToJson(signal, result))
          : Buffer.from(otlp.SERVICES[signal].methods.export.responseType.encode(result).finish());
        send(response, 200, isJson ? JSON_TYPE : PROTOBUF, body);
      } catch (error) {
        rejectWith(response, toBarnabasError(error), isJson);
      }
    },
  }));
}

const typeOf = ({ headers }: IncomingMessage): string =>
  (headers['content-type'] ?? '').replace(/;.*/s, '').trim().toLowerCase();

async function exportTelemetry(
  localServer: LocalServer,
  signal: otlp.Signal,
  request: IncomingMessage,
  isJson: boolean,
): Promise<otlp.ExportResponse> {
  const { method, url = '' } = request;
  if (method !== 'POST' || url.replace(/\?.*/s, '') !== `/v1/${signal}`) {
    throw new BarnabasError('RESOURCE_NOT_FOUND', `This endpoint supports only POST /v1/${signal}`);
  }
  const { channel, connector } = await localServer.admit(request, CLIENT_ID);
  try {
    if (!isJson && typeOf(request) !== PROTOBUF) {
      throw new BarnabasError('INVALID_REQUEST', `The content-type must be ${PROTOBUF} or ${JSON_TYPE}`);
    }
    const body = await readBody(request, MAX_BODY_BYTES, 'MESSAGE_TOO_LARGE');
    await reserveForBody(request, body, isJson ? 0 : PROTOBUF_EXPANSION * body.length);
    const { timers, memory } = localServer.environment;
    const beforeStart = (): void => {
      if (request.socket.destroyed)
        throw new BarnabasError('REQUEST_TIMED_OUT', 'The client disconnected before its export was parsed');
    };
    const sent = isJson
      ? await requestFromJson(timers, signal, body, { memory, beforeStart })
      : otlp.requestFromBytes(signal, body);
    return await channel.client(otlp.SERVICES[signal]).export(sent);
  } finally {
    connector.close();
  }
}

function rejectWith(response: ServerResponse, error: BarnabasError, isJson: boolean): void {
  const status = setErrorHeaders(response, error);
  if (status === undefined) return;
  const { message } = error;
  const body = isJson ? Buffer.from(JSON.stringify({ message })) : Buffer.from(otlp.encodeFailure(message));
  send(response, error.errorName === 'MESSAGE_TOO_LARGE' ? 413 : status, isJson ? JSON_TYPE : PROTOBUF, body);
}
