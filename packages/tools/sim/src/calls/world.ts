/** A cluster whose gateways serve a registered service, its target, and the history of its calls. */
import type { v1 } from '@barnabas/protocol';
import type { Channel } from '@barnabas/rpc';
import type { ClientProcess } from '../cluster/clients/client-process.js';
import { Cluster } from '../cluster/cluster.js';
import type { ClusterObserver } from '../cluster/cluster.js';
import type { Call } from '../cluster/network/call.js';
import type { RoleNode } from '../cluster/nodes/role-node.js';
import { CallGateway } from './gateway-node.js';
import type { CallBug } from './injected-bugs.js';
import { Ledger } from './ledger.js';
import { isCalm, planClusterOfCalls } from './plan.js';
import { TargetServer } from './target-server.js';

export class CallsWorld extends Cluster {
  readonly gateways: readonly CallGateway[];
  readonly ledger: Ledger;
  readonly server: TargetServer;
  /** Whether the service is registered. */
  isReady = false;

  constructor(
    seed: number,
    readonly injected: CallBug,
  ) {
    const observer: ClusterObserver = {};
    super(seed, injected, (rng, needs) => planClusterOfCalls(rng, needs, seed), observer);
    this.ledger = new Ledger(this, isCalm(seed));
    this.server = new TargetServer(this, this.ledger);
    observer.committed = (partition, batch) => this.runCheck(() => this.ledger.committed(partition, batch));
    observer.onReceive = ({ method, isRequest, message, call }) => {
      if (method !== 'ShareConsume' || isRequest) return;
      if ((message as v1.ShareConsumeResponse).response?.$case === 'started') this.ledger.streamOpened(call as Call);
    };
    this.gateways = Array.from({ length: this.rng.between(2, 3) }, (_, index) => new CallGateway(index + 1, this));
    for (const gateway of this.gateways) gateway.start();
  }

  /** The base class reads this before the gateways exist. */
  override get nodes(): readonly RoleNode[] {
    return [...super.nodes, ...((this.gateways as readonly CallGateway[] | undefined) ?? [])];
  }

  /** A channel to a random gateway, as through a load balancer. */
  anyGateway({ connector }: ClientProcess): Channel {
    return connector.channel(`${this.rng.pick(this.gateways).name}:7600`);
  }
}
