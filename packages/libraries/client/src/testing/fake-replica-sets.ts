/**
 * The replicas of a fake cluster's partitions, and the admin operations on them: reassignment, election and
 * decommissioning. Fake brokers copy no data, so a reassignment completes when the test completes it.
 */
import { BarnabasError, errorToProto, toBarnabasError, v1 } from '@barnabas/protocol';
import type { FakePartition } from './fake-partition.js';

export interface FakeReplicaSet {
  replicas: readonly number[];
  isr: readonly number[];
  eligibleLeaderReplicas: readonly number[];
  /** The target replicas of a reassignment, or undefined if none is in progress. */
  target: readonly number[] | undefined;
  /** The replicas before the reassignment. */
  before: readonly number[];
  /** The lag of each replica in records. It is 0 unless the test sets it. */
  readonly lag: Map<number, number>;
}

export interface FakeReplicaPorts {
  readonly partitions: () => readonly FakePartition[];
  /** Ids of all brokers that are registered. */
  readonly brokers: () => readonly number[];
  readonly isRunning: (brokerId: number) => boolean;
  /** Called after a metadata change. `leadersToo` is true if leaders changed. */
  readonly changed: (leadersToo: boolean) => void;
}

export class FakeReplicaSets {
  readonly decommissioning = new Set<number>();
  /** Partitions that cannot be moved off a decommissioned broker. */
  readonly stuck: { readonly topic: string; readonly partition: number }[] = [];
  readonly #sets = new WeakMap<FakePartition, FakeReplicaSet>();

  constructor(private readonly ports: FakeReplicaPorts) {}

  of(partition: FakePartition): FakeReplicaSet {
    const existing = this.#sets.get(partition);
    if (existing !== undefined) return existing;
    const leaderOnly = [partition.leader];
    return this.set(partition, leaderOnly);
  }

  set(partition: FakePartition, replicas: readonly number[], isr: readonly number[] = replicas): FakeReplicaSet {
    const lag = new Map<number, number>();
    const created = { replicas, isr, eligibleLeaderReplicas: [], target: undefined, before: replicas, lag };
    this.#sets.set(partition, created);
    return created;
  }

  addingReplicas(partition: FakePartition): readonly number[] {
    const { target, before } = this.of(partition);
    return target?.filter((id) => !before.includes(id)) ?? [];
  }

  removingReplicas(partition: FakePartition): readonly number[] {
    const { target, before } = this.of(partition);
    return target === undefined ? [] : before.filter((id) => !target.includes(id));
  }

  /** Completes all reassignments, or that of one partition, as if all new replicas were in sync. */
  completeReassignments(only?: FakePartition): void {
    for (const partition of this.ports.partitions()) {
      const { target } = this.of(partition);
      if (target === undefined || (only !== undefined && only !== partition)) continue;
      this.set(partition, target);
      if (!target.includes(partition.leader)) elect(partition, target[0] ?? -1);
    }
    this.ports.changed(true);
  }

  // ---- AdminService operations

  alter({
    partitions,
    forbidReplicationFactorChange,
  }: v1.AlterPartitionReassignmentsRequest): v1.PartitionReassignmentResult[] {
    const results = partitions.map(({ topic, partition, replicas }) => ({
      topic,
      partition,
      error: failure(() => this.#reassign(this.#partition(topic, partition), replicas, forbidReplicationFactorChange)),
    }));
    this.ports.changed(false);
    return results;
  }

  ongoing(topics: readonly v1.TopicPartitions[]): v1.OngoingReassignment[] {
    const busy = this.#selectPartitions(topics).filter((partition) => this.of(partition).target !== undefined);
    return busy.map((partition) => ({
      topic: partition.topic,
      partition: partition.partition,
      replicas: [...this.of(partition).replicas],
      addingReplicas: [...this.addingReplicas(partition)],
      removingReplicas: [...this.removingReplicas(partition)],
    }));
  }

  elect({ type, topics }: v1.ElectLeadersRequest): v1.ElectLeadersResult[] {
    const results = this.#selectPartitions(topics).map((partition) => {
      let { leader } = partition;
      const error = failure(() => {
        leader = this.#chooseLeader(partition, type);
        if (type !== v1.ElectionType.UNCLEAN_DRY_RUN) elect(partition, leader);
      });
      return { topic: partition.topic, partition: partition.partition, leader, error };
    });
    this.ports.changed(true);
    const notNeeded = v1.ErrorCode.ELECTION_NOT_NEEDED;
    return topics.length > 0 ? results : results.filter(({ error }) => error?.code !== notNeeded);
  }

  describe(topics: readonly v1.TopicPartitions[]): v1.DescribeReplicasResult[] {
    return this.#selectPartitions(topics).map((partition) => this.#describe(partition));
  }

  /** Returns one log directory for each running broker, without disk usage. */
  logDirs({ brokerIds = [], topics = [] }: Partial<v1.DescribeLogDirsRequest> = {}): v1.BrokerLogDirs[] {
    const brokers = this.ports.brokers().filter((id) => brokerIds.length === 0 || brokerIds.includes(id));
    const selected = this.#selectPartitions(topics.map((topic) => ({ topic, partitions: [] })));
    return brokers.map((brokerId) => {
      const held = selected.filter((partition) => this.of(partition).replicas.includes(brokerId));
      const replicas = held.map(({ topic, partition, batches }) => {
        return { topic, partition, sizeBytes: batches.reduce((sum, { length }) => sum + length, 0), isFuture: false };
      });
      const logDir = { path: '/data', totalBytes: undefined, usableBytes: undefined, replicas, isCordoned: false };
      return { brokerId, logDirs: [logDir], error: undefined };
    });
  }

  decommission({
    brokerId,
    cancel,
  }: v1.DecommissionBrokerRequest): Omit<v1.DecommissionBrokerResponse, 'metadataOffset'> {
    this.#broker(brokerId);
    if (cancel) this.decommissioning.delete(brokerId);
    else this.decommissioning.add(brokerId);
    this.ports.changed(false);
    const error = errorToProto(new BarnabasError('INVALID_REPLICATION_FACTOR', 'no other broker may take it'));
    const stuck = this.stuck.map((item) => ({ ...item, error }));
    return { remainingPartitions: this.#replicaCountOf(brokerId), stuck };
  }

  /** Throws if the broker is running or holds replicas. */
  checkGone(brokerId: number): void {
    this.#broker(brokerId);
    if (this.ports.isRunning(brokerId)) {
      throw new BarnabasError('INVALID_REQUEST', `broker ${brokerId} runs: stop it first`);
    }
    const held = this.#replicaCountOf(brokerId);
    if (held > 0) {
      throw new BarnabasError('INVALID_REQUEST', `broker ${brokerId} holds ${held} replicas: decommission it first`);
    }
  }

  #replicaCountOf(brokerId: number): number {
    return this.ports.partitions().filter((partition) => this.of(partition).replicas.includes(brokerId)).length;
  }

  #broker(brokerId: number): void {
    if (this.ports.brokers().includes(brokerId)) return;
    throw new BarnabasError('BROKER_ID_NOT_REGISTERED', `there is no broker ${brokerId}`);
  }

  #reassign(partition: FakePartition, target: readonly number[], keepsFactor: boolean): void {
    const set = this.of(partition);
    if (target.length === 0) {
      if (set.target === undefined) throw new BarnabasError('NO_REASSIGNMENT_IN_PROGRESS', 'nothing to cancel');
      this.set(partition, set.before, set.isr);
      return;
    }
    const unknown = target.find((id) => !this.ports.brokers().includes(id));
    if (unknown !== undefined) {
      throw new BarnabasError('INVALID_REPLICA_ASSIGNMENT', `there is no broker ${unknown}`);
    }
    if (keepsFactor && target.length !== set.before.length) {
      throw new BarnabasError('INVALID_REPLICATION_FACTOR', `The replication factor must remain ${set.before.length}`);
    }
    set.target = target;
    set.replicas = [...target, ...set.before.filter((id) => !target.includes(id))];
  }

  #chooseLeader(partition: FakePartition, type: v1.ElectionType): number {
    const { replicas, isr } = this.of(partition);
    if (type === v1.ElectionType.UNCLEAN || type === v1.ElectionType.UNCLEAN_DRY_RUN) {
      if (this.ports.isRunning(partition.leader)) throw new BarnabasError('ELECTION_NOT_NEEDED', 'there is a leader');
      const next = replicas.find((id) => this.ports.isRunning(id));
      if (next === undefined) throw new BarnabasError('ELIGIBLE_LEADERS_NOT_AVAILABLE', 'no replica serves');
      return next;
    }
    const [preferred = -1] = replicas;
    if (partition.leader === preferred) throw new BarnabasError('ELECTION_NOT_NEEDED', 'the preferred leader leads');
    if (!isr.includes(preferred) || !this.ports.isRunning(preferred)) {
      throw new BarnabasError('PREFERRED_LEADER_NOT_AVAILABLE', `broker ${preferred} cannot lead now`);
    }
    return preferred;
  }

  #describe(partition: FakePartition): v1.DescribeReplicasResult {
    const { topic, leader, leaderEpoch, logStartOffset, logEndOffset } = partition;
    const { replicas, isr, lag } = this.of(partition);
    const isKnown = this.ports.isRunning(leader);
    const states = replicas.map((brokerId) => {
      const replicaLag = isKnown ? (lag.get(brokerId) ?? 0) : -1;
      const caughtUpMs = replicaLag === 0 ? 0 : -1;
      const end = isKnown ? logEndOffset - replicaLag : -1;
      return { brokerId, logEndOffset: end, lag: replicaLag, caughtUpMs, inSync: isr.includes(brokerId) };
    });
    const ends = isKnown ? { logStartOffset, logEndOffset, highWatermark: logEndOffset } : UNKNOWN_ENDS;
    const error = isKnown ? undefined : errorToProto(new BarnabasError('LEADER_NOT_AVAILABLE', 'no leader'));
    return { topic, partition: partition.partition, leader, leaderEpoch, ...ends, replicas: states, error };
  }

  #selectPartitions(topics: readonly v1.TopicPartitions[]): readonly FakePartition[] {
    const all = this.ports.partitions();
    if (topics.length === 0) return all;
    return topics.flatMap(({ topic, partitions }) =>
      partitions.length > 0
        ? partitions.map((partition) => this.#partition(topic, partition))
        : all.filter((partition) => partition.topic === topic),
    );
  }

  #partition(topic: string, partition: number): FakePartition {
    const match = this.ports
      .partitions()
      .find((fakePartition) => fakePartition.topic === topic && fakePartition.partition === partition);
    if (match !== undefined) return match;
    throw new BarnabasError('UNKNOWN_TOPIC_OR_PARTITION', `there is no ${topic}-${partition}`);
  }
}

const UNKNOWN_ENDS = { logStartOffset: -1, logEndOffset: -1, highWatermark: -1 };

function elect(partition: FakePartition, leader: number): void {
  partition.leader = leader;
  partition.leaderEpoch++;
}

function failure(run: () => void): v1.Error | undefined {
  try {
    run();
    return undefined;
  } catch (error) {
    return errorToProto(toBarnabasError(error));
  }
}
