import { errorToProto, BarnabasError } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import { runUntil, testEnvironment } from '../testing/index.js';
import { withQuotaRetries } from './quota-retries.js';

interface Result {
  readonly name: string;
  readonly error?: v1.Error;
}

const throttledResult = (name: string): Result => ({
  name,
  error: errorToProto(new BarnabasError('THROTTLING_QUOTA_EXCEEDED', 'later')),
});

/** Accepts one topic per second. */
function server(environment: ReturnType<typeof testEnvironment>) {
  const requests: string[][] = [];
  let freeAtMs = 0;
  const send = async (names: string[]) => {
    requests.push(names);
    const results = names.map((name): Result => {
      if (environment.clock.monotonic() < freeAtMs) return throttledResult(name);
      freeAtMs = environment.clock.monotonic() + 1_000;
      return { name };
    });
    return { results, throttleTimeMs: freeAtMs - environment.clock.monotonic() };
  };
  return { requests, send };
}

test('the admin client retries only the topics that a quota throttled, after the throttle time', async () => {
  const environment = testEnvironment();
  const { requests, send } = server(environment);
  const results = await runUntil(
    environment,
    withQuotaRetries(['a', 'b', 'c'], send, { environment, timeoutMs: 60_000 }),
  );
  expect(results).toEqual([{ name: 'a' }, { name: 'b' }, { name: 'c' }]);
  expect(requests).toEqual([['a', 'b', 'c'], ['b', 'c'], ['c']]);
  expect(environment.clock.monotonic()).toBeLessThan(2_100);
});

test.each([
  [{ timeoutMs: 1_500 }, [undefined, undefined, 'refused']],
  [{ timeoutMs: 60_000, retryOnQuotaViolation: false }, [undefined, 'refused', 'refused']],
])(
  'the admin client does not retry a quota violation past the timeout, or if retries are disabled: %j',
  async (options, expected) => {
    const environment = testEnvironment();
    const { send } = server(environment);
    const results = await runUntil(environment, withQuotaRetries(['a', 'b', 'c'], send, { environment, ...options }));
    expect(results.map(({ error }) => error && 'refused')).toEqual(expected);
  },
);
