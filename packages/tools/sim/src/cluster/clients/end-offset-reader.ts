/**
 * A client with stale metadata, which asks deposed leaders where their partitions end.
 *
 * end-offset   ListOffsets never reports an end below records that were committed before the call
 */
import { v1 } from '@barnabas/protocol';
import { Violation } from '../../kernel/violation.js';
import type { Cluster } from '../cluster.js';
import type { PartitionTruth } from '../truth/partition-truth.js';
import { ClientProcess } from './client-process.js';

export class EndOffsetReader {
  readonly #process: ClientProcess;

  constructor(
    private readonly cluster: Cluster,
    private readonly pauseMs = 3 * cluster.plan.brokerConfig['broker.heartbeat.interval.ms'],
  ) {
    this.#process = new ClientProcess(cluster, 'end-offset-reader');
    this.#round();
  }

  #round(): void {
    const { truth, brokers, image } = this.cluster;
    for (const partition of truth.partitions()) {
      const leader = image?.topics.partition(partition.topicId, partition.partition)?.leader;
      for (const { id, name, node } of brokers) {
        const leads = node?.driver.findById(partition.topicId, partition.partition)?.isLeader === true;
        if (leads && leader !== undefined && leader !== id) void this.#ask(name, partition);
      }
    }
    this.cluster.scheduleFault(this.pauseMs, 'end offsets are read', () => this.#round());
  }

  async #ask(broker: string, truth: PartitionTruth): Promise<void> {
    const { topic, topicId, partition, name } = truth;
    const committed = truth.endOffset;
    const entries = [{ topic, topicId, partition, spec: { $case: 'latest' as const, latest: true } }];
    const log = this.#process.connector.channel(`${broker}:7700`).client(v1.LogServiceDefinition);
    this.cluster.counters.count('end offsets asked of deposed leaders');
    const response = await log
      .listOffsets(v1.ListOffsetsRequest.create({ entries }), { timeoutMs: 5000 })
      .catch(() => undefined);
    const result = response?.results[0];
    if (result === undefined || result.error !== undefined || result.offset >= committed || truth.hasLost) return;
    const facts = { broker, partition: name, reported: result.offset, committed };
    this.cluster.fail(new Violation('end-offset', 'a deposed leader reported an end below committed records', facts));
  }
}
