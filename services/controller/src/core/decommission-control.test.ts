import { SeededRandom } from '@barnabas/common';
import { CoreCluster, SESSION_TIMEOUT_MS } from '../test-kit/core-cluster.js';
import { cancelDecommission, decommissionBroker, unregisterBroker } from './decommission-control.js';
import { isReassigning, targetOf } from './partition-change.js';

let core: CoreCluster;
beforeEach(() => {
  core = new CoreCluster();
  for (const id of [1, 2, 3]) core.join(id, { rack: `rack-${id}` });
});

const options = () => ({ defaults: core.settings.defaults, random: new SeededRandom(1) });
const decommission = (id: number) => core.run(decommissionBroker(core.image, id, options()));
const cancel = (id: number) => core.run(cancelDecommission(core.image, id, options()));
const unregister = (id: number) => core.run(unregisterBroker(core.image, id, core.sessions, core.now));

/** Brings all added replicas into the ISR. */
function finishReassignments(): void {
  for (const { name, partitions } of core.image.topics.values()) {
    for (const [number, partition] of partitions.entries()) {
      if (isReassigning(partition))
        core.alterPartition(name, number, [...new Set([...partition.isr, ...targetOf(partition)])]);
    }
  }
}

function expireBroker(id: number): void {
  core.now += SESSION_TIMEOUT_MS - 1;
  for (const broker of core.image.brokers.values()) if (broker.id !== id && !broker.fenced) core.heartbeat(broker.id);
  core.now += 1;
  core.expire();
}

test('decommissioning moves every replica to other brokers, after which the broker can be unregistered', () => {
  for (const id of [4, 5]) core.join(id, { rack: 'rack-1' });
  core.createTopic('a', { partitions: 12, replicationFactor: 3 });
  const hostedCount =
    core.image.topics.named('a')?.partitions.filter(({ replicas }) => replicas.includes(1)).length ?? 0;
  expect(hostedCount).toBeGreaterThan(0);
  expect(decommission(1)).toEqual({ remainingPartitions: hostedCount, stuck: [] });
  expect(core.broker(1).decommissioning).toBe(true);
  // Repeating the request changes nothing.
  const { image } = core;
  expect(decommission(1)).toEqual({ remainingPartitions: hostedCount, stuck: [] });
  expect(core.image).toBe(image);
  for (const { replicas } of core.image.topics.named('a')?.partitions ?? []) {
    const racks = targetOf({ replicas, addingReplicas: [], removingReplicas: [1] }).map((id) => core.broker(id).rack);
    expect(new Set(racks).size).toBe(3);
  }
  finishReassignments();
  expect(decommission(1)).toEqual({ remainingPartitions: 0, stuck: [] });
  const replicas = core.image.topics.named('a')?.partitions.flatMap((partition) => partition.replicas) ?? [];
  const replicaCounts = [4, 5].map((id) => replicas.filter((replica) => replica === id).length);
  expect(Math.abs((replicaCounts[0] ?? 0) - (replicaCounts[1] ?? 0))).toBeLessThanOrEqual(1);

  expect(() => unregister(1)).toThrow(/is still running/);
  expireBroker(1);
  unregister(1);
  expect(core.image.brokers.has(1)).toBe(false);
  expect(() => unregister(1)).toThrow(expect.objectContaining({ errorName: 'BROKER_ID_NOT_REGISTERED' }));
});

test('decommissioning reports a replica without a target broker as stuck, and moves it once a broker is available', () => {
  core.createTopic('a', { partitions: 2, replicationFactor: 3 });
  const { remainingPartitions, stuck } = decommission(1);
  expect(remainingPartitions).toBe(2);
  expect(stuck.map(({ topic, partition, error }) => [topic, partition, error?.message])).toEqual([
    ['a', 0, expect.stringMatching(/Cannot move the replica off broker 1/)],
    ['a', 1, expect.stringMatching(/Cannot move the replica off broker 1/)],
  ]);
  core.join(4);
  expect(decommission(1)).toEqual({ remainingPartitions: 2, stuck: [] });
  finishReassignments();
  expect(decommission(1)).toEqual({ remainingPartitions: 0, stuck: [] });
});

test('repeating a decommission request replaces a target broker that has died', () => {
  core.createTopic('a', { partitions: 1, replicationFactor: 1 });
  const [holder = -1] = core.partition('a', 0).replicas;
  decommission(holder);
  const [chosen = -1] = core.partition('a', 0).addingReplicas;
  expireBroker(chosen);
  decommission(holder);
  const { addingReplicas, removingReplicas } = core.partition('a', 0);
  expect(removingReplicas).toEqual([holder]);
  expect(addingReplicas).toEqual([[1, 2, 3].find((id) => id !== holder && id !== chosen)]);
});

test('cancelling a decommission keeps the replicas that have not moved yet', () => {
  core.join(4);
  core.createTopic('a', {
    partitions: 3,
    assignments: [
      [1, 2],
      [1, 3],
      [2, 3],
    ].map((replicas) => ({ replicas })),
  });
  core.writeTopic('b', [1, 2], [1, 2]);
  decommission(1);
  core.alterPartition('b', 0, [...core.partition('b', 0).isr, ...core.partition('b', 0).addingReplicas]);
  expect(cancel(1)).toMatchObject({ stuck: [] });
  expect(core.broker(1).decommissioning).toBe(false);
  expect(core.partition('b', 0).replicas).not.toContain(1);
  expect(core.partition('b', 1)).toMatchObject({ replicas: expect.arrayContaining([1, 2]), addingReplicas: [] });
  const { image } = core;
  cancel(1);
  expect(core.image).toBe(image);
});

test('the decommissioning flag survives a broker restart', () => {
  decommission(1);
  core.join(1);
  expect(core.broker(1).decommissioning).toBe(true);
});

test('does not unregister a broker that has replicas or is still running', () => {
  core.writeTopic('a', [1]);
  expect(() => decommission(9)).toThrow(expect.objectContaining({ errorName: 'BROKER_ID_NOT_REGISTERED' }));
  expect(() => cancel(9)).toThrow(expect.objectContaining({ errorName: 'BROKER_ID_NOT_REGISTERED' }));
  expireBroker(1);
  expect(() => unregister(1)).toThrow(/holds 1 replica\. Decommission it first/);
  // A broker that asked to be fenced is still running.
  core.heartbeat(2, { wantFence: true });
  expect(() => unregister(2)).toThrow(/still running/);
  core.now += SESSION_TIMEOUT_MS;
  unregister(2);
  core.write({ record: { $case: 'featureLevel', featureLevel: { name: 'metadata.version', level: 1 } } });
  expect(() => decommission(1)).toThrow(expect.objectContaining({ errorName: 'UNSUPPORTED_VERSION' }));
  expect(() => cancel(1)).toThrow(expect.objectContaining({ errorName: 'UNSUPPORTED_VERSION' }));
});
