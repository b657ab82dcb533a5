/** A gateway machine with the edge of durable calls and a schema registry. Its push target is simulated. */
import { present } from '@barnabas/common';
import { callsConfig, makeCalls, PushRunner } from '@barnabas/edge-calls/parts';
import { createGateway, gatewayConfig } from '@barnabas/gateway';
import type { GatewayOptions } from '@barnabas/gateway';
import { SCHEMAS_TOPIC } from '@barnabas/metadata';
import { service } from '@barnabas/rpc';
import type { CallContext, DynamicServices, Role } from '@barnabas/rpc';
import { SchemaRegistry, schemaService } from '@barnabas/schemas/registry';
import type { ClusterEnvironment } from '../cluster/environment.js';
import { RoleNode } from '../cluster/nodes/role-node.js';
import type { ProcessDependencies } from '../cluster/nodes/role-node.js';
import { withOverrides } from '../kernel/overrides.js';
import type { CallBug } from './injected-bugs.js';
import type { Ledger } from './ledger.js';
import { encodeOrder, ORDERS } from './service.js';
import type { Order, Response } from './service.js';
import type { TargetServer } from './target-server.js';

interface CallsEnvironment extends ClusterEnvironment {
  readonly injected: Pick<CallBug, 'target' | 'entrance'>;
  readonly ledger: Pick<Ledger, 'entered'>;
  readonly server: Pick<TargetServer, 'connect'>;
}

export class CallGateway extends RoleNode {
  /** The calls that the current process has not finished. */
  #running = new Set<CallContext>();

  constructor(
    id: number,
    private readonly world: CallsEnvironment,
  ) {
    super('gateway', id, world);
  }

  /** Describes the calls and the memory of requests that the gateway holds. */
  get leftovers(): string[] {
    const bytes = this.process?.memory.bytesOf('requests') ?? 0;
    const calls = this.#running.size;
    return bytes + calls === 0 ? [] : [`${this.name} holds ${calls} calls and ${bytes} bytes`];
  }

  protected make({ environment, connector }: ProcessDependencies): Role {
    const { plan, rng, injected, server } = this.world;
    const openTarget = () => {
      const target = server.connect(environment.timers, this);
      return injected.target?.(target) ?? target;
    };
    const edges: GatewayOptions['edges'] = [
      ({ router, makeTopic, onFault }) => {
        const { memory } = environment;
        const registry = new SchemaRegistry({ router, memory, makeTopic: () => makeTopic(SCHEMAS_TOPIC) });
        return { services: [schemaService(registry, onFault)], close: () => registry.close() };
      },
      (edge) =>
        makeCalls(
          edge,
          { config: callsConfig.parse({}), isLocal: true, isLoopbackOnly: true },
          (parts) => new PushRunner({ ...parts, openTarget }),
        ),
    ];
    const voters = Array.from({ length: plan.controllers }, (_, index) => `${index + 1}@controller-${index + 1}:7800`);
    const config = gatewayConfig.parse({
      'controller.quorum.voters': voters.join(','),
      'request.timeout.ms': plan.brokerConfig['request.timeout.ms'],
      'linger.ms': rng.pick([0, 5]),
    });
    const callers: GatewayOptions['callers'] = { secure: (services) => services };
    const role = createGateway({ config, environment, connector, isEmbedded: true, callers, edges });
    const entrance = present(role.dynamicServices, 'the entrance');
    const served = injected.entrance?.(entrance) ?? entrance;
    const handle = (order: Order, context: CallContext): Promise<Response> => this.#handle(served, order, context);
    return withOverrides<Role>(role, {
      services: [...role.services, service(ORDERS, { place: handle, quote: handle, book: handle })],
    });
  }

  protected forget(): void {
    this.#running = new Set();
  }

  /** Does the work of the gRPC server. */
  async #handle(entrance: DynamicServices, order: Order, context: CallContext): Promise<Response> {
    const { idempotencyKey } = order;
    const headers = new Map(idempotencyKey === undefined ? [] : [['idempotency-key', idempotencyKey]]);
    const metadata = [...headers].map(([name, value]) => [name, Buffer.from(value)] as const);
    const timeoutMs = order.hasDeadline ? context.timeoutMs : undefined;
    const running = this.#running.add(context);
    try {
      let response = await entrance.route(context.method);
      if (response !== undefined) return { status: response.status, text: response.details ?? '', isFromGateway: true };
      this.world.ledger.entered(order.id, timeoutMs);
      response = await entrance.call(
        { message: encodeOrder(order), metadata },
        withOverrides(context, { headers, timeoutMs }),
      );
      const { status, message = [], details, trailers = [] } = response;
      const isFromGateway = trailers.some(([name]) => name === 'barnabas-error-code');
      return { status, text: details ?? Buffer.from(message).toString(), isFromGateway };
    } finally {
      running.delete(context);
    }
  }
}
