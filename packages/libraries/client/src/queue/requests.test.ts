/** Requests against a fake cluster, on which the test plays the worker. */
import { trace } from '@opentelemetry/api';
import type { Tracer } from '@opentelemetry/api';
import { REPLY_HEADERS, REQUEST_HEADERS } from '@barnabas/protocol';
import { Harness } from '../testing/harness.js';

let harness: Harness;

beforeEach(() => {
  harness = new Harness({ topics: { jobs: 1, 'jobs.replies': 1 } });
});
afterEach(() => {
  trace.disable();
  return harness.close();
});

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

test('a timeout says whether the request was stored', async () => {
  const advice = (text: string) => ({ errorName: 'REQUEST_TIMED_OUT', message: expect.stringContaining(text) });
  expect(await harness.run(ask('a', { timeoutMs: 1_000 }))).toMatchObject(advice('handler returns a reply'));
  harness.cluster.setReachable(1, false);
  expect(await harness.run(ask('b', { timeoutMs: 1_000 }))).toMatchObject(advice('was not acknowledged'));
});

test('a request with its own expiry may wait without a limit', async () => {
  const reply = harness.client.queue('jobs').request({ value: 'a', expiresInMs: 5_000 }, { timeoutMs: Infinity });
  await answer('a');
  expect(await harness.run(reply)).toMatchObject({ value: Buffer.from('a') });
});

test('reading the reply topic creates no spans, for its own replies or those to other clients', async () => {
  const names: string[] = [];
  const span = trace.getTracer('unused').startSpan('unused');
  const startSpan = (name: string) => (names.push(name), span);
  trace.setGlobalTracerProvider({ getTracer: () => ({ startSpan }) as unknown as Tracer });
  await roundTrip('first');
  const foreign = { topic: 'jobs.replies', value: 'v', headers: { [REQUEST_HEADERS.correlationId]: 'other.0' } };
  await harness.run(harness.client.producer().send(foreign));
  await roundTrip('second');
  expect(new Set(names)).toEqual(new Set(['send jobs', 'send jobs.replies']));
});

test('closing a queue waits for its own sends, and its timeout fails no others', async () => {
  const [hasty, patient] = [harness.client.queue('jobs'), harness.client.queue('jobs')];
  await harness.run(patient.send({ value: 'before' }));
  harness.cluster.stopBroker(1);
  await harness.pass(3_000);
  const sends = Promise.allSettled([hasty.send({ value: 'dropped' }), patient.send({ value: 'kept' })]);
  const closed = patient.close().then(stored);
  await harness.run(hasty.close(1_000));
  harness.cluster.startBroker(1);
  expect(await harness.run(closed)).toEqual(['before', 'kept']);
  expect(await sends).toMatchObject([{ reason: { errorName: 'REQUEST_TIMED_OUT' } }, { status: 'fulfilled' }]);
});

test('a queue creates its topic again after a deletion, unless its options forbid that', async () => {
  await harness.close();
  harness = new Harness({ topics: { jobs: 1 }, autoCreateTopics: true });
  const [strict, lenient] = [{ allowAutoCreateTopics: false }, {}];
  const send = (value: string, options: object) => harness.client.queue('jobs', options).send({ value });
  await harness.run(Promise.all([send('before', strict), send('before', lenient)]));
  harness.cluster.deleteTopic('jobs');
  await harness.until(() => harness.client.router.view.topic('jobs') === undefined);
  await expect(harness.run(send('refused', strict))).rejects.toThrow();
  await harness.run(send('after', lenient));
  expect(stored()).toEqual(['after']);
});
