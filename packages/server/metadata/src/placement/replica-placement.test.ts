import { SeededRandom, machineOf } from '@barnabas/common';
import fc from 'fast-check';
import { ReplicaPlacer, placeReplicas } from './replica-placement.js';
import type { PlacementBroker } from './replica-placement.js';

interface Case {
  readonly brokers: readonly PlacementBroker[];
  readonly partitions: number;
  readonly replicationFactor: number;
  readonly seed: number;
}

/** Creates brokers in racks of the given sizes. Without `racked`, the rack names are empty. */
function brokersOf(sizes: readonly number[], racked: boolean, serving = (_id: number) => true): PlacementBroker[] {
  let id = 0;
  return sizes.flatMap((size, rack) =>
    Array.from({ length: size }, () => ({ id: ++id, rack: racked ? `rack-${rack}` : '', serving: serving(id) })),
  );
}

function caseOf(sizes: fc.Arbitrary<number[]>): fc.Arbitrary<Case> {
  return sizes.chain((racks) => {
    const total = racks.reduce((sum, size) => sum + size, 0);
    return fc.record({
      brokers: fc.boolean().map((racked) => brokersOf(racks, racked)),
      partitions: fc.integer({ min: 1, max: 60 }),
      replicationFactor: fc.integer({ min: 1, max: Math.min(total, 5) }),
      seed: fc.integer(),
    });
  });
}

const anyRacks = caseOf(fc.array(fc.integer({ min: 1, max: 5 }), { minLength: 1, maxLength: 6 }));
const equalRacks = caseOf(
  fc
    .tuple(fc.integer({ min: 1, max: 4 }), fc.integer({ min: 1, max: 6 }))
    .map(([size, racks]) => Array(racks).fill(size)),
);

function placeCase({ brokers, partitions, replicationFactor, seed }: Case): number[][] {
  return placeReplicas({ brokers, partitions, replicationFactor, random: new SeededRandom(seed) });
}

function loadSpread(counts: readonly number[]): number {
  return Math.max(...counts) - Math.min(...counts);
}

test('places replicas on distinct brokers, and on distinct racks if there are enough (RPL1)', () => {
  fc.assert(
    fc.property(anyRacks, (input) => {
      const rackOf = new Map(input.brokers.map(({ id, rack }) => [id, rack]));
      const racks = new Set(rackOf.values()).size;
      for (const replicas of placeCase(input)) {
        expect(new Set(replicas).size).toBe(input.replicationFactor);
        const used = new Set(replicas.map((id) => rackOf.get(id))).size;
        expect(used).toBe(Math.min(racks, input.replicationFactor));
      }
    }),
  );
});

test('with racks of equal size, replica counts per broker differ by at most one (RPL2)', () => {
  fc.assert(
    fc.property(equalRacks, (input) => {
      const lists = placeCase(input);
      expect(lists).toHaveLength(input.partitions);
      const replicaCountOf = (id: number) => lists.filter((replicas) => replicas.includes(id)).length;
      expect(loadSpread(input.brokers.map(({ id }) => replicaCountOf(id)))).toBeLessThanOrEqual(1);
    }),
  );
});

test('with replication factor 1, leader counts per broker differ by at most one', () => {
  fc.assert(
    fc.property(equalRacks, (input) => {
      const lists = placeCase({ ...input, replicationFactor: 1 });
      const leaderCountOf = (id: number) => lists.filter(([leader]) => leader === id).length;
      expect(loadSpread(input.brokers.map(({ id }) => leaderCountOf(id)))).toBeLessThanOrEqual(1);
    }),
  );
});

test('never makes a fenced broker the preferred leader, and uses fenced brokers only if the others are too few (RPL3)', () => {
  fc.assert(
    fc.property(
      fc.integer({ min: 1, max: 6 }),
      fc.nat(5),
      fc.integer({ min: 1, max: 6 }),
      (serving, fenced, wanted) => {
        const brokers = brokersOf([serving + fenced], false, (id) => id <= serving);
        const replicationFactor = Math.min(wanted, brokers.length);
        for (const replicas of placeCase({ brokers, partitions: 20, replicationFactor, seed: 1 })) {
          expect(replicas[0]).toBeLessThanOrEqual(serving);
          const expected = Math.max(0, replicationFactor - serving);
          expect(replicas.filter((id) => id > serving)).toHaveLength(expected);
        }
      },
    ),
  );
});

test('places added partitions so that they balance the topic’s existing replicas', () => {
  const brokers = brokersOf([4], false);
  const existing = [[1], [1], [2]];
  const added = placeReplicas({ brokers, partitions: 5, replicationFactor: 1, random: new SeededRandom(1), existing });
  const counts = brokers.map(({ id }) => [...existing, ...added].filter(([leader]) => leader === id).length);
  expect(counts).toEqual([2, 2, 2, 2]);
});

test('spreads the second replicas of one broker’s partitions over both of its peers', () => {
  const brokers = brokersOf([10], false);
  const lists = placeReplicas({ brokers, partitions: 200, replicationFactor: 2, random: new SeededRandom(5) });
  for (const { id } of brokers) {
    const successors = lists.filter(([leader]) => leader === id).map(([, next]) => next);
    expect(successors.filter((next) => next === successors[0])).toHaveLength(10);
    expect(successors).toHaveLength(20);
  }
});

test('the same seed gives the same replica placement', () => {
  fc.assert(fc.property(anyRacks, (input) => expect(placeCase(input)).toEqual(placeCase(input))));
});

/** Generates racks of unequal size, in which some brokers are unavailable. */
const partlyServing = fc
  .record({
    sizes: fc.array(fc.integer({ min: 1, max: 4 }), { minLength: 2, maxLength: 6 }),
    away: fc.array(fc.nat(23), { maxLength: 8 }),
    replicationFactor: fc.integer({ min: 2, max: 5 }),
    partitions: fc.integer({ min: 1, max: 40 }),
    seed: fc.integer(),
  })
  .map(({ sizes, away, ...rest }) => ({ brokers: brokersOf(sizes, true, (id) => !away.includes(id)), ...rest }))
  .filter(({ brokers, replicationFactor }) => brokers.filter(({ serving }) => serving).length >= replicationFactor);

test('never places two replicas in one rack if enough racks have available brokers', () => {
  fc.assert(
    fc.property(partlyServing, (input) => {
      const serving = new Map(input.brokers.filter((broker) => broker.serving).map(({ id, rack }) => [id, rack]));
      const racks = new Set(serving.values()).size;
      for (const replicas of placeCase(input)) {
        expect(replicas.every((id) => serving.has(id))).toBe(true);
        expect(new Set(replicas.map((id) => serving.get(id))).size).toBe(Math.min(racks, input.replicationFactor));
      }
    }),
  );
});

test('moves a replica off a broker to an unused rack if possible, and leaves the others in place', () => {
  fc.assert(
    fc.property(partlyServing, fc.nat(), (input, which) => {
      const lists = placeCase(input);
      const leaving = input.brokers[which % input.brokers.length]?.id ?? 1;
      const brokers = input.brokers.filter(({ id }) => id !== leaving);
      const serving = brokers.filter((broker) => broker.serving);
      const rackOf = new Map(input.brokers.map(({ id, rack }) => [id, rack]));
      const racks = new Set(serving.map(({ rack }) => rack));
      const mover = new ReplicaPlacer({ brokers, existing: lists, random: new SeededRandom(input.seed) });
      for (const replicas of lists.filter((list) => list.includes(leaving))) {
        const moved = mover.move(replicas, [leaving]);
        if (serving.length < input.replicationFactor) {
          expect(moved).toBeUndefined();
          continue;
        }
        if (moved === undefined) throw new Error('there are enough brokers');
        expect(moved).toHaveLength(replicas.length);
        expect(new Set(moved).size).toBe(moved.length);
        // The other replicas keep their positions.
        expect(moved.filter((id, index) => id !== replicas[index])).toHaveLength(1);
        expect(moved).not.toContain(leaving);
        // The moved replica goes to an unused rack, if there is one.
        const others = new Set(replicas.filter((id) => id !== leaving).map((id) => rackOf.get(id)));
        const spare = [...racks].some((rack) => !others.has(rack));
        const used = new Set(moved.map((id) => rackOf.get(id))).size;
        expect(used).toBe(others.size + (spare ? 1 : 0));
      }
    }),
  );
});

describe('several brokers on a machine', () => {
  /** Creates brokers from the number of brokers on each machine, by rack. */
  const brokersOn = (racks: readonly (readonly number[])[], serving = (_id: number) => true): PlacementBroker[] => {
    let id = 0;
    return racks.flatMap((machines, rack) =>
      machines.flatMap((size, machine) =>
        Array.from({ length: size }, () => {
          // Machines in different racks may have the same name.
          return { id: ++id, rack: racks.length === 1 ? '' : `r${rack}`, machine: `m${machine}`, serving: serving(id) };
        }),
      ),
    );
  };
  const anyMachines = fc.array(fc.array(fc.integer({ min: 1, max: 4 }), { minLength: 1, maxLength: 4 }), {
    minLength: 1,
    maxLength: 4,
  });
  const request = { replicationFactor: fc.integer({ min: 1, max: 5 }), partitions: fc.integer({ min: 1, max: 40 }) };

  test('never places two replicas on one machine or in one rack if there are enough of them (RPL1)', () => {
    fc.assert(
      fc.property(
        fc.record({ racks: anyMachines, away: fc.array(fc.nat(30), { maxLength: 8 }), seed: fc.integer(), ...request }),
        ({ racks, away, ...input }) => {
          const brokers = brokersOn(racks, (id) => !away.includes(id));
          const serving = new Map(brokers.filter((broker) => broker.serving).map((broker) => [broker.id, broker]));
          fc.pre(serving.size >= input.replicationFactor);
          const maxDistinct = (keyOf: (broker: PlacementBroker) => string) =>
            Math.min(new Set([...serving.values()].map(keyOf)).size, input.replicationFactor);
          for (const replicas of placeCase({ brokers, ...input })) {
            const used = replicas.flatMap((id) => serving.get(id) ?? []);
            expect(used).toHaveLength(input.replicationFactor);
            expect(new Set(used.map(machineOf)).size).toBe(maxDistinct(machineOf));
            expect(new Set(used.map(({ rack }) => rack)).size).toBe(maxDistinct(({ rack }) => rack));
          }
        },
      ),
    );
  });

  test('with machines and racks of equal size, replica counts differ by at most one (RPL2)', () => {
    const equal = fc.tuple(
      fc.integer({ min: 1, max: 4 }),
      fc.integer({ min: 1, max: 4 }),
      fc.integer({ min: 1, max: 4 }),
    );
    fc.assert(
      fc.property(
        fc.record({ equal, seed: fc.integer(), ...request }),
        ({ equal: [size, machines, racks], ...input }) => {
          const brokers = brokersOn(Array(racks).fill(Array(machines).fill(size)));
          fc.pre(brokers.length >= input.replicationFactor);
          const lists = placeCase({ brokers, ...input });
          const replicaCountOf = (id: number) => lists.filter((replicas) => replicas.includes(id)).length;
          expect(loadSpread(brokers.map(({ id }) => replicaCountOf(id)))).toBeLessThanOrEqual(1);
        },
      ),
    );
  });

  test('moves a replica to a machine that has no replica of the partition', () => {
    const brokers = brokersOn([[2, 2, 2]]);
    const existing = [[1, 3]];
    const mover = new ReplicaPlacer({ brokers, existing, random: new SeededRandom(1) });
    expect(mover.move([1, 3], [3])?.[1]).toBeGreaterThan(4);
  });

  test('treats each broker without a machine name as its own machine', () => {
    const brokers = [1, 2, 3].map((id) => ({ id, rack: '', serving: true, machine: id === 3 ? 'm' : undefined }));
    const lists = placeCase({ brokers, partitions: 30, replicationFactor: 2, seed: 1 });
    expect(lists.some((replicas) => !replicas.includes(3))).toBe(true);
  });
});
