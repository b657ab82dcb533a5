/** The objects visible to a caller, in PostgreSQL's model: tables with OIDs, and their primary keys. */
import type { NamedType } from '../values/types.js';

export interface CatalogColumn extends NamedType {
  readonly isKey: boolean;
}

/** A topic, a stream or a table. */
export interface CatalogTable {
  readonly name: string;
  /** Empty where they are not asked for. */
  readonly columns: readonly CatalogColumn[];
  /** Whether its key columns have one row for each value: it is a table, and no stream. */
  readonly isKeyed?: boolean;
}

/** The primary key of a table, as the index that other databases have for it. */
interface PrimaryKey {
  readonly oid: number;
  readonly name: string;
  readonly table: string;
  readonly columns: readonly string[];
  /** Their numbers, from 1. */
  readonly places: readonly number[];
}

const FIRST_OID = 16_384;
const OIDS = 2 ** 30;

/** The same at each gateway, and after a restart: by the name alone, unless two share one. */
export function oidsOf(names: readonly string[]): ReadonlyMap<string, number> {
  const taken = new Set<number>();
  return new Map(
    [...names].sort().map((name) => {
      let hash = 0x811c9dc5;
      for (const byte of Buffer.from(name)) hash = Math.imul(hash ^ byte, 0x01000193) >>> 0;
      let oid = FIRST_OID + (hash % OIDS);
      while (taken.has(oid)) oid += 1;
      taken.add(oid);
      return [name, oid];
    }),
  );
}

export interface CatalogParts {
  readonly tables: readonly CatalogTable[];
  readonly user: string;
  readonly database: string;
  readonly settings: readonly (readonly [string, string])[];
  /** False where a query reads none of the catalog's tables. Programs write those for many databases. Default true. */
  readonly isAsked?: boolean;
}

/** No topic has such a name. */
const ofKey = (table: string): string => `${table}\0`;

export class Catalog {
  readonly tables: readonly CatalogTable[];
  readonly user: string;
  readonly database: string;
  readonly settings: CatalogParts['settings'];
  readonly oids: ReadonlyMap<string, number>;
  readonly keys: readonly PrimaryKey[];
  readonly isAsked: boolean;

  constructor(parts: CatalogParts) {
    this.isAsked = parts.isAsked ?? true;
    ({ tables: this.tables, user: this.user, database: this.database, settings: this.settings } = parts);
    const keyed = this.tables.filter(({ isKeyed, columns }) => isKeyed === true && columns.some(({ isKey }) => isKey));
    this.oids = oidsOf([...this.tables.map(({ name }) => name), ...keyed.map(({ name }) => ofKey(name))]);
    this.keys = keyed.map(({ name, columns }) => {
      const places = columns.flatMap(({ isKey }, at) => (isKey ? [at + 1] : []));
      return {
        oid: this.oids.get(ofKey(name)) ?? 0,
        name: `${name}_pkey`,
        table: name,
        places,
        columns: places.map((place) => columns[place - 1]?.name ?? ''),
      };
    });
  }

  keyOf(oid: number): PrimaryKey | undefined {
    return this.keys.find((one) => one.oid === oid);
  }

  /** `clicks`, `public.clicks` or `"Clicks"`. */
  oidOf(text: string): number | undefined {
    if (/^\d+$/.test(text)) return Number(text);
    const name = text.replace(/^"?(public|pg_catalog)"?\./i, '').replace(/^"([\s\S]*)"$/, '$1');
    return this.oids.get(name) ?? this.oids.get(name.toLowerCase());
  }

  nameOf(oid: number): string {
    for (const [name, one] of this.oids) if (one === oid) return name.replace('\0', '_pkey');
    return oid === 0 ? '-' : String(oid);
  }
}
