/** The helpers that other tests rely on to fail, and to be repeatable. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import fc from 'fast-check';
import { reservePorts, reserveRange } from './ports.js';
import { runs } from './run-count.js';
import { until } from './until.js';

describe('until', () => {
  test('until() returns the first value that is not false, undefined or null', async () => {
    const values = [false, undefined, null, 0, 1] as const;
    let attempt = 0;
    expect(await until(() => values[attempt++])).toBe(0);
  });

  test('until() names the condition and its last result when it times out', async () => {
    const leaders: number[] = [];
    await expect(until(() => leaders.length > 0, { timeoutMs: 20 })).rejects.toThrow(
      /Timed out after 20 ms waiting for: .*leaders.length > 0\nAttempt \d+ returned false/,
    );
  });

  test('until() times out even while an attempt is pending', async () => {
    const waiting = until(() => new Promise<boolean>(() => {}), { what: 'a response', timeoutMs: 1 });
    await expect(waiting).rejects.toThrow('a response\nThe first attempt has not returned.');
  });

  test('until() propagates an error, unless retries are enabled', async () => {
    const failing = () => Promise.reject(new Error('not the leader'));
    await expect(until(failing)).rejects.toThrow(/^not the leader$/);
    await expect(until(failing, { retryErrors: true, timeoutMs: 20 })).rejects.toThrow('threw Error: not the leader');
  });
});

test('a reserved port is free for TCP, and locked against other processes', async () => {
  const [first, ports] = await Promise.all([reserveRange(4), reservePorts(4)]);
  expect(new Set([first, first + 1, first + 2, first + 3, ...ports]).size).toBe(8);
  const program = `
    const server = require('node:net').createServer().listen(${first}, '127.0.0.1', () => server.close());
    require('node:dgram').createSocket('udp4').on('error', ({ code }) => console.log(code)).bind(${first}, '127.0.0.1').unref();`;
  const { stdout } = await promisify(execFile)(process.execPath, ['-e', program]);
  expect(stdout.trim()).toBe('EADDRINUSE');
});

test('a property test without a seed gets the same inputs each time, and runs all its examples', () => {
  const inputs = () => {
    const seen: number[] = [];
    const property = fc.property(fc.integer(), (value) => void seen.push(value));
    fc.assert(property, { numRuns: 50, examples: [[1], [2], [3], [4], [5], [6]] });
    return seen;
  };
  expect(inputs()).toEqual(inputs());
  expect(inputs().slice(0, 6)).toEqual([1, 2, 3, 4, 5, 6]);
  expect(inputs()).toHaveLength(runs(50, 11));
});

test.each<readonly [string, () => unknown]>([
  ['toBe', () => expect({}).toBe({})],
  ['toEqual', () => expect([1, { a: new Set([1]) }]).toEqual([1, { a: new Set([2]) }])],
  ['toEqual', () => expect([1].values()).toEqual([2].values())],
  ['toBeDefined', () => expect(undefined).toBeDefined()],
  ['toBeUndefined', () => expect(null).toBeUndefined()],
  ['toHaveLength', () => expect([1]).toHaveLength(2)],
  ['toBeGreaterThan', () => expect(1).toBeGreaterThan(1)],
  ['toBeGreaterThanOrEqual', () => expect(Number.NaN).toBeGreaterThanOrEqual(1)],
  ['toBeLessThan', () => expect(1).toBeLessThan(1)],
  ['toBeLessThanOrEqual', () => expect(2).toBeLessThanOrEqual(1)],
  ['toContain', () => expect([1]).toContain(2)],
  ['toBe', () => expect(1).not.toBe(1)],
])('a failing %s assertion keeps Jest’s standard failure message', (matcher, assertion) => {
  expect(assertion).toThrow(matcher);
});
