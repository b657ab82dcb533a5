/** A machine running a program that uses the real client. It has no faults of its own, and exits only if killed. */
import { BarnabasClient } from '@barnabas/client';
import type { ClientOptions } from '@barnabas/client';
import { noMetrics } from '@barnabas/common';
import { createConnector } from '@barnabas/rpc';
import type { Connector } from '@barnabas/rpc';
import { Scope } from '../../kernel/scheduler.js';
import type { ChannelLimits } from '../network/channel.js';
import type { Host } from '../network/host.js';
import { simulatedLogger } from '../nodes/simulated-logger.js';
import type { ClusterEnvironment } from '../environment.js';

export class ClientProcess {
  readonly scope: Scope;
  readonly client: BarnabasClient;
  /** For code that creates its own clients in this process. */
  readonly options: ClientOptions;
  readonly connector: Connector;
  readonly #host: Host;

  constructor(
    private readonly env: ClusterEnvironment,
    /** The machine's name. */
    readonly name: string,
    /** By default the client bootstraps from all brokers, and has short timeouts. */
    settings?: { readonly options: ClientOptions; readonly limits: ChannelLimits },
  ) {
    const { scheduler, rng, network, plan } = env;
    this.scope = new Scope(scheduler, name);
    this.#host = network.host(name);
    const logger = simulatedLogger(env, name);
    const connector = createConnector({
      clientId: name,
      local: network.from(this.#host, this.scope, settings?.limits),
      logger,
      onFault: (fault) => env.fail(fault),
    });
    this.connector = connector;
    this.options = {
      ...(settings?.options ?? {
        bootstrap: Array.from(
          { length: plan.brokers },
          (_, index) => `${env.namePrefix ?? ''}broker-${index + 1}:7700`,
        ),
        requestTimeoutMs: 2000,
        defaultApiTimeoutMs: 10_000,
        socketConnectionSetupTimeoutMs: 2000,
      }),
      connector,
      environment: { clock: scheduler.clock(), timers: this.scope, random: rng, logger, metrics: noMetrics },
    };
    this.client = new BarnabasClient(this.options);
  }

  kill(): void {
    this.scope.end();
    this.env.network.died(this.#host, this.scope, 'kill');
  }
}
