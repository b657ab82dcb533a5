/**
 * The three OTLP services. Messages are validated but kept as bytes, so a gateway stores exactly what was sent,
 * including fields added by later OpenTelemetry releases.
 */
import { KEEP_TURN, messageOf, runToEnd } from '@barnabas/common';
import type { Steps } from '@barnabas/common';
import protobuf from 'protobufjs/minimal.js';
import { BarnabasError } from '../errors.js';
import { parseJson } from '../json-text.js';
import { checkJsonLimits } from '../request-limits.js';
import { fromJsonValueInSteps, toJsonValue } from './json.js';
import { checkMessage, shapeOf } from './message-schemas.js';
import type { Shape } from './message-schemas.js';
import { encodeResources, messagesIn } from './telemetry.js';

export interface ExportRequest {
  /** Encoded ResourceLogs, ResourceMetrics or ResourceSpans messages. */
  readonly resources: readonly Uint8Array[];
}

export interface ExportResponse {
  /** Absent if all items were written. */
  readonly partialSuccess?: { readonly rejected: number; readonly errorMessage: string } | undefined;
}

function requestType(shape: Shape) {
  return {
    create: (base: Partial<ExportRequest> = {}): ExportRequest => ({ resources: base.resources ?? [] }),
    encode: ({ resources }: ExportRequest) => ({ finish: (): Uint8Array => encodeResources(resources) }),
    decode(bytes: Uint8Array): ExportRequest {
      checkMessage(bytes, shape);
      return { resources: messagesIn(bytes, 1) };
    },
  };
}

function responseType(shape: Shape) {
  return {
    create: (base: ExportResponse = {}): ExportResponse => base,
    encode({ partialSuccess }: ExportResponse) {
      const writer = protobuf.Writer.create();
      if (partialSuccess === undefined) return writer;
      const { rejected, errorMessage } = partialSuccess;
      return writer.uint32(10).fork().uint32(8).int64(rejected).uint32(18).string(errorMessage).ldelim();
    },
    decode(bytes: Uint8Array): ExportResponse {
      checkMessage(bytes, shape);
      const { partialSuccess } = toJsonValue(bytes, shape) as { partialSuccess?: Record<string, unknown> };
      if (partialSuccess === undefined) return {};
      const { errorMessage = '', ...rejected } = partialSuccess;
      return {
        partialSuccess: { rejected: Number(Object.values(rejected)[0] ?? 0), errorMessage: String(errorMessage) },
      };
    },
  };
}

function definition<Name extends string>(name: Name, kind: string, request: Shape, response: Shape) {
  return {
    name,
    fullName: `opentelemetry.proto.collector.${kind}.v1.${name}`,
    methods: {
      export: {
        name: 'Export',
        requestType: requestType(request),
        requestStream: false,
        responseType: responseType(response),
        responseStream: false,
        options: {},
      },
    },
  } as const;
}

const shapesOf = (kind: string, name: string) =>
  [
    shapeOf(`collector.${kind}.v1.Export${name}ServiceRequest`),
    shapeOf(`collector.${kind}.v1.Export${name}ServiceResponse`),
  ] as const;

const LOGS = shapesOf('logs', 'Logs');
const METRICS = shapesOf('metrics', 'Metrics');
const TRACES = shapesOf('trace', 'Trace');

export const LogsServiceDefinition = definition('LogsService', 'logs', ...LOGS);
export const MetricsServiceDefinition = definition('MetricsService', 'metrics', ...METRICS);
export const TraceServiceDefinition = definition('TraceService', 'trace', ...TRACES);

export type Signal = 'logs' | 'metrics' | 'traces';
export type ExportServiceDefinition = ReturnType<typeof definition<string>>;
export const SERVICES: Readonly<Record<Signal, ExportServiceDefinition>> = {
  logs: LogsServiceDefinition,
  metrics: MetricsServiceDefinition,
  traces: TraceServiceDefinition,
};

const SHAPES = { logs: LOGS, metrics: METRICS, traces: TRACES };

/** Converts an encoded request, or a record's telemetry data, to JSON. */
export function toOtlpJson(signal: Signal, bytes: Uint8Array): string {
  return JSON.stringify(toJsonValue(bytes, SHAPES[signal][0]));
}

/** Parses a binary export request. Throws INVALID_REQUEST if it is malformed. */
export function requestFromBytes(signal: Signal, bytes: Uint8Array): ExportRequest {
  try {
    return SERVICES[signal].methods.export.requestType.decode(bytes);
  } catch (error) {
    throw invalidRequest(signal, 'Protocol Buffers', error);
  }
}

/** Parses a JSON export request. Throws INVALID_REQUEST, naming the invalid field. */
export function requestFromJson(signal: Signal, text: string): ExportRequest {
  return runToEnd(requestFromJsonInSteps(signal, text));
}

const LARGE_TEXT = 1024 * 1024;

/** Like `requestFromJson`, for `runSliced`. */
export function* requestFromJsonInSteps(signal: Signal, text: string): Steps<ExportRequest> {
  const isLarge = text.length > LARGE_TEXT;
  try {
    if (isLarge) yield;
    checkJsonLimits(text);
    if (isLarge) yield;
    const bytes = yield* fromJsonValueInSteps(parseJson(text), SHAPES[signal][0]);
    if (isLarge) yield KEEP_TURN;
    return SERVICES[signal].methods.export.requestType.decode(bytes);
  } catch (error) {
    throw invalidRequest(signal, 'JSON', error);
  }
}

function invalidRequest(signal: Signal, encoding: string, error: unknown): BarnabasError {
  if (error instanceof BarnabasError) return error;
  const reason = messageOf(error);
  return new BarnabasError('INVALID_REQUEST', `The request is not valid OTLP ${signal} in ${encoding}: ${reason}`);
}

export function responseToJson(signal: Signal, response: ExportResponse): string {
  const [, shape] = SHAPES[signal];
  return JSON.stringify(toJsonValue(responseType(shape).encode(response).finish(), shape));
}

/** Encodes a google.rpc.Status that has only a message, the Protobuf error body of OTLP over HTTP. */
export function encodeFailure(message: string): Uint8Array {
  return protobuf.Writer.create().uint32(18).string(message).finish();
}
