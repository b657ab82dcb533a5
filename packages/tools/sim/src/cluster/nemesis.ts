/** Injects faults into a cluster. */
import { unreachable } from '@barnabas/common';
import { NO_LEADER } from '@barnabas/metadata';
import type { Events } from '../kernel/scenario-run.js';
import type { ClusterAdmin } from './clients/admin.js';
import type { Cluster } from './cluster.js';
import type { RoleNode } from './nodes/role-node.js';
import { Outages } from './outages.js';
import type { ClusterFault } from './plan.js';
import { startBurst } from './fault-burst.js';
import { DiskRestores } from './disk-restores.js';
import { corruptReplica } from './corrupt-replica.js';
import { unsteadyFollower } from './unsteady-follower.js';

const MAX_CLOCK_ERROR_MS = 1_800_000;

export class ClusterNemesis {
  /** In most runs, faults start only after the topics have been created. */
  readonly #startsEarly: boolean;
  readonly #outages: Outages;
  readonly #restores: DiskRestores;

  constructor(
    private readonly cluster: Cluster,
    private readonly admin: ClusterAdmin,
  ) {
    this.#startsEarly = cluster.rng.chance(0.15);
    this.#outages = new Outages(cluster);
    this.#restores = new DiskRestores(cluster);
    this.#scheduleNextAction();
    // Some scenarios inject only a few faults in a run, and this one takes seconds to have an effect.
    if (cluster.plan.faults.includes('memoryPressure'))
      cluster.scheduleFault(cluster.rng.between(2000, 5000), 'nemesis', () => this.#inject('memoryPressure'));
  }

  /** Heals all faults after `count` events. All work in progress must then complete. */
  async healAfter(events: Events, count: number): Promise<void> {
    const { network, nodes, trace } = this.cluster;
    await events.upTo(count);
    this.cluster.isWindingDown = true;
    trace.note('  everything is healed');
    network.join();
    network.links.disableLateDelivery();
    for (const node of nodes) {
      node.disk.heal();
      node.relieveMemory();
    }
  }

  #scheduleNextAction(): void {
    const { scheduler, rng, plan } = this.cluster;
    if (plan.faults.length === 0) return;
    scheduler.after(rng.between(1, 2 * plan.faultEveryMs), 'nemesis', () => {
      if (this.cluster.isWindingDown) return;
      if (this.#startsEarly || this.admin.isDone) this.#inject(rng.pick(plan.faults));
      this.#scheduleNextAction();
    });
  }

  #inject(fault: ClusterFault): void {
    const { rng, trace, counters, nodes, controllers, brokers } = this.cluster;
    const node = this.#victim();
    trace.note(`  ${fault}, candidate target ${node.name}`);
    counters.count(fault);
    switch (fault) {
      case 'kill':
        return node.kill();
      case 'powerLoss':
        return node.losePower(rng.chance(0.5));
      case 'killOfAll':
        return this.#forEachNode((item) => item.kill());
      case 'powerLossOfAll':
        return this.#forEachNode((item) => item.losePower(rng.chance(0.5)));
      case 'restart':
        return node.stop(rng.between(500, 3000));
      case 'freeze':
        return node.freeze(rng.between(50, 4000));
      case 'stall':
        return node.disk.stall(rng.between(50, 2000));
      case 'fullDisk':
        return node.disk.fill(rng.between(50, 5000));
      case 'corruption':
        return corruptReplica(this.cluster);
      case 'clockStep':
        // Stay below message.timestamp.after.max.ms, which leaders check against their own clocks.
        return node.clock.set(rng.between(-MAX_CLOCK_ERROR_MS, MAX_CLOCK_ERROR_MS));
      case 'deletedRecords':
        return this.admin.deleteRandomRecords();
      case 'failedWrite':
        return node.disk.failNextWrite(rng.pick(['refused', 'unsynced']));
      case 'failedSync':
        return node.disk.failNextSync();
      case 'failedRead':
        return node.disk.failNextReads(rng.between(1, 3));
      case 'outOfFiles':
        // A flood of connections often reaches all brokers.
        for (const forEachNode of rng.chance(0.5) ? [node] : brokers)
          forEachNode.disk.exhaustFiles(rng.between(50, 3000));
        return;
      case 'olderDisk':
        return this.#restores.restoreBroker();
      case 'olderControllerDisk':
        return this.#restores.restoreController();
      case 'reset':
        return this.cluster.network.reset();
      case 'slowLink':
        return this.#outages.slow(node, [rng.pick(nodes)], rng.between(20, 500), this.#outageMs());
      case 'isolation':
        return this.#outages.separate([node], nodes, this.#outageMs());
      case 'split':
        return this.#outages.separate(
          nodes.filter(() => rng.chance(0.5)),
          nodes,
          this.#outageMs(),
        );
      case 'oneWay':
        return this.#oneWay(node);
      case 'leaderWithoutControllers':
        return this.#outages.separate([this.#leader()], controllers, this.#outageMs());
      case 'leaderWithoutFollowers':
        return this.#outages.separate([this.#leader()], brokers, this.#outageMs());
      case 'slowControllers':
        return this.#outages.slow(this.#leader(), controllers, rng.between(100, 2000), this.#outageMs());
      case 'unsteadyFollower':
        return unsteadyFollower(this.cluster, this.#outages);
      case 'burst':
        return startBurst(this.cluster, this.#outages, this.admin);
      case 'deletedTopic':
        return this.admin.deleteRandomTopic();
      case 'reassignment':
        return this.admin.reassignRandomPartition();
      case 'morePartitions':
        return this.admin.addPartitions();
      case 'election':
        return this.admin.electPreferred();
      case 'memoryPressure':
        for (const item of rng.chance(0.5) ? [node] : brokers)
          item.fillMemory(rng.pick([0.8, 0.88, 0.95]), rng.between(200, 12_000));
        return;
      default:
        unreachable(fault);
    }
  }

  /** Brokers have more to lose than controllers. */
  #victim(): RoleNode {
    const { rng, controllers, brokers, activeController } = this.cluster;
    if (rng.chance(0.35)) return this.#leader();
    if (rng.chance(0.6)) return rng.pick(brokers);
    return rng.chance(0.5) ? (activeController ?? rng.pick(controllers)) : rng.pick(controllers);
  }

  /** Picks a broker that leads at least one partition. */
  #leader(): RoleNode {
    const { rng, brokers, image } = this.cluster;
    const leaders = [...(image?.topics.values() ?? [])].flatMap(({ partitions }) =>
      partitions.map(({ leader }) => leader),
    );
    const ids = leaders.filter((id) => id !== NO_LEADER);
    const broker = ids.length === 0 ? undefined : brokers[rng.pick(ids) - 1];
    return broker ?? rng.pick(brokers);
  }

  #forEachNode(inject: (node: RoleNode) => void): void {
    for (const node of this.cluster.nodes) inject(node);
  }

  #oneWay(node: RoleNode): void {
    const { rng, nodes } = this.cluster;
    const others = rng.chance(0.5) ? nodes : [rng.pick(nodes)];
    if (rng.chance(0.5)) this.#outages.blockOutbound(node, others, this.#outageMs());
    else this.#outages.blockInbound(node, others, this.#outageMs());
  }

  #outageMs(): number {
    return this.cluster.rng.between(100, 6000);
  }
}
