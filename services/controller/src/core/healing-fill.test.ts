import { CoreCluster } from '../test-kit/core-cluster.js';
import { heal } from './healing.js';
import { HealingHistory } from './healing-history.js';
import { DEFAULT_HEALING, HealingRules } from './healing-rules.js';
import { isReassigning } from './partition-change.js';

/** Grows a cluster, lets self-healing finish, and returns each broker's number of leaderships. */
function leadersAfterGrowth(from: number, to: number, partitions: number, factor: number, maxMoves: number): number[] {
  const core = new CoreCluster();
  const ids = Array.from({ length: to }, (_, index) => index + 1);
  for (const id of ids.slice(0, from)) core.join(id);
  core.createTopic('orders', { partitions, replicationFactor: factor });
  for (const id of ids.slice(from)) core.join(id);
  const [history, rules] = [new HealingHistory(), new HealingRules({ ...DEFAULT_HEALING, maxMoves })];
  const input = { history, rules, defaults: core.settings.defaults, withFailedDisks: new Set<number>() };
  for (let started = 1; started > 0; ) {
    history.observe(core.image, core.now);
    core.now += DEFAULT_HEALING.delayMs + 1;
    started = core.run(heal(core.image, { ...input, nowMs: core.now })).started.length;
    for (const [number, partition] of core.image.topics.named('orders')?.partitions.entries() ?? [])
      if (isReassigning(partition)) core.alterPartition('orders', number, partition.replicas);
  }
  return ids.map((id) => core.image.topics.index.ofBroker(id).leaders);
}

describe.each([
  [3, 4, 48, 3],
  [3, 7, 60, 3],
  [6, 7, 70, 3],
  [2, 5, 50, 2],
])('after growth from %i to %i brokers, with %i partitions of %i replicas', (from, to, partitions, factor) => {
  test.each([1, 20, 100])('leaders are even if %i partitions move at a time', (maxMoves) => {
    const leaders = leadersAfterGrowth(from, to, partitions, factor, maxMoves);
    expect(leaders.filter((count) => Math.abs(count - partitions / to) > 2)).toEqual([]);
  });
});
