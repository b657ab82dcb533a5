/**
 * Assigns the replicas of new partitions, automatically or from a manual assignment, and builds their records. The
 * validation rules for both cases are defined only here.
 *
 * Errors: INVALID_REPLICATION_FACTOR, INVALID_REPLICA_ASSIGNMENT.
 */
import type { Random } from '@barnabas/common';
import { ALL_LOG_DIRS, cordonedLogDirs, describeUnsupported, remoteBroker, supports } from '@barnabas/metadata';
import type { BrokerImage, MetadataImage } from '@barnabas/metadata';
import { BrokerSets, placeReplicas } from '@barnabas/metadata/placement';
import type { BrokerCounts, PlacementBroker } from '@barnabas/metadata/placement';
import { BarnabasError } from '@barnabas/protocol';
import { internal } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import { serves } from './broker-states.js';

export interface AssignmentRequest {
  readonly image: MetadataImage;
  readonly partitions: number;
  readonly replicationFactor: number;
  /** The manual assignment. If empty, replicas are placed automatically. */
  readonly manual: readonly v1.ReplicaAssignment[];
  /** Replica lists of the topic's existing partitions. */
  readonly existing: readonly (readonly number[])[];
  readonly random: Random;
  /** The brokers without a working disk. They get replicas only if too few others exist, and never all of them. */
  readonly withFailedDisks: ReadonlySet<number>;
}

/** One replica list for each new partition, the preferred leader first. */
export function assignReplicas(request: AssignmentRequest): readonly (readonly number[])[] {
  return request.manual.length === 0 ? chooseReplicas(request) : checkManualAssignment(request);
}

/** Returns records for new partitions numbered from `first`. The serving replicas form the ISR, and the first leads. */
export function partitionRecords(
  image: MetadataImage,
  topicId: string,
  assignments: readonly (readonly number[])[],
  first: number,
): internal.MetadataRecord[] {
  return assignments.map((list, index) => {
    const replicas = [...list];
    const isr = replicas.filter((id) => serves(image.brokers.get(id)));
    const [leader] = isr;
    if (leader === undefined) {
      throw new BarnabasError(
        'INVALID_REPLICA_ASSIGNMENT',
        `None of brokers ${replicas.join(', ')} is available, so partition ${first + index} would have no leader`,
      );
    }
    const placement = { replicas, isr, leader, leaderEpoch: 0, partitionEpoch: 0 };
    const partition = internal.PartitionRecord.create({ topicId, partition: first + index, ...placement });
    return { record: { $case: 'partition', partition } };
  });
}

/** Throws INVALID_REPLICATION_FACTOR. */
export function checkReplicationFactor(image: MetadataImage, replicationFactor: number): void {
  if (!Number.isInteger(replicationFactor) || replicationFactor < 1) {
    throw new BarnabasError(
      'INVALID_REPLICATION_FACTOR',
      `The replication factor must be at least 1, not ${replicationFactor}`,
    );
  }
  if (replicationFactor > 1 && !supports(image, 'replication')) {
    throw new BarnabasError(
      'INVALID_REPLICATION_FACTOR',
      `${describeUnsupported('replication')}, or use a replication factor of 1 instead of ${replicationFactor}.`,
    );
  }
}

/** Returns the highest replication factor at which all replicas of a new partition start in sync. */
export function maxReplicas(image: MetadataImage): number {
  const serving = placeableBrokers(image).filter((broker) => broker.serving).length;
  return supports(image, 'replication') ? serving : Math.min(1, serving);
}

function chooseReplicas(request: AssignmentRequest): number[][] {
  const { image, partitions, replicationFactor, existing, random, withFailedDisks } = request;
  checkReplicationFactor(image, replicationFactor);
  const brokers = placeableBrokers(image);
  if (brokers.length === 0 && image.brokers.size > 0) {
    throw new BarnabasError(
      'INVALID_REPLICATION_FACTOR',
      'No broker accepts new replicas: each one is being decommissioned or has cordoned.log.dirs=*',
    );
  }
  if (!brokers.some(({ serving }) => serving)) {
    throw new BarnabasError(
      'INVALID_REPLICATION_FACTOR',
      `None of the brokers that accept replicas (${brokers.length}) is available. Wait for one to start, then retry.`,
    );
  }
  if (replicationFactor > brokers.length) {
    throw new BarnabasError(
      'INVALID_REPLICATION_FACTOR',
      `Replication factor ${replicationFactor} exceeds the number of brokers that accept replicas (${brokers.length}). Lower it, or start more brokers.`,
    );
  }
  if (!brokers.some(({ id, serving }) => serving && !withFailedDisks.has(id))) {
    throw new BarnabasError(
      'INVALID_REPLICATION_FACTOR',
      `The disks of all available brokers have failed (${[...withFailedDisks].join(', ')}). Repair them, or start another broker.`,
    );
  }
  const working = brokerSetsOf(image, withFailedDisks);
  const sets =
    working.ids.length >= replicationFactor
      ? working
      : new BrokerSets(
          brokers.map((broker) => ({ ...broker, serving: broker.serving && !withFailedDisks.has(broker.id) })),
          [...image.brokers.values()],
        );
  const countsOf = (id: number): BrokerCounts => {
    const { replicas, removing, preferred } = image.topics.index.ofBroker(id);
    return { replicas: replicas - removing, leaders: preferred };
  };
  return placeReplicas({ brokers: sets, partitions, replicationFactor, existing, random, countsOf });
}

function checkManualAssignment({ image, manual, existing }: AssignmentRequest): readonly (readonly number[])[] {
  const lists = manual.map(({ replicas }) => replicas);
  const size = existing[0]?.length ?? lists[0]?.length ?? 0;
  if (lists.some(({ length }) => length === 0 || length !== size)) {
    throw new BarnabasError(
      'INVALID_REPLICA_ASSIGNMENT',
      'All partitions of a topic must have the same number of replicas, and at least 1',
    );
  }
  checkReplicationFactor(image, size);
  for (const list of lists) {
    checkDistinct(list);
    for (const id of list) checkMayTakeReplicas(image, id);
  }
  return lists;
}

/** Throws INVALID_REPLICA_ASSIGNMENT. */
export function checkDistinct(replicas: readonly number[]): void {
  if (new Set(replicas).size < replicas.length) {
    throw new BarnabasError(
      'INVALID_REPLICA_ASSIGNMENT',
      `The replica list ${replicas.join(', ')} contains a duplicate broker`,
    );
  }
}

/** Throws INVALID_REPLICA_ASSIGNMENT unless new replicas may be put on the broker. */
export function checkMayTakeReplicas(image: MetadataImage, id: number): BrokerImage {
  const broker = image.brokers.get(id);
  if (broker === undefined) {
    throw new BarnabasError('INVALID_REPLICA_ASSIGNMENT', `Broker ${id} is not registered`);
  }
  if (broker.decommissioning) {
    throw new BarnabasError(
      'INVALID_REPLICA_ASSIGNMENT',
      `Broker ${id} is being decommissioned. Choose another broker, or cancel the decommissioning.`,
    );
  }
  if (isCordoned(image, id)) {
    throw new BarnabasError(
      'INVALID_REPLICA_ASSIGNMENT',
      `Broker ${id} accepts no new replicas (cordoned.log.dirs=*). Choose another broker, or delete that key.`,
    );
  }
  return broker;
}

/** Sees only dynamic configuration. The controller does not know a broker's static configuration. */
function isCordoned(image: MetadataImage, id: number): boolean {
  return cordonedLogDirs(image, remoteBroker(String(id))).includes(ALL_LOG_DIRS);
}

interface Placeable {
  readonly configs: MetadataImage['configs']['brokers'];
  readonly brokers: readonly PlacementBroker[];
  /** By the list of brokers that they leave out. */
  readonly sets: Map<string, BrokerSets>;
}

/** Brokers change far less often than topics, so successive images share these results. */
const placeableByBrokers = new WeakMap<MetadataImage['brokers'], Placeable>();
/** Decommissioning leaves out no broker, and topic creation those whose disks have failed. */
const MAX_CACHED_SETS = 2;

/** Returns the brokers that may take new replicas, sorted by id. */
export function placeableBrokers(image: MetadataImage): readonly PlacementBroker[] {
  return placeableOf(image).brokers;
}

/** Returns the sets of the brokers that may take new replicas, apart from `excluded`. */
export function brokerSetsOf(image: MetadataImage, excluded: ReadonlySet<number> = new Set()): BrokerSets {
  const { brokers, sets } = placeableOf(image);
  const key = [...excluded].join();
  const cached = sets.get(key);
  if (cached !== undefined) return cached;
  if (sets.size >= MAX_CACHED_SETS) sets.clear();
  const included = brokers.filter(({ id }) => !excluded.has(id));
  const created = new BrokerSets(included, [...image.brokers.values()]);
  sets.set(key, created);
  return created;
}

function placeableOf(image: MetadataImage): Placeable {
  const cached = placeableByBrokers.get(image.brokers);
  if (cached?.configs === image.configs.brokers) return cached;
  const brokers = [...image.brokers.values()]
    .filter((broker) => !broker.decommissioning && !isCordoned(image, broker.id))
    .sort((one, other) => one.id - other.id)
    .map((broker) => ({ id: broker.id, rack: broker.rack, machine: broker.machine, serving: serves(broker) }));
  const placeable = { configs: image.configs.brokers, brokers, sets: new Map<string, BrokerSets>() };
  placeableByBrokers.set(image.brokers, placeable);
  return placeable;
}
