/** Injected bugs of self-healing: each replaces one of its rules, or falsifies the problems that it reports. Also those of placement. */
import type { HealingRules } from '@barnabas/controller/core';
import { groupBrokers } from '@barnabas/metadata/placement';
import type { ClusterBug } from '../cluster/injected-bugs/injected-bug.js';

function healingBug(name: string, description: string, check: string, faulty: Partial<HealingRules>): ClusterBug {
  return { name, description, caughtBy: [check], controller: ({ healer }) => void Object.assign(healer.rules, faulty) };
}

function reportingBug(name: string, description: string, check: string, problems: readonly string[]): ClusterBug {
  return {
    name,
    description,
    caughtBy: [check],
    controller: ({ healer }) => {
      const describe = healer.describe.bind(healer);
      healer.describe = (image) => ({ ...describe(image), problems: [...problems] });
    },
  };
}

export const HEALING_BUGS: readonly ClusterBug[] = [
  healingBug('heal-at-once', 'a broker counts as gone as soon as it is down', 'healing-delay', {
    deadAfterMs: () => 0,
  }),
  healingBug('heal-during-restarts', 'moves start between two restarts', 'healing-restart', { settleMs: () => 0 }),
  healingBug('heal-mass-failures', 'any number of brokers may be gone', 'healing-mass', { isMassFailure: () => false }),
  healingBug('heal-manual-placements', 'manually reassigned partitions are moved too', 'healing-manual', {
    mayMove: () => true,
  }),
  healingBug('heal-all-at-once', 'any number of partitions move at a time', 'healing-limit', { maxMoves: () => 100 }),
  healingBug('heal-unthrottled', 'moves are not throttled', 'healing-throttle', {
    bytesPerSecond: () => Number.MAX_SAFE_INTEGER,
  }),
  healingBug('heal-ignoring-racks', 'moves ignore racks', 'healing-racks', { domains: () => [] }),
  healingBug('heal-back-and-forth', 'a replica may return to a broker at once', 'healing-return', {
    returnAfterMs: () => 0,
  }),
  healingBug('heal-by-dropping-first', 'the old replica is removed before the new one is in sync', 'healing-isr', {
    start: (elections, at, replicas) =>
      replicas.some((id) => at.partition.isr.includes(id))
        ? elections.change(at, { assignment: { replicas, addingReplicas: [], removingReplicas: [] } })
        : undefined,
  }),
  healingBug('never-heal', 'no broker ever counts as gone', 'progress', { deadAfterMs: () => Number.MAX_SAFE_INTEGER }),
  reportingBug('hide-stuck-healing', 'self-healing reports no problems', 'health-missed', []),
  reportingBug('stale-healing-problem', 'a problem is still reported after its repair', 'health-false', [
    'A broker is gone.',
  ]),
];

/** Replaces the controller's choice for a new topic. `racks` lists the serving brokers of each rack. */
function placementBug(
  name: string,
  description: string,
  check: string,
  place: (racks: readonly (readonly number[])[], partition: number) => number[],
): ClusterBug {
  return {
    name,
    description,
    caughtBy: [check],
    controller: ({ topics }) => {
      const create = topics.createTopics.bind(topics);
      topics.createTopics = (image, request, sources) => {
        const serving = [...image.brokers.values()].filter((broker) => !broker.fenced && !broker.inControlledShutdown);
        const racks = [...groupBrokers(serving, ({ rack }) => rack).values()].map((rack) => rack.map(({ id }) => id));
        const placed = request.topics.map(({ partitions = 1, ...topic }) => ({
          ...topic,
          replicationFactor: undefined,
          assignments: Array.from({ length: partitions }, (_, partition) => ({ replicas: place(racks, partition) })),
        }));
        return create(image, { ...request, topics: placed }, sources);
      };
    },
  };
}

export const PLACEMENT_BUGS: readonly ClusterBug[] = [
  placementBug('place-in-one-rack', 'the replicas of a new partition share a rack', 'placement-racks', ([rack = []]) =>
    rack.slice(0, 3),
  ),
  placementBug(
    'place-anywhere',
    'new partitions span the racks, but ignore the broker sets',
    'placement-peers',
    (racks, partition) =>
      racks.flatMap(
        (rack, index) => rack[(partition + index * Math.floor(partition / rack.length)) % rack.length] ?? [],
      ),
  ),
];
