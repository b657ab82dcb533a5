/** Requests against a fake cluster, on which the test plays the worker. */
import { REPLY_HEADERS, REQUEST_HEADERS } from '@barnabas/protocol';
import { Harness } from '../testing/harness.js';

let harness: Harness;

beforeEach(() => {
  harness = new Harness({ topics: { jobs: 1, 'jobs.replies': 1 } });
});
afterEach(() => harness.close());

const stored = () => harness.cluster.records('jobs').map(({ value }) => Buffer.from(value ?? '').toString());
const ask = (value: string, options = {}) =>
  harness.client
    .queue('jobs')
    .request({ value }, options)
    .catch((error: unknown) => error);

async function answer(value: string, more: Record<string, string> = {}): Promise<void> {
  await harness.until(() => stored().includes(value));
  const { headers = [] } = harness.cluster.records('jobs')[stored().indexOf(value)] ?? {};
  const id = headers.find(({ key }) => key === REQUEST_HEADERS.correlationId)?.value ?? null;
  const reply = { topic: 'jobs.replies', value, headers: { [REQUEST_HEADERS.correlationId]: id, ...more } };
  await harness.run(harness.client.producer().send(reply));
}

async function roundTrip(value: string): Promise<void> {
  const reply = ask(value);
  await answer(value);
  expect(await harness.run(reply)).toMatchObject({ value: Buffer.from(value) });
}

test('a failure reply rejects the request with its code and message', async () => {
  const reply = ask('a');
  await answer('a', { [REPLY_HEADERS.failureCode]: 'NOT_FOUND', [REPLY_HEADERS.failureMessage]: 'no such item' });
  const failure = { failureCode: 'NOT_FOUND', failureMessage: 'no such item' };
  expect(await harness.run(reply)).toMatchObject(failure);
});

test.each([false, true])('requests given up during an outage are never written (used before: %s)', async (isUsed) => {
  if (isUsed) await roundTrip('before');
  harness.cluster.setReachable(1, false);
  const startedMs = harness.environment.time.monotonic();
  const abort = new AbortController();
  const [late, cancelled] = [ask('late', { timeoutMs: 1_000 }), ask('cancelled', { signal: abort.signal })];
  expect(await harness.run(late)).toMatchObject({ errorName: 'REQUEST_TIMED_OUT' });
  abort.abort('enough');
  expect(await cancelled).toBe('enough');
  expect(harness.environment.time.monotonic() - startedMs).toBeLessThan(1_100);
  harness.cluster.setReachable(1, true);
  await roundTrip('after');
  expect(stored()).toEqual(isUsed ? ['before', 'after'] : ['after']);
});

test('a withdrawn request is left out of a batch that also holds others', async () => {
  await roundTrip('before');
  harness.cluster.stopBroker(1);
  await harness.pass(3_000);
  const [first, late, last] = [ask('first'), ask('late', { timeoutMs: 1_000 }), ask('last')];
  await harness.run(late);
  harness.cluster.startBroker(1);
  await answer('first');
  await answer('last');
  expect(await harness.run(Promise.all([first, last]))).toMatchObject([{ offset: 1 }, { offset: 2 }]);
  expect(stored()).toEqual(['before', 'first', 'last']);
});

test('closing the client during an outage fails waiting requests at once', async () => {
  await roundTrip('before');
  harness.cluster.setReachable(1, false);
  const reply = ask('waiting');
  await harness.pass(500);
  const startedMs = harness.environment.time.monotonic();
  await harness.run(harness.client.close());
  expect(await reply).toMatchObject({ errorName: 'INVALID_REQUEST' });
  expect(harness.environment.time.monotonic() - startedMs).toBeLessThan(100);
});

test('queues that are created for each call share one producer and one reader', async () => {
  await roundTrip('first');
  const methods: string[] = [];
  harness.cluster.intercept(({ method }) => void methods.push(method));
  const replies = ['a', 'b', 'c'].map((value) => ask(value));
  await harness.run(harness.client.queue('jobs').send({ value: 'sent' }));
  await harness.until(() => stored().length === 5);
  expect(methods.filter((method) => !/^Produce/.test(method))).toEqual([]);
  await harness.run(harness.client.close());
  await Promise.all(replies);
});
