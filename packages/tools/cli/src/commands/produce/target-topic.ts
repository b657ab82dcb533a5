/**
 * Resolves the topic that `produce` writes to. A missing topic is created if the cluster has auto-creation enabled, and
 * the user is notified, because the name may be a typo. An auto-created topic is expanded to include the partitions
 * that the input specifies, so that records copied from another topic keep their partition numbers.
 */
import { whenPartitionKnown } from '@barnabas/client';
import type { BarnabasClient } from '@barnabas/client';
import { listTopicSummaries } from '@barnabas/client/internals';
import { meantName } from '@barnabas/common/config';
import { count } from '@barnabas/common/quantities';
import { hasCode } from '../../terminal/errors.js';

/** How long a topic may take to appear. */
const TIMEOUT_MS = 3_000;
/** How long to wait for the metadata of a topic that is known to exist. */
const EXISTING_TIMEOUT_MS = 30_000;
/** A larger partition number in the input is treated as a mistake. */
const MAX_PARTITIONS = 1_000;

export class TargetTopic {
  /** 0 until the partition count is known. */
  partitions = 0;
  #isNew = false;

  constructor(
    private readonly client: BarnabasClient,
    readonly name: string,
    private readonly note: (text: string) => void,
  ) {}

  /** Whether the topic can be expanded to include the partition. */
  mayGrowTo(partition: number): boolean {
    return this.#isNew && partition < MAX_PARTITIONS;
  }

  /**
   * Finds or creates the topic. Rejects with UNKNOWN_TOPIC_OR_PARTITION if it does not exist and is not auto-created.
   */
  async open(): Promise<void> {
    const admin = this.client.admin();
    let timeoutMs = TIMEOUT_MS;
    const exists = await admin.describeTopics([this.name]).then(
      () => {
        timeoutMs = EXISTING_TIMEOUT_MS;
        return true;
      },
      (error: unknown) => !hasCode(error, 'UNKNOWN_TOPIC_OR_PARTITION'),
    );
    const others = exists ? [] : await listTopicSummaries(admin).catch(() => []);
    const { view } = this.client.router;
    const { partitions } = await view.ensureTopic(this.name, { timeoutMs, allowAutoTopicCreation: true });
    this.partitions = partitions.length;
    if (exists) return;
    this.#isNew = true;
    const suggestion = meantName(
      this.name,
      others.map(({ name }) => name),
    );
    const suggestionText =
      suggestion === undefined
        ? ''
        : `. If you meant ${suggestion}, remove the new topic with "barnabas topics delete ${this.name}"`;
    this.note(
      `created topic ${this.name}, which did not exist, with ${count(partitions.length, 'partition')}${suggestionText}`,
    );
  }

  /** Adds partitions up to this one. */
  async growTo(partition: number): Promise<void> {
    const { name, client } = this;
    await client.admin().createPartitions([{ name, totalCount: partition + 1 }]);
    await whenPartitionKnown(
      client.router,
      { topic: name, partition },
      { timeoutMs: TIMEOUT_MS, isWanted: () => true },
    );
    this.partitions = partition + 1;
    this.note(`increased topic ${name} to ${count(this.partitions, 'partition')}, because the records specify them`);
  }
}
