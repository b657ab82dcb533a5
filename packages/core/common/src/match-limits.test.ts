import { withinCpuLimit } from './match-limits.js';
import { TaskThread } from './node/task-thread.js';
import { limitMatchCpu, linearRegExp, withMatches } from './regex.js';

beforeEach(() => limitMatchCpu());
afterAll(() => new TaskThread('').release());

test('work that got no CPU time starts again instead of failing', () => {
  limitMatchCpu(() => 0);
  let runs = 0;
  const work = (): string => {
    for (runs += 1; runs < 3; );
    return 'done';
  };
  expect(withinCpuLimit(work)).toEqual({ result: 'done' });
});

const IRREGULAR = Array.from({ length: 100_000 }, (_, index) => index.toString(2)).join('');

test.each([
  ['^(?=a)(a+)+$', `${'a'.repeat(60)}!`, 'aa'],
  ['(0|1)*1(0|1){900}[cd]', IRREGULAR, `1${'0'.repeat(900)}c`],
])('a long match of %s fails at the CPU limit, and the pattern still works', (source, slow, quick) => {
  const pattern = linearRegExp(source);
  expect(() => pattern.test(slow)).toThrow('within 100 ms of CPU time');
  limitMatchCpu(() => 0);
  expect([pattern.test(quick), pattern.test('x')]).toEqual([true, false]);
});

test('a match that the worker thread cannot take has the CPU limit too', async () => {
  jest.spyOn(TaskThread.prototype, 'run').mockRejectedValueOnce(new Error('too little memory'));
  await expect(withMatches(() => linearRegExp('^(?=a)(a+)+$').test(`${'a'.repeat(60)}!`))).rejects.toThrow('CPU time');
});
