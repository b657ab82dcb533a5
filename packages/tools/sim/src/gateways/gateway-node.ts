/** A gateway machine: the real role, without its HTTP port and edges. */
import { createGateway, gatewayConfig } from '@barnabas/gateway';
import { isLoaded } from '@barnabas/metadata';
import type { MetadataSource } from '@barnabas/metadata';
import type { Role } from '@barnabas/rpc';
import type { ClusterEnvironment } from '../cluster/environment.js';
import { RoleNode } from '../cluster/nodes/role-node.js';
import type { ProcessDependencies } from '../cluster/nodes/role-node.js';

export class GatewayNode extends RoleNode {
  #source: MetadataSource | undefined;

  constructor(id: number, env: ClusterEnvironment) {
    super('gateway', id, env);
  }

  get hasMetadata(): boolean {
    return isLoaded(this.#source?.image);
  }

  protected make({ environment, connector }: ProcessDependencies): Role {
    const { plan, rng } = this.env;
    const config = gatewayConfig.parse({
      'controller.quorum.voters': '1@controller-1:7800',
      'request.timeout.ms': plan.brokerConfig['request.timeout.ms'],
      'linger.ms': rng.pick([0, 5]),
    });
    const onMetadata = (source: MetadataSource): void => void (this.#source = source);
    return createGateway({ config, environment, connector, isEmbedded: true, onMetadata });
  }

  protected forget(): void {
    this.#source = undefined;
  }
}
