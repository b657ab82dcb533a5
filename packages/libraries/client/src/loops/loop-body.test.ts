/** Closing from inside and outside a loop's body, on a runtime without stack traces. */
import { AsyncLocalStorage } from 'node:async_hooks';
import type { Consumer } from '../consumer/consumer.js';
import { append, committed, consumer, gate, harness, pass, start } from '../consumer/test-kit/group-consumers.js';

let warn: jest.SpyInstance;
let captureStackTrace: jest.SpyInstance;

beforeEach(() => {
  start();
  append(0, 2);
  warn = jest.spyOn(harness.environment.logger, 'warn').mockClear();
  captureStackTrace = jest.spyOn(Error, 'captureStackTrace').mockImplementation(() => undefined);
});
afterEach(() => {
  captureStackTrace.mockRestore();
  return harness.close();
});

/** Runs `body` for the second record. */
async function loop(body: (from: Consumer) => Promise<unknown>): Promise<void> {
  const from = consumer();
  from.subscribe('t');
  for await (const { offset } of from) if (offset === 1) await body(from);
}

const work = (ms: number) => new Promise<void>((resolve) => harness.environment.timers.after(ms, resolve));

test.each<[string, (from: Consumer) => Promise<unknown>]>([
  ['the consumer', (from) => from.close()],
  ['the client, after other work', () => work(100).then(() => harness.client.close())],
  ['both', (from) => Promise.all([from.close(), harness.client.close()])],
  ['with an error handler', (from) => from.close().catch(() => undefined)],
  ['with a cleanup', (from) => from.close().finally(() => undefined)],
  ['through a callback', (from) => new Promise((resolve) => setImmediate(() => void from.close().then(resolve)))],
  ['with a short timeout', (from) => from.close(500)],
])('a body can await the closing of %s, and its own record is not committed', async (_, body) => {
  await harness.run(loop(body));
  expect(warn).not.toHaveBeenCalled();
  expect(committed(0)).toBe(1);
});

test.each<[string, number, () => unknown]>([
  ['ignores the result', 10_000, () => harness.client.close()],
  ['only handles errors', 10_000, () => harness.client.close().catch(() => undefined)],
  ['handles both outcomes', 10_000, () => harness.client.close().then(String, String)],
  ['only cleans up', 10_000, () => harness.client.close().finally(() => undefined)],
  [
    'leaves the waiting to a callback',
    10_000,
    () => setImmediate(() => void (async () => await harness.client.close())()),
  ],
  ['leaves the waiting to another task', 500, async () => await harness.client.close()],
])('close waits for a body that calls it and %s', async (_, workMs, close) => {
  await harness.run(
    loop(() => {
      void close();
      return work(workMs);
    }),
  );
  await harness.run(harness.client.close());
  expect(committed(0)).toBe(2);
});

test('loopCloseWaitMs lets a slow body finish while a task that it started awaits close', async () => {
  await harness.close();
  start({ client: { loopCloseWaitMs: 15_000 } });
  append(0, 2);
  await harness.run(
    loop(() => {
      void (async () => await harness.client.close())();
      return work(10_000);
    }),
  );
  await harness.run(harness.client.close());
  expect(committed(0)).toBe(2);
});

test('close waits for a slow body if the function that started the loop calls it', async () => {
  const begun = gate();
  const main = async (): Promise<void> => {
    void loop(() => {
      begun.open();
      return work(10_000);
    });
    await begun.whenOpen;
    await harness.client.close();
  };
  await harness.run(main());
  expect(committed(0)).toBe(2);
});

test('a body can await a close that began elsewhere', async () => {
  const [begun, blocker] = [gate(), gate()];
  const reading = loop(async () => {
    begun.open();
    await blocker.whenOpen;
    await harness.client.close();
  });
  await harness.run(begun.whenOpen);
  void harness.client.close();
  await pass(2_000);
  blocker.open();
  await harness.run(reading);
  expect(warn).not.toHaveBeenCalled();
});

test("loops share one storage, disable it when they end, and keep the application's context", async () => {
  const application = new AsyncLocalStorage<string>();
  const enterWith = jest.spyOn(AsyncLocalStorage.prototype, 'enterWith');
  const disable = jest.spyOn(AsyncLocalStorage.prototype, 'disable');
  const seen: unknown[] = [];
  const from = consumer();
  from.subscribe('t');
  const readOne = async (): Promise<void> => {
    for await (const _ of from) return void seen.push(application.getStore());
  };
  for (const name of ['first', 'second']) await harness.run(application.run(name, readOne));
  const storage = enterWith.mock.contexts[enterWith.mock.calls.findIndex(([store]) => Array.isArray(store))];
  const disabled = disable.mock.contexts.filter((context) => context === storage);
  for (const spy of [enterWith, disable]) spy.mockRestore();
  application.disable();
  expect(seen).toEqual(['first', 'second']);
  expect(disabled).toHaveLength(2);
});

test('an iterator that was ended before its first item does not keep the storage enabled', async () => {
  const disable = jest.spyOn(AsyncLocalStorage.prototype, 'disable');
  const records = harness.client.queue('t').consumer()[Symbol.asyncIterator]();
  await records.return();
  await records.next();
  const count = disable.mock.calls.length;
  disable.mockRestore();
  expect(count).toBe(1);
});
