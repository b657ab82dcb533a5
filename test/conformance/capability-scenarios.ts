/** One scenario for each capability that all libraries share, and for the closing rule of docs/processing.md. */
import assert from 'node:assert/strict';
import { committedOffset, range, topicWith, untilSeen } from './consumer-scenarios.js';
import { waitFor } from './driver.js';
import type { Lane } from './library-run.js';
import { inStyles, Service, stylesOf } from './service.js';

const RECORDS = { op: 'produce', first: 0, count: 1, keys: 1, padding: 0, intervalMs: 0 } as const;

/** The lane serves requests from all the given lanes. A request that has timed out is not delivered. */
export async function requestReply(lane: Lane, requesters: readonly Lane[] = [lane]): Promise<void> {
  const topic = `${lane.name}.requests`;
  await lane.createTopics([topic, `${topic}.replies`, `${topic}.dead`], 1);
  await storeExpiredRequest(lane, topic);
  const server = lane.driver.start({ op: 'serve', topic });
  // A handler that passes on the headers of its own request must still get its reply.
  const headers = { 'barnabas.reply.to': 'other', 'barnabas.correlation.id': 'other', 'barnabas.expires.at.ms': '1' };
  await Promise.all(
    [...requesters, ...requesters].map(async ({ driver, name }, index) => {
      const n = index + 1;
      const forwarded = index < requesters.length ? {} : { headers };
      const { numbers } = await driver.call({ op: 'request', topic, n, timeoutMs: 60_000, ...forwarded });
      assert.deepEqual(numbers, [-n], `${name} received the wrong reply`);
    }),
  );
  await lane.driver.stop(server);
  assert.deepEqual(new Set(server.numbers), new Set(range(1, 2 * requesters.length + 1)));
  await replyInAddedPartition(lane, topic);
}

/** A failure reaches the caller with its code and message, and a handler that has succeeded does not run again. */
export async function requestFailures(lane: Lane, requesters: readonly Lane[] = [lane]): Promise<void> {
  const { observer } = lane.options;
  const topic = `${lane.name}.failures`;
  await lane.createTopics([topic, `${topic}.replies`, `${topic}.dead`], 1);
  const command = { op: 'request', topic, timeoutMs: 120_000 } as const;
  const failureOf = async ({ driver }: Lane, n: number, requireWorker = false): Promise<string> => {
    const request = driver.start({ ...command, n, requireWorker });
    await waitFor('the request to end', () => request.end !== undefined);
    return request.end?.message ?? '';
  };
  assert.match(await failureOf(lane, 1, true), /failed with NO_WORKER/);
  const server = lane.driver.start({ op: 'serve', topic });
  await Promise.all(
    requesters.map(async (requester) => {
      assert.match(await failureOf(requester, 404), /failed with NOT_FOUND: no such item/);
      assert.match(await failureOf(requester, 503), /failed with BUSY: try later/);
      assert.match(await failureOf(requester, 413), /failed with REPLY_NOT_SENT/);
    }),
  );
  await observer.queue(topic).send({ value: '2', headers: { 'barnabas.reply.to': 'not a topic name' } });
  await waitFor('the queue to be empty', async () => {
    const [group] = await observer.admin().shareGroups().describe([topic]);
    return server.numbers.includes(2) && group?.partitions.every(({ depth }) => depth === 0) === true;
  });
  await waitFor('the worker to be noticed', async () => {
    const request = lane.driver.start({ ...command, n: 3, requireWorker: true });
    await waitFor('the request to end', () => request.end !== undefined);
    return request.numbers[0] === -3;
  });
  await lane.driver.stop(server);
  const runs = [1, 2, 404, 413, 503].map((n) => server.numbers.filter((one) => one === n).length);
  assert.deepEqual(runs, [0, 1, requesters.length, requesters.length, 5 * requesters.length]);

  const filtered = lane.driver.start({ op: 'serve', topic, keyPrefix: 'eu-' });
  await observer.queue(topic).send({ key: 'us-1', value: '4' });
  await observer.queue(topic).send({ key: 'eu-1', value: '5' });
  await waitFor('the matching record', () => filtered.numbers.includes(5));
  await lane.driver.stop(filtered);
  assert.deepEqual(filtered.numbers, [5]);
}

/** Lets a request time out, and waits until it has expired by the cluster's clock, which a client only estimates. */
async function storeExpiredRequest({ driver, options: { observer } }: Lane, topic: string): Promise<void> {
  const consumer = observer.consumer();
  await consumer.assign([{ topic, partition: 0, position: 'earliest' }]);
  let [n, expiresAtMs] = [1_000, 0];
  // On a busy machine, a request can time out before it is written.
  await waitFor('a request to be stored', async () => {
    const request = driver.start({ op: 'request', topic, n: ++n, timeoutMs: 1_000 });
    await waitFor('the request to time out', () => request.end !== undefined);
    const timedOutAtMs = Date.now();
    assert.equal(request.end?.code, 'REQUEST_TIMED_OUT', request.end?.message);
    const stored = (await consumer.poll(1_000)).find(({ value }) => String(value) === `${n}`);
    if (stored === undefined) return false;
    expiresAtMs = Number(String(stored.headers.find(({ key }) => key === 'barnabas.expires.at.ms')?.value));
    assert(
      expiresAtMs <= timedOutAtMs + 1_000,
      `the request expires ${expiresAtMs - timedOutAtMs} ms after its timeout`,
    );
    return true;
  });
  await consumer.close();
  await waitFor('the request to expire', () => Date.now() > expiresAtMs);
}

async function replyInAddedPartition({ driver, options: { observer } }: Lane, topic: string): Promise<void> {
  const replies = `${topic}.replies`;
  await observer.admin().createPartitions([{ name: replies, totalCount: 2 }]);
  const [queue, producer] = [observer.queue(topic), observer.producer()];
  queue.process(async ({ headers }) => {
    await producer.send({ topic: replies, partition: 1, value: '7', headers });
  });
  assert.deepEqual((await driver.call({ op: 'request', topic, n: 0, timeoutMs: 60_000 })).numbers, [7]);
  await queue.close();
  await producer.close();
}

/** Exactly one of the competing appends succeeds, with all of its records. The others learn the actual offset. */
export async function conditionalAppends(lane: Lane, competitors: readonly Lane[] = [lane, lane]): Promise<void> {
  const topic = `${lane.name}.events`;
  await lane.createTopics([topic], 2, { 'key.index.enable': 'true' });
  const append = async ({ driver }: Lane, numbers: number[], condition: object): Promise<string> => {
    const { events } = await driver.call({ op: 'append', topic, key: 'ann', numbers, ...condition });
    return `${events[0]?.event} ${events[0]?.offset}`;
  };
  const race = await Promise.all(competitors.map((one, index) => append(one, [index, index], { lastOffset: -1 })));
  assert.deepEqual(race.toSorted(), [...competitors.slice(1).map(() => 'conflict 1'), 'written 1']);
  assert.equal(await append(lane, [100], { lastOffset: 1 }), 'written 2');
  assert.equal(await append(lane, [101], { lastOffset: 1 }), 'conflict 2');
  assert.equal(await append(lane, [102], { lastOffset: 2, endOffset: 2 }), 'conflict 3');
  assert.equal(await append(lane, [103], { endOffset: 3 }), 'written 3');
  const winner = race.indexOf('written 1');
  assert.deepEqual((await lane.driver.call({ op: 'history', topic, key: 'ann' })).numbers, [winner, winner, 100, 103]);
}

/** A pattern matches whole names, including those of topics that are created later. An invalid one is an error. */
export async function patterns(lane: Lane): Promise<void> {
  const { driver } = lane;
  const group = `${lane.name}.pattern`;
  const fill = async (suffix: string, first: number): Promise<void> => {
    await lane.createTopics([`${group}-${suffix}`], 1);
    await driver.call({ ...RECORDS, topic: `${group}-${suffix}`, first });
  };
  await Promise.all([fill('1', 1), fill('1x', 0)]);
  const command = { op: 'consume', topic: '', group, delayMs: 0 } as const;
  const member = driver.start({ ...command, pattern: `${group}-[0-9]+` });
  await untilSeen(member, 1);
  await fill('2', 2);
  await untilSeen(member, 2);
  await driver.stop(member);
  assert.deepEqual(member.numbers, [1, 2]);
  const invalid = driver.start({ ...command, pattern: '(' });
  await waitFor('the invalid pattern to fail', () => invalid.end !== undefined);
  assert.equal(invalid.end?.code, 'INVALID_REGULAR_EXPRESSION', invalid.end?.message);
}

/** Batches are stored with the producer's codec, and the library reads them back. */
export async function compression(lane: Lane): Promise<void> {
  const { driver, options } = lane;
  const topic = `${lane.name}.compressed`;
  const codecs = ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const;
  await lane.createTopics([topic], 1);
  for (const [index, codec] of codecs.entries()) {
    await driver.call({ ...RECORDS, topic, first: index * 10, count: 10, padding: 2_000, compression: codec });
  }
  const reader = driver.start({ op: 'consume', topic, delayMs: 0 });
  await untilSeen(reader, 49);
  await driver.stop(reader);
  assert.deepEqual(reader.numbers, range(0, 50));
  const consumer = options.observer.consumer();
  await consumer.assign([{ topic, partition: 0, position: 'earliest' }]);
  for await (const batch of consumer.batches()) {
    assert.equal(batch.compression, codecs[Math.floor(batch.baseOffset / 10)]);
    if (batch.nextOffset === 50) break;
  }
  await consumer.close();
}

const running = ({ held }: Service): number[] => held.flatMap(({ numbers }) => numbers).sort((a, b) => a - b);

/** Handlers run concurrently up to the limit, and in order for each key. A failure ends the run, and is repeated. */
export async function concurrentHandlers(lane: Lane): Promise<void> {
  const topic = `${lane.name}.concurrent`;
  await lane.createTopics([topic], 1);
  await lane.driver.call({ ...RECORDS, topic, count: 12, keys: 4 });
  const service = await Service.start(lane, { topic, style: 'run', limit: 3 });
  await waitFor('three handlers', () => service.held.length >= 3);
  await service.commit();
  assert.deepEqual(running(service), [0, 1, 2]);
  const done = new Set<number>();
  await waitFor('all records but the last', () => {
    assert(service.held.length <= 3, 'more handlers are running than the limit');
    for (const n of running(service)) assert(n < 4 || done.has(n - 4), `record ${n} overtook its key`);
    const newest = service.held.findLast(({ numbers }) => !numbers.includes(11));
    for (const n of newest?.numbers ?? []) done.add(n);
    if (newest !== undefined) service.finish(newest);
    return done.size === 11;
  });
  service.finish(await service.deliveryOf(11), 'fail');
  const repeated = await service.deliveryOf(11);
  await service.commit();
  assert.deepEqual([service.run.count('interrupted'), await committedOffset(lane, topic)], [1, 11]);
  service.finish(repeated);
  await service.close();
  assert.equal(await committedOffset(lane, topic), 12);
}

/** Another key overtakes 2,000 records that wait for a slow one. Commits stop at the slow record. */
export async function slowKey(lane: Lane): Promise<void> {
  const topic = `${lane.name}.slow-key`;
  await lane.createTopics([topic], 1);
  const producer = lane.options.observer.producer();
  const send = (n: number, key: string): Promise<unknown> => producer.send({ topic, key, value: `${n}` });
  await Promise.all(range(0, 2_002).map((n) => send(n, n === 0 ? 'fast' : 'slow')));
  const service = await Service.start(lane, { topic, style: 'run', limit: 2 });
  service.finish(await service.deliveryOf(0));
  const slow = await service.deliveryOf(1);
  for (const n of [2_002, 2_003]) {
    await send(n, 'fast');
    service.finish(await service.deliveryOf(n));
  }
  await service.commit();
  assert.deepEqual([running(service), await committedOffset(lane, topic)], [[1], 1]);
  service.finish(slow);
  const next = await service.deliveryOf(2);
  service.beginClosing();
  await waitFor('closing to begin', () => service.run.count('closing') > 0);
  service.finish(next, 'fail');
  await Promise.all([service.close(), producer.close()]);
  assert.equal(await committedOffset(lane, topic), 2);
}

/** Closing a client waits for a handler or loop body, and for a send that it does not await. Then it commits. */
export async function closing(lane: Lane, styles = stylesOf(lane).filter((style) => style !== 'poll')): Promise<void> {
  const { observer } = lane.options;
  await inStyles(styles, async (style) => {
    const topic = await topicWith(lane, `closing-${style}`, 1);
    await lane.createTopics([`${topic}.out`], 1);
    const service = await Service.start(lane, { topic, style });
    const delivery = await service.deliveryOf(0);
    const controlTopic = await topicWith(lane, `closing-${style}-control`, 1);
    await lane.createTopics([`${controlTopic}.out`], 1);
    const control = await Service.start(lane, { topic: controlTopic, style });
    const controlDelivery = await control.deliveryOf(0);
    service.beginClosing();
    await waitFor('closing to begin', () => service.run.count('closing') > 0);
    // The control closes later and has more to do, so a client that did not wait would have closed before it.
    control.finish(controlDelivery, 'send');
    await control.close();
    assert.equal(service.run.count('closed'), 0, 'the client closed while its handler was running');
    service.finish(delivery, 'send');
    await service.close();
    const consumer = observer.consumer();
    const [end] = await consumer.endOffsets([{ topic: `${topic}.out`, partition: 0 }]);
    await consumer.close();
    assert.equal(end?.offset, 1, "the handler's record was not written");
    if (style !== 'queue') assert.equal(await committedOffset(lane, topic), 1);
    else assert.equal((await observer.admin().shareGroups().describe([topic]))[0]?.partitions[0]?.depth, 0);
  });
}
