/** A cluster whose gateways serve a registered service, its target, and the history of its calls. */
import type { ShareShard } from '@barnabas/broker/parts';
import { SHARE_GROUP_STATE_TOPIC } from '@barnabas/protocol';
import type { Channel } from '@barnabas/rpc';
import type { ClientProcess } from '../cluster/clients/client-process.js';
import { Cluster } from '../cluster/cluster.js';
import type { ClusterObserver } from '../cluster/cluster.js';
import type { RoleNode } from '../cluster/nodes/role-node.js';
import { CommittedQueueState } from '../queues/committed-state.js';
import { QueueRetention } from '../queues/retention.js';
import { CallGateway } from './gateway-node.js';
import type { CallBug } from './injected-bugs.js';
import { Ledger } from './ledger.js';
import { isCalm, planClusterOfCalls } from './plan.js';
import { CALLS, DEAD_LETTERS } from './service.js';
import { TargetServer } from './target-server.js';

export class CallsWorld extends Cluster {
  readonly gateways: readonly CallGateway[];
  readonly ledger: Ledger;
  readonly server: TargetServer;
  /** Whether the service is registered. */
  isReady = false;
  readonly #retention: QueueRetention;
  readonly #shards = new WeakSet<ShareShard>();

  constructor(
    seed: number,
    readonly injected: CallBug,
  ) {
    const observer: ClusterObserver = {};
    super(seed, injected, (rng, needs) => planClusterOfCalls(rng, needs, seed), observer);
    const state = new CommittedQueueState(
      () => this.scheduler.events,
      () => this.image?.topics.named(CALLS)?.id,
      false,
    );
    this.#retention = new QueueRetention(this, state, {
      topic: CALLS,
      deadLetterTopic: DEAD_LETTERS,
      groupIds: [CALLS],
    });
    this.ledger = new Ledger(this, this.#retention, isCalm(seed));
    this.server = new TargetServer(this, this.ledger);
    observer.committed = (partition, batch) => {
      this.#retention.take(partition, batch);
      if (partition.topic === SHARE_GROUP_STATE_TOPIC) state.take(partition, batch);
      else this.runCheck(() => this.ledger.committed(partition, batch));
    };
    this.gateways = Array.from({ length: this.rng.between(2, 3) }, (_, index) => new CallGateway(index + 1, this));
    for (const gateway of this.gateways) gateway.start();
  }

  /** The base class reads this before the gateways exist. */
  override get nodes(): readonly RoleNode[] {
    return [...super.nodes, ...((this.gateways as readonly CallGateway[] | undefined) ?? [])];
  }

  override runChecks(): void {
    this.#retention.advance();
    super.runChecks();
    for (const { node, isServing } of this.brokers) {
      if (node?.shares === undefined || !isServing) continue;
      for (const running of node.shares.coordinator.runners()) {
        if (running.kind !== 'active' || this.#shards.has(running.runner.shard)) continue;
        const { shard, openLetters } = running.runner;
        this.#shards.add(shard);
        this.injected.shard?.(shard, this);
        this.injected.letters?.(openLetters);
        this.ledger.watch(shard);
      }
    }
  }

  /** A channel to a random gateway, as through a load balancer. */
  anyGateway({ connector }: ClientProcess): Channel {
    return connector.channel(`${this.rng.pick(this.gateways).name}:7600`);
  }
}
