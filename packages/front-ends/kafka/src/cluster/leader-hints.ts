/**
 * Adds the current leader to responses for clients that contacted the wrong broker, so that they can retry there
 * immediately without a metadata request (KIP-951).
 */
import { v1 } from '@barnabas/protocol';
import type { KafkaNode, ClusterView } from './cluster-view.js';

const MOVED: ReadonlySet<number> = new Set([v1.ErrorCode.NOT_LEADER_OR_FOLLOWER, v1.ErrorCode.FENCED_LEADER_EPOCH]);

export class LeaderHints {
  readonly #nodes = new Map<number, KafkaNode>();

  constructor(private readonly cluster: ClusterView) {}

  /** The leader hint for one partition of a response. */
  of(errorCode: number, topic: string, partition: number) {
    const newLeader = MOVED.has(errorCode) ? this.cluster.newLeader(topic, partition) : undefined;
    if (newLeader === undefined) return {};
    this.#nodes.set(newLeader.node.id, newLeader.node);
    return { currentLeader: { leaderId: newLeader.node.id, leaderEpoch: newLeader.epoch } };
  }

  /** The endpoints of the leaders named in the hints. */
  get nodeEndpoints() {
    return [...this.#nodes.values()].map(({ id: nodeId, host, port, rack }) => {
      return { nodeId, host, port, rack: rack === '' ? null : rack };
    });
  }
}
