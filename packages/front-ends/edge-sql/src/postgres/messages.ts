/** Encodes the messages that the server sends to a client. */
import type { PostgresError } from './errors.js';
import type { Column } from './types.js';

/** `T` is inside a transaction block, and `E` inside a failed one. */
export type TransactionState = 'I' | 'T' | 'E';

type Part = Buffer | string | number;

const HEADER_BYTES = 5;

/** Numbers are encoded as int32, and strings are null-terminated. */
function message(type: string, ...parts: readonly Part[]): Buffer {
  const buffers = parts.map((part) => {
    if (typeof part === 'string') return Buffer.from(`${part}\0`);
    return typeof part === 'number' ? int32(part) : part;
  });
  const length = buffers.reduce((sum, buffer) => sum + buffer.length, 0);
  const header = Buffer.alloc(HEADER_BYTES);
  header.write(type, 'latin1');
  header.writeInt32BE(length + 4, 1);
  return Buffer.concat([header, ...buffers]);
}

function int32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeInt32BE(value | 0);
  return bytes;
}

function int16(value: number): Buffer {
  const bytes = Buffer.alloc(2);
  bytes.writeUInt16BE(value & 0xffff);
  return bytes;
}

export const TLS_ACCEPTED = Buffer.from('S');
export const TLS_REJECTED = Buffer.from('N');

export const authenticationOk = (): Buffer => message('R', 0);
export const authenticationCleartextPassword = (): Buffer => message('R', 3);
export const authenticationSasl = (mechanisms: readonly string[]): Buffer =>
  message('R', 10, ...mechanisms, Buffer.alloc(1));
export const saslContinue = (data: Buffer): Buffer => message('R', 11, data);
export const saslFinal = (data: Buffer): Buffer => message('R', 12, data);

export const parameterStatus = (name: string, value: string): Buffer => message('S', name, value);
/** The key with which another connection can cancel this connection's statement. */
export const backendKeyData = (key: Buffer): Buffer => message('K', key);
export const readyForQuery = (state: TransactionState): Buffer => message('Z', Buffer.from(state));

/** As PostgreSQL sends it: the major version in the upper half, and the minor one in the lower. */
const NEWEST_VERSION = 3 << 16;

/** Reports that the features that the client requested beyond protocol version 3.0 are not supported. */
export const negotiateVersion = (unknown: readonly string[]): Buffer =>
  message('v', NEWEST_VERSION, unknown.length, ...unknown);

export const commandComplete = (tag: string): Buffer => message('C', tag);
export const emptyQuery = (): Buffer => message('I');
export const parseComplete = (): Buffer => message('1');
export const bindComplete = (): Buffer => message('2');
export const closeComplete = (): Buffer => message('3');
export const noData = (): Buffer => message('n');
export const portalSuspended = (): Buffer => message('s');

export const parameterDescription = (oids: readonly number[]): Buffer => message('t', int16(oids.length), ...oids);

/** `formats`: 0 for text and 1 for binary, one for each column. */
export function rowDescription(columns: readonly Column[], formats: readonly number[] = []): Buffer {
  const parts = columns.flatMap(({ name, type }, index): Part[] => {
    const noSourceTable = [0, int16(0)];
    return [name, ...noSourceTable, type.oid, int16(type.size), -1, int16(formats[index] ?? 0)];
  });
  return message('T', int16(columns.length), ...parts);
}

/** Allocates one buffer for the whole row, because a result may have millions of rows. */
export function dataRow(columns: readonly Column[], values: readonly unknown[], formats: readonly number[]): Buffer {
  let length = HEADER_BYTES + 2;
  const encoded = columns.map(({ type }, index): Buffer | null => {
    const value = values[index];
    const bytes = value === null || value === undefined ? null : encode(type, value, formats[index] ?? 0);
    length += 4 + (bytes?.length ?? 0);
    return bytes;
  });
  const row = Buffer.allocUnsafe(length);
  row.write('D', 'latin1');
  row.writeInt32BE(length - 1, 1);
  row.writeUInt16BE(columns.length, HEADER_BYTES);
  let position = HEADER_BYTES + 2;
  for (const bytes of encoded) {
    position = row.writeInt32BE(bytes?.length ?? -1, position);
    if (bytes !== null) position += bytes.copy(row, position);
  }
  return row;
}

const encode = (type: Column['type'], value: unknown, format: number): Buffer =>
  format === 1 ? type.binary(value) : Buffer.from(type.text(value));

export const copyOut = (columns: number, format = 0): Buffer =>
  message('H', Buffer.from([format]), int16(columns), ...Array.from({ length: columns }, () => int16(format)));
export const copyData = (...parts: readonly Buffer[]): Buffer => message('d', ...parts);
/** A row of binary COPY data is the body of a binary DataRow. */
export const binaryTuple = (columns: readonly Column[], values: readonly unknown[]): Buffer =>
  dataRow(
    columns,
    values,
    columns.map(() => 1),
  ).subarray(HEADER_BYTES);
/** Sent after the last line. */
export const copyDone = (): Buffer => message('c');

/** `shift` is the number of characters in the query before the statement that failed. */
export function errorResponse(
  error: PostgresError,
  source?: { readonly text: string; readonly shift: number },
): Buffer {
  const { sqlState, message: text, details } = error;
  const severity = details.isFatal === true ? 'FATAL' : 'ERROR';
  const { at, hint } = details;
  const position = at === undefined || source === undefined ? undefined : positionOf(source.text, source.shift + at);
  return message('E', ...fields({ S: severity, V: severity, C: sqlState, M: text, H: hint, P: position }));
}

export const notice = (text: string, severity: 'NOTICE' | 'WARNING' = 'NOTICE'): Buffer =>
  message('N', ...fields({ S: severity, V: severity, C: severity === 'NOTICE' ? '00000' : '01000', M: text }));

function fields(input: Readonly<Record<string, string | undefined>>): Part[] {
  const definedEntries = Object.entries(input).filter(([, value]) => value !== undefined);
  return [...definedEntries.map(([name, value]) => `${name}${value?.replaceAll('\0', '') ?? ''}`), Buffer.alloc(1)];
}

/** Clients count positions from 1, in code points rather than UTF-16 code units. */
const positionOf = (text: string, at: number): string => String([...text.slice(0, at)].length + 1);
