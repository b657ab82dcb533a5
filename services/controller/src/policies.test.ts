/** Custom topic and configuration policies: how they are loaded and applied. */
import path from 'node:path';
import { alterConfigs } from './core/index.js';
import { CustomPolicies } from './policies.js';
import { CoreCluster } from './test-kit/core-cluster.js';

const EXAMPLE = path.resolve(__dirname, '../../../examples/policies/topics.cjs');
const KEYS = { 'create.topic.policy.class.name': null, 'alter.config.policy.class.name': null };

/** Loads a policy module, bypassing Jest's module registry. */
async function policies(set: Partial<Record<keyof typeof KEYS, string>>, module: unknown): Promise<CustomPolicies> {
  const custom = new CustomPolicies();
  await custom.load({ ...KEYS, ...set }, () => Promise.resolve(module));
  return custom;
}

test('the create topic policy sees the request with defaults applied, including auto-creation', async () => {
  const custom = await policies({ 'create.topic.policy.class.name': EXAMPLE }, jest.requireActual(EXAMPLE));
  const core = new CoreCluster({ policies: custom, numPartitions: 3 });
  core.join(1);
  const create = (name: string, configs: Record<string, string> = {}, partitions?: number) => {
    const topic = { name, configs, assignments: [], ...(partitions === undefined ? {} : { partitions }) };
    const [result] = core.run(
      core.topics.createTopics(core.image, { topics: [topic], timeoutMs: 0, validateOnly: false }),
    );
    return result?.error?.message ?? 'created';
  };
  const kept = { 'retention.ms': '1000' };
  expect(create('orders', kept)).toMatch('orders: the topic name must have the form <team>.<name>');
  expect(create('shop.orders')).toMatch('retention.ms');
  expect(create('shop.orders', kept, 49)).toMatch('49 partitions exceed the limit of 48');
  expect(create('shop.orders', kept)).toBe('created');
  const [auto] = core.run(core.topics.autoCreateTopics(core.image, ['clicks']));
  expect(auto?.error?.message).toMatch('clicks: the topic name');
});

test('the alter config policy receives the resource and its changed keys', async () => {
  const seen: unknown[] = [];
  const validate = (change: unknown): void => {
    seen.push(change);
    if (seen.length > 1) throw new Error('once is enough');
  };
  const custom = await policies({ 'alter.config.policy.class.name': 'own.cjs' }, { default: { validate } });
  const core = new CoreCluster({ policies: custom });
  core.join(1);
  const alter = () => {
    const ops = [{ type: 1, key: 'message.max.bytes', value: `${20_000 + seen.length}` }];
    const resources = [{ resource: { type: 2, name: '' }, ops }];
    const [result] = core.run(alterConfigs(core.image, { resources, validateOnly: false }, core.settings));
    return result?.error?.message;
  };
  expect(alter()).toBeUndefined();
  expect(seen).toEqual([{ resource: { type: 'broker', name: '' }, configs: { 'message.max.bytes': '20000' } }]);
  expect(alter()).toBe('once is enough');
});

test('an async policy rejects every request with POLICY_VIOLATION', async () => {
  const validate = () => Promise.reject(new Error('late'));
  const custom = await policies({ 'create.topic.policy.class.name': 'own.cjs' }, { validate });
  expect(() => custom.createTopic({ topic: 'a', numPartitions: 1, replicationFactor: 1, configs: {} })).toThrow(
    expect.objectContaining({ errorName: 'POLICY_VIOLATION', message: expect.stringMatching(/must not be async/) }),
  );
});

test('fails with INVALID_CONFIG if a policy module cannot be loaded or has no validate function', async () => {
  const set = { 'create.topic.policy.class.name': 'own.cjs' };
  const rejectionOf = (message: RegExp) => ({ errorName: 'INVALID_CONFIG', message: expect.stringMatching(message) });
  await expect(policies(set, {})).rejects.toMatchObject(rejectionOf(/does not export a function validate/));
  const failing = new CustomPolicies().load({ ...KEYS, ...set }, () => Promise.reject(new Error('no such file')));
  await expect(failing).rejects.toMatchObject(rejectionOf(/cannot load .*own.cjs: .*no such file/));
});
