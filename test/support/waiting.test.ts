/** A slow machine delays a wait, but does not change its result. */
import { execFileSync } from 'node:child_process';
import { checkDelivery } from './delivery.js';
import { LoadClock } from './load-clock.js';
import { repository } from './node-process.js';
import { waitForEnd } from './until.js';

test.each([
  ['follows the wall clock under the load of one suite', 2, 500, 5_000],
  ['slows down in proportion to further load', 4, 500, 2_500],
  ['slows down at most four times', 100, 500, 1_250],
  ['counts a suspension as one second', 0, 60_000, 10_000],
])('the load clock %s', (_, loadPerCore, stepMs, expectedMs) => {
  let wallMs = 0;
  const clock = new LoadClock(
    () => wallMs,
    () => loadPerCore,
  );
  for (; wallMs < 10 * stepMs; wallMs += stepMs) clock.now();
  expect(clock.now()).toBe(expectedMs);
});

/** Runs a program outside Jest, with a wall clock that it advances itself, and returns its output. */
function runWithClock(program: string): string {
  const prelude = `
    const { until } = require('./test/dist/support/until.js');
    const { checkDelivery } = require('./test/dist/support/delivery.js');
    let wallMs = 0;
    performance.now = () => wallMs;
    require('node:os').loadavg = () => [0];`;
  const env = { ...process.env, JEST_WORKER_ID: undefined };
  return execFileSync(process.execPath, ['-e', prelude + program], { cwd: repository, env, encoding: 'utf8' }).trim();
}

test('a wait outlasts a suspension that is longer than its timeout', () => {
  const program = `
    until(() => (wallMs += 60_000) > 120_000, { timeoutMs: 5_000, intervalMs: 150 }).then(console.log);`;
  expect(runWithClock(program)).toBe('true');
});

test('a delivery may take longer than its timeout while records keep arriving', () => {
  const program = `
    const records = [1, 2, 3, 4, 5, 6];
    const missing = () => ((wallMs += 1_000), records.pop(), records);
    checkDelivery({ receiver: 'r', missing, stored: async () => [], timeoutMs: 2_000 })
      .then((problems) => console.log(problems, records));`;
  expect(runWithClock(program)).toBe('[] []');
});

test('the log decides whether the records of a stalled delivery are lost', async () => {
  const delivery = { receiver: 'the queue', missing: () => [3, 4, 5], stored: async () => [1, 2, 4], timeoutMs: 1 };
  expect(await checkDelivery(delivery)).toEqual([
    expect.stringMatching(/^the queue: 2 lost .*: 3, 5$/),
    expect.stringMatching(/^the queue: 1 not delivered .*: 4$/),
  ]);
});

test('waitForEnd() settles like its work, and times out if the work makes no progress', async () => {
  expect(await waitForEnd('the work', Promise.resolve(false))).toBe(false);
  await expect(waitForEnd('the work', Promise.reject(new Error('failed')))).rejects.toThrow(/^failed$/);
  await expect(waitForEnd('the work', new Promise(() => {}), { timeoutMs: 1, progress: () => 7 })).rejects.toThrow(
    'Timed out after 1 ms without progress waiting for: the work',
  );
});
