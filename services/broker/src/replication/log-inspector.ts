/**
 * ReplicationService/InspectLogs: tells the controller what this broker's logs hold, before an unclean election.
 * A follower asks too, before it removes a damaged log without keeping a copy.
 *
 * Reading a damaged log can take longer than a call may. The work then continues, and a later call gets the result.
 * Errors: INCONSISTENT_CLUSTER_ID, INVALID_REQUEST (another broker's id).
 */
import { InvariantError, deferred } from '@barnabas/common';
import type { Logger, Timers } from '@barnabas/common';
import { BarnabasError, internal } from '@barnabas/protocol';
import type { RepairableLog } from '@barnabas/log';
import type { ReplicaDriver, ReplicaPartition } from '../replicas/replica-driver.js';

export interface LogInspectorOptions {
  readonly nodeId: number;
  readonly clusterId: () => string;
  readonly driver: Pick<ReplicaDriver, 'findById' | 'inspectLog'>;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly onFault: (fault: InvariantError) => void;
}

const { LogCondition } = internal;
const PENDING: internal.InspectedLog = { condition: LogCondition.PENDING };
const MAX_WAIT_MS = 1_000;

interface Inspection {
  /** The result is valid while these two are unchanged. */
  readonly leaderEpoch: number;
  readonly state: ReplicaPartition['log'];
  readonly result: Promise<internal.InspectedLog>;
}

/** The partitions are unavailable meanwhile, so larger and further logs are trusted. */
const MAX_VERIFIED_BYTES = 16 * 1024 * 1024;
const MAX_VERIFICATIONS = 64;

export class LogInspector {
  readonly #verifications = new WeakMap<RepairableLog, { leaderEpoch: number; result: Promise<unknown> }>();
  #verifying = 0;
  readonly #inspections = new WeakMap<ReplicaPartition, Inspection>();

  constructor(private readonly options: LogInspectorOptions) {}

  async inspect(request: internal.InspectLogsRequest): Promise<internal.InspectLogsResponse> {
    const { nodeId, clusterId, timers } = this.options;
    if (request.clusterId !== clusterId()) {
      throw new BarnabasError(
        'INCONSISTENT_CLUSTER_ID',
        `This broker belongs to cluster ${clusterId()}, not ${request.clusterId}. Check the advertised listeners.`,
      );
    }
    if (request.brokerId !== nodeId) {
      throw new BarnabasError(
        'INVALID_REQUEST',
        `This is broker ${nodeId}, not ${request.brokerId}. Check the advertised listeners.`,
      );
    }
    const timeout = deferred<internal.InspectedLog>();
    const timer = timers.after(MAX_WAIT_MS, () => timeout.resolve(PENDING));
    const logs = await Promise.all(
      request.partitions.map((one) => Promise.race([this.#resultOf(one), timeout.promise])),
    );
    timer.cancel();
    return { logs };
  }

  async #resultOf(requested: internal.PartitionToInspect): Promise<internal.InspectedLog> {
    const partition = this.options.driver.findById(requested.topicId, requested.partition);
    // In an earlier epoch, the log may still grow.
    if (partition === undefined || partition.leaderEpoch < requested.leaderEpoch) return PENDING;
    const { leaderEpoch, log: state } = partition;
    const known = this.#inspections.get(partition);
    if (known?.leaderEpoch === leaderEpoch && known.state === state && state.kind !== 'online') return known.result;
    const result = this.#read(partition);
    this.#inspections.set(partition, { leaderEpoch, state, result });
    return result;
  }

  /** Damage that no read has met yet takes the log offline, so that the election prefers an intact one. */
  async #verify(log: RepairableLog, { leaderEpoch }: ReplicaPartition): Promise<unknown> {
    const known = this.#verifications.get(log);
    if (known?.leaderEpoch === leaderEpoch) return known.result;
    if (log.sizeInBytes > MAX_VERIFIED_BYTES || this.#verifying >= MAX_VERIFICATIONS) return undefined;
    this.#verifying++;
    const result = log.verify().finally(() => this.#verifying--);
    this.#verifications.set(log, { leaderEpoch, result });
    return result;
  }

  async #read(partition: ReplicaPartition): Promise<internal.InspectedLog> {
    const { driver, logger, onFault } = this.options;
    try {
      const inspected = await driver.inspectLog(partition, (log) => this.#verify(log, partition));
      const { gaps, tieredGaps = [], epochs, ...offsets } = inspected;
      const { log, lost } = partition;
      const isDamaged = gaps.length > 0 || lost !== undefined || (log.kind === 'offline' && log.lost !== undefined);
      const usable = partition.isLogFailed ? LogCondition.FAILED : LogCondition.ONLINE;
      const summary = { ...offsets, gaps: [...gaps], tieredGaps: [...tieredGaps], epochs: [...epochs] };
      return { condition: isDamaged ? LogCondition.DAMAGED : usable, summary };
    } catch (error) {
      if (error instanceof InvariantError) onFault(error);
      this.#inspections.delete(partition);
      logger.warn('Failed to read a partition log for an unclean election', {
        action: 'check the disk, and the free space in the temporary directory',
        topic: partition.topic,
        partition: partition.partition,
        error,
      });
      return { condition: LogCondition.UNSPECIFIED };
    }
  }
}
