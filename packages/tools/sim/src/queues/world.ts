/** A cluster with queues, and their externally observed state. */
import type { ShareShard } from '@barnabas/broker/parts';
import { SHARE_GROUP_STATE_TOPIC } from '@barnabas/protocol';
import { Cluster } from '../cluster/cluster.js';
import type { Onlooker } from '../cluster/cluster.js';
import { Outages } from '../cluster/outages.js';
import { Committed } from './committed.js';
import { Holds } from './holds.js';
import { QueueLedger } from './ledger.js';
import { QUEUE, planClusterOfQueues, planQueues } from './plan.js';
import type { QueuesPlan } from './plan.js';
import type { QueuePlant } from './plants.js';

export class QueuesWorld extends Cluster {
  readonly queues: QueuesPlan;
  readonly ledger: QueueLedger;
  readonly committed: Committed;
  readonly #known = new WeakSet<ShareShard>();

  constructor(
    seed: number,
    override readonly plant: QueuePlant,
    /** The plan of a directed scenario. By default, the seed determines it. */
    directed?: QueuesPlan,
  ) {
    const onlooker: { -readonly [K in keyof Onlooker]: Onlooker[K] } = {};
    super(seed, plant, planClusterOfQueues, onlooker);
    this.queues = directed ?? planQueues(this.dice);
    const now = (): number => this.scheduler.events;
    const committed = new Committed(now);
    this.committed = committed;
    this.ledger = new QueueLedger(committed, now);
    onlooker.committed = (partition, batch) => this.judge(() => committed.take(partition, batch));
    if (directed === undefined) this.#coordinatorGoesLater();
  }

  /** Whether the topics exist. */
  get isReady(): boolean {
    return this.plan.topics.every(({ name }) => this.image?.topics.named(name) !== undefined);
  }

  /** After every event. */
  override look(): void {
    super.look();
    for (const { node, isServing } of this.brokers) {
      if (node?.shares === undefined || !isServing) continue;
      for (const running of node.shares.coordinator.runners()) {
        if (running.kind !== 'active' || this.#known.has(running.runner.shard)) continue;
        this.#known.add(running.runner.shard);
        this.tally.count('coordinators of queues');
        this.plant.shard?.(running.runner.shard, this);
        new Holds(running.runner.shard, {
          groups: this.queues.groups,
          judge: (check) => this.judge(check),
          dispatched: (dispatch) => this.ledger.dispatched(dispatch),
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
        const left = offsets.filter((offset) => !this.committed.isFinished(groupId, partition, offset));
        return left.length === 0 ? [] : [`${groupId} has ${left.length} of ${partition} left, the first is ${left[0]}`];
      }),
    );
  }

  #coordinatorGoesLater(): void {
    this.troubleAfter(this.dice.between(300, 2 * this.queues.coordinatorEveryMs), 'a coordinator is in danger', () => {
      this.#coordinatorGoes();
      this.#coordinatorGoesLater();
    });
  }

  #coordinatorGoes(): void {
    const { dice, brokers, nodes, controllers, tally, trace } = this;
    const partitions = this.image?.topics.named(SHARE_GROUP_STATE_TOPIC)?.partitions ?? [];
    const leaders = partitions.map(({ leader }) => leader).filter((leader) => leader > 0);
    const broker = leaders.length === 0 ? undefined : brokers[dice.pick(leaders) - 1];
    if (broker === undefined || broker.isDown) return;
    const way = dice.pick(['kill', 'restart', 'freeze', 'isolation', 'withoutControllers', 'power'] as const);
    const ms = dice.between(200, 6000);
    trace.note(`  coordinator ${broker.name}: ${way}`);
    tally.count('coordinators that went');
    const outages = new Outages(this);
    if (way === 'kill') broker.kill();
    else if (way === 'power') broker.losePower(dice.chance(0.5));
    else if (way === 'restart') broker.stop(dice.between(500, 3000));
    else if (way === 'freeze') broker.freeze(ms);
    else if (way === 'isolation') outages.separate([broker], nodes, ms);
    else outages.separate([broker], controllers, ms);
  }
}
