import { check } from './checker.js';

const [first, second, other] = ['Place ann 1 a', 'Quote ann 2 b', 'Place bob 1 c'];
const correct = {
  acknowledged: ['Place ann 1', 'Quote ann 2 -> ann 2 500', 'Place bob 1'],
  arrived: [first, other, second],
  storedIds: ['a', 'b', 'c'],
  deadLetters: [],
};

test('duplicates and unacknowledged calls are allowed, and duplicates are counted', () => {
  const arrived = [first, first, other, second, first, 'Place bob 2 d'];
  expect(check({ ...correct, arrived })).toEqual({ anomalies: [], duplicates: 2, lateDuplicates: 1 });
});

test.each([
  ['lost', { arrived: [first, second] }],
  ['out-of-order', { arrived: [second, first, second, other] }],
  ['wrong-response', { acknowledged: ['Quote ann 2 -> bob 2 500'] }],
  ['wrong-id', { arrived: [first, second, other, 'Place bob 1 d'] }],
  ['wrong-id', { arrived: [first, second, 'Place bob 1 a'] }],
  ['stored-twice', { storedIds: ['a', 'b', 'a'] }],
  ['dead-letter', { deadLetters: ['ann'] }],
])('the injected bug "%s" is detected', (kind, bug) => {
  const { anomalies } = check({ ...correct, ...bug });
  expect(new Set(anomalies.map((anomaly) => anomaly.split(':')[0]))).toEqual(new Set([kind]));
});
