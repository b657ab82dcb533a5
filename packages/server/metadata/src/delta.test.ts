import { SeededRandom } from '@barnabas/common';
import { internal } from '@barnabas/protocol';
import fc from 'fast-check';
import { changesBetween } from './changes.js';
import type { ImageChanges } from './changes.js';
import { MetadataDelta } from './delta.js';
import { emptyImage } from './image.js';
import type { MetadataImage, PartitionImage } from './image.js';
import { SnapshotLoader, snapshotChunks, snapshotRecords } from './snapshot.js';
import { plainImage } from './test-kit/plain-image.js';
import { randomRecords } from './test-kit/random-records.js';

const runs = fc
  .tuple(fc.integer(), fc.integer({ min: 1, max: 150 }))
  .map(([seed, count]) => randomRecords(new SeededRandom(seed), count));

/** Applies the records in several deltas, split at the given positions. */
function applyInPieces(records: readonly internal.MetadataRecord[], cuts: readonly number[]): MetadataImage {
  let image = emptyImage;
  for (const end of [...new Set([...cuts.map((cut) => cut % records.length), records.length])].sort((a, b) => a - b)) {
    const delta = new MetadataDelta(image);
    for (const record of records.slice(image.offset, end)) delta.replay(record);
    image = delta.apply({ offset: end, term: 1 });
  }
  return image;
}

/** Normalizes changes, so that those of a delta can be compared with those of an image diff. */
function plainChanges(changes: ImageChanges, image: MetadataImage) {
  const modified = changes.changedTopics.filter(
    ({ topic, previous }) => JSON.stringify(topic) !== JSON.stringify(previous),
  );
  const differs = (id: number) =>
    JSON.stringify(changes.base.brokers.get(id)) !== JSON.stringify(image.brokers.get(id));
  const entries = (of: MetadataImage, type: 'topic' | 'broker', name: string) =>
    JSON.stringify([...of.configs.of({ type, name })].sort());
  const configured = (type: 'topic' | 'broker', names: ReadonlySet<string>) =>
    [...names].filter((name) => entries(changes.base, type, name) !== entries(image, type, name)).sort();
  return {
    changed: modified
      .map(({ topic, previous }) => ({ topic, previous }))
      .sort((a, b) => (a.topic.id < b.topic.id ? -1 : 1)),
    removed: [...changes.removedTopics.keys()].sort(),
    brokers: [...changes.changedBrokers].filter(differs).sort(),
    topicConfigs: configured('topic', changes.changedTopicConfigs),
    brokerConfigs: configured('broker', changes.changedBrokerConfigs),
  };
}

test('the metadata image does not depend on how its records are split into deltas (DEL2)', () => {
  fc.assert(
    fc.property(runs, fc.array(fc.nat(), { maxLength: 10 }), (records, cuts) => {
      expect(plainImage(applyInPieces(records, cuts))).toEqual(plainImage(applyInPieces(records, [])));
    }),
  );
});

test('the index agrees with a scan of the image, however the records are split into deltas', () => {
  const conditions = {
    leaderless: ({ leader }: PartitionImage) => leader === -1,
    underReplicated: ({ isr, replicas }: PartitionImage) => isr.length < replicas.length,
    withOfflineReplicas: ({ offlineReplicas }: PartitionImage) => offlineReplicas.length > 0,
    reassigning: (one: PartitionImage) => [...one.addingReplicas, ...one.removingReplicas].length > 0,
    notPreferred: ({ leader, replicas }: PartitionImage) => leader !== replicas[0],
  };
  fc.assert(
    fc.property(runs, fc.array(fc.nat(), { maxLength: 10 }), (records, cuts) => {
      const { topics } = applyInPieces(records, cuts);
      const { index } = topics;
      const all = [...topics.values()].flatMap((topic) =>
        topic.partitions.map((partition, number) => ({ topic, number, partition })),
      );
      const count = (matches: (one: PartitionImage) => boolean) => all.filter((at) => matches(at.partition)).length;
      expect(index.size).toBe(all.length);
      for (const condition of Object.keys(conditions) as (keyof typeof conditions)[]) {
        const expected = all.filter(({ partition }) => conditions[condition](partition));
        expect([...index.partitionsWith(condition)]).toEqual(expected);
        expect([...index.topicsWith(condition)]).toEqual([...new Set(expected.map(({ topic }) => topic))]);
        expect(index.count(condition)).toBe(expected.length);
      }
      for (const id of new Set([0, 1, 2, 3, ...all.flatMap(({ partition }) => partition.replicas)])) {
        const own = (matches: (one: PartitionImage) => boolean) =>
          count((one) => one.replicas.includes(id) && matches(one));
        expect([...index.partitionsOn(id)]).toEqual(all.filter(({ partition }) => partition.replicas.includes(id)));
        expect(index.ofBroker(id)).toEqual({
          replicas: own(() => true),
          removing: own((one) => one.removingReplicas.includes(id)),
          catchingUp: own(
            (one) =>
              conditions.underReplicated(one) &&
              !conditions.reassigning(one) &&
              ![...one.isr, ...one.offlineReplicas].includes(id),
          ),
          leaders: own((one) => one.leader === id),
          preferred: own((one) => one.replicas[0] === id),
          displaced: own((one) => one.replicas[0] === id && one.leader !== id),
        });
      }
    }),
  );
});

test('partitions in equal states share one object, also after a change and after a snapshot', () => {
  const each = (recordOf: (partition: number) => internal.MetadataRecord['record']) =>
    Array.from({ length: 100 }, (_, partition) => ({ record: recordOf(partition) }));
  const records: internal.MetadataRecord[] = [
    { record: { $case: 'topic', topic: { name: 'a', topicId: 'a' } } },
    ...each((partition) => ({
      $case: 'partition',
      partition: internal.PartitionRecord.create({ topicId: 'a', partition, replicas: [1, 2], isr: [1, 2], leader: 1 }),
    })),
    ...each((partition) => ({
      $case: 'partitionChange',
      partitionChange: { topicId: 'a', partition, leader: 2, isr: { ids: [2] } },
    })),
  ];
  const statesOf = (image: MetadataImage) => [...new Set(image.topics.named('a')?.partitions)];
  const [created, ...others] = statesOf(applyInPieces(records.slice(0, 101), []));
  expect(others).toEqual([]);
  expect(created?.isr).toBe(created?.replicas);
  const changed = applyInPieces(records, [101, 150]);
  expect(statesOf(changed)).toMatchObject([{ leader: 2, isr: [2], partitionEpoch: 1 }]);
  expect(statesOf(applyInPieces([...snapshotRecords(changed)], []))).toHaveLength(1);
});

test('applying a metadata delta never modifies the base image (DEL1)', () => {
  fc.assert(
    fc.property(runs, fc.nat(), (records, cut) => {
      const base = applyInPieces(records.slice(0, 1 + (cut % records.length)), []);
      const before = structuredClone(plainImage(base));
      const delta = new MetadataDelta(base);
      for (const record of records.slice(base.offset)) delta.replay(record);
      delta.apply({ offset: records.length, term: 1 });
      expect(plainImage(base)).toEqual(before);
    }),
  );
});

test('a metadata image round-trips through encoded snapshot chunks of any size', () => {
  fc.assert(
    fc.property(runs, fc.integer({ min: 1, max: 2000 }), (records, pieceBytes) => {
      const image = applyInPieces(records, []);
      const loader = new SnapshotLoader();
      let loaded: MetadataImage | undefined;
      for (const chunk of snapshotChunks(image, pieceBytes)) {
        expect(loaded).toBeUndefined();
        const { MetadataSnapshotChunk } = internal;
        loaded = loader.add(MetadataSnapshotChunk.decode(MetadataSnapshotChunk.encode(chunk).finish()));
      }
      expect(loaded).toBeDefined();
      expect(plainImage(loaded ?? emptyImage)).toEqual(plainImage(image));
    }),
  );
});

test('a metadata delta reports the same changes as a comparison of the two images', () => {
  fc.assert(
    fc.property(runs, fc.nat(), (records, cut) => {
      const base = applyInPieces(records.slice(0, 1 + (cut % records.length)), []);
      const delta = new MetadataDelta(base);
      for (const record of records.slice(base.offset)) delta.replay(record);
      const image = delta.apply({ offset: records.length, term: 1 });
      expect(plainChanges(delta, image)).toEqual(plainChanges(changesBetween(base, image), image));
    }),
  );
});

test('a new metadata image shares its unchanged topics, partitions and brokers with the base image', () => {
  const records = randomRecords(new SeededRandom(7), 200);
  const base = applyInPieces(records, []);
  const [changed, ...others] = [...base.topics.values()].filter(({ partitions }) => partitions.length > 1);
  const delta = new MetadataDelta(base);
  const partitionChange = { topicId: changed?.id ?? '', partition: 0, isr: { ids: [1] } };
  delta.replay({ record: { $case: 'partitionChange', partitionChange } });
  const image = delta.apply({ offset: 201, term: 1 });
  expect(others.length).toBeGreaterThan(0);
  for (const topic of others) expect(image.topics.withId(topic.id)).toBe(topic);
  expect(image.topics.withId(changed?.id ?? '')?.partitions[1]).toBe(changed?.partitions[1]);
  expect(image.brokers).toBe(base.brokers);
  expect(delta.changedTopics).toEqual([{ topic: image.topics.withId(changed?.id ?? ''), previous: changed }]);
});

describe('invalid metadata records', () => {
  const topic = { record: { $case: 'topic', topic: { name: 'a', topicId: 'A' } } } as const;
  const kinds = internal.ConfigRecordResourceType;
  const config = { resourceType: kinds.TOPIC, resourceName: 'b', key: 'k', value: 'v' };
  const partition = (number: number) =>
    internal.PartitionRecord.create({ topicId: 'A', partition: number, replicas: [1], isr: [1], leader: 1 });
  const cases: readonly (readonly [string, internal.MetadataRecord[], RegExp])[] = [
    ['an unknown record type', [{ record: undefined }], /record type .* not support. Upgrade/],
    ['a duplicate topic', [topic, topic], /topic names must be unique/],
    [
      'a partition of an unknown topic',
      [{ record: { $case: 'partition', partition: partition(0) } }],
      /the topic of a record/,
    ],
    [
      'a gap in partition numbers',
      [topic, { record: { $case: 'partition', partition: partition(1) } }],
      /created in order/,
    ],
    [
      'a change to an unknown partition',
      [topic, { record: { $case: 'partitionChange', partitionChange: { topicId: 'A', partition: 0 } } }],
      /the partition of a record/,
    ],
    [
      'a change to an unregistered broker',
      [{ record: { $case: 'brokerRegistrationChange', brokerRegistrationChange: { brokerId: 1, brokerEpoch: 1 } } }],
      /a registered broker/,
    ],
    ['a configuration of an unknown topic', [{ record: { $case: 'config', config } }], /configured topic must exist/],
    [
      'a configuration without a resource type',
      [{ record: { $case: 'config', config: { ...config, resourceType: kinds.UNSPECIFIED } } }],
      /must specify its resource type/,
    ],
    [
      'producer ids that are allocated twice',
      [{ record: { $case: 'producerIds', producerIds: { brokerId: 1, brokerEpoch: 1, nextProducerId: 0 } } }],
      /allocated only once/,
    ],
    [
      'a newer metadata.version',
      [{ record: { $case: 'featureLevel', featureLevel: { name: 'metadata.version', level: 99 } } }],
      /metadata.version .* not support. Upgrade/,
    ],
    [
      'another cluster id',
      [
        { record: { $case: 'clusterId', clusterId: { clusterId: 'a' } } },
        { record: { $case: 'clusterId', clusterId: { clusterId: 'b' } } },
      ],
      /cluster id must not change/,
    ],
  ];
  test.each(cases)('applying metadata records throws on %s', (_name, records, message) => {
    const delta = new MetadataDelta(emptyImage);
    expect(() => records.forEach((record) => delta.replay(record))).toThrow(message);
  });
});

test('snapshotRecords yields an image’s records lazily, starting with the cluster id', () => {
  const image = applyInPieces(randomRecords(new SeededRandom(3), 120), []);
  const iterator = snapshotRecords(image);
  expect(iterator.next().value).toEqual({ record: { $case: 'clusterId', clusterId: { clusterId: 'cluster' } } });
  expect([...iterator].length).toBeGreaterThan(10);
});
