import { evaluate } from './suite.js';
import type { Outcome } from './suite.js';

const outcome = (test: string, result: Outcome['result']): Outcome => ({ test, result, message: '' });

test('a test failure in a Kafka client suite is reported unless it is listed as expected, with a reason', () => {
  const outcomes = [
    ...[outcome('groups::join', 'failed'), outcome('groups::leave', 'failed'), outcome('groups::beat', 'passed')],
    ...[outcome('tls::login', 'failed'), outcome('tls::logout', 'skipped')],
  ];
  const { problems, known, nowPassing } = evaluate(outcomes, [
    { tests: ['groups::join', 'groups::beat'], reason: 'three brokers' },
    { tests: ['tls::*'], reason: 'no certificates' },
  ]);
  expect(problems.map(({ test: name }) => name)).toEqual(['groups::leave']);
  expect(known.map(({ outcome: { test: name }, reason }) => [name, reason])).toEqual([
    ['groups::join', 'three brokers'],
    ['tls::login', 'no certificates'],
  ]);
  expect(nowPassing).toEqual(['groups::beat']);
});

test('a failure listed as flaky is matched by its message, and is not required to occur', () => {
  const differences = [{ tests: ['read'], reason: 'slow', message: /^nothing/, isRare: true }];
  const failedOutcome = (message: string): Outcome => ({ ...outcome('read', 'failed'), message });
  expect(evaluate([outcome('read', 'passed')], differences)).toEqual({ problems: [], known: [], nowPassing: [] });
  expect(evaluate([failedOutcome('nothing came')], differences)).toMatchObject({
    problems: [],
    known: [{ reason: 'slow' }],
  });
  expect(evaluate([failedOutcome('twice')], differences)).toMatchObject({
    problems: [{ message: 'twice' }],
    known: [],
  });
});
