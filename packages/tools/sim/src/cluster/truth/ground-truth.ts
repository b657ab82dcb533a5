/** The ground truth: the externally observed state of all partitions and of each replica's log. */
import type { LogManager, PartitionLog, TopicPartition } from '@barnabas/log';
import { isInternalTopic } from '@barnabas/metadata';
import { withOverrides } from '../../kernel/overrides.js';
import { Violation } from '../../kernel/violation.js';
import { PartitionTruth } from './partition-truth.js';
import { ReplicaLog } from './replica-log.js';
import type { ShadowBatch } from './replica-log.js';

export interface TruthOptions {
  /** Whether record values are tags (record-tags.ts). Default: true. */
  readonly hasTags?: boolean | undefined;
  /** Whether any topic may be compacted at some time, because cleanup.policy changes during the run. */
  readonly mayAlterPolicies?: boolean | undefined;
  readonly onLoss: () => void;
  readonly onCommitted: (partition: PartitionTruth, batch: ShadowBatch) => void;
  /** Whether the broker may lead without the records that it lost in a power failure. */
  readonly isLossPermitted: (brokerId: number, topicId: string, partition: number) => boolean;
  /** The leader that the broker follows for this partition. */
  readonly leaderOf: (brokerId: number, topicId: string, partition: number) => number | undefined;
  /** Reports a violation found during a call by the code under test, which must not see the error. */
  readonly fail: (violation: Violation) => void;
}

export class GroundTruth {
  readonly #partitions = new Map<string, PartitionTruth>();
  readonly #byName = new Map<string, PartitionTruth[]>();
  /** By `<topic>-<partition>`: the offset below which a client may have deleted records. */
  readonly #deletable = new Map<string, number>();
  /** By broker, and by `<topic id>-<partition>`. */
  readonly #replicas = new Map<number, Map<string, ReplicaLog>>();

  constructor(private readonly parts: TruthOptions) {}

  partition(topic: string, topicId: string, partition: number): PartitionTruth {
    const key = `${topicId}-${partition}`;
    const existing = this.#partitions.get(key);
    if (existing !== undefined) return existing;
    const partitionTruth = new PartitionTruth(topic, topicId, partition, {
      hasTags: this.parts.hasTags ?? true,
      onLoss: this.parts.onLoss,
      onCommitted: this.parts.onCommitted,
      deletable: () => this.deletable(`${topic}-${partition}`),
      isLossPermitted: (brokerId) => this.parts.isLossPermitted(brokerId, topicId, partition),
    });
    this.#partitions.set(key, partitionTruth);
    this.#byName.set(partitionTruth.name, [...(this.#byName.get(partitionTruth.name) ?? []), partitionTruth]);
    return partitionTruth;
  }

  find(topicId: string, partition: number): PartitionTruth | undefined {
    return this.#partitions.get(`${topicId}-${partition}`);
  }

  partitions(): Iterable<PartitionTruth> {
    return this.#partitions.values();
  }

  replica(brokerId: number, topicId: string, partition: number): ReplicaLog {
    const logs = this.#replicas.get(brokerId) ?? new Map<string, ReplicaLog>();
    this.#replicas.set(brokerId, logs);
    const key = `${topicId}-${partition}`;
    const replica = logs.get(key) ?? new ReplicaLog();
    logs.set(key, replica);
    return replica;
  }

  /** Whether a replica of the partition, or of any partition, is corrupted and has not been refetched since. */
  isAnyCorrupt(topicId?: string, partition?: number): boolean {
    const matches = (key: string) => topicId === undefined || key === `${topicId}-${partition}`;
    return [...this.#replicas.values()].some((logs) => [...logs].some(([key, log]) => log.isCorrupt && matches(key)));
  }

  /** Whether the partition has had, or may have had, a permitted loss, such as from an operator's unclean election. */
  hasLost(name: string): boolean {
    return (this.#byName.get(name) ?? []).some((truth) => truth.hasLost);
  }

  lostPower(brokerId: number): void {
    for (const replica of this.#replicas.get(brokerId)?.values() ?? []) replica.lostPower();
  }

  /** Records that a client is about to request this deletion. */
  mayDelete(name: string, beforeOffset: number): void {
    this.#deletable.set(name, Math.max(this.deletable(name), beforeOffset));
  }

  /** The highest offset up to which a client has requested deletion. */
  deletable(name: string): number {
    return this.#deletable.get(name) ?? 0;
  }

  /** Checks a deletion that was acknowledged to a client. */
  deleted(name: string, beforeOffset: number, logStartOffset: number): void {
    if (logStartOffset >= beforeOffset && logStartOffset <= this.deletable(name)) return;
    throw new Violation('log-start', 'a DeleteRecords response does not match the request', {
      partition: name,
      beforeOffset,
      logStartOffset,
      asked: this.deletable(name),
    });
  }

  /** Checks a record that was reported to a client as committed at this offset. */
  checkReported(check: string, name: string, offset: number, tag: string): void {
    const truths = this.#byName.get(name) ?? [];
    if (truths.some((truth) => truth.hasHeld(offset, tag) || truth.mayHaveLost)) return;
    const committed = truths.map((truth) => `${truth.tagAt(offset)} of ${truth.endOffset}`).join(', ');
    throw new Violation(check, 'a record is not committed at the offset that was reported', {
      partition: name,
      offset,
      tag,
      committed,
    });
  }

  /** Wraps logs so that they report their operations. */
  watching(brokerId: number, logs: LogManager): LogManager {
    const wrapped = new WeakMap<PartitionLog, PartitionLog>();
    const existing = (log: PartitionLog): PartitionLog => wrapped.get(log) ?? log;
    return withOverrides(logs, {
      openLog: async (at, config, options) => {
        const replica = this.replica(brokerId, at.topicId, at.partition);
        replica.mayBeRepaired ||= options?.acceptLoss === true;
        const log = await logs.openLog(at, config, options);
        if (replica.mayBeRepaired) await this.#readRepaired(brokerId, replica, log);
        if (!wrapped.has(log)) wrapped.set(log, this.#watch(brokerId, log, at));
        return existing(log);
      },
      log: (topicId, partition) => {
        const log = logs.log(topicId, partition);
        return log === undefined ? undefined : existing(log);
      },
      logs: () => logs.logs().map(existing),
    });
  }

  /** A repair changes a log without an append, so its shadow is read back. Only fillers and markers may be new. */
  async #readRepaired(brokerId: number, replica: ReplicaLog, log: PartitionLog): Promise<void> {
    const { topicId, partition, logEndOffset: maxOffset } = log;
    const batches: Buffer[] = [];
    for (let offset = log.tier?.localStartOffset ?? log.logStartOffset; offset < maxOffset; ) {
      const read = await log.read({ offset, maxOffset, maxBytes: 1_000_000, minOneBatch: true });
      batches.push(...read.batches);
      offset = read.nextOffset;
    }
    replica.isCompacted = this.parts.mayAlterPolicies === true || isCompacted(log);
    for (const { fingerprint } of replica.repairedTo(Buffer.concat(batches), maxOffset)) {
      const facts = { brokerId, topicId, partition, batch: fingerprint };
      this.parts.fail(new Violation('durable', 'a repaired log holds records that were never written to it', facts));
    }
  }

  #watch(brokerId: number, log: PartitionLog, { topicId, partition }: TopicPartition): PartitionLog {
    const replica = this.replica(brokerId, topicId, partition);
    replica.isCompacted = this.parts.mayAlterPolicies === true || isCompacted(log);
    // A process may exit after a disk operation completes but before it sees the result. An emptied log may also have
    // stored only some of its leader's tiered segments.
    const isEmpty = (log.tier?.localStartOffset ?? log.logStartOffset) === log.logEndOffset;
    if (isEmpty && replica.beginning !== undefined && log.logEndOffset <= replica.beginning) {
      replica.beginAt(log.logEndOffset);
    }
    if (log.logEndOffset > replica.endOffset) {
      const facts = { brokerId, topicId, partition, logEndOffset: log.logEndOffset, written: replica.endOffset };
      this.parts.fail(new Violation('durable', 'a log holds more than was ever written to it', facts));
    }
    replica.openedAt(log.logEndOffset);
    return withOverrides(log, {
      appendAsLeader: (batches, options) => {
        const before = Buffer.from(batches);
        const result = log.appendAsLeader(batches, options);
        if (!result.duplicate) replica.appendedAsLeader(before, result.baseOffset, options.leaderEpoch);
        return result;
      },
      appendAsFollower: (batches, options) => {
        const before = Buffer.from(batches);
        const result = log.appendAsFollower(batches, options);
        const leader = this.parts.leaderOf(brokerId, topicId, partition);
        const source = leader === undefined ? undefined : this.replica(leader, topicId, partition);
        replica.appendedAsFollower(before, source, (batch) => {
          if (source === undefined || source.hasEverHeld(batch)) return;
          // A leader also serves the tiered segments that it has adopted without copying them.
          const isTiered = log.config.remoteStorageEnable === true && batch.endOffset <= source.startOffset;
          if (isTiered && this.find(topicId, partition)?.isCommitted(batch) === true) return;
          const facts = { brokerId, leader, topicId, partition, batch: batch.fingerprint };
          this.parts.fail(new Violation('replicated', 'a follower appended a batch that its leader never had', facts));
        });
        return result;
      },
      configure: (config) => {
        log.configure(config);
        replica.isCompacted ||= isCompacted(log);
      },
      truncateTo: async (offset, permit) => {
        await log.truncateTo(offset, permit);
        replica.cutTo(log.logEndOffset);
      },
      truncateFullyAndStartAt: async (offset, permit, source) => {
        replica.beginning = offset;
        await log.truncateFullyAndStartAt(offset, permit, source);
        replica.beginAt(log.logEndOffset);
      },
    });
  }
}

function isCompacted({ topic, config }: PartitionLog): boolean {
  return isInternalTopic(topic) || config.cleanupPolicy.includes('compact');
}
