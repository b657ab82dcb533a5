/**
 * Retention in the scenarios with queues. It may delete only records that have reached `retention.ms`, which the
 * cluster's `log-start` check enforces. A record that it deletes while a group still needs it is lost, as in Kafka. That
 * excuses only this record, and only if it was unfinished at the moment of its deletion.
 *
 * A delayed record holds back the log start, and each replica then prunes the expired records around it independently.
 * Those count as deleted once they have expired.
 */
import { WEEK_MS } from '@barnabas/common';
import { decodeRecords, DELIVER_AT_HEADER, readBatchHeader } from '@barnabas/protocol';
import type { Cluster } from '../cluster/cluster.js';
import type { PartitionTruth } from '../cluster/truth/partition-truth.js';
import type { ShadowBatch } from '../cluster/truth/replica-log.js';
import type { CommittedQueueState } from './committed-state.js';

/** Longer than any backoff and lock of a run. */
const MAX_DELIVERY_MS = 60_000;

export interface RetainedQueue {
  readonly topic: string;
  readonly deadLetterTopic: string;
  readonly groupIds: readonly string[];
}

interface Log {
  readonly truth: PartitionTruth;
  /** The batches that must not be deleted yet, oldest first. */
  readonly retained: { readonly endOffset: number; readonly expiresAtMs: number }[];
  /** The highest log start offset of any replica. */
  startOffset: number;
  /** The records that have not expired yet. */
  unexpired: { readonly offset: number; readonly expiresAtMs: number }[];
  lastDelayedOffset: number;
  readonly pruned: Set<number>;
}

export class QueueRetention {
  readonly #retentionMs: number;
  readonly #logs = new Map<string, Log>();
  /** As GROUP/PARTITION/OFFSET. */
  readonly #deletedUnfinished = new Set<string>();
  readonly #lettersDeletedUnfinished = new Set<string>();

  constructor(
    private readonly cluster: Cluster,
    private readonly committed: CommittedQueueState,
    private readonly queue: RetainedQueue,
  ) {
    this.#retentionMs = Number(cluster.plan.topics.find(({ name }) => name === queue.topic)?.config['retention.ms']);
  }

  /** The age from which a waiting record may be appended again, because its next delivery could end too late. */
  get earliestRewriteMs(): number {
    return this.#retentionMs - MAX_DELIVERY_MS;
  }

  take(truth: PartitionTruth, { bytes, baseOffset, endOffset }: ShadowBatch): void {
    if (truth.topic !== this.queue.topic && truth.topic !== this.queue.deadLetterTopic) return;
    const log = this.#logs.get(truth.name) ?? {
      truth,
      retained: [],
      startOffset: 0,
      unexpired: [],
      lastDelayedOffset: -1,
      pruned: new Set(),
    };
    this.#logs.set(truth.name, log);
    log.retained.push({ endOffset, expiresAtMs: readBatchHeader(bytes).maxTimestamp + this.#retentionMs });
    for (const [index, { timestamp, headers }] of decodeRecords(bytes).entries()) {
      if (headers.some(({ key }) => key === DELIVER_AT_HEADER)) log.lastDelayedOffset = baseOffset + index;
      log.unexpired.push({ offset: baseOffset + index, expiresAtMs: timestamp + this.#retentionMs });
    }
  }

  /** Call it after every event, before the cluster's checks. */
  advance(): void {
    // No record of a run gets that old.
    if (this.#retentionMs >= WEEK_MS) return;
    const nowMs = Math.max(...this.cluster.brokers.map(({ clock }) => clock.now()));
    for (const log of this.#logs.values()) {
      const { name, topic, partition } = log.truth;
      for (let [first] = log.retained; first !== undefined && first.expiresAtMs <= nowMs; [first] = log.retained) {
        this.cluster.truth.mayDelete(name, first.endOffset);
        log.retained.shift();
      }
      for (const { offset, expiresAtMs } of log.unexpired) {
        if (expiresAtMs > nowMs || log.lastDelayedOffset < log.startOffset) continue;
        log.pruned.add(offset);
        this.#onDeleted(log.truth, offset);
      }
      log.unexpired = log.unexpired.filter(({ offset }) => offset >= log.startOffset && !log.pruned.has(offset));
      for (const { node } of this.cluster.brokers) {
        const startOffset = node?.driver.find(topic, partition)?.logStartOffset ?? 0;
        for (; log.startOffset < startOffset; log.startOffset++) {
          this.cluster.counters.count('records deleted by retention');
          this.#onDeleted(log.truth, log.startOffset);
        }
      }
    }
  }

  /** Whether a record of the queue's topic is gone from some replica. */
  isDeleted(partition: number, offset: number): boolean {
    const log = this.#logs.get(`${this.queue.topic}-${partition}`);
    return log !== undefined && (offset < log.startOffset || log.pruned.has(offset));
  }

  /** The offset from which all replicas of a partition, given as TOPIC-PARTITION, must be identical. */
  unprunedFrom(name: string): number {
    return Math.max(-1, ...(this.#logs.get(name)?.pruned ?? [])) + 1;
  }

  /** Whether the record was deleted before the group had finished it. */
  hasOvertaken(groupId: string, partition: number, offset: number): boolean {
    return this.#deletedUnfinished.has(`${groupId}/${partition}/${offset}`);
  }

  /** Whether a redriven record is gone, and its dead letter was deleted before the group had finished it. */
  hasOvertakenRedrive(groupId: string, partition: number, offset: number): boolean {
    return this.isDeleted(partition, offset) && this.#lettersDeletedUnfinished.has(`${groupId}/${partition}/${offset}`);
  }

  #onDeleted({ topic, partition }: PartitionTruth, offset: number): void {
    const { cluster, committed, queue } = this;
    for (const groupId of queue.groupIds) {
      if (topic === queue.deadLetterTopic) {
        for (const origin of committed.redrivenFrom(groupId, offset)) this.#lettersDeletedUnfinished.add(origin);
      } else if (!committed.isFinished(groupId, partition, offset)) {
        cluster.counters.count('unfinished records deleted by retention');
        this.#deletedUnfinished.add(`${groupId}/${partition}/${offset}`);
      }
    }
  }
}
