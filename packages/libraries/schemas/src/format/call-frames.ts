/**
 * The rule for decoding a call of a registered service. Its value is the request as the caller sent it, so a header
 * names the schema and the message type. The header also has the value's checksum, and so does not apply to another
 * record that a program has copied it to.
 *
 * `framedValue` gives such a value a schema id prefix, after which it is decoded like any other. That form is never
 * stored. It has the type and the method where other Protobuf values have message indexes.
 */
import { crc32c, REQUEST_HEADERS } from '@barnabas/protocol';
import { withHeader } from './framing.js';

type Headers = readonly { readonly key: string; readonly value?: Uint8Array | string | null | undefined }[];

export interface CallFrame {
  /** The full name of the request's message type. */
  readonly type: string;
  /** `package.Service/Method`. */
  readonly method: string;
  readonly request: Buffer;
}

/** As a zigzag varint it is -1, which is no count of indexes. */
const MARKER = 1;

/** @internal The value of a call's schema header. */
export const callSchemaHeader = (schemaId: number, type: string, request: Uint8Array): string =>
  `${schemaId} ${type} ${crc32c(request)}`;

const textOf = (headers: Headers, name: string): string =>
  Buffer.from(headers.find(({ key }) => key === name)?.value ?? '').toString();

/** The schema of a call. Undefined for any other record. */
export function callSchemaOf(value: Uint8Array, headers: Headers): { id: number; type: string } | undefined {
  if (headers.length === 0) return undefined;
  const [, id, type = '', checksum] = /^(\d{1,9}) ([\w.]+) (\d+)$/.exec(textOf(headers, REQUEST_HEADERS.schema)) ?? [];
  return id !== undefined && Number(checksum) === crc32c(value) ? { id: Number(id), type } : undefined;
}

/** @internal Returns a record's value in the form that `SchemaSerde` decodes. Only that of a call differs. */
export function framedValue<T extends Uint8Array>(value: T, headers: Headers): T | Buffer {
  const schema = callSchemaOf(value, headers);
  if (schema === undefined) return value;
  return frameCall(schema.id, schema.type, textOf(headers, REQUEST_HEADERS.method).replaceAll('\n', ''), value);
}

/** @internal Builds the framed form of a call. */
export const frameCall = (schemaId: number, type: string, method: string, request: Uint8Array): Buffer =>
  withHeader(schemaId, Buffer.of(MARKER), Buffer.from(`${type} ${method}\n`), request);

/** @internal Takes the bytes after the schema id. Returns undefined unless they are those of a call. */
export function readCallFrame(payload: Buffer): CallFrame | undefined {
  const end = payload[0] === MARKER ? payload.indexOf('\n') : -1;
  const [, type, method = ''] = (end !== -1 && /^([\w.]+) (.*)$/s.exec(payload.toString('utf8', 1, end))) || [];
  return type === undefined ? undefined : { type, method, request: payload.subarray(end + 1) };
}
