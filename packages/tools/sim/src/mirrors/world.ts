/** Two clusters on one network, and the faults that strike them. */
import { unreachable } from '@barnabas/common';
import { Network } from '../cluster/network/network.js';
import type { RoleNode } from '../cluster/nodes/role-node.js';
import { Outages } from '../cluster/outages.js';
import { Simulation } from '../kernel/simulation.js';
import type { MirrorsBug } from './injected-bugs.js';
import { planMirrors } from './plan.js';
import type { Fault, MirrorsPlan } from './plan.js';
import { Site } from './site.js';

export class MirrorsWorld extends Simulation {
  readonly plan: MirrorsPlan;
  readonly network: Network;
  readonly west: Site;
  readonly east: Site;
  /** The cluster that accepts writes. */
  primary: Site;
  failovers = 0;
  /** The cluster whose machines stay down. */
  lost: Site | undefined;

  constructor(
    seed: number,
    readonly bug: MirrorsBug,
  ) {
    super(seed);
    this.plan = planMirrors(this.rng);
    this.network = new Network(this, this.plan.cluster.network, (envelope) =>
      bug.onReceive === undefined ? envelope.message : bug.onReceive(envelope, this.west.env),
    );
    this.west = new Site(this, 'west');
    this.east = new Site(this, 'east');
    this.primary = this.west;
    for (const node of this.nodes) node.start();
    this.#supervise();
  }

  get standby(): Site {
    return this.primary.other;
  }

  /** The machines of the clusters that are not lost. */
  get nodes(): readonly RoleNode[] {
    return [this.west, this.east].flatMap((site) => (site === this.lost ? [] : site.nodes));
  }

  failOver(): void {
    this.primary = this.standby;
    this.failovers += 1;
  }

  startFaults(): void {
    const { rng, plan, scheduler } = this;
    if (plan.faults.length === 0) return;
    scheduler.after(rng.between(1, 2 * plan.cluster.faultEveryMs), 'nemesis', () => {
      if (this.isWindingDown) return;
      this.#inject(rng.pick(plan.faults), rng.pick(this.nodes));
      this.startFaults();
    });
  }

  heal(): void {
    this.isWindingDown = true;
    this.trace.note('  everything is healed');
    this.network.join();
    this.network.links.disableLateDelivery();
    for (const node of [...this.west.nodes, ...this.east.nodes]) node.disk.heal();
  }

  /** Cuts the network between the clusters. */
  separateSites(ms: number): void {
    new Outages(this.west.env).separate(this.west.nodes, this.east.nodes, ms);
  }

  #inject(fault: Fault, node: RoleNode): void {
    const { rng } = this;
    this.trace.note(`  ${fault}, candidate target ${node.name}`);
    this.counters.count(fault);
    switch (fault) {
      case 'kill':
        return node.kill();
      case 'powerLoss':
        return node.losePower(rng.chance(0.5));
      case 'restart':
        return node.stop(rng.between(500, 3000));
      case 'freeze':
        return node.freeze(rng.between(50, 5000));
      case 'stall':
        return node.disk.stall(rng.between(50, 2000));
      case 'fullDisk':
        return node.disk.fill(rng.between(50, 3000));
      case 'reset':
        return this.network.reset();
      case 'isolation':
        return new Outages(this.west.env).separate([node], this.nodes, rng.between(100, 6000));
      case 'linkOutage':
        return this.separateSites(rng.between(100, 8000));
      default:
        unreachable(fault);
    }
  }

  #supervise(): void {
    this.scheduler.after(this.rng.between(200, 1500), 'supervisor', () => {
      for (const node of this.nodes) node.start();
      this.#supervise();
    });
  }
}
