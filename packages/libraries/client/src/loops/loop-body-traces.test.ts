/** Closing every kind of loop on a runtime whose stack traces tell the loop's body from a task that it has started. */
import { v1 } from '@barnabas/protocol';
import type { Channel, StreamListener } from '@barnabas/rpc';
import { append, committed, consumer, harness, start } from '../consumer/test-kit/group-consumers.js';
import type { Consumer } from '../consumer/consumer.js';

type Close = (timeoutMs?: number) => Promise<void>;

let warn: jest.SpyInstance;

/** A stream to a share group that delivers one record. The fake cluster has no queues. */
function shareConsume(): object {
  let listener: StreamListener<v1.ShareConsumeResponse>;
  const deliver = (): void => {
    const started = v1.ShareStarted.create({ memberId: 'm', recordLockDurationMs: 30_000 });
    const records = [{ record: v1.ConsumedRecord.create({ topic: 't' }), deliveryCount: 1 }];
    listener.onMessage({ response: { $case: 'started', started } });
    listener.onMessage({ response: { $case: 'records', records: { records } } });
  };
  return {
    handle: (given: typeof listener) => (listener = given),
    write: ({ request }: v1.ShareConsumeRequest) => {
      if (request?.$case === 'start') queueMicrotask(deliver);
      return true;
    },
    end: () => listener.onClose(undefined),
    cancel: () => undefined,
  };
}

function channel(address: string): Channel {
  const real = harness.cluster.connector.channel(address);
  const client = ((service) =>
    (service as unknown) === v1.ShareServiceDefinition ? { shareConsume } : real.client(service)) as Channel['client'];
  return { address, close: () => real.close(), client };
}

function begin(options: { loopCloseWaitMs?: number } = {}): void {
  start({ topics: { t: 2, 't.dead': 1 }, client: { ...options, connector: { channel, close: () => undefined } } });
  append(0, 1);
  warn = jest.spyOn(harness.environment.logger, 'warn').mockClear();
}
afterEach(() => harness.close());

const work = (ms: number) => new Promise<void>((resolve) => harness.environment.timers.after(ms, resolve));
const closeClient: Close = (timeoutMs) => harness.client.close(timeoutMs);

function subscribed(): Consumer {
  const from = consumer();
  from.subscribe('t');
  return from;
}

async function shutDown(close: Close = closeClient, timeoutMs?: number): Promise<void> {
  await work(50);
  await close(timeoutMs);
}

/** Runs `body` for the first item, and returns how long it took. */
async function loop(items: AsyncIterable<unknown>, body: () => Promise<unknown>): Promise<number> {
  let tookMs = 0;
  for await (const _ of items) {
    const startMs = harness.environment.clock.monotonic();
    await body();
    tookMs = harness.environment.clock.monotonic() - startMs;
  }
  return tookMs;
}

const LOOPS: [string, () => AsyncIterable<unknown>][] = [
  ['records', subscribed],
  ['batches', () => subscribed().batches()],
  ['record batches', () => subscribed().recordBatches({ maxRecords: 1 })],
  [
    'records without a group',
    () => {
      const from = harness.client.consumer({ autoOffsetReset: 'earliest' });
      void from.assign([{ topic: 't', partition: 0 }]);
      return from;
    },
  ],
  ['a queue', () => harness.client.queue('t').consumer()],
];

describe.each(LOOPS)('a loop over %s', (_, open) => {
  test('finishes its body, which can still send, while a task that it started awaits close', async () => {
    begin();
    const producer = harness.client.producer();
    let closed: Promise<void> | undefined;
    await harness.run(
      loop(open(), async () => {
        closed = shutDown();
        await work(20_000);
        await producer.send({ topic: 't', partition: 1, value: 'bill' });
      }),
    );
    await harness.run(closed ?? Promise.reject(new Error('The body did not run')));
    expect(warn).not.toHaveBeenCalled();
  });

  test('can await close in its body', async () => {
    begin();
    expect(await harness.run(loop(open(), shutDown))).toBeLessThan(2_000);
    expect(warn).not.toHaveBeenCalled();
  });
});

test.each<[string, () => Promise<unknown>]>([
  ['directly', closeClient],
  ['with handlers', () => closeClient().catch(String).finally(String)],
  ['with handlers on a wrapper', () => shutDown().catch(String).finally(String)],
  ['in Promise.all', () => Promise.all([shutDown(), work(1)])],
  ['in Promise.allSettled', () => Promise.allSettled([shutDown(), work(1)])],
  ['in a race with a timeout', () => Promise.race([shutDown(), new Promise(() => undefined)])],
  ['through a callback', () => new Promise((resolve) => setImmediate(() => resolve(closeClient())))],
  [
    'after other work',
    async () => {
      const closed = shutDown();
      await work(3_000);
      await closed;
    },
  ],
])('a body that awaits close %s delays it only briefly, and its record is not committed', async (_, body) => {
  begin();
  expect(await harness.run(loop(subscribed(), body))).toBeLessThan(5_000);
  expect(warn).not.toHaveBeenCalled();
  expect(committed(0) ?? 0).toBe(0);
});

test('a body that awaits close does not cut the body of another loop in the same function', async () => {
  begin();
  const other = harness.client.consumer({ groupId: 'other', autoOffsetReset: 'earliest' });
  other.subscribe('t');
  const slow = loop(subscribed(), () => work(15_000));
  await harness.run(Promise.all([slow, loop(other, () => work(5_000).then(() => closeClient()))]));
  expect(committed(0)).toBe(1);
});

/** No stack trace leads through this promise. */
const hidden = (timeoutMs?: number): Promise<void> =>
  new Promise((resolve) => void shutDown(closeClient, timeoutMs).then(() => resolve()));

test.each([undefined, Number.POSITIVE_INFINITY])(
  'a body that awaits close(%s) through a wrapper that hides it does not deadlock',
  async (timeoutMs) => {
    begin();
    expect(await harness.run(loop(subscribed(), () => hidden(timeoutMs)))).toBeLessThan(31_000);
  },
);

test('loopCloseWaitMs also limits the wait for a body that a wrapper hides', async () => {
  begin({ loopCloseWaitMs: 0 });
  expect(await harness.run(loop(subscribed(), hidden))).toBeLessThan(1_000);
  expect(warn).not.toHaveBeenCalled();
});
