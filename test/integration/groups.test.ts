/**
 * TypeScript group consumers against real coordinators: sharing partitions, a member that leaves or dies, a coordinator
 * crash, and slow or stuck handlers. Every record is handled at least once, and in order within its partition except
 * for redelivery after a failure.
 */
import type { BarnabasClient, Consumer, ConsumerOptions, ConsumerRecord } from '@barnabas/client';
import { CONSUMER_OFFSETS_TOPIC, coordinatorPartition } from '@barnabas/protocol';
import { createConnector } from '@barnabas/rpc';
import type { Connector } from '@barnabas/rpc';
import { addressOf, Nodes, until } from '../support/nodes';

const PARTITIONS = 6;
const SESSION_MS = 3_000;
const GROUP = 'g';

let nodes: Nodes;
let clients: BarnabasClient[];
/** Closing it disconnects its clients abruptly, as if their process were killed. */
let cuttable: Connector;
let quorum: Readonly<Record<string, unknown>>;

beforeEach(async () => {
  nodes = new Nodes();
  const controller = await nodes.start({
    name: 'controller',
    roles: ['controller'],
  });
  quorum = { 'controller.quorum.voters': `1@${addressOf(controller, 'controller')}` };
  const config = {
    ...quorum,
    'broker.heartbeat.interval.ms': 100,
    'replica.lag.time.max.ms': 2_000,
    'offsets.topic.num.partitions': 4,
    'group.consumer.session.timeout.ms': SESSION_MS,
    'group.consumer.heartbeat.interval.ms': 300,
  };
  const brokers = await Promise.all(
    [1, 2, 3].map((id) =>
      nodes.start({ name: `broker-${id}`, roles: ['broker'], config: { ...config, 'node.id': id } }),
    ),
  );
  // Each consumer has a client of its own, as it has in a process of its own.
  const bootstrap = brokers.map((broker) => broker.bootstrap ?? '').join(',');
  cuttable = createConnector();
  clients = Array.from({ length: 4 }, (_, index) =>
    nodes.client({ bootstrap }, index === 2 ? { connector: cuttable } : { clientId: `c${index}` }),
  );
  await client(0)
    .admin()
    .createTopics([
      { name: 't', partitions: PARTITIONS, replicationFactor: 3, configs: { 'min.insync.replicas': '2' } },
    ]);
}, 180_000);
afterEach(async () => {
  await nodes?.close();
  cuttable?.close();
}, 180_000);

function client(index: number): BarnabasClient {
  return clients[index] as BarnabasClient;
}

/** Runs a handler, and records the assignment changes and the handled records. */
class Worker {
  readonly handled: { partition: number; offset: number }[] = [];
  readonly events: string[] = [];
  readonly consumer: Consumer;
  readonly ended: Promise<unknown>;
  handle: (record: ConsumerRecord) => void | Promise<void> = () => undefined;

  constructor(of: BarnabasClient, options: ConsumerOptions = {}, concurrency = PARTITIONS) {
    this.consumer = of.consumer({ groupId: GROUP, autoOffsetReset: 'earliest', autoCommitIntervalMs: 100, ...options });
    const recordEvent = (what: string) => (partitions: readonly { partition: number }[]) => {
      this.events.push(
        `${what}${partitions
          .map(({ partition }) => partition)
          .sort()
          .join('')}`,
      );
    };
    this.consumer.subscribe('t', {
      onAssigned: recordEvent('+'),
      onRevoked: recordEvent('-'),
      onLost: recordEvent('!'),
    });
    this.ended = this.consumer
      .run({
        concurrency,
        eachRecord: async (record) => {
          await this.handle(record);
          this.handled.push({ partition: record.partition, offset: record.offset });
        },
      })
      .then(
        () => undefined,
        (error: unknown) => error,
      );
  }

  get owned(): number[] {
    return this.consumer
      .assignment()
      .map(({ partition }) => partition)
      .sort();
  }
}

/** Writes N records to each partition. */
async function produce(count: number): Promise<void> {
  const producer = client(0).producer({ acks: 'all' });
  const sent = [];
  for (let n = 0; n < count * PARTITIONS; n++)
    sent.push(producer.send({ topic: 't', partition: n % PARTITIONS, value: `${n}` }));
  await Promise.all(sent);
  await producer.close();
}

function share(...workers: readonly Worker[]): Promise<true> {
  return until(() => {
    const owned = workers.flatMap((worker) => worker.owned);
    const isFair = workers.every((worker) => worker.owned.length >= Math.floor(PARTITIONS / workers.length));
    return Promise.resolve(isFair && owned.length === PARTITIONS && new Set(owned).size === PARTITIONS);
  });
}

function handledBy(workers: readonly Worker[]): string[] {
  return workers.flatMap(({ handled }) => handled.map(({ partition, offset }) => `${partition}/${offset}`));
}

function everything(count: number): string[] {
  const offsets = Array.from({ length: count }, (_, offset) => offset);
  return Array.from({ length: PARTITIONS }, (_, partition) => offsets.map((offset) => `${partition}/${offset}`)).flat();
}

/** Waits until all records are handled. Returns how many were handled more than once. */
async function allHandled(count: number, ...workers: readonly Worker[]): Promise<number> {
  const all = everything(count);
  await until(() => {
    const seen = new Set(handledBy(workers));
    return Promise.resolve(all.every((name) => seen.has(name)));
  });
  return handledBy(workers).length - all.length;
}

/** A worker's offsets increase within a partition, unless the partition is assigned to it again. */
function expectOrder(worker: Worker): void {
  const assignedEvents = worker.events.filter((line) => line.startsWith('+'));
  for (let partition = 0; partition < PARTITIONS; partition++) {
    const offsets = worker.handled.filter((item) => item.partition === partition).map(({ offset }) => offset);
    const stepsBack = offsets.filter((offset, index) => index > 0 && offset <= (offsets[index - 1] ?? -1)).length;
    const times = assignedEvents.filter((line) => line.includes(`${partition}`)).length;
    expect(stepsBack).toBeLessThanOrEqual(Math.max(0, times - 1));
  }
}

async function committedOffsets(): Promise<readonly (number | undefined)[]> {
  const kafkaClient = client(0).consumer({ groupId: GROUP });
  const partitions = Array.from({ length: PARTITIONS }, (_, partition) => ({ topic: 't', partition }));
  const offsets = await kafkaClient.committed(partitions);
  await kafkaClient.close();
  return offsets.map((offset) => offset?.offset);
}

test('consumers share partitions, with no duplicates when one leaves and no loss when one dies', async () => {
  await produce(100);
  const [one, two] = [new Worker(client(1)), new Worker(client(2))];
  await share(one, two);
  const thirdWorker = new Worker(client(3));
  await share(one, two, thirdWorker);
  await produce(100);
  await allHandled(200, one, two, thirdWorker);
  await thirdWorker.consumer.close();
  await share(one, two);
  await produce(100);
  // A graceful join and leave cause no redelivery.
  expect(await allHandled(300, one, two, thirdWorker)).toBe(0);

  // The member dies without committing or leaving. The group waits for its session to expire.
  const dies = two;
  dies.handle = () => new Promise(() => undefined);
  await produce(20);
  cuttable.close();
  await until(() => Promise.resolve(one.owned.length === PARTITIONS));
  await allHandled(320, one, two, thirdWorker);
  for (const worker of [one, two, thirdWorker]) expectOrder(worker);
  await one.consumer.close();
  expect(await committedOffsets()).toEqual(Array.from({ length: PARTITIONS }, () => 320));
}, 180_000);

test('a group keeps its members, offsets and assignment when its coordinator dies', async () => {
  await produce(50);
  const [one, two] = [new Worker(client(1)), new Worker(client(2))];
  await share(one, two);
  await allHandled(50, one, two);
  const [topic] = await client(0).admin().describeTopics([CONSUMER_OFFSETS_TOPIC]);
  const place = topic?.partitions[coordinatorPartition(GROUP, topic.partitions.length)];
  expect(topic?.partitions).toHaveLength(4);
  expect(place?.replicas).toHaveLength(3);
  const before = [one.events.length, two.events.length];
  await nodes.stop(`broker-${place?.leader}`, 0);
  await produce(50);
  await allHandled(100, one, two);
  // Nothing moved, and commits reach the new coordinator.
  expect([one.events.length, two.events.length]).toEqual(before);
  await until(async () => (await committedOffsets()).every((offset) => offset === 100));
  await two.consumer.close();
  await share(one);
  await one.consumer.close();
}, 180_000);

test('a slow handler keeps its membership, a stuck one loses it, and no record is missed', async () => {
  // With free handler slots it would poll, and so rejoin, before the others are done.
  const slow = new Worker(client(1), { maxPollIntervalMs: 4 * SESSION_MS }, PARTITIONS / 2);
  const other = new Worker(client(2));
  await share(slow, other);
  let release: () => void = () => undefined;
  const released = new Promise<void>((resolve) => {
    release = resolve;
  });
  let startedAt = 0;
  slow.handle = () => {
    startedAt ||= performance.now();
    return released;
  };
  await produce(10);
  await until(() => Promise.resolve(startedAt > 0));
  // It is still a member well after the session timeout, because heartbeats do not wait for handlers.
  const reported = slow.events.length;
  await until(() => Promise.resolve(performance.now() - startedAt > 2 * SESSION_MS));
  expect([slow.events.length, slow.owned.length]).toEqual([reported, 3]);
  // After max.poll.interval.ms it is removed, and the other member owns all partitions.
  await until(() => Promise.resolve(other.owned.length === PARTITIONS));
  expect(slow.events.at(-1)).toMatch(/^!/);
  release();
  await share(slow, other);
  await allHandled(10, slow, other);
  await Promise.all([slow, other].map(({ consumer }) => consumer.close()));
}, 180_000);

test('restarting a static member moves no partitions', async () => {
  const [one, two] = [new Worker(client(1), { groupInstanceId: 'one' }), new Worker(client(2))];
  await share(one, two);
  const before = one.owned;
  const reported = two.events.length;
  await produce(20);
  await allHandled(20, one, two);
  await one.consumer.close();
  await produce(20);
  const rejoined = new Worker(client(3), { groupInstanceId: 'one' });
  await share(rejoined, two);
  expect(rejoined.owned).toEqual(before);
  expect(await allHandled(40, one, two, rejoined)).toBe(0);
  expect(two.events).toHaveLength(reported);
  await Promise.all([rejoined, two].map(({ consumer }) => consumer.close()));
}, 180_000);

test('a pattern subscription picks up a topic that is created later', async () => {
  const consumer = client(1).consumer({ groupId: 'p', autoOffsetReset: 'earliest' });
  consumer.subscribe(/t|late-\d+/);
  const seen = new Set<string>();
  const running = consumer.run({ eachRecord: ({ topic }) => void seen.add(topic) });
  await produce(1);
  await until(() => Promise.resolve(seen.has('t')));
  await client(0)
    .admin()
    .createTopics([{ name: 'late-1', partitions: 1, replicationFactor: 3 }]);
  const producer = client(0).producer();
  await producer.send({ topic: 'late-1', value: 'v' });
  await until(() => Promise.resolve(seen.has('late-1')));
  await producer.close();
  await consumer.close();
  await running;
}, 180_000);

test('a gateway forwards group requests when clients cannot reach the brokers', async () => {
  await produce(20);
  const gateway = await nodes.start({ name: 'gateway', roles: ['gateway'], config: { ...quorum, 'node.id': 9 } });
  const far = ['one', 'two'].map((clientId) => nodes.client(gateway, { clientId, route: 'bootstrap' }));
  const [one, two] = far.map((through) => new Worker(through)) as [Worker, Worker];
  await share(one, two);
  await two.consumer.close();
  await share(one);
  await produce(20);
  expect(await allHandled(40, one, two)).toBe(0);
  await one.consumer.close();
  expect(await committedOffsets()).toEqual(Array.from({ length: PARTITIONS }, () => 40));
}, 180_000);
