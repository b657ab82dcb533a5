import { formatTraceparent, parseTraceparent } from './tracing';

const TRACE = '0af7651916cd43dd8448eb211c80319c';
const SPAN = 'b7ad6b7169203331';

test('parses and formats a W3C traceparent header', () => {
  const context = { traceId: TRACE, spanId: SPAN, isSampled: true };
  expect(parseTraceparent(`00-${TRACE}-${SPAN}-01`)).toEqual(context);
  expect(formatTraceparent(context)).toBe(`00-${TRACE}-${SPAN}-01`);
  expect(parseTraceparent(`00-${TRACE}-${SPAN}-00`)?.isSampled).toBe(false);
  // Later versions may append fields.
  expect(parseTraceparent(`cc-${TRACE}-${SPAN}-03-what`)).toEqual(context);
});

test.each([
  ['no content', ''],
  ['an invalid version', `ff-${TRACE}-${SPAN}-01`],
  ['an all-zero trace ID', `00-${'0'.repeat(32)}-${SPAN}-01`],
  ['uppercase digits', `00-${TRACE.toUpperCase()}-${SPAN}-01`],
  ['characters after the flags', `00-${TRACE}-${SPAN}-01x`],
])('rejects a traceparent header with %s', (_, text) => expect(parseTraceparent(text)).toBeUndefined());
