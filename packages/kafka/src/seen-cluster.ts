/**
 * The cluster as Kafka clients see it. If brokers have Kafka listeners, clients see the actual brokers, and find each
 * partition and group on the broker that hosts it. Otherwise gateways act as the brokers, and divide the partitions and
 * groups among themselves (gateway-nodes.ts).
 *
 * A node with a Kafka listener accepts every request, and forwards those that it cannot serve locally. Data on a broker
 * without a Kafka listener is therefore read and written through another broker, and all nodes advertise the same one.
 */
import type { Address } from '@barnabas/common/config';
import { BarnabasError, coordinatorPartition } from '@barnabas/protocol';
import { chosenFor } from './rendezvous.js';

export interface KafkaNode extends Address {
  readonly id: number;
  /** Empty if it has none. */
  readonly rack: string;
}

export interface KafkaLeader {
  /** Its broker id; -1: there is none now. */
  readonly id: number;
  readonly epoch: number;
}

/** What the node knows of the cluster, as it is now. */
export interface KafkaMetadata {
  /** Undefined: there is no such topic. */
  readonly topicName: (topicId: string) => string | undefined;
  /** Undefined: there is no such partition. */
  readonly leaderOf: (topic: string, partition: number) => KafkaLeader | undefined;
  /** 0: there is no such topic. */
  readonly partitionsOf: (topic: string) => number;
  /** Absent: this node has no broker, and stands for all of them. */
  readonly brokers?: KafkaBrokers | undefined;
  /** Of a node without a broker. Absent or undefined: it knows no other gateway. */
  readonly gateways?: (() => KafkaGateways | undefined) | undefined;
}

/** Gateways that appear as the brokers of one cluster. */
export interface KafkaGateways {
  readonly own: KafkaNode;
  /** Those that clients are to use, by id: one at least, and not this one while it leaves. */
  readonly all: readonly KafkaNode[];
}

/** Brokers with ports for Kafka's clients. */
export interface KafkaBrokers {
  /** The broker of this process. */
  readonly own: Pick<KafkaNode, 'id' | 'rack'>;
  /** Those that serve: the same array until there is a change. */
  readonly all: () => readonly KafkaNode[];
  /** Those that are registered and do not serve. */
  readonly fenced?: () => readonly KafkaNode[];
  /** Every broker that serves has such a port. */
  readonly isComplete: () => boolean;
}

export const unknownId = (topicId: string): BarnabasError =>
  new BarnabasError('UNKNOWN_TOPIC_ID', `there is no topic with the id ${topicId}: it was deleted, perhaps made anew`);

/** Of a gateway that knows no other. */
const NODE_ID = 1;
const NONE: readonly KafkaNode[] = [];

export class SeenCluster {
  #known: { readonly all: readonly KafkaNode[]; readonly nodes: readonly KafkaNode[] } | undefined;

  /** `here`: where clients reach this node. */
  constructor(
    private readonly here: Address,
    readonly metadata: KafkaMetadata,
  ) {}

  get hasBrokers(): boolean {
    return this.metadata.brokers !== undefined;
  }

  /** This node, which serves whatever it is asked for. */
  get own(): KafkaNode {
    const { host, port } = this.here;
    const { id, rack } = this.metadata.brokers?.own ?? { id: NODE_ID, rack: '' };
    return this.metadata.gateways?.()?.own ?? { id, host, port, rack };
  }

  /** Where clients send what Kafka's controller does. */
  get controllerId(): number {
    const { nodes, own } = this;
    return (nodes.find(({ id }) => id === own.id) ?? nodes[0] ?? own).id;
  }

  get nodes(): readonly KafkaNode[] {
    const gateways = this.metadata.gateways?.();
    if (gateways !== undefined) return gateways.all;
    const all = this.metadata.brokers?.all() ?? NONE;
    if (this.#known?.all !== all) {
      const { own } = this;
      const nodes = [own, ...all.filter(({ id }) => id !== own.id)].toSorted((a, b) => a.id - b.id);
      this.#known = { all, nodes };
    }
    return this.#known.nodes;
  }

  /** Where clients find what this broker leads; undefined: there is no leader. */
  nodeOf(brokerId: number): KafkaNode | undefined {
    if (brokerId < 0) return undefined;
    const { nodes, own } = this;
    return nodes.find(({ id }) => id === brokerId) ?? nodes[brokerId % nodes.length] ?? own;
  }

  /** Where clients find a partition that this broker leads; undefined: there is no leader. */
  leaderOf(topic: string, partition: number, brokerId: number): KafkaNode | undefined {
    return this.hasBrokers || brokerId < 0 ? this.nodeOf(brokerId) : chosenFor(`${topic}/${partition}`, this.nodes);
  }

  /** Clients reach the partition's leader themselves, so that this broker answers for nothing but its own replicas. */
  isDirect(topic: string, partition: number): boolean {
    const { brokers, leaderOf } = this.metadata;
    if (brokers === undefined) return false;
    const { id = -1 } = leaderOf(topic, partition) ?? {};
    return id < 0 || id === brokers.own.id || brokers.all().some((broker) => broker.id === id);
  }

  /**
   * The node at which clients find the coordinator of a group or transactional id. `topic` has the states of its kind.
   * Undefined: there is none now.
   */
  coordinatorOf(topic: string, id: string): KafkaNode | undefined {
    const { brokers, partitionsOf, leaderOf } = this.metadata;
    if (brokers === undefined) return chosenFor(id, this.nodes);
    const count = partitionsOf(topic);
    return count === 0 ? undefined : this.nodeOf(leaderOf(topic, coordinatorPartition(id, count))?.id ?? -1);
  }

  /**
   * Whether this node tells of a group or transactional id: clients that want to know of all ask each broker, and put the
   * answers together.
   */
  tellsOf(topic: string, id: string): boolean {
    const { brokers, partitionsOf, leaderOf } = this.metadata;
    if (brokers === undefined) return this.#isChosenFor(id);
    const count = partitionsOf(topic);
    const leader = count === 0 ? undefined : leaderOf(topic, coordinatorPartition(id, count))?.id;
    return (this.nodeOf(leader ?? -1) ?? this.nodes[0])?.id === brokers.own.id;
  }

  /** The same for the disks of a broker. */
  tellsOfDisks(brokerId: number): boolean {
    return this.hasBrokers ? brokerId === this.own.id : this.#isChosenFor(`${brokerId}`);
  }

  /** A client that asks a gateway which leaves still counts it among the brokers. */
  #isChosenFor(name: string): boolean {
    const { nodes, own } = this;
    return chosenFor(name, [...nodes, own])?.id === own.id;
  }

  /** For a client that has asked the wrong broker (KIP-951); undefined: nothing better is known here. */
  newLeader(topic: string, partition: number): { readonly node: KafkaNode; readonly epoch: number } | undefined {
    const { brokers, leaderOf } = this.metadata;
    const leader = leaderOf(topic, partition);
    if (brokers === undefined || leader === undefined || leader.id === brokers.own.id) return undefined;
    const node = this.nodeOf(leader.id);
    return node && { node, epoch: leader.epoch };
  }
}
