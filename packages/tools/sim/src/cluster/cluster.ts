/** A simulated cluster: machines, network, topics, and the externally observed state. */
import type { ReplicaNode } from '@barnabas/broker/parts';
import { NO_LEADER } from '@barnabas/metadata';
import type { MetadataImage, PartitionImage, TopicImage } from '@barnabas/metadata';
import type { Rng } from '../kernel/rng.js';
import { Simulation } from '../kernel/simulation.js';
import { ElectableChecks } from './checks/electable-replicas.js';
import { ImageChecks } from './checks/images.js';
import { ReplicaChecks } from './checks/replicas.js';
import type { Envelope } from './network/call.js';
import { Network } from './network/network.js';
import { BrokerNode } from './nodes/broker-node.js';
import { ControllerNode } from './nodes/controller-node.js';
import type { RoleNode } from './nodes/role-node.js';
import type { ClusterPlan, RunRequirement } from './plan.js';
import type { ClusterBug } from './injected-bugs/injected-bug.js';
import type { ClusterEnvironment } from './environment.js';
import type { PartitionTruth } from './truth/partition-truth.js';
import { RelaxedTopics } from './truth/unsynced-topics.js';
import type { ShadowBatch } from './truth/replica-log.js';
import { GroundTruth } from './truth/ground-truth.js';

/** An additional observer of the cluster. */
export interface ClusterObserver {
  /** Called when a message arrives, before an injected bug can alter it. */
  onReceive?(envelope: Envelope): void;
  committed?(partition: PartitionTruth, batch: ShadowBatch): void;
}

export class Cluster extends Simulation implements ClusterEnvironment {
  readonly plan: ClusterPlan;
  readonly network: Network;
  readonly truth: GroundTruth;
  readonly controllers: readonly ControllerNode[];
  readonly brokers: readonly BrokerNode[];
  readonly #replicas: ReplicaChecks;
  readonly #images: ImageChecks;
  readonly #electable: ElectableChecks;
  readonly #relaxed: RelaxedTopics;
  readonly #watchers = new Set<(image: MetadataImage) => boolean>();
  image: MetadataImage | undefined;

  constructor(
    seed: number,
    readonly bug: ClusterBug,
    planOf: (rng: Rng, needs: readonly RunRequirement[]) => ClusterPlan,
    observer: ClusterObserver = {},
  ) {
    super(seed);
    const plan = planOf(this.rng, bug.needs ?? []);
    this.plan = plan;
    this.network = new Network(this, plan.network, (envelope) => {
      this.runCheck(() => observer.onReceive?.(envelope));
      return bug.onReceive === undefined ? envelope.message : bug.onReceive(envelope, this);
    });
    this.#relaxed = new RelaxedTopics((topic) =>
      plan.topics.some(({ name, isRelaxed }) => name === topic && isRelaxed),
    );
    this.truth = new GroundTruth({
      hasTags: plan.hasTags,
      mayAlterPolicies: plan.mayAlterPolicies,
      onLoss: () => this.counters.count('permitted losses'),
      onCommitted: (partition, batch) => observer.committed?.(partition, batch),
      isLossPermitted: (...replica) => this.#relaxed.isLossPermitted(...replica),
      leaderOf: (brokerId, ...at) => this.brokers[brokerId - 1]?.node?.driver.findById(...at)?.leader,
      fail: (violation) => this.fail(violation),
    });
    this.#replicas = new ReplicaChecks(this.truth);
    this.#electable = new ElectableChecks({
      truth: this.truth,
      mayBeMissingRecords: (...replica) => this.#relaxed.mayBeMissingRecords(...replica),
    });
    this.#images = new ImageChecks(
      (topic, partition) => this.#mayElectUncleanly(topic, partition),
      (image) => this.#onNewImage(image),
    );
    this.controllers = Array.from({ length: plan.controllers }, (_, index) => this.createController(index + 1));
    this.brokers = Array.from({ length: plan.brokers }, (_, index) => this.createBroker(index + 1));
    for (const node of this.nodes) node.start();
  }

  get nodes(): readonly RoleNode[] {
    return [...this.controllers, ...this.brokers];
  }

  get activeController(): ControllerNode | undefined {
    return this.controllers.find(({ isActive }) => isActive);
  }

  partitions(): readonly { readonly topic: string; readonly partition: number }[] {
    return this.plan.topics.flatMap(({ name, partitions }) => {
      const length = this.image?.topics.named(name)?.partitions.length ?? partitions;
      return Array.from({ length }, (_, partition) => ({ topic: name, partition }));
    });
  }

  imageAt(name: string): MetadataImage | undefined {
    return this.controllers.find((controller) => controller.name === name)?.image;
  }

  /** Schedules a fault, which is skipped if all faults have been healed by then. */
  scheduleFault(ms: number, what: string, inject: () => void): void {
    this.scheduler.after(ms, what, () => {
      if (!this.isWindingDown) inject();
    });
  }

  /** Calls `isDone` with each image as soon as any node has it, until it returns true. */
  watch(isDone: (image: MetadataImage) => boolean): void {
    this.#watchers.add(isDone);
  }

  nodeOf(name: string): ReplicaNode | undefined {
    return this.brokers.find((broker) => broker.name === name)?.node;
  }

  onNodeDown(name: string, hasLostPower: boolean): void {
    const broker = this.brokers.find((broker) => broker.name === name);
    if (broker === undefined || !hasLostPower) return;
    this.truth.lostPower(broker.id);
    this.#relaxed.lostPower(broker.id);
  }

  /** After every event. */
  runChecks(): void {
    for (const { process, name, image } of this.controllers) {
      if (process !== undefined && image !== undefined) this.#images.runChecks(process, name, image);
    }
    for (const broker of this.brokers) {
      const { process, name, image, node, id } = broker;
      if (process === undefined) continue;
      if (image !== undefined) this.#images.runChecks(process, name, image);
      if (node === undefined) continue;
      this.#replicas.runChecks({ id, node });
      if (this.bug.replica === undefined) continue;
      for (const replica of node.driver.partitions()) this.bug.replica(replica, this);
    }
    if (this.image !== undefined) this.#electable.runChecks(this.image);
  }

  /**
   * Lists what is not healthy yet. All nodes must be running, every partition must have a leader, and every replica
   * must be in sync and identical to it.
   */
  unmetConditions(): string[] {
    const { image } = this;
    const downNodes = this.nodes
      .filter(({ isServing, isAbsent }) => !isServing && !isAbsent)
      .map(({ name }) => `${name} is not serving`);
    if (downNodes.length > 0 || image === undefined) return downNodes;
    const laggingNodes = [...this.controllers, ...this.brokers].filter(
      (node) => !node.isAbsent && node.image?.offset !== image.offset,
    );
    if (laggingNodes.length > 0) return laggingNodes.map(({ name }) => `${name} does not have the latest metadata`);
    return [...image.topics.values()].flatMap((topic) =>
      topic.partitions.flatMap((partition, number) => this.#unmetPartitionConditions(topic, partition, number)),
    );
  }

  /** Called by the constructor, before the fields of a subclass exist. */
  protected createController(id: number): ControllerNode {
    return new ControllerNode(id, this);
  }

  protected createBroker(id: number): BrokerNode {
    return new BrokerNode(id, this);
  }

  #unmetPartitionConditions(topic: TopicImage, partition: PartitionImage, number: number): string[] {
    const { leader, isr, replicas, addingReplicas, removingReplicas } = partition;
    const name = `${topic.name}-${number}`;
    if (leader === NO_LEADER) return [`${name} has no leader: ${JSON.stringify(partition)}`];
    if (isr.length < replicas.length) return [`${name} is not in sync: ${JSON.stringify(partition)}`];
    if (addingReplicas.length + removingReplicas.length > 0) return [`${name} is being reassigned`];
    const here = replicas.map((id) => this.brokers[id - 1]?.node?.driver.find(topic.name, number));
    const ends = here.map((replica) => (replica?.log.kind === 'online' ? replica.logEndOffset : -1));
    const lead = here.find((replica) => replica?.isLeader);
    if (lead === undefined) return [`${name}: the leader has not taken over yet`];
    const starts = here.map((replica) => replica?.logStartOffset ?? -1);
    // If the leader died during a deletion, only one replica's log start may have advanced.
    if (starts.some((start) => start < lead.logStartOffset)) return [`${name} begins at ${starts.join(', ')}`];
    const isCaughtUp = ends.every((end) => end === lead.highWatermark) || lead.logEndOffset === 0;
    return isCaughtUp ? [] : [`${name} has unequal log ends: ${ends.join(', ')}, high watermark ${lead.highWatermark}`];
  }

  /** Whether the topic allows unclean elections, or an operator has requested one. */
  #mayElectUncleanly({ name, id }: TopicImage, partition: number): boolean {
    const isAllowed = this.plan.topics.some((topic) => topic.name === name && topic.isUnclean);
    return isAllowed || this.truth.find(id, partition)?.mayHaveLost === true;
  }

  #onNewImage(image: MetadataImage): void {
    this.image = image;
    this.#relaxed.changed(image);
    for (const isDone of this.#watchers) if (isDone(image)) this.#watchers.delete(isDone);
    for (const topic of image.topics.values()) {
      const plan = this.plan.topics.find(({ name }) => name === topic.name);
      if (plan?.isUnclean !== true) continue;
      topic.partitions.forEach((_, number) => {
        this.truth.partition(topic.name, topic.id, number).mayHaveLost = true;
      });
    }
  }
}
