/** The number of peers, and the balance across topics (RPL4 to RPL6), for new partitions and for plans. */
import { SeededRandom } from '@barnabas/common';
import fc from 'fast-check';
import { balance } from './balancer.js';
import { BrokerSets } from './broker-sets.js';
import type { PlacementBroker } from './broker-sets.js';
import { placeReplicas } from './replica-placement.js';
import { planReassignment } from './replica-planner.js';

type Lists = readonly (readonly number[])[];

function brokersIn(racks: readonly number[], perMachine = 1): PlacementBroker[] {
  let id = 0;
  return racks.flatMap((size, rack) =>
    Array.from({ length: size }, (_, index) => {
      return { id: ++id, rack: `r${rack}`, machine: `m${Math.floor(index / perMachine)}`, serving: true };
    }),
  );
}

/** Creates topics with these partition counts, one after the other. */
function createTopics(brokers: readonly PlacementBroker[], sizes: readonly number[], replicationFactor = 3): Lists[] {
  const counts = new Map(brokers.map(({ id }) => [id, { replicas: 0, leaders: 0 }]));
  const options = { brokers: new BrokerSets(brokers), random: new SeededRandom(1), replicationFactor };
  return sizes.map((partitions) => {
    const lists = placeReplicas({ ...options, partitions, countsOf: (id) => counts.get(id) });
    for (const replicas of lists) {
      for (const [position, id] of replicas.entries()) {
        const { replicas: held = 0, leaders = 0 } = counts.get(id) ?? {};
        counts.set(id, { replicas: held + 1, leaders: leaders + Number(position === 0) });
      }
    }
    return lists;
  });
}

const largeTopic = (brokers: readonly PlacementBroker[], replicationFactor = 3): Lists =>
  createTopics(brokers, [12 * brokers.length], replicationFactor).flat();

function mostPeers(lists: Lists): number {
  const together = new Map<number, Set<number>>();
  for (const replicas of lists)
    for (const id of replicas) together.set(id, new Set([...(together.get(id) ?? []), ...replicas]));
  return Math.max(...[...together.values()].map(({ size }) => size - 1));
}

function gap(brokers: readonly PlacementBroker[], ids: readonly (number | undefined)[]): number {
  const counts = brokers.map(({ id }) => ids.filter((other) => other === id).length);
  return Math.max(...counts) - Math.min(...counts);
}

const leadersOf = (lists: Lists) => lists.map(([leader]) => leader);
const between = (min: number, max: number) => fc.integer({ min, max });
const equalClusters = fc
  .record({ racks: between(1, 5), machines: between(1, 6), perMachine: between(1, 3), factor: between(1, 5) })
  .map(({ racks, machines, perMachine, factor }) => {
    const brokers = brokersIn(Array(racks).fill(machines * perMachine), perMachine);
    return { brokers, factor: Math.min(factor, brokers.length) };
  });
const topicSizes = fc.oneof(
  fc.array(between(1, 40), { minLength: 1, maxLength: 30 }),
  between(1, 13).map((size): number[] => Array(60).fill(size)),
);
const RUNS = { numRuns: 400 };

test('in equal racks, a broker has at most two peers for each follower, and every topic is balanced (RPL2, RPL4)', () => {
  fc.assert(
    fc.property(equalClusters, topicSizes, ({ brokers, factor }, sizes) => {
      const topics = createTopics(brokers, sizes, factor);
      expect(mostPeers(topics.flat())).toBeLessThanOrEqual(2 * (factor - 1));
      for (const lists of topics) expect(gap(brokers, lists.flat())).toBeLessThanOrEqual(1);
    }),
    RUNS,
  );
});

test('replicas and leaders are balanced across topics (RPL5)', () => {
  fc.assert(
    fc.property(equalClusters, topicSizes, ({ brokers, factor }, sizes) => {
      const lists = createTopics(brokers, sizes, factor).flat();
      expect(gap(brokers, lists.flat())).toBeLessThanOrEqual(3);
      expect(gap(brokers, leadersOf(lists))).toBeLessThanOrEqual(4);
    }),
    RUNS,
  );
});

test('a topic stays balanced as partitions are added', () => {
  fc.assert(
    fc.property(equalClusters, fc.array(between(1, 20), { maxLength: 6 }), ({ brokers, factor }, steps) => {
      const [existing, random]: [number[][], SeededRandom] = [[], new SeededRandom(1)];
      for (const partitions of steps) {
        existing.push(...placeReplicas({ brokers, partitions, replicationFactor: factor, existing, random }));
        expect(gap(brokers, existing.flat())).toBeLessThanOrEqual(1);
      }
    }),
    RUNS,
  );
});

test('every broker leads equally many partitions of a large topic, and sends to only two followers', () => {
  fc.assert(
    fc.property(equalClusters, ({ brokers }) => {
      fc.pre(brokers.length >= 3);
      const lists = largeTopic(brokers);
      expect(gap(brokers, leadersOf(lists))).toBe(0);
      for (const { id } of brokers) {
        const led = lists.filter(([leader]) => leader === id);
        expect(new Set(led.flat()).size).toBe(3);
        // RPL6
        expect(led.filter(([, next]) => next === led[0]?.[1])).toHaveLength(6);
      }
    }),
    RUNS,
  );
});

test('in three uneven racks, the brokers of each rack get similar loads, and a broker has few peers', () => {
  fc.assert(
    fc.property(fc.tuple(between(4, 8), between(4, 8), between(4, 8)), between(1, 40), (racks, size) => {
      const brokers = brokersIn(racks);
      const lists = createTopics(brokers, Array(Math.ceil(400 / size)).fill(size)).flat();
      expect(mostPeers(lists)).toBeLessThanOrEqual(8);
      expect(gap(brokers, leadersOf(lists))).toBeLessThanOrEqual((0.25 * lists.length) / brokers.length);
      racks.forEach((count, index) => {
        const rack = brokers.filter((broker) => broker.rack === `r${index}`);
        expect(gap(rack, lists.flat())).toBeLessThanOrEqual((0.25 * lists.length) / count);
      });
    }),
    RUNS,
  );
});

describe.each([[[30]], [[15, 15]], [[10, 10, 10]], [[6, 6, 6, 6, 6]]])('racks of %j brokers', (racks) => {
  const brokers = brokersIn(racks);
  const before = largeTopic(brokers);
  const added = { id: 31, rack: 'r0', serving: true };

  test('a broker that is down changes only the sets near it', () => {
    fc.assert(
      fc.property(between(1, 30), (down) => {
        const during = largeTopic(brokers.map((broker) => ({ ...broker, serving: broker.id !== down })));
        const known = new Set(before.map((replicas) => replicas.toSorted((a, b) => a - b).join()));
        const changed = during.filter((replicas) => !known.has(replicas.toSorted((a, b) => a - b).join()));
        expect(new Set(changed.flat()).size).toBeLessThanOrEqual(6);
        expect(mostPeers([...before, ...during])).toBeLessThanOrEqual(6);
      }),
    );
  });

  test('adding or removing a broker gives no broker more than four new peers', () => {
    expect(mostPeers([...before, ...largeTopic([...brokers, added])])).toBeLessThanOrEqual(7);
    fc.assert(
      fc.property(between(1, 30), (removed) => {
        const after = largeTopic(brokers.filter(({ id }) => id !== removed));
        expect(mostPeers([...before, ...after])).toBeLessThanOrEqual(8);
      }),
    );
  });

  test.each([1, 2])('raising the replication factor from %i to 3 uses the sets', (factor) => {
    const partitions = largeTopic(brokers, factor).map((replicas, partition) => ({ topic: 't', partition, replicas }));
    const plan = planReassignment(partitions, { brokers, replicationFactor: 3 });
    expect(mostPeers([...before, ...plan.map(({ replicas }) => replicas)])).toBe(4);
  });

  test('rebalancing fills a new broker from its neighbors', () => {
    const load = { topic: 't', sizeBytes: 1e8, bytesPerSecond: 0, isBusy: false };
    const { changes, after } = balance(
      before.map((replicas, partition) => ({ ...load, partition, replicas })),
      {
        brokers: [...brokers, added].map((broker) => ({ ...broker, diskBytes: undefined })),
        tolerance: 0.1,
        maxBytes: Infinity,
      },
    );
    expect(after.get(added.id)?.[3]).toBeGreaterThanOrEqual((0.9 * 3 * before.length) / 31);
    const changed = new Map(changes.map(({ partition, replicas }) => [partition, replicas]));
    expect(mostPeers(before.map((replicas, partition) => changed.get(partition) ?? replicas))).toBeLessThanOrEqual(11);
  });
});
