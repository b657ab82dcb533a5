/** A simulated administrator that deletes records, lists offsets, and checks the responses. */
import { BarnabasError, v1 } from '@barnabas/protocol';
import { Violation } from '../kernel/violation.js';
import type { BrokerProcess } from './broker-process.js';
import type { PartitionHistory } from './partition-history.js';
import type { World } from './world.js';

export class Admin {
  constructor(private readonly world: World) {
    this.#scheduleNextAction();
  }

  #scheduleNextAction(): void {
    const { scheduler, rng } = this.world;
    scheduler.after(rng.between(5, 200), 'admin', () => {
      this.#performRandomAction().catch((error: unknown) => {
        if (!(error instanceof BarnabasError)) this.world.fail(error);
      });
      if (!this.world.isWindingDown) this.#scheduleNextAction();
    });
  }

  async #performRandomAction(): Promise<void> {
    const { broker, rng, plan, metadataController, history } = this.world;
    const topic = rng.pick(plan.topics);
    const number = rng.below(topic.partitions);
    const partition = history.partition(metadataController.topicId(topic.name) ?? '', number);
    if (broker?.isServing !== true || partition === undefined) return;
    if (rng.chance(0.3)) await this.#deleteRecords(broker, partition);
    else await this.#listOffsets(broker, partition);
  }

  async #deleteRecords(broker: BrokerProcess, partition: PartitionHistory): Promise<void> {
    const { rng, counters, history, trace } = this.world;
    const beforeOffset = rng.between(0, partition.reportedEndOffset);
    partition.requestedDeleteOffset = Math.max(partition.requestedDeleteOffset, beforeOffset);
    const entry = { topic: partition.plan.name, partition: partition.partition, beforeOffset };
    trace.note(`  deletes ${partition.topicPartition} before ${beforeOffset}`);
    const { results } = await broker.deleteRecords({ entries: [entry] });
    const [result] = results;
    trace.note(`  got log start ${result?.logStartOffset} for ${partition.topicPartition} before ${beforeOffset}`);
    if (result === undefined || result.error !== undefined || !broker.isAlive) return;
    // A topic that was recreated in the meantime is a different topic, and the response may apply to it instead.
    if (history.partition(partition.topicId, partition.partition) === undefined) return;
    counters.count('record deletions');
    if (result.logStartOffset < beforeOffset) {
      throw new Violation(
        'log-start',
        'a deletion was acknowledged, but the log start offset is lower than requested',
        {
          partition: partition.topicPartition,
          beforeOffset,
          logStartOffset: result.logStartOffset,
        },
      );
    }
    partition.deletedBefore = Math.max(partition.deletedBefore, beforeOffset);
  }

  async #listOffsets(broker: BrokerProcess, partition: PartitionHistory): Promise<void> {
    const { rng, scheduler, counters } = this.world;
    const timestampMs = scheduler.clock().now() - rng.between(0, scheduler.elapsedMs);
    const spec = rng.pick([
      { $case: 'earliest' as const, earliest: true },
      { $case: 'latest' as const, latest: true },
      { $case: 'timestampMs' as const, timestampMs },
      { $case: 'maxTimestamp' as const, maxTimestamp: true },
    ]);
    const { topicId } = partition;
    const entry = { topic: partition.plan.name, topicId, partition: partition.partition, spec };
    const { results } = await broker.listOffsets(v1.ListOffsetsRequest.create({ entries: [entry] }));
    const [result] = results;
    if (result === undefined || result.error !== undefined || !broker.isAlive) return;
    counters.count(`offsets listed by ${spec.$case}`);
    const replica = broker.node?.driver.find(partition.plan.name, partition.partition);
    // A topic that was recreated in the meantime is a different topic.
    if (replica?.topicId !== topicId) return;
    const isTooLate = spec.$case === 'timestampMs' && result.offset !== -1 && result.timestampMs < timestampMs;
    if (result.offset > replica.highWatermark || isTooLate) {
      throw new Violation(
        'offsets',
        'ListOffsets returned an uncommitted offset, or one that does not match the request',
        {
          partition: partition.topicPartition,
          asked: spec.$case,
          offset: result.offset,
          timestampMs: result.timestampMs,
        },
      );
    }
  }
}
