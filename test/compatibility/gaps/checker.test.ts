import { problemsIn } from './checker.js';

test.each([
  ['a complete read', [0, 5], 9, 0],
  ['a client that is stuck before a gap', [0], 9, 1],
  ['a duplicate', [0, 5, 5], 9, 1],
  ['an aborted record', [0, 1, 5], 9, 1],
  ['a position before the final gap', [0, 5], 6, 1],
])('the gap checker recognizes %s', (_, records, position, problems) => {
  const output = [...records.map((offset) => `record t ${offset}`), `position t ${position}`].join('\n');
  expect(problemsIn(output, [{ topic: 't', offsets: [0, 5], endOffset: 9 }])).toHaveLength(problems);
});
