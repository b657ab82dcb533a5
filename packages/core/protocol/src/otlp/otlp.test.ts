/** The OTLP codec, compared with protobufjs on the same proto files. */
import path from 'node:path';
import fc from 'fast-check';
import protobuf from 'protobufjs';
import { runs } from '../../../../../test/support/run-count.js';
import * as otlp from './index.js';

const PROTO = path.join(__dirname, '../../../../../proto');
const root = new protobuf.Root();
root.resolvePath = (_, target) => path.join(PROTO, target);
root.loadSync(
  ['logs', 'metrics', 'trace'].map((item) => `opentelemetry/proto/collector/${item}/v1/${item}_service.proto`),
);
const TYPES = {
  logs: root.lookupType('opentelemetry.proto.collector.logs.v1.ExportLogsServiceRequest'),
  metrics: root.lookupType('opentelemetry.proto.collector.metrics.v1.ExportMetricsServiceRequest'),
  traces: root.lookupType('opentelemetry.proto.collector.trace.v1.ExportTraceServiceRequest'),
};
type Signal = keyof typeof TYPES;

/** In OTLP's JSON, with every kind of field. */
const TIME = '1790000000123456789';
const IDS = { traceId: '5b8efff798038103d269b633813fc60c', spanId: 'eee19b7ec3c1b174' };
const resource = { attributes: [{ key: 'service.name', value: { stringValue: 'shöp' } }] };
const values = [
  { boolValue: false },
  { intValue: '-9223372036854775808' },
  { doubleValue: 'NaN' },
  { bytesValue: 'AP8=' },
  { kvlistValue: { values: [{ key: 'k', value: {} }] } },
];
const number = { timeUnixNano: TIME, attributes: [{ key: 'a', value: { doubleValue: 1.5 } }] };
const log = { timeUnixNano: TIME, severityNumber: 9, body: { arrayValue: { values } }, flags: 1, ...IDS };
const histogram = {
  count: '3',
  sum: 4.5,
  bucketCounts: ['1', '2'],
  explicitBounds: [0.5],
  exemplars: [{ asInt: '-7', ...IDS }],
};
const buckets = { offset: -3, bucketCounts: ['1', '18446744073709551615'] };
const EXAMPLES = {
  logs: {
    resourceLogs: [
      { resource, scopeLogs: [{ scope: { name: 's' }, logRecords: [log, { body: { stringValue: 'b' } }] }] },
    ],
  },
  metrics: {
    resourceMetrics: [
      {
        resource,
        scopeMetrics: [
          {
            metrics: [
              {
                name: 'g',
                gauge: {
                  dataPoints: [
                    { ...number, asInt: '0' },
                    { ...number, asDouble: 'Infinity' },
                  ],
                },
              },
              { name: 's', sum: { dataPoints: [number], aggregationTemporality: 2, isMonotonic: true } },
              { name: 'h', histogram: { dataPoints: [histogram] } },
              { name: 'e', exponentialHistogram: { dataPoints: [{ scale: -1, positive: buckets }] } },
              { name: 'q', summary: { dataPoints: [{ quantileValues: [{ quantile: 0.5, value: 2 }] }] } },
            ],
          },
        ],
      },
    ],
  },
  traces: {
    resourceSpans: [
      {
        resource,
        scopeSpans: [
          {
            spans: [
              { ...IDS, name: 'a', kind: 2, status: { code: 2 } },
              { traceId: '0a', name: 'b' },
            ],
          },
        ],
      },
      { scopeSpans: [{ spans: [{ ...IDS, parentSpanId: 'ff', name: 'c', links: [IDS], events: [{ name: 'e' }] }] }] },
    ],
  },
} satisfies Record<Signal, object>;
const SIGNALS = Object.keys(EXAMPLES) as Signal[];

const encodeExample = (signal: Signal, example: object = EXAMPLES[signal]): Buffer =>
  otlp.encodeResources(otlp.requestFromJson(signal, JSON.stringify(example)).resources);
const decoded = (signal: Signal, bytes: Uint8Array): unknown => {
  const bytesOf = (name: string, value: unknown) =>
    /^(trace|span|parentSpan)Id$/.test(name) ? Buffer.from(String(value), 'base64').toString('hex') : value;
  const plain = TYPES[signal].toObject(TYPES[signal].decode(bytes), { longs: String, bytes: String, json: true });
  return JSON.parse(JSON.stringify(plain), bytesOf);
};

test.each(SIGNALS)('converts OTLP %s between JSON and Protobuf as protobufjs does', (signal) => {
  const bytes = encodeExample(signal);
  expect(decoded(signal, bytes)).toEqual(EXAMPLES[signal]);
  expect(JSON.parse(otlp.toOtlpJson(signal, bytes))).toEqual(EXAMPLES[signal]);
  // The size matches protobufjs to the byte, because repeated numbers are packed.
  expect(bytes.length).toBe(TYPES[signal].encode(TYPES[signal].decode(bytes)).finish().length);
});

test('decodes repeated Protobuf numbers that are not packed', () => {
  // ExportMetricsServiceRequest down to Buckets, whose counts are field 2.
  const inside = (bytes: readonly number[], ...path: readonly number[]): number[] =>
    path.reduceRight((inner: number[], number) => [(number << 3) | 2, inner.length, ...inner], [...bytes]);
  const bytes = Buffer.from(inside([0x10, 1, 0x10, 5], 1, 2, 2, 10, 1, 8));
  expect(otlp.requestFromBytes('metrics', bytes).resources).toHaveLength(1);
  expect(otlp.toOtlpJson('metrics', bytes)).toContain('"positive":{"bucketCounts":["1","5"]}');
});

test('the OTLP decoder keeps all digits of JSON integers, and ignores unknown fields', () => {
  const text = `{"new":1,"resourceLogs":[{"scopeLogs":[{"logRecords":[{"timeUnixNano":${TIME},"body":null}]}]}]}`;
  const bytes = otlp.encodeResources(otlp.requestFromJson('logs', text).resources);
  expect(otlp.toOtlpJson('logs', bytes)).toContain(`{"timeUnixNano":"${TIME}"}`);
});

test.each<[Signal, object, string]>([
  ['logs', { resourceLogs: {} }, 'resourceLogs must be an array'],
  ['logs', { resourceLogs: [1] }, 'resourceLogs[0] must be an object'],
  ['logs', [], 'the message must be an object'],
  ['traces', spanOf({ traceId: 'xy' }), 'traceId must be hexadecimal digits'],
  ['traces', spanOf({ kind: 'SPAN_KIND_SERVER' }), 'kind must be a signed 32-bit integer'],
  ['traces', spanOf({ startTimeUnixNano: '-1' }), 'startTimeUnixNano must be an unsigned 64-bit integer'],
  ['traces', spanOf({ name: 1 }), 'name must be a string'],
])('rejects invalid OTLP JSON for %s: %j', (signal, request, reason) => {
  expect(() => otlp.requestFromJson(signal, JSON.stringify(request))).toThrow(reason);
});

function spanOf(span: object) {
  return { resourceSpans: [{ scopeSpans: [{ spans: [span] }] }] };
}

test('the OTLP decoder rejects corrupted bytes unless protobufjs also accepts them', () => {
  let rejected = 0;
  const damaged = fc.constantFrom(...SIGNALS).chain((signal) => {
    const bytes = encodeExample(signal);
    return fc.record({
      signal: fc.constant(signal),
      at: fc.nat(bytes.length - 1),
      value: fc.nat(255),
      cut: fc.boolean(),
    });
  });
  fc.assert(
    fc.property(damaged, ({ signal, at, value, cut }) => {
      const bytes = Buffer.from(encodeExample(signal));
      bytes[at] = value;
      const sent = cut ? bytes.subarray(0, at) : bytes;
      try {
        otlp.requestFromBytes(signal, sent);
      } catch (error) {
        rejected += 1;
        expect(error).toMatchObject({ errorName: 'INVALID_REQUEST' });
        return;
      }
      TYPES[signal].decode(sent);
      otlp.toOtlpJson(signal, sent);
    }),
    { numRuns: 300 },
  );
  expect(rejected).toBeGreaterThan(runs(20, 0));
  let deep: object = { stringValue: 'x' };
  for (let level = 0; level < 60; level += 1) deep = { arrayValue: { values: [deep] } };
  expect(() => encodeExample('logs', { resourceLogs: [{ scopeLogs: [{ logRecords: [{ body: deep }] }] }] })).toThrow(
    'deep',
  );
});

test('splits an OTLP request into items and reassembles it, preserving unknown fields', () => {
  const { resources } = otlp.requestFromJson('traces', JSON.stringify(EXAMPLES.traces));
  const later = Buffer.concat([resources[0] ?? Buffer.alloc(0), Buffer.from([0xfa, 0x06, 1, 7])]);
  const items = otlp.itemsOf([later, ...resources.slice(1)]);
  expect(items.map(({ bytes }) => otlp.traceIdOf(bytes))).toEqual([IDS.traceId, '0a', IDS.traceId]);
  const [first, second] = otlp.resourcesOf(items);
  expect(first?.length).toBe(later.length);
  expect(first?.includes?.(7)).toBe(true);
  expect(second).toEqual(Buffer.from(resources[1] ?? []));
  expect(decoded('traces', otlp.encodeResources(otlp.resourcesOf(items)))).toEqual(EXAMPLES.traces);
  const metrics = otlp.itemsOf(otlp.requestFromJson('metrics', JSON.stringify(EXAMPLES.metrics)).resources);
  expect(metrics.map(({ bytes }) => otlp.countPoints(bytes))).toEqual([2, 1, 1, 1, 1]);
});

test('encodes and decodes export responses compatibly with protobufjs', () => {
  const type = root.lookupType('opentelemetry.proto.collector.metrics.v1.ExportMetricsServiceResponse');
  const { encode, decode } = otlp.MetricsServiceDefinition.methods.export.responseType;
  const response = { partialSuccess: { rejected: 3, errorMessage: 'why' } };
  const expected = { partialSuccess: { rejectedDataPoints: '3', errorMessage: 'why' } };
  expect(type.toObject(type.decode(encode(response).finish()), { longs: String })).toEqual(expected);
  expect(JSON.parse(otlp.responseToJson('metrics', response))).toEqual(expected);
  expect(decode(type.encode(type.fromObject(expected)).finish())).toEqual(response);
  expect(decode(encode({}).finish())).toEqual({});
});
