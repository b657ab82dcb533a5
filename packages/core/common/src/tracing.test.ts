import { formatTraceparent, parseTraceparent } from './tracing';

const TRACE = '0af7651916cd43dd8448eb211c80319c';
const SPAN = 'b7ad6b7169203331';

test('a trace context is read as W3C has it, and written the same', () => {
  const context = { traceId: TRACE, spanId: SPAN, isSampled: true };
  expect(parseTraceparent(`00-${TRACE}-${SPAN}-01`)).toEqual(context);
  expect(formatTraceparent(context)).toBe(`00-${TRACE}-${SPAN}-01`);
  expect(parseTraceparent(`00-${TRACE}-${SPAN}-00`)?.isSampled).toBe(false);
  // Later versions may say more.
  expect(parseTraceparent(`cc-${TRACE}-${SPAN}-03-what`)).toEqual(context);
});

test.each([
  ['nothing', ''],
  ['a version that is none', `ff-${TRACE}-${SPAN}-01`],
  ['zeros', `00-${'0'.repeat(32)}-${SPAN}-01`],
  ['upper case', `00-${TRACE.toUpperCase()}-${SPAN}-01`],
  ['more after the flags', `00-${TRACE}-${SPAN}-01x`],
])('%s is no trace context', (_, text) => expect(parseTraceparent(text)).toBeUndefined());
