/** A cluster with queues, and their externally observed state. */
import type { ShareShard } from '@barnabas/broker/parts';
import { SHARE_GROUP_STATE_TOPIC } from '@barnabas/protocol';
import { Cluster } from '../cluster/cluster.js';
import type { ClusterObserver } from '../cluster/cluster.js';
import { Outages } from '../cluster/outages.js';
import { CommittedQueueState } from './committed-state.js';
import { RecordLockChecks } from './record-locks.js';
import { QueueLedger } from './ledger.js';
import { QueueRetention } from './retention.js';
import { DEAD_LETTERS, QUEUE, planClusterOfQueues, planClusterWithReplies, planQueues } from './plan.js';
import type { QueuesPlan } from './plan.js';
import type { QueueBug } from './injected-bugs.js';

export class QueuesWorld extends Cluster {
  readonly queues: QueuesPlan;
  readonly ledger: QueueLedger;
  readonly committed: CommittedQueueState;
  readonly retention: QueueRetention;
  readonly #existing = new WeakSet<ShareShard>();

  constructor(
    seed: number,
    override readonly bug: QueueBug,
    /** The plan of a directed scenario. By default, the seed determines it. */
    directed?: QueuesPlan,
    /** The run has the operator and the checks of operations.ts, since a redrive restarts a record's delivery counts. */
    private readonly isOperated = false,
  ) {
    const observer: { -readonly [K in keyof ClusterObserver]: ClusterObserver[K] } = {};
    super(seed, bug, isOperated ? planClusterWithReplies : planClusterOfQueues, observer);
    this.queues = directed ?? planQueues(this.rng);
    const now = (): number => this.scheduler.events;
    const committed = new CommittedQueueState(now, () => this.image?.topics.named(QUEUE)?.id, !isOperated);
    this.committed = committed;
    const groupIds = isOperated ? [QUEUE] : this.queues.groups.map(({ groupId }) => groupId);
    this.retention = new QueueRetention(this, committed, { topic: QUEUE, deadLetterTopic: DEAD_LETTERS, groupIds });
    this.ledger = new QueueLedger(committed, this.retention, now);
    observer.committed = (partition, batch) => {
      this.retention.take(partition, batch);
      this.runCheck(() => committed.take(partition, batch));
    };
    if (directed === undefined) this.#scheduleCoordinatorFault();
  }

  /** Whether the topics exist. */
  get isReady(): boolean {
    return this.plan.topics.every(({ name }) => this.image?.topics.named(name) !== undefined);
  }

  /** After every event. */
  override runChecks(): void {
    this.retention.advance();
    super.runChecks();
    for (const { node, isServing } of this.brokers) {
      if (node?.shares === undefined || !isServing) continue;
      for (const running of node.shares.coordinator.runners()) {
        if (running.kind !== 'active' || this.#existing.has(running.runner.shard)) continue;
        this.#existing.add(running.runner.shard);
        this.counters.count('share coordinators loaded');
        this.bug.shard?.(running.runner.shard, this);
        this.bug.letters?.(running.runner.openLetters);
        if (this.isOperated) continue;
        new RecordLockChecks(running.runner.shard, {
          groups: this.queues.groups,
          runCheck: (check) => this.runCheck(check),
          dispatched: (dispatch) => this.ledger.dispatched(dispatch),
          isUnsendable: (dispatch) => this.ledger.isUnsendable(dispatch),
        });
      }
    }
  }

  /** Lists the groups that have not finished all records. */
  unfinished(): string[] {
    const topicId = this.image?.topics.named(QUEUE)?.id ?? '';
    return this.queues.groups.flatMap(({ groupId }) =>
      this.partitions().flatMap(({ topic, partition }) => {
        if (topic !== QUEUE) return [];
        const { endOffset = 0 } = this.truth.find(topicId, partition) ?? {};
        const offsets = Array.from({ length: endOffset }, (_, offset) => offset);
        const unfinishedOffsets = offsets.filter((offset) => !this.committed.isFinished(groupId, partition, offset));
        return unfinishedOffsets.length === 0
          ? []
          : [`${groupId} has ${unfinishedOffsets.length} of ${partition} left, the first is ${unfinishedOffsets[0]}`];
      }),
    );
  }

  #scheduleCoordinatorFault(): void {
    this.scheduleFault(this.rng.between(300, 2 * this.queues.coordinatorEveryMs), 'coordinator fault', () => {
      this.#failCoordinator();
      this.#scheduleCoordinatorFault();
    });
  }

  #failCoordinator(): void {
    const { rng, brokers, nodes, controllers, counters, trace } = this;
    const partitions = this.image?.topics.named(SHARE_GROUP_STATE_TOPIC)?.partitions ?? [];
    const leaders = partitions.map(({ leader }) => leader).filter((leader) => leader > 0);
    const broker = leaders.length === 0 ? undefined : brokers[rng.pick(leaders) - 1];
    if (broker === undefined || broker.isDown) return;
    const way = rng.pick(['kill', 'restart', 'freeze', 'isolation', 'withoutControllers', 'power'] as const);
    const ms = rng.between(200, 6000);
    trace.note(`  coordinator ${broker.name}: ${way}`);
    counters.count('coordinator faults');
    const outages = new Outages(this);
    if (way === 'kill') broker.kill();
    else if (way === 'power') broker.losePower(rng.chance(0.5));
    else if (way === 'restart') broker.stop(rng.between(500, 3000));
    else if (way === 'freeze') broker.freeze(ms);
    else if (way === 'isolation') outages.separate([broker], nodes, ms);
    else outages.separate([broker], controllers, ms);
  }
}
