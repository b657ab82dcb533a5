/** The connection properties that expressions can read. */
import type { Catalog } from './catalog.js';

export interface ConnectionSettings {
  readonly all: readonly (readonly [string, string])[];
  /** Throws for a setting that is not there. */
  get(name: string): string;
  set(name: string, value: string): unknown;
}

/** As a client has opened it. */
export interface ConnectionInfo {
  readonly user: string;
  readonly database: string;
  readonly version: string;
  readonly settings: ConnectionSettings;
}

export interface Connection extends ConnectionInfo {
  /** What the caller may see. */
  readonly catalog: Catalog;
  readonly nowMs: number;
}
