import { VirtualTime } from '@barnabas/common';
import { emptyImage, MetadataDelta } from '@barnabas/metadata';
import type { MetadataImage } from '@barnabas/metadata';
import { internal } from '@barnabas/protocol';
import { RecentChanges } from './recent-changes.js';

type MetadataRecord = NonNullable<internal.MetadataRecord['record']>;

let time: VirtualTime;
let changes: RecentChanges;
let image: MetadataImage;

function write(...records: MetadataRecord[]): void {
  const delta = new MetadataDelta(image);
  for (const record of records) delta.replay({ record });
  image = delta.apply({ offset: image.offset + records.length, term: 1 });
  changes.publish(delta, image);
}

const topic = (name: string, count = 1): MetadataRecord[] => [
  { $case: 'topic', topic: { name, topicId: `id of ${name}` } },
  ...Array.from({ length: count }, (_, partition) => partitionOf(name, partition)),
];

function partitionOf(name: string, partition: number): MetadataRecord {
  const assignment = { replicas: [1], isr: [1], leader: 1, leaderEpoch: 0, partitionEpoch: 0 };
  return {
    $case: 'partition',
    partition: internal.PartitionRecord.create({ topicId: `id of ${name}`, partition, ...assignment }),
  };
}

function config(resourceName: string, key: string, value?: string, isBroker = false): MetadataRecord {
  const { TOPIC, BROKER } = internal.ConfigRecordResourceType;
  return { $case: 'config', config: { resourceType: isBroker ? BROKER : TOPIC, resourceName, key, value } };
}

const descriptions = () =>
  changes.all.map(({ topics, moreTopics, broker, text }) =>
    [topics.join(), moreTopics || undefined, broker, text]
      .filter((item) => item !== undefined && item !== '')
      .join(' '),
  );

beforeEach(() => {
  time = new VirtualTime();
  changes = new RecentChanges(time);
  image = emptyImage;
  write({ $case: 'clusterId', clusterId: { clusterId: 'cluster' } }, ...topic('old'));
  changes.begin();
});

test('the activity list shows topic and topic config changes newest-first, and omits the initial state', () => {
  write(...topic('orders', 6), config('orders', 'retention.ms', '1'), ...topic('__consumer_offsets'));
  time.advance(1_000);
  write(config('orders', 'retention.ms', '60000'), config('orders', 'cleanup.policy', 'x'.repeat(100)));
  write(config('orders', 'retention.ms'), partitionOf('old', 1));
  write({ $case: 'removeTopic', removeTopic: { topicId: 'id of orders' } });
  expect(descriptions()).toEqual([
    'orders deleted',
    'orders retention.ms reset to its default',
    'old expanded from 1 to 2 partitions',
    `orders cleanup.policy set to ${'x'.repeat(80)}…, retention.ms set to 60000`,
    'orders created with 6 partitions',
  ]);
  expect(changes.all.at(-1)?.atMs).toBe(time.epochMs);
});

test('the activity list combines topics created together into one entry, and keeps only the latest 100 entries', () => {
  write(...['a', 'b', 'c', 'd', 'e'].flatMap((name) => topic(name)));
  expect(descriptions()).toEqual(['a,b,c 2 created with 1 partition']);
  for (let index = 0; index < 200; index += 1) write(...topic(`t${index}`));
  expect([changes.all.length, changes.all[0]?.topics]).toEqual([100, ['t199']]);
});

test('the activity list shows broker state changes, and broker config changes without their values', () => {
  const brokerEpoch = 5;
  const registration = { brokerId: 2, brokerEpoch, incarnationId: 'AAAAAAAAQAAAgAAAAAAAAA', fenced: true };
  write({ $case: 'registerBroker', registerBroker: internal.RegisterBrokerRecord.create(registration) });
  const change = (fenced: boolean): MetadataRecord => ({
    $case: 'brokerRegistrationChange',
    brokerRegistrationChange: internal.BrokerRegistrationChangeRecord.create({ brokerId: 2, brokerEpoch, fenced }),
  });
  write(change(false));
  write(change(true));
  write(config('2', 'ssl.keystore.password', 'secret', true), config('', 'log.retention.ms', '1', true));
  expect(descriptions()).toEqual([
    'log.retention.ms changed',
    '2 ssl.keystore.password changed',
    '2 stopped responding',
    '2 is running',
    '2 joined the cluster',
  ]);
});
