/**
 * A burst of a dozen faults aimed at one partition. They hit its current leader and followers, singly or together, at
 * intervals from a millisecond to seconds. Replication races need several events on the same few brokers within one
 * round trip, which faults spread over the whole cluster rarely produce.
 */
import { NO_LEADER } from '@barnabas/metadata';
import { onIsrExpansion } from './isr-expansion.js';
import type { PartitionRef } from './isr-expansion.js';
import type { ClusterAdmin } from './clients/admin.js';
import type { Cluster } from './cluster.js';
import type { BrokerNode } from './nodes/broker-node.js';
import type { Outages } from './outages.js';

const MAX_ROUNDS = 12;
const MAX_PAUSE_MS = 1500;

/** The calls from a leader to the controllers that may be delayed. */
const CALLS = ['AlterPartition', 'AlterPartition', 'BrokerHeartbeat', 'ReportOfflineReplicas'];

interface Target {
  readonly leader: BrokerNode;
  readonly follower: BrokerNode;
}

export function startBurst(cluster: Cluster, outages: Outages, admin: ClusterAdmin): void {
  const partition = cluster.rng.pick(cluster.partitions());
  cluster.trace.note(`  ${partition.topic}-${partition.partition} gets a burst of faults`);
  new FaultBurst(cluster, outages, admin, partition).go(cluster.rng.between(4, MAX_ROUNDS));
}

class FaultBurst {
  constructor(
    private readonly cluster: Cluster,
    private readonly outages: Outages,
    private readonly admin: ClusterAdmin,
    private readonly at: PartitionRef,
  ) {}

  go(rounds: number): void {
    const { cluster } = this;
    if (rounds === 0) return;
    cluster.scheduleFault(this.#ms(1, MAX_PAUSE_MS), 'burst', () => {
      const target = this.#target();
      for (let faults = cluster.rng.pick([1, 1, 2, 3]); faults > 0 && target !== undefined; faults--)
        this.#inject(target);
      this.go(rounds - 1);
    });
  }

  #target(): Target | undefined {
    const { brokers, image, rng } = this.cluster;
    const existing = image?.topics.named(this.at.topic)?.partitions[this.at.partition];
    if (existing === undefined || existing.leader === NO_LEADER || existing.replicas.length < 2) return undefined;
    const leader = brokers[existing.leader - 1];
    const follower = brokers[rng.pick(existing.replicas.filter((id) => id !== existing.leader)) - 1];
    return leader === undefined || follower === undefined ? undefined : { leader, follower };
  }

  #inject(target: Target): void {
    const { rng, trace, counters } = this.cluster;
    const faults = this.#faults(target);
    const [what, inject] = rng.pick(faults);
    trace.note(
      `  burst at ${this.at.topic}-${this.at.partition}: ${what} (${target.leader.name}, ${target.follower.name})`,
    );
    counters.count('faults in bursts');
    inject();
  }

  #faults(target: Target): readonly (readonly [what: string, inject: () => void])[] {
    const { outages, admin, cluster, at } = this;
    const { leader, follower } = target;
    const { brokers, controllers, network, rng } = cluster;
    return [
      ['leader and follower are partitioned', () => outages.separate([leader], [follower], this.#ms(20, 5000))],
      ['the follower is isolated from the brokers', () => outages.separate([follower], brokers, this.#ms(20, 5000))],
      [
        'the leader is isolated from the controllers',
        () => outages.separate([leader], controllers, this.#ms(50, 5000)),
      ],
      ['controllers are slow', () => outages.slow(leader, controllers, this.#ms(50, 3000), this.#ms(100, 5000))],
      ['all brokers are slow', () => outages.slow(leader, brokers, this.#ms(20, 800), this.#ms(100, 3000))],
      [
        'the link to the follower is slow',
        () => outages.slow(leader, [follower], this.#ms(20, 800), this.#ms(100, 3000)),
      ],
      [
        'a controller request is delayed',
        () => this.#delayNext(leader, controllers, rng.pick(CALLS), this.#ms(300, 6000)),
      ],
      ['leader and follower are partitioned during a delayed ISR change', () => this.#partitionDuringIsrChange(target)],
      ['replication is delayed', () => this.#delayReplication(leader)],
      ['a connection breaks', () => network.resetBetween(leader.name, rng.pick(controllers).name)],
      ['the leader fails', () => this.#failBroker(leader)],
      [
        'the leader fails at the next ISR expansion',
        () => onIsrExpansion(cluster, at, 1, (node) => this.#failBroker(node)),
      ],
      ['the follower fails', () => this.#failBroker(follower)],
      ['another replica is elected', () => admin.lead(at, rng.chance(0.7) ? follower.id : undefined)],
      ['another replica is elected during replication', () => this.#electDuringReplication(target)],
      ['leadership moves and then moves back', () => this.#electAndRevert(target)],
    ];
  }

  /** Delays the leader's latest appends to some of its followers. */
  #delayReplication(leader: BrokerNode): void {
    const { rng, brokers } = this.cluster;
    this.#delayNext(
      leader,
      brokers.filter(() => rng.chance(0.5)),
      'Replicate response',
      this.#ms(20, 2000),
    );
  }

  /** Delays the leader's request, so that it may be applied after it has become stale. */
  #partitionDuringIsrChange({ leader, follower }: Target): void {
    const { cluster, outages } = this;
    this.#delayNext(leader, cluster.controllers, 'AlterPartition', this.#ms(300, 6000));
    cluster.scheduleFault(this.#ms(50, 2000), 'leader and follower are partitioned', () => {
      outages.separate([leader], [follower], this.#ms(100, 5000));
    });
  }

  /** The next leader may lack batches that the old leader and another follower have, or that are still in flight. */
  #electDuringReplication({ leader, follower }: Target): void {
    const { cluster, admin, at } = this;
    for (const broker of cluster.brokers) {
      if (cluster.rng.chance(0.7)) this.#delayNext(leader, [broker], 'Replicate response', this.#ms(100, 2000));
    }
    cluster.scheduleFault(this.#ms(1, 200), 'another replica is elected', () => admin.lead(at, follower.id));
  }

  /** Re-elects the first leader, which may remember follower progress that has since been truncated. */
  #electAndRevert({ leader, follower }: Target): void {
    const { cluster, admin, at } = this;
    this.#electDuringReplication({ leader, follower });
    cluster.scheduleFault(this.#ms(200, 1000), 'the first leader is re-elected', () => admin.lead(at, leader.id));
    cluster.scheduleFault(this.#ms(300, 2000), 'the re-elected leader fails', () => this.#failBroker(leader));
  }

  #delayNext(from: BrokerNode, to: Cluster['nodes'], kind: string, extraMs: number): void {
    for (const { name } of to) this.cluster.network.links.delayNext(from.name, name, kind, extraMs);
  }

  #failBroker(broker: BrokerNode): void {
    const { rng, nodes, scheduler } = this.cluster;
    const variant = rng.below(5);
    if (variant === 0) broker.losePower(rng.chance(0.5));
    else if (variant === 1) broker.freeze(this.#ms(50, 4000));
    else if (variant === 2) this.outages.separate([broker], nodes, this.#ms(50, 4000));
    else broker.kill();
    // A broker can fail a second time only if it restarts soon.
    if (rng.chance(0.5)) scheduler.after(this.#ms(20, 2000), `${broker.name} is restarted`, () => broker.start());
  }

  /** Log-uniform: as likely between 1 and 10 as between 100 and 1,000. */
  #ms(min: number, max: number): number {
    return Math.round(min * (max / min) ** this.cluster.rng.float());
  }
}
