import { SeededRandom, machineOf } from '@barnabas/common';
import fc from 'fast-check';
import { balance } from './balancer.js';
import { ReplicaPlacer } from './replica-placement.js';
import { movedReplicas, planReassignment } from './replica-planner.js';
import type { PartitionReplicas, PlannedBroker } from './replica-planner.js';

const RUNS = { numRuns: 300, seed: 1 };

/** Random clusters: optional racks and shared machines, replicas on current or removed brokers, and a target factor. */
const clusters = fc
  .record({ brokers: fc.integer({ min: 1, max: 8 }), racks: fc.integer({ min: 1, max: 4 }) })
  .chain(({ brokers, racks }) =>
    fc.record({
      brokers: fc
        .array(fc.record({ rack: fc.integer({ min: 0, max: racks - 1 }), machine: fc.integer({ min: 0, max: 3 }) }), {
          minLength: brokers,
          maxLength: brokers,
        })
        .map((list) =>
          list.map(({ rack, machine }, index): PlannedBroker => {
            const name = machine === 0 ? {} : { machine: `m${machine}` };
            return { id: index + 1, rack: racks === 1 ? '' : `r${rack}`, ...name };
          }),
        ),
      // Ids above those of the listed brokers belong to brokers that are being drained.
      replicaLists: fc.array(
        fc.uniqueArray(fc.integer({ min: 1, max: brokers + 3 }), { minLength: 1, maxLength: brokers }),
        { minLength: 1, maxLength: 30 },
      ),
      replicationFactor: fc.option(fc.integer({ min: 1, max: brokers }), { nil: undefined }),
    }),
  )
  .map(({ replicaLists, ...rest }) => ({ ...rest, partitions: toPartitions(replicaLists) }));

function toPartitions(lists: readonly (readonly number[])[]): readonly PartitionReplicas[] {
  return lists.map((replicas, index) => ({ topic: `t${index % 3}`, partition: Math.floor(index / 3), replicas }));
}

const loadsOf = (plan: readonly PartitionReplicas[], brokers: readonly PlannedBroker[]) =>
  new Map(brokers.map(({ id }) => [id, plan.filter(({ replicas }) => replicas.includes(id)).length]));

/** Counts the pairs of replicas that share a machine and, with less weight, a rack. Independent of rules.ts. */
function crowding(used: readonly PlannedBroker[]): number {
  const pairs = (names: readonly string[]) => names.flatMap((one) => names.filter((other) => other === one)).length;
  return 100 * pairs(used.map(machineOf)) + pairs(used.map(({ rack }) => rack));
}

/** Checks replica lists against an exhaustive search for the best spread. */
function expectBestSpread(brokers: readonly PlannedBroker[], lists: readonly (readonly number[])[]): void {
  const lowest = new Map<number, number>();
  for (let mask = 1; mask < 2 ** brokers.length; mask++) {
    const used = brokers.filter((_, index) => ((mask >> index) & 1) === 1);
    lowest.set(used.length, Math.min(crowding(used), lowest.get(used.length) ?? Infinity));
  }
  const actual = lists.map((replicas) => crowding(brokers.filter(({ id }) => replicas.includes(id))));
  expect(actual).toEqual(lists.map(({ length }) => lowest.get(length)));
}

const listsOf = (plan: readonly PartitionReplicas[]) => plan.map(({ replicas }) => replicas);

test('RP1: every partition has the requested number of replicas, on distinct allowed brokers', () => {
  fc.assert(
    fc.property(clusters, ({ partitions, ...options }) => {
      const allowed = new Set(options.brokers.map(({ id }) => id));
      const plan = planReassignment(partitions, options);
      expect(plan.map(({ topic, partition }) => [topic, partition])).toEqual(
        partitions.map(({ topic, partition }) => [topic, partition]),
      );
      plan.forEach(({ replicas }, index) => {
        expect(new Set(replicas).size).toBe(options.replicationFactor ?? partitions[index]?.replicas.length);
        expect(replicas).toHaveLength(new Set(replicas).size);
        for (const id of replicas) expect(allowed.has(id)).toBe(true);
      });
    }),
    RUNS,
  );
});

test('RP2: reassignment, topic creation, decommissioning and rebalancing all reach the best possible spread', () => {
  fc.assert(
    fc.property(clusters, fc.nat(), ({ partitions, ...options }, seed) => {
      const brokers = options.brokers.map((broker) => ({ ...broker, serving: true, diskBytes: undefined }));
      const random = new SeededRandom(seed);
      const plan = planReassignment(partitions, options);
      const placer = new ReplicaPlacer({ brokers, random });
      const created = plan.map(({ replicas }) => placer.place(replicas.length));
      const loads = plan.map((one) => ({ ...one, sizeBytes: random.below(1e9), bytesPerSecond: 0, isBusy: false }));
      const { changes } = balance(loads, { brokers, tolerance: 0.1, maxBytes: Infinity });
      expectBestSpread(brokers, [...listsOf(plan), ...created, ...listsOf(changes)]);

      const remaining = brokers.slice(1);
      const mover = new ReplicaPlacer({ brokers: remaining, random, existing: created });
      const moved = created.filter(({ length }) => length <= remaining.length).map((ids) => mover.move(ids, [1]) ?? []);
      expectBestSpread(remaining, moved);
    }),
    RUNS,
  );
});

test('RP6: a fenced broker gets new replicas only if the replication factor or the spread requires it', () => {
  fc.assert(
    fc.property(clusters, ({ partitions, ...options }) => {
      const brokers = options.brokers.map((broker) => ({ ...broker, fenced: broker.id === 1 }));
      const plan = planReassignment(partitions, { ...options, brokers });
      expectBestSpread(brokers, listsOf(plan));
      expect(planReassignment(plan, { brokers })).toEqual(plan);
      plan.forEach(({ replicas }, index) => {
        if (!replicas.includes(1) || partitions[index]?.replicas.includes(1) === true) return;
        const used = brokers.filter(({ id }) => replicas.includes(id));
        for (const other of brokers.filter((broker) => !used.includes(broker))) {
          expect(crowding([other, ...used.slice(1)])).toBeGreaterThan(crowding(used));
        }
      });
    }),
    RUNS,
  );
});

test('RP3 and RP4: without racks, replica counts differ by at most one and leaders are balanced', () => {
  fc.assert(
    fc.property(clusters, ({ partitions, ...options }) => {
      const brokers = options.brokers.map(({ id }) => ({ id, rack: '' }));
      const plan = planReassignment(partitions, { ...options, brokers });
      const loads = [...loadsOf(plan, brokers).values()];
      expect(Math.max(...loads) - Math.min(...loads)).toBeLessThanOrEqual(1);
      const leaderCountOf = (id: number) => plan.filter(({ replicas }) => replicas[0] === id).length;
      for (const { replicas } of plan) {
        const [leader = 0, ...others] = replicas;
        for (const other of others) expect(leaderCountOf(leader) - leaderCountOf(other)).toBeLessThan(2);
      }
    }),
    RUNS,
  );
});

test('RP5: replanning a planned assignment changes nothing', () => {
  fc.assert(
    fc.property(clusters, ({ partitions, ...options }) => {
      const plan = planReassignment(partitions, options);
      expect(planReassignment(plan, options)).toEqual(plan);
    }),
    RUNS,
  );
});

test('the planner moves only the replicas of removed brokers, and replicas that exceed a broker’s share', () => {
  fc.assert(
    fc.property(clusters, ({ partitions, brokers }) => {
      const flat = brokers.map(({ id }) => ({ id, rack: '' }));
      const mustLeave = ({ replicas }: PartitionReplicas) => replicas.filter((id) => id > flat.length).length;
      const needed = partitions.reduce((sum, one) => sum + mustLeave(one), 0);
      expect(movedReplicas(partitions, planReassignment(partitions, { brokers: flat }))).toBeGreaterThanOrEqual(needed);

      const settled = partitions.filter((partition) => mustLeave(partition) === 0);
      const loads = [...loadsOf(settled, flat).values()];
      const share = Math.floor(loads.reduce((sum, load) => sum + load, 0) / flat.length);
      const surplus = loads.reduce((sum, load) => sum + Math.max(0, load - share), 0);
      expect(movedReplicas(settled, planReassignment(settled, { brokers: flat }))).toBeLessThanOrEqual(surplus);
    }),
    RUNS,
  );
});

test('an added broker gets its share of replicas, and no replica moves between the other brokers', () => {
  const brokers = [1, 2, 3].map((id) => ({ id, rack: '' }));
  const before = toPartitions(Array.from({ length: 12 }, (_, index) => [1 + (index % 2), 2 - (index % 2)]));
  const plan = planReassignment(before, { brokers });
  expect(movedReplicas(before, plan)).toBe(8);
  expect([...loadsOf(plan, brokers).values()]).toEqual([8, 8, 8]);
  expect(plan.filter(({ replicas }) => replicas[0] === 3)).toHaveLength(4);
});

test('a higher replication factor adds replicas on unused racks and moves no existing replica', () => {
  const brokers = [1, 2, 3, 4].map((id) => ({ id, rack: id < 3 ? 'a' : 'b' }));
  const before = toPartitions([[1], [2], [3], [4]]);
  const plan = planReassignment(before, { brokers, replicationFactor: 2 });
  expect(movedReplicas(before, plan)).toBe(4);
  plan.forEach(({ replicas }, index) => {
    expect(replicas[0]).toBe(before[index]?.replicas[0]);
    expect(replicas.filter((id) => id < 3)).toHaveLength(1);
  });
});

test('the planner separates replicas that share a machine, even when racks do not distinguish them', () => {
  const brokers = [1, 2, 3, 4].map((id) => ({ id, rack: '', machine: id < 3 ? 'a' : 'b' }));
  const plan = planReassignment(toPartitions([[1, 2]]), { brokers });
  expect(plan[0]?.replicas).toHaveLength(2);
  expect(plan[0]?.replicas.filter((id) => id < 3)).toHaveLength(1);
});
