import { limitMatchCpu } from './match-limits.js';
import { TaskThread } from './node/task-thread.js';
import { MatchTooLong, runMatchTask, sharingCpuLimit, withMatches } from './postponed-matches.js';

let [wallMs, cpuMs] = [0, 0];
beforeEach(() => {
  jest.spyOn(performance, 'now').mockImplementation(() => wallMs);
  limitMatchCpu(() => cpuMs);
});
afterEach(() => void jest.restoreAllMocks());

function match(run: (input: readonly [string], isShort?: boolean) => boolean, text = ''): boolean {
  return runMatchTask<readonly [string], boolean>({ file: () => '', name: 'test', run, tooExpensive: () => false }, [
    text,
  ]);
}

/** Returns how many of 50 matches ran. Each takes 10 ms, of which `usedMs` are CPU time. */
function countMatches(usedMs: number): number {
  const run = (): boolean => {
    wallMs += 10;
    cpuMs += usedMs;
    return true;
  };
  return Array.from({ length: 50 }, () => match(run)).filter(Boolean).length;
}

test('the matches of one call share the CPU limit, and the next call has its own', () => {
  const row = sharingCpuLimit(countMatches);
  expect([row(10), row(10), countMatches(10)]).toEqual([13, 13, 50]);
});

test('waiting for the CPU does not count against the shared limit', () => {
  expect(sharingCpuLimit(countMatches)(1)).toBe(50);
});

test('work is not limited until it has kept too much text to be postponed', async () => {
  expect(await withMatches(() => countMatches(10))).toBe(50);
  const text = 'x'.repeat(65 * 1024 * 1024);
  expect(await withMatches(() => match(() => true, text) && countMatches(10))).toBe(13);
});

test('each match that the worker thread rejects has its own turn of the event loop', async () => {
  jest.spyOn(TaskThread.prototype, 'run').mockRejectedValue(new Error('too little memory'));
  let turn = 0;
  const tick = (): void => {
    turn += 1;
    timer = setImmediate(tick);
  };
  let timer: NodeJS.Immediate = setImmediate(tick);
  const turns = new Set<number>();
  const run = (_input: unknown, isShort?: boolean): boolean => {
    if (isShort === true) throw new MatchTooLong();
    turns.add(turn);
    return true;
  };
  const row = async (): Promise<boolean> => withMatches(() => match(run) && match(run) && match(run));
  const results = await Promise.all([row(), row()]).finally(() => clearImmediate(timer));
  expect([results, turns.size]).toEqual([[true, true], 6]);
});
