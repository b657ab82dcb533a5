/**
 * Tracks each tenant's stored bytes and write and read rates, as reported in the heartbeats of partition leaders. This
 * state is not replicated: a new active controller rebuilds it from the next heartbeats.
 */
import { Tenants } from '@barnabas/metadata';
import type { MetadataImage } from '@barnabas/metadata';
import type { internal } from '@barnabas/protocol';

export type Usage = Omit<internal.TenantUsage, 'name'>;

export class TenantUsage {
  readonly #byBroker = new Map<number, ReadonlyMap<string, Usage>>();

  /** Replaces the broker's previous report. */
  recordHeartbeat(brokerId: number, tenants: readonly internal.TenantUsage[]): void {
    if (tenants.length === 0) this.#byBroker.delete(brokerId);
    else this.#byBroker.set(brokerId, new Map(tenants.map(({ name, ...usage }) => [name, usage])));
  }

  /** Discards all reports, which are stale after a controller failover. */
  forget(): void {
    this.#byBroker.clear();
  }

  /** Sums usage over unfenced brokers. A fenced broker's partitions are counted by their new leaders. */
  of({ brokers }: Pick<MetadataImage, 'brokers'>, tenant: string): Usage {
    const sum = { storedBytes: 0, writeRate: 0, readRate: 0 };
    for (const [id, usages] of this.#byBroker) {
      const usage = usages.get(tenant);
      if (usage === undefined || brokers.get(id)?.fenced !== false) continue;
      sum.storedBytes += usage.storedBytes;
      sum.writeRate += usage.writeRate;
      sum.readRate += usage.readRate;
    }
    return sum;
  }

  /** Returns the tenants that have reached max.stored.bytes. */
  full(image: Pick<MetadataImage, 'brokers' | 'configs'>): string[] {
    return Tenants.of(image.configs).all.flatMap(({ name, settings }) => {
      const limit = settings['max.stored.bytes'];
      return limit !== null && this.of(image, name).storedBytes >= limit ? [name] : [];
    });
  }
}
