/**
 * The operator watches the custom resources in a namespace and reconciles a cluster with them, on every change and
 * periodically. Only one operator instance is active at a time.
 */
import type { Clock, Logger, Metrics, Sample } from '@barnabas/common';
import type { Target } from '@barnabas/state';
import { API_GROUP, KINDS, isNeededBy } from '@barnabas/state/core';
import type { Declaration, Kind } from '@barnabas/state/core';
import { needsReconcile, managedObjectName } from './core/index.js';
import type { Resource } from './core/index.js';
import { ClientsCa } from './clients-ca.js';
import { followResources } from './watch-resources.js';
import type { KubernetesApi } from './kubernetes-api.js';
import { whileLeading } from './leadership.js';
import { sampleResources } from './metrics.js';
import { pauseUnless } from './pause.js';
import { reconcileResource } from './reconcile-resource.js';
import type { ClientSettings } from './user-secret.js';
import { WorkQueue } from './work-queue.js';

export interface OperatorOptions {
  readonly api: KubernetesApi;
  readonly target: Target;
  readonly namespace: string;
  /** Label selector of the resources to manage. If empty, all resources of the namespace are managed. */
  readonly selector: string;
  /** Name of the Lease. */
  readonly lease: string;
  /** Identifies this process among the candidates for the lease. */
  readonly identity: string;
  /** Interval between reconciliations of an unchanged resource. */
  readonly intervalMs: number;
  /** The settings with which users' clients connect to the cluster. */
  readonly settings: () => ClientSettings;
  /** The Secret of the CA that signs user certificates. If undefined, none are issued. */
  readonly clientsCa?: string | undefined;
  /** Validity of a user certificate, in days. */
  readonly certificateDays: number;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: Metrics;
}

/** Number of concurrent reconciliations, so that one slow resource does not block the others. */
const WORKERS = 8;

/** Resolves when the signal is aborted. */
export function runOperator(options: OperatorOptions, signal: AbortSignal): Promise<void> {
  const { api, namespace, lease: name, identity, clock, logger } = options;
  let current: Session | undefined;
  sampleResources(options.metrics, () => current?.samples() ?? []);
  const work = async (whileLeading: AbortSignal) => {
    current = new Session({ ...options, api: api.until(whileLeading) });
    await current.run(whileLeading).finally(() => (current = undefined));
  };
  return whileLeading({ api, namespace, name, identity, clock, logger }, work, signal);
}

/** Ensures that the CA for user certificates exists. Nodes wait for its Secret before they start. */
export async function prepareClientsCa(options: Parameters<typeof clientsCaOf>[0]): Promise<void> {
  await clientsCaOf(options)?.current();
}

function clientsCaOf({
  api,
  namespace,
  clock,
  clientsCa: secret,
}: Pick<OperatorOptions, 'api' | 'namespace' | 'clock' | 'clientsCa'>): ClientsCa | undefined {
  return secret === undefined ? undefined : new ClientsCa({ api, namespace, secret, now: () => clock.now() });
}

/** The operator's state while this process holds the lease. */
class Session {
  readonly #resources = new Map<string, { readonly kind: Kind; readonly resource: Resource }>();
  readonly #queue: WorkQueue;
  readonly #passwords = new Map<string, string>();
  /** The readiness of each resource that has been reconciled. */
  readonly #ready = new Map<string, boolean>();
  readonly #unlisted = new Set(KINDS.map(({ name }) => name));
  readonly #authority: ClientsCa | undefined;

  constructor(private readonly options: OperatorOptions) {
    this.#queue = new WorkQueue(options);
    this.#authority = clientsCaOf(options);
  }

  async run(signal: AbortSignal): Promise<void> {
    const workers = Array.from({ length: WORKERS }, () => this.#work(signal));
    await Promise.all([...KINDS.map((kind) => this.#follow(kind, signal)), ...workers]);
  }

  samples(): readonly Sample[] {
    const counts = new Map<string, number>();
    for (const [key, ready] of this.#ready) {
      const series = JSON.stringify({ kind: key.split(' ')[0], ready: String(ready) });
      counts.set(series, (counts.get(series) ?? 0) + 1);
    }
    return [...counts].map(([labels, value]) => ({ labels: JSON.parse(labels) as Sample['labels'], value }));
  }

  #follow(kind: Kind, signal: AbortSignal): Promise<void> {
    const { api, namespace, selector, logger, clock } = this.options;
    const query = selector === '' ? '' : `?${new URLSearchParams({ labelSelector: selector }).toString()}`;
    const keyOf = (name: string) => `${kind.name} ${name}`;
    return followResources(
      {
        api,
        logger,
        clock,
        path: `/apis/${API_GROUP}/v1/namespaces/${namespace}/${kind.plural}${query}`,
        onChange: (resource) => {
          const key = keyOf(resource.metadata.name);
          const before = this.#resources.get(key)?.resource;
          this.#resources.set(key, { kind, resource });
          if (needsReconcile(before, resource)) this.#queue.add(key, clock.monotonic());
        },
        onDeleted: (name) => {
          this.#resources.delete(keyOf(name));
          this.#queue.remove(keyOf(name));
          this.#ready.delete(keyOf(name));
        },
        onListed: () => void this.#unlisted.delete(kind.name),
      },
      signal,
    );
  }

  async #work(signal: AbortSignal): Promise<void> {
    const { clock } = this.options;
    while (!signal.aborted) {
      // Ownership of an object can be decided only after all resources have been listed.
      const key = this.#unlisted.size > 0 ? undefined : this.#queue.take(clock.monotonic());
      if (key === undefined) {
        const waitMs = this.#unlisted.size > 0 ? 50 : this.#queue.waitMs(clock.monotonic());
        await pauseUnless(this.#queue.changed(), waitMs, signal);
      } else await this.#reconcile(key, signal);
    }
  }

  async #reconcile(key: string, signal: AbortSignal): Promise<void> {
    const existingResource = this.#resources.get(key);
    // The resource was deleted, so there is nothing to do.
    if (existingResource === undefined) return;
    const { clock, logger } = this.options;
    const { kind, resource } = existingResource;
    try {
      const { readiness, changes, isStale } = await reconcileResource(kind, resource, {
        ...this.options,
        signal,
        passwords: this.#passwords,
        authority: this.#authority,
        now: () => clock.now(),
        awaitsOthers: (declaration) => this.#awaitsOthers(declaration),
        duplicatesOf: (of, one) => this.#duplicatesOf(of, one),
      });
      if (changes.length > 0) logger.info('Changed the cluster', { object: key, changes });
      if (readiness !== undefined) this.#ready.set(key, readiness.isReady);
      if (isStale === true) this.#queue.failed(key, clock.monotonic());
      else if (readiness === undefined || readiness.isReady) this.#queue.succeeded(key);
      else {
        const action = 'check the Ready condition of the resource';
        logger.warn('Cluster does not match the resource', { action, object: key, reason: readiness.reason });
        this.#queue.failed(key, clock.monotonic());
      }
    } catch (error) {
      if (signal.aborted) return;
      const action = 'check the API server and the permissions of the service account';
      logger.warn('Failed to reconcile resource', { action, object: key, error: String(error) });
      this.#queue.failed(key, clock.monotonic());
    }
  }

  #awaitsOthers(declaration: Declaration): boolean {
    return [...this.#resources.values()].some(
      ({ kind, resource }) =>
        resource.status?.conditions === undefined &&
        resource.metadata.deletionTimestamp === undefined &&
        isNeededBy(declaration, { kind: kind.name, name: managedObjectName(kind.name, resource) ?? '' }),
    );
  }

  /** Returns the other resources that declare the same cluster object and are not being deleted. */
  #duplicatesOf(kind: Kind, resource: Resource): readonly Resource[] {
    const nameOf = (one: Resource) => managedObjectName(kind.name, one);
    const name = nameOf(resource);
    return [...this.#resources.values()]
      .filter((one) => one.kind === kind && one.resource.metadata.uid !== resource.metadata.uid)
      .map((one) => one.resource)
      .filter((item) => nameOf(item) === name && item.metadata.deletionTimestamp === undefined);
  }
}
