import { Harness, onMethod } from '../testing/index.js';
import { watchStateTopics } from './state-topics.js';
import type { StateTopic } from './state-topics.js';

let harness: Harness;
let warnings: string[];

beforeEach(() => {
  harness = new Harness();
  warnings = [];
});
afterEach(() => harness.close());

/** Watches a topic that has these settings for a minute, and returns its settings afterwards. */
async function watched(needs: Omit<StateTopic, 'name'>, configs: Record<string, string>) {
  const admin = harness.client.admin();
  await harness.run(admin.createTopics([{ name: 'state', partitions: 1, configs }]));
  const topics = [{ name: 'deleted' }, { name: 'state', ...needs }];
  const { timers } = harness.client.router.environment;
  const watch = watchStateTopics(admin, timers, topics, (message) => void warnings.push(message));
  await harness.pass(60_000);
  watch.cancel();
  const [described] = await harness.run(admin.describeConfigs([{ type: 'topic', name: 'state' }]));
  return Object.fromEntries(described?.entries.map(({ key, value }) => [key, value]) ?? []);
}

const REPARTITION = { configs: { 'cleanup.policy': 'delete', 'retention.ms': '-1' } };
const WINDOWED = { configs: { 'cleanup.policy': 'compact,delete', 'retention.ms': '5000' } };

test.each([
  ['a table', {}, { 'cleanup.policy': 'delete', 'retention.ms': '9' }, { 'retention.ms': '-1' }],
  [
    'a repartition topic',
    REPARTITION,
    { 'cleanup.policy': 'delete', 'retention.bytes': '9' },
    { 'retention.bytes': '-1' },
  ],
  ['a compacted repartition topic', REPARTITION, { 'cleanup.policy': 'compact' }, { 'cleanup.policy': 'delete' }],
  ['a windowed changelog', WINDOWED, { ...WINDOWED.configs, 'retention.ms': '9' }, { 'retention.ms': '5000' }],
])('the owner of %s undoes a setting that would delete its state', async (_, needs, configs, expected) => {
  expect(await watched(needs, configs)).toMatchObject(expected);
  expect(warnings[0]).toContain('so that no more of it is deleted');
});

test('the owner of a windowed changelog accepts a longer retention', async () => {
  expect(await watched(WINDOWED, { ...WINDOWED.configs, 'retention.ms': '9000' })).toMatchObject({
    'retention.ms': '9000',
  });
  expect(warnings).toEqual([]);
});

test('an owner that chose deletion without a limit accepts any limit', async () => {
  const configs = { 'cleanup.policy': 'compact,delete' };
  expect(await watched({ configs }, { ...configs, 'retention.ms': '9' })).toMatchObject({ 'retention.ms': '9' });
  expect(warnings).toEqual([]);
});

test('an owner that may not alter its topic reports the setting once', async () => {
  harness.cluster.intercept(
    onMethod('IncrementalAlterConfigs', { kind: 'error', error: 'TOPIC_AUTHORIZATION_FAILED' }),
  );
  await watched({}, { 'cleanup.policy': 'delete', 'retention.ms': '9' });
  expect(warnings).toEqual([expect.stringContaining('Set its cleanup.policy to compact')]);
});
