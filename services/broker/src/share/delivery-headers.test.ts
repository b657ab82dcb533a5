/** Which state headers apply to a record after it has left another queue. */
import { v1 } from '@barnabas/protocol';
import { withoutSpentState, withSpentMarker } from './delivery-headers.js';
import { toWaiting } from './record-conversion.js';

const EXPIRES = 'barnabas.expires.at.ms';
const FAILURES = 'barnabas.reply.failures=1';
const REQUEST = ['barnabas.reply.to=a.replies', 'barnabas.correlation.id=x', FAILURES];
const LETTER = '__dlq.errors.topic=a';

function recordOf(topic: string, headers: readonly string[]): v1.ConsumedRecord {
  const parsed = headers
    .map((text) => text.split(/=(.*)/))
    .map(([key = '', value = '']) => ({ key, value: Buffer.from(value) }));
  return v1.ConsumedRecord.create({ topic, headers: parsed });
}

const textsOf = ({ headers }: v1.ConsumedRecord): string[] =>
  headers.map(({ key, value }) => `${key}=${String(value)}`);
const delivered = (...headers: string[]): string[] => textsOf(withSpentMarker(recordOf('a', headers)));
const [EXPIRY = '', MARKER = ''] = delivered(`${EXPIRES}=5`);

test.each([
  ['forwarded state is removed', 'b', delivered('barnabas.group.id=a&b=c', `${EXPIRES}=5`, 'x=1'), ['x=1']],
  ['an own value after forwarded ones applies', 'b', [EXPIRY, MARKER, `${EXPIRES}=9`], [`${EXPIRES}=9`]],
  ['an own value before forwarded ones applies', 'b', [`${EXPIRES}=9`, EXPIRY, MARKER], [`${EXPIRES}=9`]],
  ['an own value that replaces the forwarded one applies', 'b', [`${EXPIRES}=9`, MARKER], [`${EXPIRES}=9`]],
  ['an own value that equals the forwarded one applies', 'b', [EXPIRY, MARKER, EXPIRY], [EXPIRY]],
  ['without a marker, the last value applies', 'b', [EXPIRY, `${EXPIRES}=9`], [`${EXPIRES}=9`]],
  ['a forwarded request gets no failure reply', 'a', delivered(...REQUEST), REQUEST.slice(0, 2)],
  [
    'a new request gets one',
    'a',
    ['barnabas.correlation.id=y', ...delivered(...REQUEST).slice(2)],
    ['barnabas.correlation.id=y', FAILURES],
  ],
  ['the dead letter of a request gets no reply', 'a.dead', [...delivered(...REQUEST), LETTER], [REQUEST[1], LETTER]],
  ['the state in a dead letter of 0.3.0 is removed', 'a.dead', [EXPIRY, 'barnabas.group.id=a', LETTER], [LETTER]],
  [
    'a republished dead letter can name its group',
    'a',
    ['barnabas.group.id=a', LETTER],
    ['barnabas.group.id=a', LETTER],
  ],
])('%s', (_title, topic, headers, expected) => {
  expect(textsOf(withoutSpentState(recordOf(topic, headers)))).toEqual(expected);
});

test('the state of a rewritten record applies only in its own topic and in mirrors of it', () => {
  const headers = textsOf(toWaiting(recordOf('a', ['x=1', EXPIRY]), { groupId: 'g', dueMs: 7, deliveries: 2 }));
  const state = ['x=1', EXPIRY, 'barnabas.deliver.at.ms=7', 'barnabas.group.id=g', 'barnabas.delivery.count=2'];
  expect(textsOf(withoutSpentState(recordOf('a', headers)))).toEqual(state);
  expect(textsOf(withoutSpentState(recordOf('eu.a', headers), 'a'))).toEqual(state);
  expect(textsOf(withoutSpentState(recordOf('paid-a', headers)))).toEqual(['x=1']);
});
