import { v1 } from '@barnabas/protocol';
import { CoreCluster } from '../test-kit/core-cluster.js';
import { alterConfigs } from './config-control.js';
import { describeTenants } from './tenant-control.js';
import { TenantUsage } from './tenant-usage.js';

const { ErrorCode } = v1;

let core: CoreCluster;
beforeEach(() => {
  core = new CoreCluster();
  core.join(1);
});

/** Alters a tenant's configuration. An empty value deletes the key. */
function set(name: string, entries: Readonly<Record<string, string>>): v1.Error | undefined {
  const ops = Object.entries(entries).map(([key, value]) => ({
    key,
    value,
    type: value === '' ? v1.AlterConfigOpType.DELETE : v1.AlterConfigOpType.SET,
  }));
  const resources = [{ resource: { type: v1.ConfigResourceType.TENANT, name }, ops }];
  return core.run(alterConfigs(core.image, { resources, validateOnly: false }, core.settings))[0]?.error;
}

const rejectionOf = (code: v1.ErrorCode, message: RegExp) => ({
  code,
  retriable: false,
  message: expect.stringMatching(message) as string,
});

test('enforces max.topics and max.partitions for a tenant’s topics only', () => {
  core.createTopic('shop.old', { partitions: 2 });
  expect(set('shop', { 'max.topics': '2', 'max.partitions': '5' })).toBeUndefined();
  expect(core.createTopic('shop.new', { partitions: 4 }).error).toEqual(
    rejectionOf(ErrorCode.POLICY_VIOLATION, /shop would have 6 partitions.* 5 \(max.partitions\)/),
  );
  expect(core.createTopic('shop.new', { partitions: 2 }).error).toBeUndefined();
  expect(core.createTopic('shop.third').error).toEqual(
    rejectionOf(ErrorCode.POLICY_VIOLATION, /would have 3 topics.* 2 \(max.topics\)/),
  );
  const grow = (totalCount: number) => {
    const request = { topics: [{ name: 'shop.new', totalCount, assignments: [] }], validateOnly: false, timeoutMs: 0 };
    return core.run(core.topics.createPartitions(core.image, request))[0]?.error;
  };
  expect(grow(4)?.code).toBe(ErrorCode.POLICY_VIOLATION);
  expect(grow(3)).toBeUndefined();
  expect(core.createTopic('shopping', { partitions: 9 }).error).toBeUndefined();
});

test('counts all topics of one request against the tenant’s limit', () => {
  set('shop', { 'max.topics': '1' });
  const topics = ['shop.a', 'shop.b'].map((name) => v1.NewTopic.create({ name }));
  const results = core.run(core.topics.createTopics(core.image, v1.CreateTopicsRequest.create({ topics })));
  expect(results.map(({ error }) => error?.code)).toEqual([undefined, ErrorCode.POLICY_VIOLATION]);
});

test('rejects tenants with overlapping prefixes or shared users', () => {
  set('shop', { users: 'ann;bob' });
  expect(set('shops', { prefix: 'shop.eu.' })).toEqual(
    rejectionOf(ErrorCode.INVALID_CONFIG, /overlaps with prefix shop\./),
  );
  expect(set('all', { prefix: 'sh' })).toEqual(rejectionOf(ErrorCode.INVALID_CONFIG, /overlaps with prefix shop\./));
  expect(set('bank', { users: 'carl;bob' })).toEqual(
    rejectionOf(ErrorCode.INVALID_CONFIG, /bob already belongs to tenant shop/),
  );
  expect(set('shop', { users: 'ann' })).toBeUndefined();
  expect(set('bank', { users: 'carl;bob' })).toBeUndefined();
  expect(set('_x', { users: 'x' })?.code).toBe(ErrorCode.INVALID_REQUEST);
  expect(set('x', { prefix: '__consumer' })?.code).toBe(ErrorCode.INVALID_CONFIG);
});

test('sums the tenant usage that brokers report, excluding fenced brokers', () => {
  core.join(2);
  core.createTopic('shop.a', { partitions: 3 });
  set('shop', { users: 'ann', 'max.stored.bytes': '100' });
  const usage = new TenantUsage();
  const report = (broker: number, storedBytes: number) =>
    usage.recordHeartbeat(broker, [{ name: 'shop', storedBytes, writeRate: 1, readRate: 2 }]);
  report(1, 60);
  report(2, 39);
  expect(usage.full(core.image)).toEqual([]);
  report(2, 40);
  expect(usage.full(core.image)).toEqual(['shop']);
  expect(describeTenants(core.image, { names: [] }, usage)).toEqual([
    {
      name: 'shop',
      prefix: 'shop.',
      users: ['ann'],
      configs: { users: 'ann', 'max.stored.bytes': '100' },
      topics: 1,
      partitions: 3,
      storedBytes: 100,
      writeRate: 2,
      readRate: 4,
    },
  ]);
  core.heartbeat(2, { wantFence: true });
  expect(usage.full(core.image)).toEqual([]);
  expect(() => describeTenants(core.image, { names: ['bank'] }, usage)).toThrow(/Tenant "bank" does not exist/);
});
