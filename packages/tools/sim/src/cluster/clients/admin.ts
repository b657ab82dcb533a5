/** A simulated administrator that creates the run's topics, recreates deleted ones, and alters existing ones. */
import type { DeleteRecords, TopicPartition } from '@barnabas/client';
import { BarnabasError } from '@barnabas/protocol';
import type { ClusterEnvironment } from '../environment.js';
import type { TopicPlan } from '../topics.js';
import { ClientProcess } from './client-process.js';

const MAX_PARTITIONS = 4;

export class ClusterAdmin {
  readonly #process: ClientProcess;

  constructor(private readonly env: ClusterEnvironment) {
    this.#process = new ClientProcess(env, 'admin');
    this.#scheduleNextAction();
  }

  /** Whether all of the run's topics exist. */
  get isDone(): boolean {
    return this.env.plan.topics.every(({ name }) => this.#exists(name));
  }

  deleteRandomTopic(): void {
    const deletable = this.env.plan.topics.filter(({ isDeletable }) => isDeletable);
    if (deletable.length === 0) return;
    this.#try('deletion', this.#admin.deleteTopics([this.env.rng.pick(deletable).name]));
  }

  /**
   * Reassigns a partition, possibly changing its replication factor, and occasionally reverts to its previous replicas.
   */
  reassignRandomPartition(): void {
    const { rng, plan, image } = this.env;
    const { topic, partition } = rng.pick(this.env.partitions());
    const count = image?.topics.named(topic)?.partitions[partition]?.replicas.length ?? 1;
    const ids = Array.from({ length: plan.brokers }, (_, index) => index + 1);
    const replicas: number[] = [];
    while (replicas.length < count) replicas.push(...ids.splice(rng.below(ids.length), 1));
    const cancels = rng.chance(0.2);
    const change = { topic, partition, replicas: cancels ? null : replicas };
    this.#try('reassignment', this.#admin.alterPartitionReassignments([change]));
  }

  addPartitions(): void {
    const { rng, plan, image } = this.env;
    const { name } = rng.pick(plan.topics);
    const count = image?.topics.named(name)?.partitions.length ?? 0;
    if (count === 0 || count >= MAX_PARTITIONS) return;
    this.#try('more partitions', this.#admin.createPartitions([{ name, totalCount: count + 1 }]));
  }

  /**
   * Elects a leader that may lack committed records, which is the operator's last resort if no complete replica is
   * left.
   */
  electUncleanly({ topic, partition }: TopicPartition, waitsForAllReplicas: boolean): void {
    const selection = { topics: [{ topic, partitions: [partition] }] };
    const elect = async (): Promise<void> => {
      const [preview] = waitsForAllReplicas ? await this.#admin.previewUncleanElection(selection) : [];
      if ((preview?.loss?.unaskedBrokers.length ?? 0) === 0) await this.#admin.electLeaders('unclean', selection);
    };
    this.#try('unclean election', elect());
  }

  /** Deletes a partition's records below a random committed record, and occasionally all committed records. */
  deleteRandomRecords(): void {
    const { rng, truth, image } = this.env;
    const { topic, partition } = rng.pick(this.env.partitions());
    const name = `${topic}-${partition}`;
    const committed = truth.find(image?.topics.named(topic)?.id ?? '', partition)?.endOffset ?? 0;
    const beforeOffset = rng.between(0, committed);
    truth.mayDelete(name, beforeOffset);
    this.#try('deletion of records', this.#deleteRecords(name, { topic, partition, beforeOffset }));
  }

  electPreferred(): void {
    this.#try('election', this.#admin.electLeaders('preferred'));
  }

  /** Elects a partition's preferred leader. If `broker` is given, it is first made the preferred leader. */
  lead({ topic, partition }: TopicPartition, broker: number | undefined): void {
    this.#try('election', this.#lead({ topic, partition }, broker));
  }

  get #admin() {
    return this.#process.client.admin();
  }

  async #deleteRecords(name: string, cut: DeleteRecords): Promise<void> {
    for (const { logStartOffset } of await this.#admin.deleteRecords([cut])) {
      const { beforeOffset } = cut;
      this.env.runCheck(() => this.env.truth.deleted(name, beforeOffset, logStartOffset));
    }
  }

  async #lead({ topic, partition }: TopicPartition, broker: number | undefined): Promise<void> {
    const { replicas = [] } = this.env.image?.topics.named(topic)?.partitions[partition] ?? {};
    if (broker !== undefined && replicas.includes(broker)) {
      const others = replicas.filter((id) => id !== broker);
      await this.#admin.alterPartitionReassignments([{ topic, partition, replicas: [broker, ...others] }]);
    }
    await this.#admin.electLeaders('preferred', { topics: [{ topic, partitions: [partition] }] });
  }

  #exists(topic: string): boolean {
    return this.env.image?.topics.named(topic) !== undefined;
  }

  #scheduleNextAction(): void {
    const { scheduler, rng, plan } = this.env;
    scheduler.after(rng.between(20, 500), 'admin', () => {
      const missing = plan.topics.find(({ name }) => !this.#exists(name));
      const isEarly = (this.env.image?.brokers.size ?? 0) < (plan.minBrokers ?? 0) && !this.env.image?.topics.size;
      const work = missing === undefined || isEarly ? Promise.resolve() : this.#create(missing);
      work
        .catch((error: unknown) => this.#onRejected('creation', error))
        .finally(() => this.#scheduleNextAction())
        .catch((error: unknown) => this.env.fail(error));
    });
  }

  async #create({ name, partitions, replicationFactor, config }: TopicPlan): Promise<void> {
    await this.#admin.createTopics([{ name, partitions, replicationFactor, configs: config }]);
    this.env.counters.count('topics created');
  }

  #try(what: string, work: Promise<unknown>): void {
    work.then(
      () => this.env.counters.count(what),
      (error: unknown) => this.#onRejected(what, error),
    );
  }

  #onRejected(what: string, error: unknown): void {
    if (!(error instanceof BarnabasError)) return this.env.fail(error);
    this.env.trace.note(`  ${what} rejected: ${error.errorName} ${error.message}`);
    this.env.counters.count(`${what} rejected: ${error.errorName}`);
  }
}
