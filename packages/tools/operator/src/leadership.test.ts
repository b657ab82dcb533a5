/** The holder of the lease stops working before the lease expires, whatever the API server does. */
import { silentLogger } from '@barnabas/common';
import type { KubernetesApi } from './kubernetes-api.js';
import { whileLeading } from './leadership.js';

beforeEach(() => void jest.useFakeTimers({ now: 0 }));
afterEach(() => void jest.useRealTimers());

/** Runs an operator for a minute, and returns when its first term ended. `delayMs` is how long a request takes. */
async function endOfTerm(delayMs: (method: string) => number): Promise<number | undefined> {
  let lease: unknown = { metadata: { name: 'l' } };
  const send = (method: string, _path: string, { body, signal }: { body?: object; signal?: AbortSignal } = {}) =>
    new Promise((resolve, reject) => {
      lease = body ?? lease;
      signal?.addEventListener('abort', () => reject(new Error('aborted')));
      setTimeout(() => resolve(lease), delayMs(method));
    });
  const clock = { now: Date.now, monotonic: Date.now };
  const options = {
    api: { send } as KubernetesApi,
    namespace: 'n',
    name: 'l',
    identity: 'me',
    clock,
    logger: silentLogger,
  };
  let endedAt: number | undefined;
  const work = (signal: AbortSignal) =>
    new Promise<void>((resolve) => signal.addEventListener('abort', () => resolve(void (endedAt ??= Date.now()))));
  const stop = new AbortController();
  const running = whileLeading(options, work, stop.signal);
  await jest.advanceTimersByTimeAsync(60_000);
  const result = endedAt;
  stop.abort();
  await jest.advanceTimersByTimeAsync(60_000);
  await running;
  return result;
}

const HUNG_MS = 1e9;

test.each(['GET', 'PUT'])(
  'the operator stops working within the lease’s renew deadline when every %s hangs',
  async (hung) => {
    const endedAt = await endOfTerm((method) => (method === hung && Date.now() > 1000 ? HUNG_MS : 10));
    expect(endedAt).toBe(10_000);
  },
);

test('the lease deadline counts from the start of the last renewal, not from its response', async () => {
  expect(await endOfTerm((method) => (Date.now() > 1000 ? HUNG_MS : method === 'PUT' ? 4000 : 0))).toBe(10_000);
});

test('the operator keeps its lease despite one hanging request', async () => {
  let requests = 0;
  expect(await endOfTerm(() => (++requests === 3 ? HUNG_MS : 10))).toBeUndefined();
});
