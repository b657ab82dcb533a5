/**
 * A broker machine: the real role on a simulated disk, with logs that report their operations to the ground truth
 * model.
 */
import { createBroker } from '@barnabas/broker';
import type { ReplicaNode } from '@barnabas/broker/parts';
import { openLogManager } from '@barnabas/log';
import { hasValueFiles } from '../../disk/mounted-value-files.js';
import type { LogManager, LogManagerOptions } from '@barnabas/log';
import type { MetadataImage, MetadataSource } from '@barnabas/metadata';
import type { Role } from '@barnabas/rpc';
import { MemoryObjects } from '@barnabas/store';
import type { Disk } from '@barnabas/store';
import { checkingIntactLogs } from '../checks/intact-logs.js';
import { checkingReadErrors } from '../checks/read-errors.js';
import type { ClusterEnvironment } from '../environment.js';
import { RoleNode } from './role-node.js';
import type { ProcessDependencies } from './role-node.js';

export class BrokerNode extends RoleNode {
  /** Part of the disk: wiped and rolled back with it. */
  readonly metadataCopies = new MemoryObjects();
  #node: ReplicaNode | undefined;
  #source: MetadataSource | undefined;
  #logs: LogManager | undefined;

  constructor(id: number, env: ClusterEnvironment) {
    super('broker', id, env);
  }

  /** Defined once its logs are open. */
  get node(): ReplicaNode | undefined {
    return this.#node;
  }

  get logs(): LogManager | undefined {
    return this.#logs;
  }

  get image(): MetadataImage | undefined {
    return this.#source?.image;
  }

  override snapshotDisk(): () => void {
    const restoreFiles = super.snapshotDisk();
    const { objects } = this.metadataCopies;
    const copies = [...objects];
    return () => {
      restoreFiles();
      objects.clear();
      for (const [name, bytes] of copies) objects.set(name, bytes);
    };
  }

  override wipeDisk(): void {
    super.wipeDisk();
    this.metadataCopies.objects.clear();
  }

  protected make({ environment, connector, files }: ProcessDependencies): Role {
    const { plan, bug } = this.env;
    const factory = bug.files?.(files, this.env) ?? files;
    return createBroker({
      config: {
        ...plan.brokerConfig,
        ...this.machineConfig,
        'node.id': this.id,
        'broker.rack': `rack-${this.id % (plan.racks ?? 2)}`,
      },
      environment,
      connector,
      metadataCopies: this.metadataCopies,
      reservesProducerIds: true,
      ...(bug.objects && { objects: bug.objects }),
      openLogs: (options) => this.#openLogs(options, factory),
      coordinator: (options) => bug.coordinator?.(options, this.env) ?? options,
      observer: {
        onMetadata: (source) => (this.#source = source),
        onNode: (node) => (this.#node = node),
      },
      ...this.roleOptions(factory),
    });
  }

  /** Options that replace the usual ones. */
  protected roleOptions(_files: Disk): Partial<Parameters<typeof createBroker>[0]> {
    return {};
  }

  protected forget(): void {
    this.#node = undefined;
    this.#source = undefined;
    this.#logs = undefined;
  }

  async #openLogs(options: LogManagerOptions, factory: Disk): Promise<LogManager> {
    const { plan, bug, truth } = this.env;
    const { idleCloseMs } = plan;
    // In some clusters, logs alternate between the journal and their own syncs.
    const minJournaledWrites = 1 + (idleCloseMs % 3);
    const limits = {
      ...options.limits,
      eagerDatabases: idleCloseMs % 4,
      idleCloseMs,
      maxWriteBytes: 1000,
      minJournaledWrites,
      minValueFileBytes: hasValueFiles(idleCloseMs) ? 300 : Infinity,
      ...(!this.env.hasJournals && { journalBytes: 0 }),
    };
    const logs = truth.watching(this.id, await openLogManager({ ...options, factory, limits }));
    this.#logs = checkingIntactLogs(checkingReadErrors(bug.logs?.(logs, this.env) ?? logs, this.env), this.env);
    return this.#logs;
  }
}
