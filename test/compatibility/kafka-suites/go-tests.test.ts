import { summarize } from './go-tests.js';
import type { Outcome } from './suite.js';

const outcome = (test: string, result: Outcome['result']): Outcome => ({ test, result, message: '' });

test('a Go test with subtests is reported as its subtests', () => {
  const subtests = [outcome('TestA/one', 'passed'), outcome('TestA/two', 'failed'), outcome('TestAB', 'passed')];
  expect(summarize([...subtests, outcome('TestA', 'failed')], ['TestA', 'TestAB'])).toEqual(subtests);
});

test('a Go test failure outside its subtests is reported', () => {
  const outcomes = [outcome('TestA/one', 'passed'), outcome('TestA', 'failed')];
  expect(summarize(outcomes, ['TestA'])).toEqual(outcomes);
});

test('a Go test that never started counts as failed', () => {
  expect(summarize([], ['TestA'])).toMatchObject([{ test: 'TestA', result: 'failed' }]);
});
