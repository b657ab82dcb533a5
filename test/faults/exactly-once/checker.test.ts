import { checkResults } from './checker';

const kinds = (inputs: number[], outputs: number[], seen: number[] = outputs) =>
  checkResults({ inputs, outputs, seen }).map(({ kind }) => kind);

test('the exactly-once checker accepts one output for each input, in any order', () =>
  expect(kinds([1, 2, 3], [2, 1, 3], [1])).toEqual([]));

test.each([
  ['missing', [1, 2], [1], [1]],
  ['duplicate', [1, 2], [1, 2, 1], [1]],
  ['unsent', [1], [1, 2], [1]],
  ['withdrawn', [1], [1], [1, 7]],
])('the exactly-once checker reports %s', (kind, inputs, outputs, seen) =>
  expect(kinds(inputs, outputs, seen)).toEqual([kind]),
);
