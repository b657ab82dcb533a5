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
  const at = cluster.rng.pick(cluster.partitions());
  cluster.trace.note(`  ${at.topic}-${at.partition} gets a burst of faults`);
  new FaultBurst(cluster, outages, admin, at).go(cluster.rng.between(4, MAX_ROUNDS));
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
    const known = image?.topics.named(this.at.topic)?.partitions[this.at.partition];
    if (known === undefined || known.leader === NO_LEADER || known.replicas.length < 2) return undefined;
    const leader = brokers[known.leader - 1];
    const follower = brokers[rng.pick(known.replicas.filter((id) => id !== known.leader)) - 1];
    return leader === undefined || follower === undefined ? undefined : { leader, follower };
  }

  #inject(target: Target): void {
    const { rng, trace, counters } = this.cluster;
    const faults = this.#faults(target);
    const [what, inject] = rng.pick(faults);
    trace.note(
      `  burst at ${this.at.topic}-${this.at.partition}: ${what} (${target.leader.name}, ${target.follower.name})`,
    );
    counters.count('faults of bursts');
    inject();
  }

  #faults(target: Target): readonly (readonly [what: string, strike: () => void])[] {
    const { outages, admin, cluster, at } = this;
    const { leader, follower } = target;
    const { brokers, controllers, network, rng } = cluster;
    return [
      ['they part', () => outages.separate([leader], [follower], this.#ms(20, 5000))],
      ['the follower is alone', () => outages.separate([follower], brokers, this.#ms(20, 5000))],
      ['the leader has no controllers', () => outages.separate([leader], controllers, this.#ms(50, 5000))],
      ['controllers are slow', () => outages.slow(leader, controllers, this.#ms(50, 3000), this.#ms(100, 5000))],
      ['all brokers are slow', () => outages.slow(leader, brokers, this.#ms(20, 800), this.#ms(100, 3000))],
      ['they are slow', () => outages.slow(leader, [follower], this.#ms(20, 800), this.#ms(100, 3000))],
      ['a call is held up', () => this.#delayNext(leader, controllers, rng.pick(CALLS), this.#ms(300, 6000))],
      ['they part while a change of the ISR is late', () => this.#partitionDuringIsrChange(target)],
      ['a word to followers is held up', () => this.#delayReplication(leader)],
      ['a connection breaks', () => network.resetBetween(leader.name, rng.pick(controllers).name)],
      ['the leader goes', () => this.#failBroker(leader)],
      [
        'the leader goes when next a follower is admitted',
        () => onIsrExpansion(cluster, at, 1, (node) => this.#failBroker(node)),
      ],
      ['the follower goes', () => this.#failBroker(follower)],
      ['another is to lead', () => admin.lead(at, rng.chance(0.7) ? follower.id : undefined)],
      ['another is to lead in the midst', () => this.#electDuringReplication(target)],
      ['another leads for a moment', () => this.#electAndRevert(target)],
    ];
  }

  /** Delays the leader's latest appends to some of its followers. */
  #delayReplication(leader: BrokerNode): void {
    const { rng, brokers } = this.cluster;
    this.#delayNext(
      leader,
      brokers.filter(() => rng.chance(0.5)),
      'Replicate answer',
      this.#ms(20, 2000),
    );
  }

  /** Delays the leader's request, so that it may be applied after it has become stale. */
  #partitionDuringIsrChange({ leader, follower }: Target): void {
    const { cluster, outages } = this;
    this.#delayNext(leader, cluster.controllers, 'AlterPartition', this.#ms(300, 6000));
    cluster.scheduleFault(this.#ms(50, 2000), 'they part', () => {
      outages.separate([leader], [follower], this.#ms(100, 5000));
    });
  }

  /** The next leader may lack batches that the old leader and another follower have, or that are still in flight. */
  #electDuringReplication({ leader, follower }: Target): void {
    const { cluster, admin, at } = this;
    for (const broker of cluster.brokers) {
      if (cluster.rng.chance(0.7)) this.#delayNext(leader, [broker], 'Replicate answer', this.#ms(100, 2000));
    }
    cluster.scheduleFault(this.#ms(1, 200), 'another leads', () => admin.lead(at, follower.id));
  }

  /** Re-elects the first leader, which may remember follower progress that has since been truncated. */
  #electAndRevert({ leader, follower }: Target): void {
    const { cluster, admin, at } = this;
    this.#electDuringReplication({ leader, follower });
    cluster.scheduleFault(this.#ms(200, 1000), 'the first leads again', () => admin.lead(at, leader.id));
    cluster.scheduleFault(this.#ms(300, 2000), 'and goes', () => this.#failBroker(leader));
  }

  #delayNext(from: BrokerNode, to: Cluster['nodes'], kind: string, extraMs: number): void {
    for (const { name } of to) this.cluster.network.links.delayNext(from.name, name, kind, extraMs);
  }

  #failBroker(broker: BrokerNode): void {
    const { rng, nodes, scheduler } = this.cluster;
    const how = rng.below(5);
    if (how === 0) broker.losePower(rng.chance(0.5));
    else if (how === 1) broker.freeze(this.#ms(50, 4000));
    else if (how === 2) this.outages.separate([broker], nodes, this.#ms(50, 4000));
    else broker.kill();
    // A broker can fail a second time only if it restarts soon.
    if (rng.chance(0.5)) scheduler.after(this.#ms(20, 2000), `${broker.name} is wanted`, () => broker.start());
  }

  /** Log-uniform: as likely between 1 and 10 as between 100 and 1,000. */
  #ms(min: number, max: number): number {
    return Math.round(min * (max / min) ** this.cluster.rng.float());
  }
}
