/**
 * Decodes the metrics that Kafka clients push (KIP-714). Only names and numeric values are read from OpenTelemetry's
 * MetricsData (opentelemetry/proto/metrics/v1/metrics.proto).
 */
import protobuf from 'protobufjs/minimal.js';
import { BarnabasError } from './errors.js';

/** A client metric in an OTLP payload. */
export interface OtlpMetric {
  /** The metric's name. */
  readonly name: string;
  /**
   * The metric's value. Data points with attributes, such as a topic, are summed, except in gauges, where they are
   * omitted. Non-numeric values are omitted too.
   */
  readonly value: number;
}

type Reader = protobuf.Reader;
type Fields = Readonly<Record<number, (reader: Reader, end: number) => void>>;

/** Decodes a MetricsData message. Throws INVALID_REQUEST if it is malformed. */
export function readOtlpMetrics(bytes: Uint8Array): OtlpMetric[] {
  const otlpMetrics: OtlpMetric[] = [];
  const reader = protobuf.Reader.create(bytes);
  try {
    // MetricsData, ResourceMetrics and ScopeMetrics are only containers for the metrics.
    read(reader, reader.len, {
      1: inside({ 2: inside({ 2: (_, end) => void otlpMetrics.push(...readMetric(reader, end)) }) }),
    });
  } catch (error) {
    throw new BarnabasError('INVALID_REQUEST', 'The metrics are not in the OpenTelemetry format', undefined, {
      cause: error,
    });
  }
  return otlpMetrics;
}

function readMetric(reader: Reader, end: number): OtlpMetric[] {
  let name = '';
  const values: number[] = [];
  const points = (isSum: boolean): Fields => ({
    1: (_, last) => {
      const { value, isAggregate } = readPoint(reader, last);
      if (value !== undefined && Number.isFinite(value) && (isSum || isAggregate)) values.push(value);
    },
  });
  const errorNamed = (_: Reader, last: number): void => {
    name = Buffer.from(reader.buf.subarray(reader.pos, last)).toString('utf8');
    reader.pos = last;
  };
  read(reader, end, { 1: errorNamed, 5: inside(points(false)), 7: inside(points(true)) });
  return values.length === 0 ? [] : [{ name, value: values.reduce((sum, value) => sum + value, 0) }];
}

function readPoint(reader: Reader, end: number): { readonly value: number | undefined; readonly isAggregate: boolean } {
  let value: number | undefined;
  let isAggregate = true;
  read(reader, end, {
    4: () => void (value = reader.double()),
    6: () => void (value = Number(reader.sfixed64())),
    7: (_, last) => {
      isAggregate = false;
      reader.pos = last;
    },
  });
  return { value, isAggregate };
}

const inside =
  (fields: Fields) =>
  (reader: Reader, end: number): void =>
    read(reader, end, fields);

const LENGTH_DELIMITED = 2;

/** Calls the handler of each field in `fields`, with the end position if it is length-delimited. Skips other fields. */
function read(reader: Reader, end: number, fields: Fields): void {
  while (reader.pos < end) {
    const tag = reader.uint32();
    const field = fields[tag >>> 3];
    if (field === undefined) reader.skipType(tag & 7);
    else if ((tag & 7) === LENGTH_DELIMITED) {
      const length = reader.uint32();
      const last = reader.pos + length;
      if (last > end) throw new RangeError('a field is longer than its message');
      field(reader, last);
    } else field(reader, reader.pos);
  }
}
