import { SUPPORTED_FEATURES, SUPPORTED_METADATA_VERSION, announcedFeatures } from '@barnabas/metadata';
import type { FeatureRangeImage } from '@barnabas/metadata';
import { internal } from '@barnabas/protocol';
import { CoreCluster } from '../test-kit/core-cluster.js';
import { describeFeatures, updateFeatures } from './feature-control.js';
import type { ControllerFeatures } from './feature-control.js';

const NAME = 'metadata.version';
const ONLY_FIRST = [{ name: NAME, minLevel: 1, maxLevel: 1 }];
const all: ControllerFeatures[] = [1, 2, 3].map((id) => ({ id, supported: SUPPORTED_FEATURES }));

let core: CoreCluster;
beforeEach(() => {
  core = new CoreCluster();
  setLevel(1);
  // Start with the levels of a cluster from an earlier release.
  setLevel(0, 'transaction.version');
  setLevel(0, 'storage.version');
  setLevel(0, 'streams.version');
  setLevel(0, 'queue.version');
});

function setLevel(level: number, name = NAME): void {
  core.write({ record: { $case: 'featureLevel', featureLevel: { name, level } } });
}

interface Options {
  readonly allowDowngrade?: boolean;
  readonly validateOnly?: boolean;
  readonly controllers?: readonly ControllerFeatures[];
  readonly name?: string;
}

function update(level: number, options: Options = {}): number {
  const { allowDowngrade = false, validateOnly = false, controllers = all, name = NAME } = options;
  const request = { updates: [{ name, level, allowDowngrade }], validateOnly };
  core.run(updateFeatures(core.image, request, controllers));
  return core.image.features.get(name) ?? 0;
}

const rejectionOf = (message: RegExp) =>
  expect.objectContaining({ errorName: 'FEATURE_UPDATE_FAILED', message: expect.stringMatching(message) });

test('upgrades a feature level when every node supports it', () => {
  core.join(1);
  expect(describeFeatures(core.image)).toEqual([
    { name: NAME, level: 1, minSupported: 1, maxSupported: SUPPORTED_METADATA_VERSION },
    { name: 'queue.version', level: 0, minSupported: 1, maxSupported: 1 },
    { name: 'storage.version', level: 0, minSupported: 1, maxSupported: 5 },
    { name: 'streams.version', level: 0, minSupported: 1, maxSupported: 1 },
    { name: 'transaction.version', level: 0, minSupported: 2, maxSupported: 6 },
  ]);
  expect(update(2, { validateOnly: true })).toBe(1);
  expect(update(2)).toBe(2);
  const { image } = core;
  expect(update(2)).toBe(2);
  expect(core.image).toBe(image);
});

test('rejects a feature upgrade that a broker does not support, even a fenced one', () => {
  core.register(core.registration(7, { features: ONLY_FIRST }));
  expect(() => update(2)).toThrow(rejectionOf(/broker 7 supports levels 1 to 1\. Upgrade the node, or unregister it/));
  core.register(core.registration(7, { features: [] }));
  expect(() => update(2)).toThrow(rejectionOf(/broker 7 supports levels 1 to 1/));
  core.register(core.registration(7, { features: announcedFeatures() }));
  expect(update(2)).toBe(2);
});

test('rejects a feature upgrade if a controller does not support it or does not respond', () => {
  const withThirdController = (supported: ReadonlyMap<string, FeatureRangeImage> | undefined) => [
    ...all.slice(0, 2),
    { id: 3, supported },
  ];
  expect(() => update(2, { controllers: withThirdController(undefined) })).toThrow(
    rejectionOf(/Controller 3 did not report/),
  );
  const first = new Map([[NAME, { minLevel: 1, maxLevel: 1 }]]);
  expect(() => update(2, { controllers: withThirdController(first) })).toThrow(
    rejectionOf(/controller 3 supports levels 1 to 1/),
  );
});

test('rejects an unknown feature or an unsupported level', () => {
  expect(() => update(99)).toThrow(rejectionOf(/controller 1 supports levels 1 to 13/));
  expect(() => update(1, { name: 'warp' })).toThrow(rejectionOf(/controller 1 does not support this feature/));
  expect(update(0, { name: 'warp' })).toBe(0);
  expect(() => update(0, { allowDowngrade: true })).toThrow(rejectionOf(/Cannot set metadata.version to 0/));
});

test('storage.version cannot be downgraded', () => {
  const name = 'storage.version';
  expect(update(1, { name })).toBe(1);
  expect(() => update(0, { name, allowDowngrade: true })).toThrow(rejectionOf(/Cannot downgrade storage.version/));
});

test('rejects the registration of a broker that does not support the current feature level', () => {
  setLevel(2);
  expect(() => core.register(core.registration(1, { features: ONLY_FIRST }))).toThrow(
    expect.objectContaining({ errorName: 'UNSUPPORTED_VERSION' }),
  );
});

test('a feature downgrade requires allow_downgrade, and metadata that the lower level can represent', () => {
  setLevel(2);
  for (const id of [1, 2]) core.join(id);
  expect(() => update(1)).toThrow(rejectionOf(/allow_downgrade/));
  core.createTopic('a', { replicationFactor: 2 });
  expect(() => update(1, { allowDowngrade: true })).toThrow(rejectionOf(/topic a has more than one replica/));
  core.run(core.topics.deleteTopics(core.image, ['a']));
  const change = { brokerId: 1, brokerEpoch: core.broker(1).epoch, decommissioning: true };
  const record = (decommissioning: boolean) => ({
    record: { $case: 'brokerRegistrationChange' as const, brokerRegistrationChange: { ...change, decommissioning } },
  });
  core.write(record(true));
  expect(() => update(1, { allowDowngrade: true })).toThrow(rejectionOf(/broker 1 is being decommissioned/));
  core.write(record(false));
  core.createTopic('b');
  expect(update(1, { allowDowngrade: true })).toBe(1);
  // From here on, the log gets no field that the first release does not know.
  core.heartbeat(core.partition('b', 0).leader, { wantFence: true });
  expect(core.partition('b', 0)).toMatchObject({ leader: -1, lastKnownElr: [] });
});

test.each([
  ['TENANT', 'shop', 'max.topics', 5, /tenants exist/],
  ['CLIENT_METRICS', 'all', 'metrics', 4, /client metrics subscriptions/],
  ['GROUP', 'readers', 'consumer.session.timeout.ms', 4, /consumer group configurations/i],
  ['CLIENT_QUOTA', 'users/olga', 'producer_byte_rate', 3, /quotas exist/],
] as const)(
  'rejects a feature downgrade below the level that existing %s configurations need',
  (kind, resourceName, key, level, message) => {
    setLevel(6);
    const resourceType = internal.ConfigRecordResourceType[kind];
    const config = (value?: string) => ({
      $case: 'config' as const,
      config: { resourceType, resourceName, key, value },
    });
    core.write({ record: config('1') });
    expect(() => update(level, { allowDowngrade: true })).toThrow(rejectionOf(message));
    core.write({ record: config() });
    expect(update(level, { allowDowngrade: true })).toBe(level);
  },
);

test.each([
  ['no features', []],
  ['a duplicate feature', [1, 2].map((level) => ({ name: NAME, level, allowDowngrade: false }))],
  ['a negative level', [{ name: NAME, level: -1, allowDowngrade: true }]],
  [
    'too many features',
    Array.from({ length: 101 }, (_, index) => ({ name: `f${index}`, level: 0, allowDowngrade: false })),
  ],
])('rejects a feature update with %s', (_name, updates) => {
  expect(() => updateFeatures(core.image, { updates, validateOnly: false }, all)).toThrow(
    expect.objectContaining({ errorName: 'INVALID_REQUEST' }),
  );
});
