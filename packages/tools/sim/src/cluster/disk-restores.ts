/**
 * Copies disks and later restores a node from a copy, as an operator does with a volume snapshot.
 *
 * A copy is restored only when the cluster should be able to tolerate it. For a broker, the metadata log must have a
 * later disk generation than the copy. For a controller, the other two must hold every entry that it has acknowledged.
 *
 *   restore   a broker does not serve from an older copy until the controller has stopped relying on it
 */
import { Violation } from '../kernel/violation.js';
import type { Cluster } from './cluster.js';
import type { BrokerNode } from './nodes/broker-node.js';
import type { ControllerNode } from './nodes/controller-node.js';
import { ReplicaLog } from './truth/replica-log.js';

const RETRY_MS = 300;

export class DiskRestores {
  /** Nodes waiting to be restored. */
  readonly #pending = new Set<string>();

  constructor(private readonly cluster: Cluster) {}

  restoreBroker(): void {
    const { rng, brokers, truth } = this.cluster;
    const broker = rng.pick(brokers);
    const generation = broker.logs?.identity?.mark?.generation;
    if (!broker.isServing || generation === undefined) return;
    const shadows = () =>
      [...truth.partitions()].map(({ topicId, partition }) => truth.replica(broker.id, topicId, partition));
    const copies = new Map(shadows().map((log) => [log, new ReplicaLog().restore(log)]));
    this.#later(broker, (restoreCopy) => {
      // The generation that is being written may be in the copy already.
      if ((this.cluster.image?.brokers.get(broker.id)?.diskGeneration ?? 0) <= generation + 1) {
        if (broker.isServing && rng.chance(0.3)) broker.stop(1000);
        return false;
      }
      this.#restore(broker, restoreCopy);
      for (const log of shadows()) log.restore(copies.get(log) ?? new ReplicaLog()).isRestored = true;
      const { logDirectoryId } = this.cluster.image?.brokers.get(broker.id) ?? {};
      this.cluster.watch((image) => {
        const registration = image.brokers.get(broker.id);
        // If the restore goes unnoticed, the checks apply again once the broker serves from the copy.
        const isNoticed = registration?.logDirectoryId !== logDirectoryId;
        if (!isNoticed && !broker.isServing) return false;
        if (!isNoticed)
          this.cluster.fail(new Violation('restore', 'a broker serves from an older copy', { id: broker.id }));
        for (const log of shadows()) log.isRestored = false;
        return true;
      });
      return true;
    });
  }

  restoreController(): void {
    const { rng, controllers } = this.cluster;
    const controller = rng.pick(controllers);
    if (!controller.isServing) return;
    this.#later(controller, (restoreCopy) => {
      const leader = this.cluster.activeController?.status;
      const isCaughtUp = controllers.every(
        ({ status }) => status?.term === leader?.term && status?.lastIndex === leader?.lastIndex,
      );
      if (leader === undefined || controller.isActive || !isCaughtUp) return false;
      if (leader.voters.some(({ matchIndex }) => matchIndex < leader.lastIndex)) return false;
      this.#restore(controller, restoreCopy);
      return true;
    });
  }

  /** Copies the node's disk now, and calls `restore` from time to time until it returns true. */
  #later(node: BrokerNode | ControllerNode, restore: (restoreCopy: () => void) => boolean): void {
    const { cluster } = this;
    if (this.#pending.has(node.name)) return;
    this.#pending.add(node.name);
    const restoreCopy = node.snapshotDisk();
    const attempt = (): void => {
      if (restore(restoreCopy)) this.#pending.delete(node.name);
      else cluster.scheduleFault(RETRY_MS, 'restore', attempt);
    };
    cluster.scheduleFault(cluster.rng.between(100, 3000), 'restore', attempt);
  }

  #restore(node: BrokerNode | ControllerNode, restoreCopy: () => void): void {
    this.cluster.trace.note(`  ${node.name} is restored from an older copy`);
    this.cluster.counters.count(`${node.kind}s restored`);
    node.losePower(false);
    restoreCopy();
    node.disk.wasRestored = true;
  }
}
