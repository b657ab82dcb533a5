import { validateHeaderName, validateHeaderValue } from 'node:http';
import { v1 } from '@barnabas/protocol';
import fc from 'fast-check';
import { deliveryHeaders } from './delivery-headers.js';

function headersOf(protocol: 'http' | 'grpc', given: readonly (readonly [string, string])[], fields = {}) {
  const headers = given.map(([key, value]) => ({ key, value: Buffer.from(value) }));
  const record = v1.ConsumedRecord.create({ topic: 't', offset: 7, value: Buffer.from('{}'), headers, ...fields });
  const sender = { subscription: 's', protocol, origin: { id: 'id', name: 't' }, signingKey: Buffer.alloc(32) };
  return deliveryHeaders(record, sender, { attempt: 2, nowMs: 0, traceparent: undefined });
}

const OWN = [':path', 'Authorization', 'host', 'content-length', 'grpc-timeout', 'webhook-id', 'ce-id', 'te'];

test.each(['http', 'grpc'] as const)('a record cannot set the headers of a %s delivery', (protocol) => {
  const names = [...OWN, 'barnabas-principal', 'barnabas_attempt', 'x-forwarded-for', '__proto__'];
  const given = names.flatMap((name) => [[name, 'evil'] as const, [`barnabas.metadata.${name}`, 'evil'] as const]);
  const headers = headersOf(protocol, [...given, ['content-type', 'application/cloudevents+json']]);
  const own = Object.entries(headers).filter(([name]) => !/^barnabas-(header-|omitted-|metadata-__proto__)/.test(name));
  expect(Object.fromEntries(own)).toEqual(headersOf(protocol, []));
});

test('any record gives valid headers of a bounded size', () => {
  const text = fc.string({ unit: 'binary', maxLength: 300 });
  const name = fc.oneof(
    text,
    fc.constantFrom('a', 'a-bin', 'etag', 'constructor').map((suffix) => `barnabas.metadata.${suffix}`),
    fc.constantFrom('traceparent', 'tracestate', 'content-type', 'barnabas.call.id', 'barnabas.call.principal', 'a'),
  );
  const given = fc.array(fc.tuple(name, fc.oneof(text, fc.string())), { maxLength: 200, size: 'max' });
  fc.assert(
    fc.property(
      fc.constantFrom('http', 'grpc'),
      given,
      text,
      fc.maxSafeInteger(),
      (protocol, all, key, timestampMs) => {
        const headers = headersOf(protocol, all, { key: Buffer.from(key), timestampMs });
        let bytes = 0;
        for (const [header, values] of Object.entries(headers)) {
          for (const value of [values].flat()) {
            validateHeaderName(header);
            validateHeaderValue(header, value);
            bytes += header.length + value.length + 32;
          }
        }
        expect([bytes < 8_192, Array.isArray(headers['etag'])]).toEqual([true, false]);
      },
    ),
    { numRuns: 300 },
  );
});

test("the caller's metadata, principal and trace context are forwarded", () => {
  const traceparent = `00-${'1'.repeat(32)}-${'2'.repeat(16)}-01`;
  const given = [
    ['barnabas.metadata.tenant', 'a b'],
    ['barnabas.metadata.tenant', 'c'],
    ['barnabas.metadata.blob-bin', '\n'],
    ['barnabas.metadata.broken', 'a\r\nb: c'],
    ['barnabas.call.principal', 'User:é'],
    ['barnabas.call.id', 'abc'],
    ['traceparent', traceparent],
    ['tracestate', 'a=b'],
  ] as const;
  expect(headersOf('grpc', given)).toMatchObject({
    tenant: ['a b', 'c'],
    'blob-bin': 'Cg==',
    'barnabas-omitted-headers': '1',
    'barnabas-principal': 'User:%C3%A9',
    'webhook-id': 'abc',
    traceparent,
    tracestate: 'a=b',
  });
});

test('records that reuse an offset get different ids', () => {
  const variants = [{}, { offset: 8 }, { partition: 1 }, { key: Buffer.from('k') }, { value: Buffer.from('[]') }];
  expect(new Set(variants.map((fields) => headersOf('http', [], fields)['webhook-id'])).size).toBe(variants.length);
});
