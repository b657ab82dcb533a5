/** Queues from an application's view, through the gateway of one node. */
import { BarnabasClient, RejectRecord, silentLogger } from '@barnabas/client';
import type { QueueHandler, QueueRecord } from '@barnabas/client';
import { deferred } from '@barnabas/common';
import { v1 } from '@barnabas/protocol';
import { createConnector } from '@barnabas/rpc';
import { Nodes, readAll, until } from '../support/nodes';

let nodes: Nodes;
let client: BarnabasClient;
let bootstrap: string;

beforeEach(async () => {
  nodes = new Nodes();
  const config = { 'share.coordinator.state.topic.num.partitions': 2, 'offsets.topic.num.partitions': 2 };
  bootstrap = (await nodes.start({ name: 'node', config })).bootstrap ?? '';
  client = nodes.client({ bootstrap });
}, 120_000);
afterEach(() => nodes?.close(), 120_000);

test('a queue handler accepts a record by returning and releases it by throwing, and abandoned records are dead-lettered', async () => {
  const queue = client.queue('payments', { retryBackoffMs: 1, deliveryCountLimit: 2 });
  const calls: string[] = [];
  const worker = queue.process(async (record) => {
    const value = String(record.value);
    calls.push(`${value}/${record.deliveryCount}`);
    if (value === 'bad') throw new RejectRecord('no such account');
    if (value === 'down' || record.deliveryCount === 1) throw new Error('the bank is down');
  });
  for (const value of ['good', 'bad', 'down']) await queue.send({ value });
  await until(async () => {
    const [group] = await client
      .admin()
      .shareGroups()
      .describe(['payments'])
      .catch(() => []);
    return calls.length === 5 && group?.partitions.every(({ depth }) => depth === 0) === true;
  });
  expect([...calls].sort()).toEqual(['bad/1', 'down/1', 'down/2', 'good/1', 'good/2']);
  await worker.close();
  const dead = await readAll(client, 'payments.dead', 1);
  expect(dead.map(({ value }) => value).sort()).toEqual(['bad', 'down']);
  expect(await client.admin().shareGroups().list()).toEqual([{ groupId: 'payments', consumers: 0 }]);
  await client.admin().shareGroups().delete(['payments']);
}, 120_000);

test('a delivery attempt counts when its consumer disconnects, but not when it closes gracefully', async () => {
  await client.queue('jobs').send({ value: 'poison' });
  const connector = createConnector();
  const take = (leave: 'cancel' | 'end') =>
    new Promise<number | undefined>((resolve) => {
      const stream = connector.channel(bootstrap).client(v1.ShareServiceDefinition).shareConsume();
      let count: number | undefined;
      stream.handle({
        onMessage: ({ response }) => {
          if (response?.$case !== 'records') return;
          count = response.records.records[0]?.deliveryCount;
          stream[leave]();
        },
        onClose: () => resolve(count),
      });
      stream.write({ request: { $case: 'start', start: v1.ShareStart.create({ groupId: 'jobs', topics: ['jobs'] }) } });
    });
  const counts = [await take('cancel'), await take('end'), await take('cancel'), await take('end')];
  connector.close();
  expect(counts).toEqual([1, 2, 2, 3]);
}, 120_000);

test('a request sent to a queue gets its handler’s reply, and a delayed record is delivered when due', async () => {
  const queue = client.queue('sums', { groupId: 'calculators' });
  queue.process(({ value }) => String(Number(value) + 1), { concurrency: 4, lowerPriority: ['reports'] });
  const responses = await Promise.all([1, 2, 3].map((number) => queue.request({ value: `${number}` })));
  expect(responses.map(({ value }) => String(value))).toEqual(['2', '3', '4']);
  await queue.close();
  const consumer = client.queue('sums', { groupId: 'calculators' }).consumer({ maxRecords: 1 });
  const first = deferred<string>();
  void (async () => {
    for await (const record of consumer) first.resolve(String(record.value));
  })();
  await client.queue('sums').send({ value: 'later', delayMs: 50 });
  expect(await first.promise).toBe('later');
  await consumer.close();
}, 120_000);

test('queue failures are logged, and closing lets handlers reply and loop bodies acknowledge', async () => {
  const lines: string[] = [];
  const log = (line: string): void => void lines.push(line);
  const service = new BarnabasClient({
    bootstrap,
    environment: { logger: { ...silentLogger, warn: log, error: log } },
  });
  const [inHandler, inBody, closing] = [deferred<void>(), deferred<void>(), deferred<void>()];
  try {
    const broken = service.queue('jobs', { deadLetterTopic: 'not valid' }).process(() => undefined);
    await expect(broken.done).rejects.toThrow();
    service.queue('jobs', { retryBackoffMs: 1 }).process(async ({ deliveryCount }) => {
      if (deliveryCount === 1) throw new Error('outage');
      inHandler.resolve();
      await closing.promise;
      return 'charged';
    });
    const consumer = service.queue('jobs', { groupId: 'audit' }).consumer();
    const loop = (async () => {
      for await (const record of consumer) {
        inBody.resolve();
        await closing.promise;
        await service.queue('mails').send({ value: 'receipt' });
        await consumer.acknowledge(record);
      }
    })();
    const reply = client.queue('jobs').request({ value: 'order' }, { timeoutMs: 100_000 });
    await Promise.all([inHandler.promise, inBody.promise]);
    const closed = service.close();
    closing.resolve();
    await Promise.all([closed, loop]);
    expect(String((await reply).value)).toBe('charged');
    expect(lines).toEqual(
      expect.arrayContaining(['The worker of queue jobs has stopped', 'A handler failed for queue jobs']),
    );
  } finally {
    await service.close(1_000);
  }
}, 120_000);

test('a handler that has succeeded runs once even if its result cannot be a reply', async () => {
  const queue = client.queue('charges', { retryBackoffMs: 1 });
  let runs = 0;
  queue.process(() => ({ runs: ++runs }) as unknown as string);
  await expect(queue.request({ value: 'card' }, { timeoutMs: 100_000 })).rejects.toMatchObject({
    failureCode: 'REPLY_NOT_SENT',
  });
  await until(async () => {
    const [group] = await client.admin().shareGroups().describe(['charges']);
    return group?.partitions.every(({ depth }) => depth === 0) === true;
  });
  expect(runs).toBe(1);
}, 120_000);

test('a handler that returns the result of a send has forwarded the request, whose next worker replies', async () => {
  client.queue('back').process(() => 'from the back');
  const forward = ({ value, headers }: QueueRecord) => client.queue('back').send({ value, headers });
  client.queue('front').process(forward as unknown as QueueHandler);
  const reply = await client.queue('front').request({ value: 'hello' }, { timeoutMs: 100_000 });
  expect(String(reply.value)).toBe('from the back');
}, 120_000);
