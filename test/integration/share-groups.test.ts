/**
 * A share group on three brokers whose coordinator dies under load. Every record is processed, and no accepted record
 * is redelivered.
 */
import type { BarnabasClient, QueueConsumer } from '@barnabas/client';
import { SHARE_GROUP_STATE_TOPIC, coordinatorPartition } from '@barnabas/protocol';
import { addressOf, Nodes, until } from '../support/nodes';

const RECORDS = 400;

let nodes: Nodes;
let client: BarnabasClient;

/**
 * On a slow machine followers fall behind: with one replica in sync, its death would leave a partition without a
 * leader.
 */
const SAFE = { 'min.insync.replicas': 2 };

beforeEach(async () => {
  nodes = new Nodes();
  const controller = await nodes.start({
    name: 'controller',
    roles: ['controller'],
    config: SAFE,
  });
  const config = {
    ...SAFE,
    'controller.quorum.voters': `1@${addressOf(controller, 'controller')}`,
    'broker.heartbeat.interval.ms': 100,
    'replica.lag.time.max.ms': 2_000,
    'controlled.shutdown.enable': false,
    'share.coordinator.state.topic.num.partitions': 4,
  };
  const brokers = await Promise.all(
    [1, 2, 3].map((id) =>
      nodes.start({ name: `broker-${id}`, roles: ['broker'], config: { ...config, 'node.id': id } }),
    ),
  );
  client = nodes.client({ bootstrap: brokers.map(({ bootstrap }) => bootstrap ?? '').join(',') });
  await client.admin().createTopics([{ name: 'orders', partitions: 3, replicationFactor: 3 }]);
}, 180_000);
afterEach(() => nodes?.close(), 180_000);

test('a share group loses no records and redelivers no accepted ones when its coordinator dies', async () => {
  const queue = client.queue('orders', { retryBackoffMs: 10, deliveryCountLimit: 100 });
  const values = Array.from({ length: RECORDS }, (_, index) => `${index}`);
  await Promise.all(values.map((value, index) => queue.send({ key: `${index % 40}`, value })));
  const asked = new Set<string>();
  const accepted = new Set<string>();
  const faults: string[] = [];
  const consumers: QueueConsumer[] = [];
  const working: Promise<void>[] = [];
  let killed: Promise<void> | undefined;
  /** `isFresh`: all of this consumer's records were delivered after the coordinator died. */
  const work = async (consumer: QueueConsumer, isFresh: boolean): Promise<void> => {
    for await (const record of consumer) {
      const value = String(record.value);
      if (isFresh && accepted.has(value)) faults.push(`${value} was accepted, and is delivered again`);
      const isReleased = Number(value) % 7 === 0 && record.deliveryCount === 1;
      if (!isReleased) asked.add(value);
      // If the response is lost, the outcome is unknown.
      consumer.acknowledge(record, isReleased ? 'RELEASE' : 'ACCEPT').then(
        () => {
          if (isReleased) return;
          if (accepted.has(value)) faults.push(`${value} was accepted twice`);
          accepted.add(value);
          if (accepted.size >= RECORDS / 4) killed ??= killCoordinator().then(() => begin(true));
        },
        () => undefined,
      );
    }
  };
  const begin = (isFresh: boolean): void => {
    const consumer = queue.consumer({ maxRecords: 10 });
    consumers.push(consumer);
    working.push(work(consumer, isFresh));
  };
  begin(false);
  begin(false);
  await until(async () => accepted.size > 0);
  await waitUntilDrained();
  await killed;
  await Promise.all(consumers.map((consumer) => consumer.close()));
  await Promise.all(working);
  expect(faults).toEqual([]);
  expect(killed).toBeDefined();
  expect(values.filter((value) => !asked.has(value))).toEqual([]);
}, 180_000);

async function killCoordinator(): Promise<void> {
  const topic = await client.router.view.ensureTopic(SHARE_GROUP_STATE_TOPIC, {
    timeoutMs: 60_000,
    allowAutoTopicCreation: false,
  });
  const { leader } = topic.partitions[coordinatorPartition('orders', topic.partitions.length)] ?? { leader: -1 };
  // Stops without a controlled shutdown.
  await nodes.stop(`broker-${leader}`, 0);
}

/** The group has processed everything. */
async function waitUntilDrained(): Promise<void> {
  await until(
    async () => {
      const [group] = await client.admin().shareGroups().describe(['orders']);
      return group?.partitions.length === 3 && group.partitions.every(({ depth }) => depth === 0);
    },
    { timeoutMs: 150_000, intervalMs: 100 },
  );
}
