/** Connects push delivery to the network, and loads its code when the first subscription exists. */
import { connect } from 'node:net';
import type { SecureContext } from 'node:tls';
import { createTlsContext } from '@barnabas/common/trust';
import type { LocalServer } from '@barnabas/edge/local-server';
import { v1 } from '@barnabas/protocol';
import type { internal } from '@barnabas/protocol';
import { CertificateStore } from '@barnabas/rpc';
import type { CertificateSources } from '@barnabas/rpc';
import type { CallParts } from '../definitions/call-parts.js';
import { PushMetrics } from './push-metrics.js';
import type { PushRunner, PushRunnerParts } from './push-runner.js';
import type { PushStatus } from './subscription-handlers.js';

/** Creates a runner with targets of its own, instead of those on the network. */
export type MakeRunner = (parts: Omit<PushRunnerParts, 'openTarget'>) => PushRunner;

export class PushDelivery {
  readonly #metrics: PushMetrics;
  #certificates: CertificateStore | undefined;
  #tlsContext: SecureContext | undefined;
  #loading: Promise<PushRunner> | undefined;
  #runner: PushRunner | undefined;
  #isStopped = false;

  constructor(
    private readonly parts: CallParts,
    private readonly sources: CertificateSources,
    private readonly makeRunner?: MakeRunner,
  ) {
    this.#metrics = new PushMetrics(parts.environment.metrics, () => this.#runner?.samples() ?? []);
  }

  /** Throws INVALID_CONFIG if the configured certificates cannot be used. */
  start(server: LocalServer): void {
    const { parts, sources } = this;
    const { logger, metrics, timers } = parts.environment;
    if ((sources.keystoreLocation ?? sources.truststoreLocation) !== undefined) {
      this.#certificates = new CertificateStore({ name: 'push', sources, logger, metrics, timers });
      this.#certificates.onChange(() => (this.#tlsContext = undefined));
    }
    parts.store.watch((definitions) => {
      if (this.#isStopped || (definitions.subscriptions.size === 0 && this.#loading === undefined)) return;
      (this.#loading ??= this.#load(server))
        .then((runner) => runner.update(definitions))
        .catch((error: unknown) =>
          logger.error('Push delivery failed', { action: 'report it with this log line', error }),
        );
    });
  }

  onMetadata(): void {
    this.#runner?.reconcileSoon();
  }

  statusOf(value: internal.PushSubscriptionValue): PushStatus {
    return this.#runner?.statusOf(value) ?? { state: v1.PushState.UNSPECIFIED, problem: '' };
  }

  async stop(graceMs: number): Promise<void> {
    this.#isStopped = true;
    this.#certificates?.close();
    await (await this.#loading)?.stop(graceMs);
  }

  async #load(server: LocalServer): Promise<PushRunner> {
    const parts = { ...this.parts, server, metrics: this.#metrics };
    if (this.makeRunner !== undefined) return (this.#runner = this.makeRunner(parts));
    const { PushRunner: Runner } = await import('./push-runner.js');
    const { openTarget } = await import('../targets/open-target.js');
    const { environment, destinations } = this.parts;
    const network = {
      guard: destinations,
      dial: (host: string, port: number) => connect({ host, port }),
      tlsContext: () => (this.#tlsContext ??= createTlsContext(this.#certificates?.current ?? {})),
      timers: environment.timers,
      clock: environment.clock,
    };
    return (this.#runner = new Runner({ ...parts, openTarget: (url, service) => openTarget(url, service, network) }));
  }
}
