import { SeededRandom } from '@barnabas/common';
import { HEALING_MODE_KEY, healingMovesOf, MANUAL_PLACEMENT_PREFIX, stateRecord } from '@barnabas/metadata';
import type { HealingMoveImage } from '@barnabas/metadata';
import fc from 'fast-check';
import { CoreCluster } from '../test-kit/core-cluster.js';
import { rebalanceLeaders } from './election-control.js';
import { heal } from './healing.js';
import { HealingHistory } from './healing-history.js';
import { DEFAULT_HEALING, HealingRules } from './healing-rules.js';
import { isReassigning } from './partition-change.js';

const MAX_STEPS = 2_000;

interface Growth {
  readonly from: number;
  readonly added: number;
  readonly topics: readonly { readonly partitions: number; readonly factor: number }[];
  readonly racks?: number;
}

const range = (count: number): number[] => Array.from({ length: count }, (_, index) => index + 1);
const spreadOf = (counts: readonly number[]): number => Math.max(...counts) - Math.min(...counts);
const countsOf = (core: CoreCluster, kind: 'leaders' | 'replicas', rack?: string): number[] =>
  [...core.image.brokers.values()]
    .filter((broker) => rack === undefined || (broker.rack ?? '') === rack)
    .map(({ id }) => core.image.topics.index.ofBroker(id)[kind]);

function grownCluster({ from, added, topics, racks = 0 }: Growth): CoreCluster {
  const core = new CoreCluster({ leaderImbalancePercentage: 0 });
  const join = (id: number): void => core.join(id, { rack: racks === 0 ? '' : `rack-${id % racks}` });
  for (const id of range(from)) join(id);
  for (const [index, { partitions, factor }] of topics.entries())
    core.createTopic(`topic-${index}`, { partitions, replicationFactor: Math.min(factor, from) });
  for (const id of range(added)) join(from + id);
  return core;
}

/** Runs self-healing until it has nothing to do, and then the preferred elections. Moves take one step or several. */
function settle(core: CoreCluster, maxMoves: number, afterStep = (): void => undefined): HealingMoveImage[] {
  const [history, rules] = [new HealingHistory(), new HealingRules({ ...DEFAULT_HEALING, maxMoves })];
  const input = { history, rules, defaults: core.settings.defaults, withFailedDisks: new Set<number>() };
  const random = new SeededRandom(1);
  const started: HealingMoveImage[] = [];
  for (let step = 0; step < MAX_STEPS; step++) {
    history.observe(core.image, core.now);
    core.now += DEFAULT_HEALING.delayMs + 1;
    started.push(...core.run(heal(core.image, { ...input, nowMs: core.now })).started);
    const { moves } = healingMovesOf(core.image);
    expect(moves.length).toBeLessThanOrEqual(maxMoves);
    if (moves.length === 0) {
      core.runSlices((image) => rebalanceLeaders(image, core.settings));
      return started;
    }
    for (const { topicId, partition: number } of moves) {
      const name = core.image.topics.withId(topicId)?.name ?? '';
      const partition = core.partition(name, number);
      if (isReassigning(partition) && random.float() < 0.7) core.alterPartition(name, number, partition.replicas);
    }
    afterStep();
  }
  throw new Error(`Self-healing is still moving partitions after ${MAX_STEPS} steps`);
}

describe.each([
  [3, 4, 48, 3],
  [3, 7, 60, 3],
  [4, 7, 70, 3],
  [6, 7, 70, 3],
  [2, 5, 50, 2],
  [9, 12, 120, 3],
])('after growth from %i to %i brokers, with %i partitions of %i replicas', (from, to, partitions, factor) => {
  test.each([1, 20, 100])('leaders are even if %i partitions move at a time', (maxMoves) => {
    const core = grownCluster({ from, added: to - from, topics: [{ partitions, factor }] });
    settle(core, maxMoves);
    expect(countsOf(core, 'leaders').filter((count) => Math.abs(count - partitions / to) > 1)).toEqual([]);
  });
});

test('after any growth, self-healing ends with nearly even leaders and replicas, and manual placements stay', () => {
  const topic = fc.record({ partitions: fc.integer({ min: 1, max: 50 }), factor: fc.integer({ min: 1, max: 4 }) });
  const plans = fc.record({
    from: fc.integer({ min: 1, max: 12 }),
    added: fc.integer({ min: 1, max: 8 }),
    topics: fc.array(topic, { minLength: 1, maxLength: 3 }),
    racks: fc.constantFrom(0, 2, 3),
    maxMoves: fc.integer({ min: 1, max: 50 }),
    manual: fc.nat(2),
  });
  fc.assert(
    fc.property(plans, ({ maxMoves, manual, ...growth }) => {
      const core = grownCluster(growth);
      const pinned = () => core.image.topics.named('topic-0')?.partitions.slice(0, manual) ?? [];
      const before = pinned();
      const key = MANUAL_PLACEMENT_PREFIX + core.image.topics.named('topic-0')?.id;
      if (manual > 0) core.write(stateRecord(key, [...before.keys()].join()));
      settle(core, maxMoves);
      expect(pinned()).toEqual(before);

      // The leader of a partition with one replica changes only with its data.
      const leaders = countsOf(core, 'leaders');
      const hasSingleReplicas = growth.from === 1 || growth.topics.some(({ factor }) => factor === 1);
      expect(spreadOf(leaders)).toBeLessThanOrEqual(2 + (hasSingleReplicas ? Math.max(...leaders) / 4 : 0));
      // A fill takes from nearby brokers until they have three quarters of the fullest broker's replicas in their rack.
      for (const { rack } of core.image.brokers.values()) {
        const replicas = countsOf(core, 'replicas', rack ?? '');
        expect(spreadOf(replicas)).toBeLessThanOrEqual(2 + Math.max(...replicas) / 4);
      }
    }),
    { numRuns: 100, seed: 1 },
  );
}, 60_000);

test('a new broker in a small rack gets the share of that rack', () => {
  const core = grownCluster({ from: 2, added: 3, racks: 2, topics: [{ partitions: 72, factor: 2 }] });
  settle(core, 20);
  expect(spreadOf(countsOf(core, 'replicas', 'rack-0'))).toBeLessThanOrEqual(2);
});

test('a broker that gets its replicas because its rack is new also gets leaders', () => {
  const core = grownCluster({ from: 2, added: 0, topics: [{ partitions: 30, factor: 2 }] });
  core.join(3, { rack: 'new' });
  settle(core, 50);
  expect(countsOf(core, 'leaders')).toEqual([10, 10, 10]);
});

test('a settled cluster stays as it is, however uneven its leaders are', () => {
  const core = grownCluster({ from: 3, added: 0, topics: [] });
  core.writeTopic('orders', ...range(30).map(() => [1, 2, 3]));
  expect(settle(core, 20)).toEqual([]);
});

test('leaders become even although self-healing is paused after every step', () => {
  const core = grownCluster({ from: 9, added: 3, topics: [{ partitions: 120, factor: 3 }] });
  const paused = { rules: new HealingRules(DEFAULT_HEALING), withFailedDisks: new Set<number>(), nowMs: 0 };
  settle(core, 20, () => {
    core.write(stateRecord(HEALING_MODE_KEY, 'paused'));
    core.run(heal(core.image, { ...paused, history: new HealingHistory(), defaults: core.settings.defaults }));
    core.write(stateRecord(HEALING_MODE_KEY, undefined));
  });
  expect(spreadOf(countsOf(core, 'leaders'))).toBe(0);
  expect(healingMovesOf(core.image).isBalancingLeaders).toBeUndefined();
});
