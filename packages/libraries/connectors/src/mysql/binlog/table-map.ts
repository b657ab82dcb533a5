/**
 * Parses the table map event that precedes a table's rows. It gives the column types and, with
 * `binlog_row_metadata=FULL`, the names, signedness, character sets, ENUM and SET values, and primary key.
 */
import { BinlogError, Bytes } from './bytes.js';

/** MySQL's column type codes, as they appear in the log. */
export const TYPE = {
  tiny: 1,
  short: 2,
  long: 3,
  float: 4,
  double: 5,
  timestamp: 7,
  longlong: 8,
  int24: 9,
  date: 10,
  time: 11,
  datetime: 12,
  year: 13,
  varchar: 15,
  bit: 16,
  timestamp2: 17,
  datetime2: 18,
  time2: 19,
  /** MariaDB's COMPRESSED columns. */
  blobCompressed: 140,
  varcharCompressed: 141,
  vector: 242,
  json: 245,
  decimal: 246,
  enum: 247,
  set: 248,
  blob: 252,
  varString: 253,
  string: 254,
  geometry: 255,
} as const;

export interface LoggedColumn {
  readonly type: number;
  /** Depending on the type: the length in bytes, the number of fractional digits, or the size of the length prefix. */
  readonly size: number;
  /** For a DECIMAL, the digits after the decimal point. */
  readonly scale: number;
  readonly isUnsigned: boolean;
  /** The collation id of a text column. 63 is binary. */
  readonly collation: number;
  /** The values of an ENUM or SET, in the column's character set. */
  readonly values: readonly Buffer[];
}

export interface TableMap {
  readonly id: number;
  readonly schema: string;
  readonly name: string;
  readonly columns: readonly LoggedColumn[];
  /** Absent unless the server logs them: see `binlog_row_metadata`. */
  readonly names: readonly string[] | undefined;
  /** Indexes of the columns of the primary key. */
  readonly key: readonly number[];
}

export const BINARY_COLLATION = 63;

/** The size of the metadata for a column of this type. */
function metadataSize(type: number): number {
  switch (type) {
    case TYPE.float:
    case TYPE.double:
    case TYPE.timestamp2:
    case TYPE.datetime2:
    case TYPE.time2:
    case TYPE.json:
    case TYPE.blob:
    case TYPE.blobCompressed:
    case TYPE.vector:
    case TYPE.geometry:
      return 1;
    case TYPE.varchar:
    case TYPE.varcharCompressed:
    case TYPE.bit:
    case TYPE.decimal:
    case TYPE.enum:
    case TYPE.set:
    case TYPE.varString:
    case TYPE.string:
      return 2;
    case TYPE.tiny:
    case TYPE.short:
    case TYPE.long:
    case TYPE.timestamp:
    case TYPE.longlong:
    case TYPE.int24:
    case TYPE.date:
    case TYPE.time:
    case TYPE.datetime:
    case TYPE.year:
      return 0;
    default:
      throw new BinlogError(`The binary log contains a column of unknown type ${type}`);
  }
}

interface Shape {
  readonly type: number;
  readonly size: number;
  readonly scale: number;
}

function shapeOf(type: number, metadata: Buffer): Shape {
  const [first = 0, second = 0] = metadata;
  switch (type) {
    case TYPE.bit:
      return { type, size: second * 8 + first, scale: 0 };
    case TYPE.decimal:
      return { type, size: first, scale: second };
    case TYPE.enum:
    case TYPE.set:
      return { type, size: second, scale: 0 };
    case TYPE.string:
      // ENUM and SET are also logged under this type. For a long CHAR, two bits of the length are stored in the type
      // byte.
      if (first === TYPE.enum || first === TYPE.set) return { type: first, size: second, scale: 0 };
      return { type, size: second | (((first & 0x30) ^ 0x30) << 4), scale: 0 };
    default:
      return { type, size: first | (second << 8), scale: 0 };
  }
}

const NUMBERS: ReadonlySet<number> = new Set([
  ...[TYPE.tiny, TYPE.short, TYPE.int24, TYPE.long, TYPE.longlong, TYPE.decimal, TYPE.float, TYPE.double, TYPE.year],
]);
const TEXTS: ReadonlySet<number> = new Set([
  ...[TYPE.string, TYPE.varString, TYPE.varchar, TYPE.blob, TYPE.blobCompressed, TYPE.varcharCompressed],
]);

/** The optional metadata after the columns, as type-length-value fields. */
const PART = {
  signs: 1,
  defaultCharset: 2,
  charsets: 3,
  names: 4,
  setValues: 5,
  enumValues: 6,
  key: 8,
  keyWithPrefixes: 9,
  defaultEnumCharset: 10,
  enumCharsets: 11,
} as const;

function readHead(bytes: Bytes): Pick<TableMap, 'id' | 'schema' | 'name'> {
  const id = bytes.uint(6);
  bytes.take(2);
  const readName = (): string => {
    const text = bytes.text(bytes.uint(1));
    bytes.take(1);
    return text;
  };
  return { id, schema: readName(), name: readName() };
}

/** Reads only the name, so that it also works for tables with unsupported column types. */
export const readTableName = (body: Buffer): Pick<TableMap, 'schema' | 'name'> => readHead(new Bytes(body));

export function readTableMap(body: Buffer, isMariaDb: boolean): TableMap {
  const bytes = new Bytes(body);
  const { id, schema, name: table } = readHead(bytes);
  const types = [...bytes.take(bytes.length())];
  const metadata = new Bytes(bytes.take(bytes.length()));
  const shapes = types.map((type) => shapeOf(type, metadata.take(metadataSize(type))));
  bytes.bits(types.length);
  const parts = new Map<number, Bytes>();
  while (bytes.left > 0) {
    const part = bytes.uint(1);
    parts.set(part, new Bytes(bytes.take(bytes.length())));
  }
  // MariaDB counts spatial columns among those with a character set.
  const isNumber = ({ type }: Shape): boolean => NUMBERS.has(type);
  const isText = ({ type }: Shape): boolean => TEXTS.has(type) || (type === TYPE.geometry && isMariaDb);
  const isChoice = ({ type }: Shape): boolean => type === TYPE.enum || type === TYPE.set;
  const signs = parts.get(PART.signs)?.bits(shapes.filter(isNumber).length, true) ?? [];
  const texts = collations(parts.get(PART.defaultCharset), parts.get(PART.charsets));
  const choices = collations(parts.get(PART.defaultEnumCharset), parts.get(PART.enumCharsets));
  const [sets, enums] = [parts.get(PART.setValues), parts.get(PART.enumValues)].map(listsOf);
  const counts = { number: 0, text: 0, choice: 0 };
  const columns = shapes.map((shape): LoggedColumn => {
    const isUnsigned = isNumber(shape) && signs[counts.number++] === true;
    const collation = isText(shape) ? texts(counts.text++) : isChoice(shape) ? choices(counts.choice++) : 0;
    const values = shape.type === TYPE.set ? sets?.shift() : shape.type === TYPE.enum ? enums?.shift() : undefined;
    return { ...shape, isUnsigned, collation, values: values ?? [] };
  });
  const names = parts.get(PART.names);
  const listed = names === undefined ? undefined : readUntilEnd(names, () => names.text(names.length()));
  if (listed !== undefined && listed.length !== columns.length) {
    throw new BinlogError(
      `The table map for ${schema}.${table} has ${columns.length} columns, but ${listed.length} column names`,
    );
  }
  return { id, schema, name: table, columns, names: listed, key: keyOf(parts) };
}

function readUntilEnd<T>(bytes: Bytes, next: () => T): T[] {
  const results: T[] = [];
  while (bytes.left > 0) results.push(next());
  return results;
}

const numbers = (bytes: Bytes | undefined): number[] =>
  bytes === undefined ? [] : readUntilEnd(bytes, () => bytes.length());

/** The collation of each text column: a default with exceptions, or a list. */
function collations(byDefault: Bytes | undefined, bytes: Bytes | undefined): (index: number) => number {
  const list = numbers(bytes);
  const [usual = 0, ...pairs] = numbers(byDefault);
  const others = new Map<number, number>();
  for (let index = 0; index + 1 < pairs.length; index += 2) others.set(pairs[index] ?? 0, pairs[index + 1] ?? 0);
  return (index) => list[index] ?? others.get(index) ?? usual;
}

/** For each ENUM or SET column, its values. */
function listsOf(bytes: Bytes | undefined): Buffer[][] {
  if (bytes === undefined) return [];
  return readUntilEnd(bytes, () => {
    const values: Buffer[] = [];
    for (let remaining = bytes.length(); remaining > 0; remaining--) values.push(bytes.take(bytes.length()));
    return values;
  });
}

function keyOf(parts: ReadonlyMap<number, Bytes>): number[] {
  const whole = numbers(parts.get(PART.key));
  return whole.length > 0 ? whole : numbers(parts.get(PART.keyWithPrefixes)).filter((_, index) => index % 2 === 0);
}
