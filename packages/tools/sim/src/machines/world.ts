/** Three machines with a controller, a broker and a gateway each. The gateways are also behind one Service address. */
import { CallGateway } from '../calls/gateway-node.js';
import { RELIABLE_TARGET } from '../calls/target-server.js';
import { Cluster } from '../cluster/cluster.js';
import type { ClusterBug } from '../cluster/injected-bugs/injected-bug.js';
import type { RoleNode } from '../cluster/nodes/role-node.js';
import { MACHINE_IDS, planMachines } from './plan.js';

export const SERVICE = 'gateways';
const READINESS_INTERVAL_MS = 1_000;
const ISOLATED_CONNECTION_MS = 5_000;

export class MachinesWorld extends Cluster {
  readonly gateways: readonly CallGateway[];
  /** The host names of the clients. */
  readonly clients: string[] = [];
  readonly injected = {};
  readonly ledger = { entered(): void {} };
  readonly server = RELIABLE_TARGET;

  constructor(seed: number, bug: ClusterBug, sessionMs: number) {
    super(seed, bug, (rng) => planMachines(rng, sessionMs));
    this.gateways = MACHINE_IDS.map((id) => new CallGateway(id, this));
    for (const gateway of this.gateways) gateway.start();
    this.setEndpoints(MACHINE_IDS);
    for (const gateway of this.gateways) this.#checkReadiness(gateway);
  }

  /** The base class reads this before the gateways exist. */
  override get nodes(): readonly RoleNode[] {
    return [...super.nodes, ...((this.gateways as readonly CallGateway[] | undefined) ?? [])];
  }

  nodesOn(machine: number): readonly RoleNode[] {
    return this.nodes.filter(({ id }) => id === machine);
  }

  /** New connections to the Service go to the gateways of these machines. Existing connections stay. */
  setEndpoints(machines: readonly number[]): void {
    const hosts = machines.map((id) => this.network.host(`gateway-${id}`));
    this.network.services.set(SERVICE, hosts);
  }

  /** Does the work of a node's RoleRunner, which closes the connections of a gateway that is not ready. */
  #checkReadiness(gateway: CallGateway): void {
    const check = async (): Promise<void> => {
      const { process, isServing, name } = gateway;
      if (isServing && (await process?.role.checkReadiness?.()) !== undefined) {
        await process?.scope.delay(ISOLATED_CONNECTION_MS, 'closes its connections');
        for (const client of this.clients) this.network.resetAtServer(client, name);
      }
      this.#checkReadiness(gateway);
    };
    this.scheduler.after(
      READINESS_INTERVAL_MS,
      'readiness',
      () => void check().catch((error: unknown) => this.fail(error)),
    );
  }

  powerOff(machine: number): void {
    for (const node of this.nodesOn(machine)) node.losePower(false);
  }

  powerOn(machine: number, hasNewAddress: boolean): void {
    for (const node of this.nodesOn(machine)) {
      if (hasNewAddress) node.host.address += 1;
      node.start();
    }
  }

  /** Drops all packets between a machine and the other machines or clients, until `network.join`. */
  cut(machine: number, others: readonly number[], clients: readonly string[] = []): void {
    const peers = [...others.flatMap((other) => this.nodesOn(other)).map(({ name }) => name), ...clients];
    for (const { name } of this.nodesOn(machine)) {
      for (const peer of peers) {
        this.network.cut(name, peer);
        this.network.cut(peer, name);
      }
    }
  }
}
