import { KubernetesError, withRetries } from './request-retries.js';

const reset = Object.assign(new Error('reset'), { code: 'ECONNRESET' });

test.each<[string, string, Error, number[]]>([
  ['429 with Retry-After', 'PATCH', new KubernetesError(429, '', 3000), Array<number>(10).fill(3000)],
  ['503 with Retry-After', 'GET', new KubernetesError(503, '', 0), Array<number>(10).fill(0)],
  ['500 without Retry-After', 'GET', new KubernetesError(500, ''), []],
  ['409 with Retry-After', 'PUT', new KubernetesError(409, '', 1000), []],
  ['a reset connection', 'GET', reset, Array<number>(10).fill(1000)],
  ['a reset connection', 'POST', reset, []],
])(
  'a Kubernetes request that gets %s follows the retry policy for the method %s',
  async (_name, method, error, expected) => {
    const pauses: number[] = [];
    const failing = withRetries(
      method,
      () => Promise.reject(error),
      undefined,
      async (ms) => void pauses.push(ms),
    );
    await expect(failing).rejects.toBe(error);
    expect(pauses).toEqual(expected);
  },
);

test('an abort signal stops the retries of a Kubernetes request', async () => {
  const stop = new AbortController();
  const attempt = jest.fn(() => Promise.reject(new KubernetesError(429, '', 1000)));
  await expect(withRetries('GET', attempt, stop.signal, async () => stop.abort('stop'))).rejects.toBe('stop');
  expect(attempt).toHaveBeenCalledTimes(1);
});
