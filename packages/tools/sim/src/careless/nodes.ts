/** Machines whose roles have the options and limits that `barnabas start` gives them. */
import type { createBroker } from '@barnabas/broker';
import type { createController } from '@barnabas/controller';
import { openLogDisks } from '@barnabas/log';
import type { LogManager, PartitionLog } from '@barnabas/log';
import type { Disk } from '@barnabas/store';
import type { ClusterEnvironment } from '../cluster/environment.js';
import { BrokerNode } from '../cluster/nodes/broker-node.js';
import { ControllerNode } from '../cluster/nodes/controller-node.js';
import { withOverrides } from '../kernel/overrides.js';
import type { Append } from './ledger.js';
import { RecentRollbacks } from './recent-rollbacks.js';
import { checkingReserve } from './small-disks.js';

export class ProductionBroker extends BrokerNode {
  readonly rollbacks = new RecentRollbacks(this.id);
  /** The disk generation that the current process found when it started. */
  initialGeneration = 0;
  readonly #watched = new WeakSet<PartitionLog>();
  #logs: LogManager | undefined;

  constructor(
    id: number,
    env: ClusterEnvironment,
    private readonly onAppended: (append: Append, batches: Buffer) => void,
  ) {
    super(id, env);
  }

  override get logs(): LogManager | undefined {
    return this.node && this.#logs;
  }

  protected override roleOptions(factory: Disk): Partial<Parameters<typeof createBroker>[0]> {
    return {
      openLogs: async (options) => {
        const limits = { ...options.limits, ...(!this.env.hasJournals && { journalBytes: 0 }) };
        const real = await openLogDisks({ ...options, factory, limits });
        this.initialGeneration = real.identity?.mark?.generation ?? 0;
        const logs = withOverrides(real, { openLog: async (...args) => this.#watch(await real.openLog(...args)) });
        const faulty = this.env.bug.logs?.(logs, this.env) ?? logs;
        this.#logs = this.disk.capacityBytes === undefined ? faulty : checkingReserve(faulty, this.disk, this.env);
        return this.#logs;
      },
    };
  }

  #watch(log: PartitionLog): PartitionLog {
    if (this.#watched.has(log)) return log;
    this.#watched.add(log);
    const { topic, topicId, partition } = log;
    const append = log.appendAsLeader.bind(log);
    log.appendAsLeader = (batches, options) => {
      const result = append(batches, options);
      const position = { brokerId: this.id, leaderEpoch: options.leaderEpoch, offset: result.baseOffset };
      if (!result.duplicate) this.onAppended({ topic, topicId, partition, ...position }, batches);
      return result;
    };
    return log;
  }
}

export class ProductionController extends ControllerNode {
  protected override roleOptions(): Partial<Parameters<typeof createController>[0]> {
    return { watchesRecoveries: true };
  }
}
