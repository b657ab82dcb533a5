/** A cluster with consumer groups, and their externally observed state. */
import type { GroupShard } from '@barnabas/broker/parts';
import { CONSUMER_OFFSETS_TOPIC } from '@barnabas/protocol';
import { Cluster } from '../cluster/cluster.js';
import type { ClusterObserver } from '../cluster/cluster.js';
import type { ClusterPlan } from '../cluster/plan.js';
import { planClusterOfGroups, planGroups } from './plan.js';
import type { GroupsPlan } from './plan.js';
import type { GroupBug } from './injected-bugs/injected-bug.js';
import { ResponseChecks } from './truth/response-checks.js';
import { GroupHistory } from './truth/group-history.js';
import { Ledger } from './truth/ledger.js';
import { RecordChecks } from './truth/record-checks.js';
import { RequestedRewinds } from './truth/rewinds.js';

/** The identity of a simulated member. */
export interface MemberIdentity {
  readonly groupId: string;
  readonly memberId: string;
  readonly incarnation: number;
}

export class GroupsWorld extends Cluster {
  readonly groups: GroupsPlan;
  readonly history: GroupHistory;
  readonly ledger: Ledger;
  /** The running incarnations, excluding deliberately misbehaving members. */
  readonly runningMembers = new Set<MemberIdentity>();
  /** The names of all topics that have had records, by id. */
  readonly #topicNames = new Map<string, string>();

  readonly #shardsWithBug = new WeakSet<GroupShard>();

  constructor(
    seed: number,
    override readonly bug: GroupBug,
    tune: (plan: ClusterPlan) => ClusterPlan = (plan) => plan,
  ) {
    const observer: { -readonly [K in keyof ClusterObserver]: ClusterObserver[K] } = {};
    super(seed, bug, (rng, needs) => tune(planClusterOfGroups(rng, needs)), observer);
    this.groups = planGroups(this.rng, bug.actions ?? []);
    const rewinds = new RequestedRewinds();
    const checks = new RecordChecks(rewinds);
    const history = new GroupHistory((record, before, after) => checks.check(record, before, after));
    const count = (what: string) => this.counters.count(what);
    this.history = history;
    this.ledger = new Ledger({ truth: this.truth, count, image: (groupId) => history.image(groupId) });
    const responseChecks = new ResponseChecks({
      history,
      rewinds,
      count,
      topicId: (name) => this.image?.topics.named(name)?.id,
      isStillRunning: (groupId, memberId, incarnation) =>
        [...this.runningMembers].some(
          (runningMember) =>
            runningMember.groupId === groupId &&
            runningMember.memberId === memberId &&
            runningMember.incarnation === incarnation,
        ),
    });
    observer.onReceive = (envelope) => responseChecks.onReceive(envelope);
    observer.committed = ({ topic, topicId }, { bytes }) => {
      this.#topicNames.set(topicId, topic);
      if (topic === CONSUMER_OFFSETS_TOPIC) history.take(bytes);
    };
  }

  /** Also works for deleted topics. */
  topicName(id: string): string | undefined {
    return this.#topicNames.get(id) ?? this.image?.topics.withId(id)?.name;
  }

  /** After every event. */
  override runChecks(): void {
    super.runChecks();
    const { bug } = this;
    if (bug.shard === undefined) return;
    for (const shard of this.#shards()) {
      if (this.#shardsWithBug.has(shard)) continue;
      this.#shardsWithBug.add(shard);
      bug.shard(shard, this);
    }
  }

  *#shards(): Iterable<GroupShard> {
    for (const { node, isServing } of this.brokers) {
      if (node === undefined || !isServing) continue;
      for (const running of node.groups.runners()) if (running.kind === 'active') yield running.runner.shard;
    }
  }

  /** The brokers that coordinate groups now: the leaders of the partitions of __consumer_offsets. */
  coordinators(): number[] {
    const partitions = this.image?.topics.named(CONSUMER_OFFSETS_TOPIC)?.partitions ?? [];
    return partitions.map(({ leader }) => leader).filter((leader) => leader > 0);
  }
}
