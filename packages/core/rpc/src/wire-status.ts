/**
 * Converts a BarnabasError to the gRPC status of a failed call, and any gRPC status to a BarnabasError. See
 * docs/protocols/wire.md for the description aimed at client authors.
 *
 * A status from Barnabas carries `grpc-status-details-bin` (a google.rpc.Status with one barnabas.v1.Error) and the
 * trailers `barnabas-error-code` and `barnabas-retriable`. A status without them comes from grpc-js, a proxy or the
 * network, and is mapped by its code. THROTTLING_QUOTA_EXCEEDED also carries a google.rpc.RetryInfo. Without it,
 * clients that follow gRPC's conventions, such as OpenTelemetry's, treat RESOURCE_EXHAUSTED as permanent.
 */
import { BarnabasError, ERRORS, errorFromProto, errorToProto, isErrorName, v1 } from '@barnabas/protocol';
import type { ErrorName } from '@barnabas/protocol';
import { Metadata, status as Status } from '@grpc/grpc-js';
import { Reader, Writer } from 'protobufjs/minimal.js';

export interface WireStatus {
  readonly code: Status;
  readonly details: string;
  readonly metadata: Metadata;
}

export const ERROR_CODE_TRAILER = 'barnabas-error-code';
const RETRIABLE_TRAILER = 'barnabas-retriable';
const DETAILS_TRAILER = 'grpc-status-details-bin';
const TYPE_URL = 'type.googleapis.com/barnabas.v1.Error';
const RETRY_INFO_URL = 'type.googleapis.com/google.rpc.RetryInfo';
/** How long a throttled caller should wait before retrying. */
export const RETRY_AFTER_SECONDS = 1;

/** The message appears twice in the headers, and a client may reject more than 8 KiB of headers. */
const MAX_TEXT = 1_024;

export function toWireStatus(error: BarnabasError): WireStatus {
  const text = headerText(error.message);
  const code = Status[error.status];
  const metadata = new Metadata();
  metadata.set(ERROR_CODE_TRAILER, error.errorName);
  metadata.set(RETRIABLE_TRAILER, String(error.retriable));
  metadata.set(DETAILS_TRAILER, encodeDetails(code, { ...errorToProto(error), message: text }));
  return { code, details: text, metadata };
}

type ReceivedStatus = Pick<WireStatus, 'code' | 'details'> & { readonly metadata?: Metadata };

export function fromWireStatus(status: ReceivedStatus, kind: 'unary' | 'stream' = 'unary'): BarnabasError {
  const details = status.metadata?.get(DETAILS_TRAILER)[0];
  if (Buffer.isBuffer(details)) {
    const error = decodeDetails(details);
    if (error !== undefined && error.code !== 0) return errorFromProto(error);
  }
  const name = status.metadata?.get(ERROR_CODE_TRAILER)[0];
  if (typeof name === 'string' && isErrorName(name)) return new BarnabasError(name, status.details);
  const httpStatus = httpStatusOf(status.details);
  if (httpStatus !== undefined) return proxyError(httpStatus, status.code, kind);
  if (isTextPage(status.details)) {
    const message =
      'A proxy responded with an error page instead of gRPC. Check the gateways and retry (docs/proxies.md).';
    return new BarnabasError('NETWORK_EXCEPTION', message, { status: 'UNAVAILABLE' });
  }
  const fault = connectionFault(status.details) ?? status.details;
  const mismatch = fault === status.details ? undefined : tlsMismatch(fault);
  if (mismatch !== undefined) return mismatch;
  const mapped = nameOfStatus(status.code, status.details);
  const error = new BarnabasError(mapped, fault || ERRORS[mapped].meaning, {
    status: Status[status.code] ?? status.code,
  });
  if (CONNECT_FAILURE.test(status.details)) connectFailures.add(error);
  return error;
}

const CONNECT_FAILURE = /^(Name resolution failed|No connection established\. Last error: (Error: )?connect E)/;
/** Not a fact of the error, because facts are forwarded to callers whose own request did arrive. */
const connectFailures = new WeakSet<BarnabasError>();

/** Whether the call was never sent, because the name did not resolve or nothing accepted the TCP connection. */
export function isConnectFailure(error: BarnabasError): boolean {
  return connectFailures.has(error);
}

/**
 * Whether an intermediary reset the stream, perhaps for its size: the connection is intact, and no server responded.
 */
export function isProxyReset({ code, details, metadata }: ReceivedStatus): boolean {
  if ((metadata?.get(ERROR_CODE_TRAILER).length ?? 0) > 0) return false;
  const isReset = code === Status.INTERNAL && details.startsWith('Received RST_STREAM');
  return isReset || httpStatusOf(details) === 413;
}

/** A node always responds with HTTP 200, so any other status is a proxy's. */
function httpStatusOf(details: string): number | undefined {
  const [, status = '200'] = /^Received HTTP status code (\d+)/.exec(details) ?? [];
  return status === '200' ? undefined : Number(status);
}

/** grpc-js may read the first bytes of an error page, such as "<html", as the length of a message. */
function isTextPage(details: string): boolean {
  const [, length = '0'] = /^Received message larger than max \((\d+) vs/.exec(details) ?? [];
  return Number(length) >= MIN_TEXT_LENGTH;
}

/** Four tab characters: 151 MB, far above any real message. */
const MIN_TEXT_LENGTH = 0x09090909;

function proxyError(httpStatus: number, code: Status, kind: 'unary' | 'stream'): BarnabasError {
  const error = (name: ErrorName, advice: string): BarnabasError =>
    new BarnabasError(name, `A proxy responded with HTTP ${httpStatus}: ${advice} (docs/proxies.md)`, {
      status: Status[code] ?? code,
      httpStatus,
    });
  if (httpStatus === 413) {
    const remedy =
      'the request exceeds its size limit; raise client_max_body_size (nginx) or proxy-body-size (ingress-nginx)';
    // On a stream the limit applies to the sum of all requests, so a new stream helps.
    return error(kind === 'stream' ? 'NETWORK_EXCEPTION' : 'MESSAGE_TOO_LARGE', remedy);
  }
  if (httpStatus === 408 || httpStatus === 429 || httpStatus >= 500) {
    return error('NETWORK_EXCEPTION', 'the call timed out or reached no gateway; check the gateways and retry');
  }
  return error(nameOfStatus(code, ''), 'check that it accepts this client and routes gRPC to the gateways');
}

/** Extracts the cause from grpc-js's connection failure message, such as `connect ECONNREFUSED 127.0.0.1:7600`. */
function connectionFault(details: string): string | undefined {
  return /^No connection established\. Last error: (?:Error: )?(.+?)\.? Resolution note:/s.exec(details)?.[1];
}

/** The port is open, but the handshake failed in the way that it does when only one side uses TLS. */
function tlsMismatch(fault: string): BarnabasError | undefined {
  const error = (problem: string, advice: string) =>
    new BarnabasError('NETWORK_EXCEPTION', `${problem}: ${advice}`, { status: 'UNAVAILABLE', problem, advice });
  if (/wrong version number|packet length too long/.test(fault)) {
    return error(
      'the port does not serve TLS',
      'set security.protocol to PLAINTEXT or SASL_PLAINTEXT, or use a TLS port',
    );
  }
  if (!/^(Failed to connect \(|read ECONNRESET|write (EPIPE|ECONNRESET))/.test(fault)) return undefined;
  return error(
    'the port accepted the connection and closed it without a response',
    'if it serves TLS, set security.protocol to SSL or SASL_SSL, and give a client certificate if it requires one',
  );
}

/** grpc-js's messages for a stream that was reset or ended without trailers, so that no server responded. */
const BROKEN_STREAM = /^(Received RST_STREAM|Write error: |No status information|Received HTTP status code 200)/;

/** Maps a status that did not come from Barnabas to an error name. */
function nameOfStatus(code: Status, details: string): ErrorName {
  switch (code) {
    case Status.INVALID_ARGUMENT:
    case Status.FAILED_PRECONDITION:
    case Status.OUT_OF_RANGE:
      return 'INVALID_REQUEST';
    case Status.DEADLINE_EXCEEDED:
      return 'REQUEST_TIMED_OUT';
    case Status.NOT_FOUND:
      return 'RESOURCE_NOT_FOUND';
    case Status.ALREADY_EXISTS:
      return 'DUPLICATE_RESOURCE';
    case Status.PERMISSION_DENIED:
      return 'CLUSTER_AUTHORIZATION_FAILED';
    case Status.UNAUTHENTICATED:
      return 'SASL_AUTHENTICATION_FAILED';
    case Status.RESOURCE_EXHAUSTED:
      // gRPC has no dedicated status for an oversized message, but all implementations say "larger than".
      return /larger than/i.test(details) ? 'MESSAGE_TOO_LARGE' : 'THROTTLING_QUOTA_EXCEEDED';
    case Status.UNIMPLEMENTED:
      return 'UNSUPPORTED_VERSION';
    case Status.UNAVAILABLE:
    case Status.CANCELLED:
    case Status.ABORTED:
      return 'NETWORK_EXCEPTION';
    case Status.DATA_LOSS:
      return 'KAFKA_STORAGE_ERROR';
    case Status.INTERNAL:
    case Status.UNKNOWN:
      return BROKEN_STREAM.test(details) ? 'NETWORK_EXCEPTION' : 'UNKNOWN_SERVER_ERROR';
    case Status.OK:
      return 'UNKNOWN_SERVER_ERROR';
    default:
      return 'UNKNOWN_SERVER_ERROR';
  }
}

/**
 * Truncates the text and makes it well-formed, because a lone surrogate makes grpc-js throw while writing the trailers.
 */
export function headerText(text: string): string {
  const wellFormed = Buffer.from(text.slice(0, MAX_TEXT), 'utf8').toString('utf8');
  return text.length > MAX_TEXT ? `${wellFormed}…` : wellFormed;
}

/** google.rpc.Status { int32 code = 1; string message = 2; repeated Any details = 3 }; Any { string type_url = 1; bytes value = 2 }. */
function encodeDetails(code: number, error: v1.Error): Buffer {
  const writer = Writer.create().uint32(8).int32(code).uint32(18).string(error.message);
  writer.uint32(26).fork().uint32(10).string(TYPE_URL).uint32(18).bytes(v1.Error.encode(error).finish()).ldelim();
  if (code === Status.RESOURCE_EXHAUSTED) {
    // RetryInfo { Duration retry_delay = 1 }; Duration { int64 seconds = 1 }.
    const delay = Writer.create().uint32(10).fork().uint32(8).uint32(RETRY_AFTER_SECONDS).ldelim().finish();
    writer.uint32(26).fork().uint32(10).string(RETRY_INFO_URL).uint32(18).bytes(delay).ldelim();
  }
  return Buffer.from(writer.finish());
}

/** The first barnabas.v1.Error in a google.rpc.Status; undefined if there is none or the bytes are malformed. */
function decodeDetails(bytes: Buffer): v1.Error | undefined {
  try {
    const reader = Reader.create(bytes);
    while (reader.pos < reader.len) {
      const tag = reader.uint32();
      if (tag !== 26) {
        reader.skipType(tag & 7);
        continue;
      }
      const error = decodeAny(reader, reader.uint32() + reader.pos);
      if (error !== undefined) return error;
    }
  } catch {
    // The details are malformed or come from another program. The status code is sufficient.
  }
  return undefined;
}

function decodeAny(reader: Reader, end: number): v1.Error | undefined {
  let typeUrl = '';
  let value: Uint8Array | undefined;
  while (reader.pos < end) {
    const tag = reader.uint32();
    if (tag === 10) typeUrl = reader.string();
    else if (tag === 18) value = reader.bytes();
    else reader.skipType(tag & 7);
  }
  return typeUrl === TYPE_URL && value !== undefined ? v1.Error.decode(value) : undefined;
}
