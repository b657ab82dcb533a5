/** The controller's choice of brokers in a cluster of 30 in three racks, through its decisions. */
import { SeededRandom } from '@barnabas/common';
import { v1 } from '@barnabas/protocol';
import { CoreCluster } from '../test-kit/core-cluster.js';
import { decommissionBroker } from './decommission-control.js';
import { heal } from './healing.js';
import { HealingHistory } from './healing-history.js';
import { DEFAULT_HEALING, HealingRules } from './healing-rules.js';
import { isReassigning, targetOf } from './partition-change.js';

const IDS = Array.from({ length: 30 }, (_, index) => index + 1);
let core: CoreCluster;

const join = (id: number) => core.join(id, { rack: `rack-${id % 3}` });
const partitions = () => [...core.image.topics.values()].flatMap((topic) => topic.partitions);
const listsOn = (id: number) =>
  partitions()
    .map(targetOf)
    .filter((replicas) => replicas.includes(id));
const countOf = (id: number) => listsOn(id).length;
const peersOf = (id: number) => new Set(listsOn(id).flat()).size - 1;
const mostPeers = () => Math.max(...[...core.image.brokers.keys()].map(peersOf));
const createOrders = () => core.createTopic('orders', { partitions: 240, replicationFactor: 3 });
const decommission = (id: number) => core.run(decommissionBroker(core.image, id, core.settings));

/** Runs self-healing until it starts nothing more. A move that only reorders replicas copies none. */
function healFully(): { moves: number; copies: number } {
  const [history, rules] = [new HealingHistory(), new HealingRules(DEFAULT_HEALING)];
  for (let moves = 0, copies = 0; ; ) {
    history.observe(core.image, core.now);
    core.now += DEFAULT_HEALING.delayMs + 1;
    const input = { history, rules, defaults: core.settings.defaults, withFailedDisks: new Set<number>() };
    const { started } = core.run(heal(core.image, { ...input, nowMs: core.now }));
    if (started.length === 0) return { moves, copies };
    moves += started.length;
    for (const { name, partitions: all } of core.image.topics.values()) {
      for (const [number, partition] of all.entries()) {
        copies += partition.addingReplicas.length;
        if (isReassigning(partition))
          core.alterPartition(name, number, [...partition.isr, ...partition.addingReplicas]);
      }
    }
  }
}

beforeEach(() => {
  core = new CoreCluster();
  for (const id of IDS) join(id);
});

test('topics of one partition in one request spread evenly', () => {
  const topics = Array.from({ length: 300 }, (_, index) => ({
    name: `t${index}`,
    partitions: 1,
    replicationFactor: 3,
  }));
  core.run(core.topics.createTopics(core.image, v1.CreateTopicsRequest.create({ topics })));
  const leads = (id: number) => partitions().filter(({ leader }) => leader === id).length;
  expect(IDS.map((id) => [countOf(id), leads(id), peersOf(id)])).toEqual(IDS.map(() => [30, 10, 4]));
});

test('a cordoned broker gets nothing from the next topic on, and the sets far from it stay', () => {
  createOrders();
  core.write({
    record: { $case: 'config', config: { resourceType: 2, resourceName: '14', key: 'cordoned.log.dirs', value: '*' } },
  });
  core.createTopic('later', { partitions: 240, replicationFactor: 3 });
  expect(countOf(14)).toBe(24);
  expect(IDS.filter((id) => Math.abs(id - 14) > 4).map(peersOf)).toEqual(Array(21).fill(4));
});

test('the leaderships of a failed broker pass to both of its followers', () => {
  createOrders();
  const led = partitions().flatMap(({ leader }, number) => (leader === 14 ? [number] : []));
  core.heartbeat(14, { wantFence: true });
  const successors = led.map((number) => core.partition('orders', number).leader);
  expect([led.length, successors.filter((id) => id === successors[0]).length]).toEqual([8, 4]);
});

describe.each([
  ['decommissioning', () => void decommission(14)],
  [
    'self-healing',
    () => {
      core.heartbeat(14, { wantFence: true });
      healFully();
    },
  ],
])('%s', (_, removeBroker) => {
  test('moves the replicas to four neighbors', () => {
    createOrders();
    removeBroker();
    expect(countOf(14)).toBe(0);
    expect(IDS.filter((id) => countOf(id) > 24)).toEqual([8, 11, 17, 20]);
    expect(Math.max(...IDS.map(countOf))).toBeLessThanOrEqual(32);
    expect(mostPeers()).toBeLessThanOrEqual(7);
  });

  test('moves most replicas to an empty replacement, however distant', () => {
    createOrders();
    join(32);
    removeBroker();
    expect(countOf(32)).toBeGreaterThanOrEqual(18);
    expect(mostPeers()).toBeLessThanOrEqual(7);
  });
});

test.each([
  [1, 8],
  [3, 10],
  [30, 16],
])('self-healing fills %i new brokers, and leaves none with more than %i peers', (count, peers) => {
  const added = IDS.slice(0, count).map((id) => 30 + id);
  createOrders();
  for (const id of added) join(id);
  const { copies } = healFully();
  const mean = 720 / (30 + added.length);
  const counts = [...IDS, ...added].map(countOf);
  expect(copies).toBeLessThanOrEqual(1.5 * mean * added.length);
  expect(Math.min(...added.map(countOf))).toBeGreaterThanOrEqual(0.9 * mean);
  expect(Math.min(...counts)).toBeGreaterThanOrEqual(0.7 * mean);
  expect(Math.max(...counts)).toBeLessThanOrEqual(1.3 * mean);
  expect(mostPeers()).toBeLessThanOrEqual(peers);
});

test('replicas that were placed at random stay, and new topics still use the sets', () => {
  const random = new SeededRandom(1);
  const lists = Array.from({ length: 300 }, () => [1, 2, 3].map((rack) => rack + 3 * random.below(10)));
  core.writeTopic('old', ...lists);
  expect(healFully().moves).toBe(0);
  createOrders();
  const sets = core.image.topics
    .named('orders')
    ?.partitions.map(({ replicas }) => replicas.toSorted((a, b) => a - b).join());
  expect(new Set(sets).size).toBe(30);
});
