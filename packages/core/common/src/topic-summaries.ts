/** Reduces partitions to counts and problems. Nodes do it for clients, and clients do it for nodes of earlier releases. */
import { machineOf } from './broker-machines.js';
import { isUnderReplicated, replicationFactorOf } from './required-isr.js';

interface PartitionState {
  readonly leader: number;
  readonly replicas: readonly number[];
  readonly isr: readonly number[];
  readonly addingReplicas: readonly number[];
}

/** See TopicSummary in metadata_service.proto. */
export interface PartitionSummary {
  partitionCount: number;
  replicationFactor: number;
  minReplicationFactor: number;
  leaderless: number[];
  underReplicated: number[];
  isrSizes: number[];
  onOneMachine: number[];
  notPreferredCount: number;
  replicaSets?: { sets: ReplicaSet[] } | undefined;
}

/** See ReplicaSet in metadata_service.proto. */
interface ReplicaSet {
  brokers: number[];
  partitions: number[];
}

/** See BrokerShare in metadata_service.proto. */
export interface BrokerShare {
  brokerId: number;
  leaders: number;
  replicas: number;
  outOfSync: number;
}

export class TopicSummarizer {
  readonly #shares = new Map<number, BrokerShare>();
  readonly #machines = new Map<number, string>();
  readonly #hasSeveralMachines: boolean;

  constructor(
    brokers: readonly Parameters<typeof machineOf>[0][],
    private readonly options: { readonly replicaSets?: boolean | undefined } = {},
  ) {
    for (const broker of brokers) {
      this.#shares.set(broker.id, { brokerId: broker.id, leaders: 0, replicas: 0, outOfSync: 0 });
      this.#machines.set(broker.id, machineOf(broker));
    }
    this.#hasSeveralMachines = new Set(this.#machines.values()).size > 1;
  }

  /** Each broker's share of the partitions that have been summarized. */
  get shares(): BrokerShare[] {
    return [...this.#shares.values()];
  }

  /** `partitions` are those of one topic, indexed by number. */
  summarize(partitions: readonly PartitionState[]): PartitionSummary {
    const replicationFactor = partitions[0]?.replicas.length ?? 0;
    const summary: PartitionSummary = {
      partitionCount: partitions.length,
      replicationFactor,
      minReplicationFactor: replicationFactor,
      leaderless: [],
      underReplicated: [],
      isrSizes: [],
      onOneMachine: [],
      notPreferredCount: 0,
    };
    partitions.forEach((partition, number) => {
      const { leader, replicas, isr } = partition;
      summary.minReplicationFactor = Math.min(summary.minReplicationFactor, replicationFactorOf(partition));
      if (leader < 0) summary.leaderless.push(number);
      else if (isUnderReplicated(partition)) {
        summary.underReplicated.push(number);
        summary.isrSizes.push(isr.length);
      }
      if (leader >= 0 && leader !== replicas[0]) summary.notPreferredCount++;
      if (this.#isOnOneMachine(replicas)) summary.onOneMachine.push(number);
      this.#count(partition);
    });
    if (this.options.replicaSets === true) summary.replicaSets = { sets: replicaSetsOf(partitions) };
    return summary;
  }

  #count({ leader, replicas, isr }: PartitionState): void {
    for (const id of replicas) {
      const share = this.#shares.get(id);
      if (share === undefined) continue;
      share.replicas++;
      if (id === leader) share.leaders++;
      if (!isr.includes(id)) share.outOfSync++;
    }
  }

  #isOnOneMachine(replicas: readonly number[]): boolean {
    if (!this.#hasSeveralMachines || replicas.length < 2) return false;
    const machine = this.#machines.get(replicas[0] as number);
    return machine !== undefined && replicas.every((id) => this.#machines.get(id) === machine);
  }
}

function replicaSetsOf(partitions: readonly PartitionState[]): ReplicaSet[] {
  const sets = new Map<string, ReplicaSet>();
  partitions.forEach(({ replicas, addingReplicas }, number) => {
    const brokers = replicas.filter((id) => !addingReplicas.includes(id)).sort((a, b) => a - b);
    const key = brokers.join();
    const set = sets.get(key);
    if (set === undefined) sets.set(key, { brokers, partitions: [number] });
    else set.partitions.push(number);
  });
  return [...sets.values()];
}
