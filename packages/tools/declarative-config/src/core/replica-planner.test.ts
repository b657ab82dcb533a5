import { machineOf } from '@barnabas/common';
import fc from 'fast-check';
import { movedReplicas, planReassignment } from './replica-planner.js';
import type { PartitionReplicas, PlannedBroker } from './replica-planner.js';

const RUNS = { numRuns: 300 };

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

/** Distributes `wanted` items one by one to the emptiest place. Implemented independently of the planner. */
function distributeEvenly(sizes: ReadonlyMap<string, number>, wanted: number): ReadonlyMap<string, number> {
  const given = new Map([...sizes.keys()].map((domain) => [domain, 0]));
  for (let placedCount = 0; placedCount < wanted; placedCount++) {
    const [domain] = [...given]
      .filter(([name, count]) => count < (sizes.get(name) ?? 0))
      .sort((a, b) => a[1] - b[1])[0] ?? [''];
    given.set(domain, (given.get(domain) ?? 0) + 1);
  }
  return given;
}

const sizesOf = (domains: readonly string[]): ReadonlyMap<string, number> =>
  new Map(domains.map((domain) => [domain, domains.filter((other) => other === domain).length]));

/** The lowest possible replica count on the fullest machine and, under that limit, on the fullest rack. */
function fullest(
  brokers: readonly PlannedBroker[],
  wanted: number,
): { readonly machine: number; readonly rack: number } {
  const machine = Math.max(...distributeEvenly(sizesOf(brokers.map(machineOf)), wanted).values());
  const taking = brokers.filter((broker, index) => {
    return brokers.slice(0, index).filter((other) => machineOf(other) === machineOf(broker)).length < machine;
  });
  return { machine, rack: Math.max(...distributeEvenly(sizesOf(taking.map(({ rack }) => rack)), wanted).values()) };
}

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

test('RP2: no machine or rack holds more replicas of a partition than necessary', () => {
  fc.assert(
    fc.property(clusters, ({ partitions, ...options }) => {
      const byId = new Map(options.brokers.map((broker) => [broker.id, broker]));
      for (const { replicas } of planReassignment(partitions, options)) {
        const used = replicas.flatMap((id) => byId.get(id) ?? []);
        const max = (domains: readonly string[]) => Math.max(...sizesOf(domains).values());
        const must = fullest(options.brokers, replicas.length);
        expect(max(used.map(machineOf))).toBeLessThanOrEqual(must.machine);
        expect(max(used.map(({ rack }) => rack))).toBeLessThanOrEqual(must.rack);
      }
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
