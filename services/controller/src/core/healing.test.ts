import { effectiveTopicValue, healingMovesOf } from '@barnabas/metadata';
import { CoreCluster } from '../test-kit/core-cluster.js';
import { heal } from './healing.js';
import { HealingHistory } from './healing-history.js';
import { HealingLayout } from './healing-layout.js';
import { DEFAULT_HEALING, HealingRules } from './healing-rules.js';
import { SCAN_PARTITIONS } from './healing-scan.js';

const rules = new HealingRules({ ...DEFAULT_HEALING, maxMoves: 1 });
const { delayMs } = DEFAULT_HEALING;
let core: CoreCluster;
let history: HealingHistory;
let problems: readonly string[];

function stepAfter(ms: number) {
  history.observe(core.image, core.now);
  history.observeOfflineReplicas(core.image, new Set(), core.now);
  core.now += ms;
  const { defaults } = core.settings;
  const decision = heal(core.image, { history, rules, defaults, withFailedDisks: new Set(), nowMs: core.now });
  core.run(decision);
  problems = decision.response.problems;
  history.observe(core.image, core.now);
  return healingMovesOf(core.image).moves;
}

beforeEach(() => {
  core = new CoreCluster();
  history = new HealingHistory();
  for (const id of [1, 2, 3]) core.join(id);
});

test('an offline replica of a running broker is recreated elsewhere after the delay', () => {
  core.writeTopic('orders', [1, 2]);
  core.reportOffline(2, 'orders');
  expect(stepAfter(delayMs)).toEqual([]);
  expect(stepAfter(1)).toMatchObject([{ reason: 'gone', from: [2], to: [3] }]);
});

test('an offline replica that its broker is copying again stays where it is', () => {
  core.writeTopic('orders', [1, 2]);
  core.reportOffline(2, 'orders');
  const replicas = [{ topicId: 'id of orders', partition: 0, sizeBytes: 1 }];
  history.disks.set(2, [{ totalBytes: 100, usableBytes: 99, replicas }]);
  expect(stepAfter(delayMs + 1)).toEqual([]);
});

test('the disk reports are read once, however many replicas are offline', () => {
  const topics = Array.from({ length: 20 }, (_, index) => `topic-${index}`);
  for (const topic of topics) core.writeTopic(topic, [1, 2]);
  for (const topic of topics) core.reportOffline(2, topic);
  expect(topics.map((topic) => core.partition(topic, 0).offlineReplicas)).toEqual(topics.map(() => [2]));
  const replicas = jest.fn(() => []);
  const disk = Object.defineProperty({ totalBytes: 100, usableBytes: 99, replicas: [] }, 'replicas', { get: replicas });
  history.disks.set(2, [disk]);
  history.observeOfflineReplicas(core.image, new Set(), core.now);
  expect(replicas).toHaveBeenCalledTimes(1);
});

describe('a balancing move', () => {
  let partition: number;
  beforeEach(() => {
    core.writeTopic('bulk', [1], [1], [2], [2]);
    const [move] = stepAfter(delayMs);
    expect(move).toMatchObject({ reason: 'fill', to: [3] });
    partition = move?.partition ?? -1;
  });

  test('is cancelled for a repair, and is not listed as done', () => {
    core.writeTopic('orders', [1, 2]);
    core.reportOffline(2, 'orders');
    expect(stepAfter(delayMs + 1)).toMatchObject([{ topicId: 'id of orders', reason: 'gone' }]);
    expect([core.partition('bulk', partition).replicas.length, history.ended]).toEqual([1, []]);
  });

  test('is reported once it takes too long', () => {
    stepAfter(4 * delayMs);
    expect(problems).toEqual([]);
    stepAfter(1);
    expect(problems).toEqual([expect.stringContaining('has been moving for')]);
  });

  test('is not listed as done if its destination is gone', () => {
    core.heartbeat(3, { wantFence: true });
    stepAfter(delayMs);
    expect([stepAfter(1), history.ended]).toEqual([[], []]);
  });
});

test('a repair is reported as stuck if another broker keeps restarting', () => {
  core.writeTopic('orders', [1, 2]);
  core.heartbeat(2, { wantFence: true });
  stepAfter(0);
  core.now += 4 * delayMs;
  core.heartbeat(3, { wantFence: true });
  expect([stepAfter(1), problems]).toEqual([[], [expect.stringMatching(/^Broker 2 .* no repair can start/)]]);
});

describe('an internal topic with one replica', () => {
  const name = '__transaction_state';
  const minIsr = () => effectiveTopicValue(core.image, name, 'min.insync.replicas', core.settings.defaults);
  const configure = (id: number, replicationFactor: number) =>
    history.internalTopics.recordHeartbeat(id, [{ name, replicationFactor, minInSyncReplicas: 2 }]);
  beforeEach(() => {
    core.writeTopic(name, [1]);
    for (const id of [1, 2, 3]) configure(id, 3);
  });

  test('grows, and only then gets its min.insync.replicas', () => {
    expect(stepAfter(delayMs)).toMatchObject([{ from: [], to: [2, 3] }]);
    stepAfter(1);
    expect(minIsr()).toBe(1);
    core.alterPartition(name, 0, [1, 2, 3]);
    expect([stepAfter(1), minIsr(), history.ended.length]).toEqual([[], 2, 1]);
  });

  test('stays as it is if a broker is configured so, or has not reported', () => {
    configure(2, 1);
    expect(stepAfter(delayMs)).toEqual([]);
    history.internalTopics.recordHeartbeat(2, []);
    expect(stepAfter(1)).toEqual([]);
  });

  test('skips a size at which writes would need every replica', () => {
    const config = { resourceType: 1, resourceName: name, key: 'min.insync.replicas', value: '2' };
    core.write({ record: { $case: 'config', config } });
    core.heartbeat(3, { wantFence: true });
    expect([stepAfter(delayMs), problems]).toEqual([[], [expect.stringContaining('would reject writes')]]);
  });

  test('neither blocks a repair nor is listed as done while it waits for a broker that is gone', () => {
    core.writeTopic('orders', [1, 3]);
    stepAfter(delayMs);
    core.alterPartition(name, 0, [1, 2]);
    core.heartbeat(3, { wantFence: true });
    expect(stepAfter(delayMs + 1)).toMatchObject([{ from: [] }, { topicId: 'id of orders', to: [2] }]);
    expect(history.ended).toEqual([]);
  });
});

describe('a cluster with more partitions than a step searches', () => {
  const healthy = Array.from({ length: SCAN_PARTITIONS }, () => [1, 2, 3]);

  test('a step looks at a part of it, and successive steps find a partition that is badly spread', () => {
    for (const id of [1, 2, 3, 4]) core.join(id, { rack: `rack-${Math.min(id, 3)}` });
    core.writeTopic('orders', ...healthy, [1, 3, 4]);
    const looks = jest.spyOn(HealingLayout.prototype, 'unusedDomains');
    const first = stepAfter(delayMs);
    expect(looks).toHaveBeenCalledTimes(SCAN_PARTITIONS);
    looks.mockRestore();
    expect(first.filter(({ reason }) => reason === 'spread')).toEqual([]);
    for (const { partition } of first)
      core.alterPartition('orders', partition, core.partition('orders', partition).replicas);
    expect(stepAfter(1)).toMatchObject([{ reason: 'spread', partition: SCAN_PARTITIONS }]);
  });

  test('a problem is reported by every step until it is solved, whichever part the step searches', () => {
    core.join(4);
    core.writeTopic('orders', [4], ...healthy, ...healthy);
    core.heartbeat(4, { wantFence: true });
    for (const ms of [delayMs + 1, 1, 1]) {
      stepAfter(ms);
      expect(problems).toEqual([expect.stringMatching(/^orders-0 has no leader/)]);
    }
    core.heartbeat(4);
    stepAfter(0);
    stepAfter(delayMs);
    expect(problems).toEqual([]);
  });

  test('the first repair is of the partition with the smallest ISR, wherever it is', () => {
    core.join(4);
    core.writeTopic('orders', ...healthy, ...healthy, [1, 3]);
    core.heartbeat(3, { wantFence: true });
    expect(stepAfter(delayMs + 1)).toMatchObject([{ reason: 'gone', partition: 2 * SCAN_PARTITIONS }]);
  });
});
