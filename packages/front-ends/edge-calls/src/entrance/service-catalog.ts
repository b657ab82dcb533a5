/**
 * The registered services as one gateway knows them.
 *
 * Invariant: a method is reported as unknown only after the gateway has caught up with the stored definitions.
 */
import { BarnabasError } from '@barnabas/protocol';
import type { internal } from '@barnabas/protocol';
import type { Caller, ServiceDescriptors } from '@barnabas/rpc';
import type { CallParts } from '../definitions/call-parts.js';
import type { Definitions } from '../definitions/definitions.js';
import { onTopic } from '../services/service-handlers.js';
import type { ServicePlan } from '../services/service-plan.js';
import type { ServicePlans } from '../services/service-schemas.js';

export interface ServedService extends ServicePlan {
  readonly schemaId: number;
}

interface Entry {
  readonly value: internal.RegisteredServiceValue;
  served?: ServedService;
  descriptors?: ServiceDescriptors;
}

export class ServiceCatalog {
  #entries: ReadonlyMap<string, Entry> = new Map();
  readonly #listeners: ((names: readonly string[]) => void)[] = [];
  #isStarted = false;
  #refreshing: Promise<void> | undefined;
  #nextRefresh: Promise<void> | undefined;

  constructor(
    private readonly parts: Pick<CallParts, 'store' | 'callers' | 'environment'>,
    private readonly plans: ServicePlans,
    private readonly catchUpWithMetadata: () => Promise<void>,
  ) {
    parts.store.watch((definitions) => this.#apply(definitions));
  }

  start(): void {
    this.#isStarted = true;
  }

  watch(listener: (names: readonly string[]) => void): void {
    this.#listeners.push(listener);
  }

  /** Undefined if the service is unknown, or has not been loaded. */
  loaded(name: string): ServedService | undefined {
    return this.#entries.get(name)?.served;
  }

  /** Returns the service, after catching up unless it has the method. Undefined if it is not registered. */
  async find(name: string, method: string): Promise<ServedService | undefined> {
    const known = await this.#load(this.#entries.get(name));
    if (known?.methods.get(method)?.streaming === false) return known;
    await this.refresh();
    return this.#load(this.#entries.get(name));
  }

  /** Callers that arrive during a refresh share the next one, because it may have begun before their change. */
  refresh(): Promise<void> {
    if (this.#refreshing === undefined)
      return (this.#refreshing = this.#refresh().finally(() => (this.#refreshing = undefined)));
    const next = (): Promise<void> => {
      this.#nextRefresh = undefined;
      return this.refresh();
    };
    return (this.#nextRefresh ??= this.#refreshing.then(next, next));
  }

  /** Omits what cannot be read now, so that reflection still describes the node's other services. */
  async describe(): Promise<readonly ServiceDescriptors[]> {
    if (this.#isStarted) {
      await this.catchUpWithMetadata();
      await this.parts.store.ensure((state) => ({ records: [], answer: this.#apply(state) })).catch(() => undefined);
    }
    const entries = [...this.#entries].toSorted(([one], [other]) => (one < other ? -1 : 1));
    const described = await Promise.allSettled(entries.map(([, entry]) => this.#describe(entry)));
    return described.flatMap((result, index) => {
      if (result.status === 'fulfilled') return [result.value];
      this.parts.environment.logger.warn('Reflection omits a registered service whose schema cannot be read', {
        service: entries[index]?.[0],
        error: result.reason,
        action: 'check the schema registry, or register the service again',
      });
      return [];
    });
  }

  async #describe(entry: Entry): Promise<ServiceDescriptors> {
    const { schema, settings } = await this.plans.of(entry.value);
    return (entry.descriptors ??= {
      name: schema.name,
      files: schema.descriptors(`${schema.name.replaceAll('.', '/')}.proto`),
      isVisibleTo: (caller: Caller) =>
        this.parts.callers?.permits?.(caller, onTopic('DESCRIBE', settings.topic)) ?? true,
    });
  }

  async #load(entry: Entry | undefined): Promise<ServedService | undefined> {
    if (entry === undefined) return undefined;
    return (entry.served ??= { ...(await this.plans.of(entry.value)), schemaId: entry.value.schemaId });
  }

  async #refresh(): Promise<void> {
    if (!this.#isStarted) throw new BarnabasError('BROKER_NOT_AVAILABLE', 'The gateway is starting. Retry the call.');
    await this.catchUpWithMetadata();
    this.#apply(await this.parts.store.current());
  }

  #apply({ services }: Definitions): void {
    const isKnown = (name: string): boolean => this.#entries.get(name)?.value === services.get(name);
    if (services.size === this.#entries.size && [...services.keys()].every(isKnown)) return;
    this.#entries = new Map(
      Array.from(services, ([name, value]) => [name, (isKnown(name) && this.#entries.get(name)) || { value }]),
    );
    for (const listener of this.#listeners) listener([...services.keys()]);
  }
}
