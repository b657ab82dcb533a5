/** Follows the names of topics and tenants, and combines them with the ACLs for the SQL engine's ownership rules. */
import { isMirror, SQL_TOPIC, Tenants } from '@barnabas/edge/local-server';
import type { CallerAccess, MetadataImage, MetadataPublisher } from '@barnabas/edge/local-server';
import type { Ownership } from '@barnabas/sql';

export class ClusterNames implements MetadataPublisher {
  readonly name = 'sql-names';
  #image: MetadataImage | undefined;
  /** Topic names by their lowercase form. Built on first use after topics have changed. */
  #index: { readonly of: MetadataImage['topics']; readonly names: ReadonlyMap<string, string[]> } | undefined;

  publish(_changes: unknown, image: MetadataImage): void {
    this.#image = image;
  }

  /** A link may mirror a query's definition before its output topic, so a missing topic counts if `_sql` does. */
  isMirrored(name: string): boolean {
    const topics = this.#image?.topics;
    const topic = topics?.named(name) ?? topics?.named(SQL_TOPIC);
    return topic !== undefined && isMirror(topic);
  }

  /** Undefined if ACLs are disabled. */
  ownership({ permits }: CallerAccess): Ownership | undefined {
    if (permits === undefined) return undefined;
    return {
      permits: ({ principal, address = '', groups = [] }, operation, resourceName) =>
        permits(
          { principal, address, groups, clientId: '', listener: '', gateway: undefined },
          { operation, resourceType: 'TOPIC', resourceName },
        ),
      topicsNamed: (name) => this.#topicsNamed(name.toLowerCase()),
      prefixesOf: (name) =>
        (this.#image === undefined ? [] : Tenants.of(this.#image.configs).all)
          .map(({ prefix }) => prefix)
          .filter((prefix) => name.toLowerCase().startsWith(prefix.toLowerCase())),
    };
  }

  #topicsNamed(key: string): readonly string[] {
    const topics = this.#image?.topics;
    if (topics === undefined) return [];
    if (this.#index?.of !== topics) {
      const names = new Map<string, string[]>();
      for (const { name } of topics.values())
        names.set(name.toLowerCase(), [...(names.get(name.toLowerCase()) ?? []), name]);
      this.#index = { of: topics, names };
    }
    return this.#index.names.get(key) ?? [];
  }
}
