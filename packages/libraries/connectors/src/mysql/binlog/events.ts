/**
 * Parses the MySQL and MariaDB binary log events that describe changes. Rows are decoded only for tables that the
 * connector captures.
 */
import { BinlogError, Bytes } from './bytes.js';
import { eventContent, payloadEvents } from './compressed.js';
import type { RowsKind } from './rows.js';

export type BinlogEvent =
  | { readonly kind: 'rotate'; readonly file: string; readonly position: number }
  /**
   * Starts a transaction, which opens either immediately or with a BEGIN statement. `gtid` is undefined if the server
   * assigns none.
   */
  | { readonly kind: 'gtid'; readonly gtid: string | undefined; readonly isOpen: boolean }
  | { readonly kind: 'statement'; readonly schema: string; readonly text: string }
  | { readonly kind: 'commit' }
  /** The outcome is logged later, as an XA COMMIT or XA ROLLBACK statement. */
  | { readonly kind: 'prepare' }
  /** A whole transaction, which the server has compressed. */
  | { readonly kind: 'transaction'; readonly events: readonly LoggedEvent[] }
  /** Precedes each statement's rows, and stays the same until the table changes. For `body`, see readTableMap. */
  | { readonly kind: 'table'; readonly id: number; readonly body: Buffer }
  | {
      readonly kind: 'rows';
      readonly change: RowsKind;
      readonly table: number;
      readonly body: Buffer;
      /** See readRows. */
      readonly isPartial?: boolean;
    }
  | { readonly kind: 'other' };

type RowsEvent = Extract<BinlogEvent, { readonly kind: 'rows' }>;

export interface LoggedEvent {
  readonly event: BinlogEvent;
  /**
   * When the server wrote the event, in seconds since the Unix epoch. 0 for an artificial event generated for this
   * connection.
   */
  readonly seconds: number;
  readonly size: number;
  /** The file position of the next event. 0 for an artificial event. */
  readonly end: number;
}

const TYPE = {
  query: 2,
  rotate: 4,
  format: 15,
  xid: 16,
  tableMap: 19,
  xaPrepare: 38,
  partialUpdate: 39,
  transactionPayload: 40,
  mysqlGtid: 33,
  anonymousGtid: 34,
  taggedGtid: 42,
  mariaGtid: 162,
  queryCompressed: 165,
} as const;

const ROWS: Readonly<Record<number, readonly [RowsKind, version: 1 | 2]>> = {
  23: ['insert', 1],
  24: ['update', 1],
  25: ['delete', 1],
  30: ['insert', 2],
  31: ['update', 2],
  32: ['delete', 2],
};

/** MariaDB's compressed row events. */
const COMPRESSED_ROWS: typeof ROWS = {
  166: ['insert', 1],
  167: ['update', 1],
  168: ['delete', 1],
  169: ['insert', 2],
  170: ['update', 2],
  171: ['delete', 2],
};

const MARIA_STANDALONE = 1;

const CHECKSUM_SIZE = 4;

/** Reads events in order. The first event of each file determines whether the others end with a checksum. */
export class EventReader {
  #hasChecksums = false;

  read(packet: Buffer): LoggedEvent {
    const header = new Bytes(packet);
    const seconds = header.uint(4);
    const type = header.uint(1);
    const server = header.uint(4);
    const size = header.uint(4);
    const end = header.uint(4);
    header.take(2);
    if (size !== packet.length)
      throw new BinlogError(`A binary log event declares ${size} bytes, but ${packet.length} were received`);
    const body = header.take(header.left - this.#checksumSize(type, packet));
    if (type !== TYPE.transactionPayload) return { event: readBody(type, body, server), seconds, size, end };
    // Embedded events have no checksums, and their positions are not file positions.
    const events = payloadEvents(body).map((item) => ({ ...new EventReader().read(item), end }));
    return { event: { kind: 'transaction', events }, seconds, size, end };
  }

  #checksumSize(type: number, packet: Buffer): number {
    // The server generates rotate events for each connection. They occur between files, whose checksum settings may
    // differ.
    if (type === TYPE.rotate) return hasChecksum(packet) ? CHECKSUM_SIZE : 0;
    if (type === TYPE.format) {
      this.#hasChecksums = packet.at(-1 - CHECKSUM_SIZE) === 1;
      return 0;
    }
    return this.#hasChecksums ? CHECKSUM_SIZE : 0;
  }
}

function hasChecksum(packet: Buffer): boolean {
  const length = packet.length - CHECKSUM_SIZE;
  return length >= 0 && crc32(packet.subarray(0, length)) === packet.readUInt32LE(length);
}

/** The CRC-32 used by zip files, intended for short inputs. */
function crc32(bytes: Buffer): number {
  let sum = 0xffffffff;
  for (const byte of bytes) {
    sum ^= byte;
    for (let bit = 0; bit < 8; bit++) sum = (sum >>> 1) ^ (0xedb88320 & -(sum & 1));
  }
  return (sum ^ 0xffffffff) >>> 0;
}

function readBody(type: number, body: Buffer, server: number): BinlogEvent {
  const rows = ROWS[type] ?? COMPRESSED_ROWS[type];
  if (rows !== undefined) return rowsEvent(rows, new Bytes(body), type in COMPRESSED_ROWS);
  const bytes = new Bytes(body);
  switch (type) {
    case TYPE.rotate: {
      const position = Number(bytes.uint64());
      return { kind: 'rotate', position, file: bytes.rest().toString('utf8') };
    }
    case TYPE.query:
    case TYPE.queryCompressed:
      return statement(bytes, type === TYPE.queryCompressed);
    case TYPE.xid:
      return { kind: 'commit' };
    case TYPE.xaPrepare:
      // XA COMMIT ... ONE PHASE is logged here too.
      return { kind: bytes.uint(1) === 1 ? 'commit' : 'prepare' };
    case TYPE.tableMap:
      return { kind: 'table', id: bytes.uint(6), body };
    case TYPE.mysqlGtid: {
      bytes.take(1);
      const server = bytes.take(16).toString('hex');
      const uuid = server.replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
      return { kind: 'gtid', gtid: `${uuid}:${bytes.uint64()}`, isOpen: false };
    }
    case TYPE.anonymousGtid:
      return { kind: 'gtid', gtid: undefined, isOpen: false };
    case TYPE.mariaGtid: {
      const sequence = bytes.uint64();
      const domain = bytes.uint(4);
      const isOpen = (bytes.uint(1) & MARIA_STANDALONE) === 0;
      return { kind: 'gtid', gtid: `${domain}-${server}-${sequence}`, isOpen };
    }
    case TYPE.taggedGtid:
      throw new BinlogError('The binary log contains tagged GTIDs, which are not supported. Use gtid_next=AUTOMATIC.');
    case TYPE.partialUpdate:
      return { ...rowsEvent(['update', 2], bytes, false), isPartial: true };
    default:
      return { kind: 'other' };
  }
}

function rowsEvent([change, version]: readonly [RowsKind, 1 | 2], bytes: Bytes, isCompressed: boolean): RowsEvent {
  const table = bytes.uint(6);
  bytes.take(2);
  // The length includes its own two bytes.
  if (version === 2) bytes.take(Math.max(0, bytes.uint(2) - 2));
  const body = bytes.rest();
  return { kind: 'rows', change, table, body: isCompressed ? withRows(change, body) : body };
}

/** The column bitmaps are not compressed. */
function withRows(change: RowsKind, body: Buffer): Buffer {
  const bytes = new Bytes(body);
  const sizes = (bytes.length() + 7) >> 3;
  bytes.take(change === 'update' ? 2 * sizes : sizes);
  const rows = bytes.rest();
  return Buffer.concat([body.subarray(0, body.length - rows.length), eventContent(rows)]);
}

function statement(bytes: Bytes, isCompressed: boolean): BinlogEvent {
  bytes.take(8);
  const schemaLength = bytes.uint(1);
  bytes.take(2);
  bytes.take(bytes.uint(2));
  const schema = bytes.text(schemaLength);
  bytes.take(1);
  const text = isCompressed ? eventContent(bytes.rest()) : bytes.rest();
  return { kind: 'statement', schema, text: text.toString('utf8') };
}
