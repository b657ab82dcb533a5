/**
 * Reads the messages of PostgreSQL's output plugin `pgoutput`, version 1, and of the stream that carries them. Pure.
 * The formats are in PostgreSQL's manual: "Logical Replication Message Formats", "Streaming Replication Protocol".
 */

/** A position in the write-ahead log. */
export type Lsn = bigint;

export function formatLsn(lsn: Lsn): string {
  return `${(lsn >> 32n).toString(16).toUpperCase()}/${(lsn & 0xffffffffn).toString(16).toUpperCase()}`;
}

export function parseLsn(text: string): Lsn {
  const match = /^([0-9A-F]{1,8})\/([0-9A-F]{1,8})$/i.exec(text);
  if (match === null) throw new Error(`${text} is not a valid LSN`);
  return (BigInt(`0x${match[1]}`) << 32n) | BigInt(`0x${match[2]}`);
}

export interface Relation {
  readonly kind: 'relation';
  readonly id: number;
  readonly schema: string;
  readonly name: string;
  readonly columns: readonly {
    readonly name: string;
    readonly isKey: boolean;
    readonly typeOid: number;
    readonly typeModifier: number;
  }[];
}

/** Each column is a string, null, or undefined for an unchanged TOAST value. */
export type Tuple = readonly (string | null | undefined)[];

export type Change =
  | { readonly kind: 'insert'; readonly relation: number; readonly after: Tuple }
  | {
      readonly kind: 'update';
      readonly relation: number;
      /** Present when the key has changed, or with REPLICA IDENTITY FULL. */
      readonly before?: Tuple;
      readonly after: Tuple;
    }
  | { readonly kind: 'delete'; readonly relation: number; readonly before: Tuple }
  | { readonly kind: 'truncate'; readonly relations: readonly number[] };

export type LogicalMessage =
  | { readonly kind: 'begin'; readonly commitLsn: Lsn; readonly commitMs: number; readonly transaction: number }
  | { readonly kind: 'commit'; readonly endLsn: Lsn }
  | Relation
  | Change
  /** Type, origin and application messages, which produce no records. */
  | { readonly kind: 'other' };

export type StreamMessage =
  | { readonly kind: 'data'; readonly message: LogicalMessage }
  | { readonly kind: 'keepalive'; readonly endLsn: Lsn; readonly wantsReply: boolean };

/** PostgreSQL counts microseconds from the year 2000. */
const EPOCH_MS = Date.UTC(2000, 0, 1);

class Reader {
  #position = 0;

  constructor(private readonly bytes: Buffer) {}

  byte(): string {
    return String.fromCharCode(this.uint8());
  }

  uint8(): number {
    return this.bytes.readUInt8(this.#advance(1));
  }

  int16(): number {
    return this.bytes.readInt16BE(this.#advance(2));
  }

  int32(): number {
    return this.bytes.readInt32BE(this.#advance(4));
  }

  uint32(): number {
    return this.bytes.readUInt32BE(this.#advance(4));
  }

  lsn(): Lsn {
    return this.bytes.readBigUInt64BE(this.#advance(8));
  }

  timeMs(): number {
    return Number(this.bytes.readBigInt64BE(this.#advance(8)) / 1000n) + EPOCH_MS;
  }

  text(length: number): string {
    const from = this.#advance(length);
    return this.bytes.toString('utf8', from, from + length);
  }

  /** Reads a NUL-terminated string. */
  name(): string {
    const end = this.bytes.indexOf(0, this.#position);
    const name = this.text(end - this.#position);
    this.#advance(1);
    return name;
  }

  rest(): Buffer {
    return this.bytes.subarray(this.#position);
  }

  #advance(length: number): number {
    const from = this.#position;
    this.#position += length;
    return from;
  }
}

export function readStreamMessage(bytes: Buffer): StreamMessage {
  const reader = new Reader(bytes);
  const kind = reader.byte();
  if (kind === 'w') {
    reader.lsn(); // where the message begins
    reader.lsn(); // where the server's log ends
    reader.timeMs();
    return { kind: 'data', message: readLogicalMessage(reader.rest()) };
  }
  if (kind !== 'k') throw new Error(`Unknown replication message type ${JSON.stringify(kind)}`);
  const endLsn = reader.lsn();
  reader.timeMs();
  return { kind: 'keepalive', endLsn, wantsReply: reader.uint8() === 1 };
}

/** Confirms the durable position, so that the server can remove earlier WAL. `wantsReply` requests an immediate reply. */
export function statusUpdate(confirmed: Lsn, nowMs: number, wantsReply = false): Buffer {
  const bytes = Buffer.alloc(34);
  bytes.write('r', 0, 'latin1');
  for (const position of [1, 9, 17]) bytes.writeBigUInt64BE(confirmed, position);
  bytes.writeBigInt64BE(BigInt(Math.round(nowMs - EPOCH_MS)) * 1000n, 25);
  bytes.writeUInt8(wantsReply ? 1 : 0, 33);
  return bytes;
}

export function readLogicalMessage(bytes: Buffer): LogicalMessage {
  const reader = new Reader(bytes);
  switch (reader.byte()) {
    case 'B':
      return { kind: 'begin', commitLsn: reader.lsn(), commitMs: reader.timeMs(), transaction: reader.uint32() };
    case 'C':
      reader.uint8();
      reader.lsn();
      return { kind: 'commit', endLsn: reader.lsn() };
    case 'R':
      return relation(reader);
    case 'I': {
      const id = reader.uint32();
      reader.byte();
      return { kind: 'insert', relation: id, after: tuple(reader) };
    }
    case 'U': {
      const id = reader.uint32();
      if (reader.byte() === 'N') return { kind: 'update', relation: id, after: tuple(reader) };
      const before = tuple(reader);
      reader.byte();
      return { kind: 'update', relation: id, before, after: tuple(reader) };
    }
    case 'D': {
      const id = reader.uint32();
      reader.byte();
      return { kind: 'delete', relation: id, before: tuple(reader) };
    }
    case 'T': {
      const count = reader.int32();
      reader.uint8();
      return { kind: 'truncate', relations: Array.from({ length: count }, () => reader.uint32()) };
    }
    default:
      return { kind: 'other' };
  }
}

function relation(reader: Reader): Relation {
  const id = reader.uint32();
  const schema = reader.name() || 'pg_catalog';
  const name = reader.name();
  reader.uint8(); // the replica identity, which the columns' flags tell
  const columns = Array.from({ length: reader.int16() }, () => ({
    isKey: (reader.uint8() & 1) === 1,
    name: reader.name(),
    typeOid: reader.uint32(),
    typeModifier: reader.int32(),
  }));
  return { kind: 'relation', id, schema, name, columns };
}

function tuple(reader: Reader): Tuple {
  return Array.from({ length: reader.int16() }, () => {
    const kind = reader.byte();
    if (kind === 'n') return null;
    if (kind === 'u') return undefined;
    return reader.text(reader.int32());
  });
}
