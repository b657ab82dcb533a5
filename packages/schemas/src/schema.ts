/**
 * What the registry and its clients know of a schema whatever its language, and what each language has to offer.
 * Languages do no I/O: what a schema refers to is given with it.
 */
import { BarnabasError } from '@barnabas/protocol';

export const SCHEMA_TYPES = ['AVRO', 'JSON', 'PROTOBUF'] as const;
export type SchemaType = (typeof SCHEMA_TYPES)[number];

export interface SchemaReference {
  /** How the schema calls it. */
  readonly name: string;
  readonly subject: string;
  readonly version: number;
}

/** A schema that another refers to, without what it refers to itself. */
export interface ReferredSchema {
  readonly name: string;
  readonly text: string;
}

/** A schema with all that it needs: those first that others refer to. */
export interface SchemaSource {
  readonly text: string;
  readonly references: readonly ReferredSchema[];
}

export interface ParsedSchema {
  /** As it is stored and given to clients. */
  readonly text: string;
  /** The same for two texts that say the same. */
  readonly canonical: string;
}

/** How messages call the two schemas: `the new schema`, `version 3`. */
export interface SideNames {
  readonly reader: string;
  readonly writer: string;
}

export interface SchemaLanguage<Parsed extends ParsedSchema = ParsedSchema> {
  /**
   * Throws an Error that says what is wrong. `isNew`: rules that older registries did not have hold too; what is stored
   * must still be read.
   */
  parse(source: SchemaSource, isNew: boolean): Parsed;
  /** Why records written by `writer` cannot all be read by `reader`; each says where. Empty: they can. */
  problems(reader: Parsed, writer: Parsed, names: SideNames): readonly string[];
  /** Whether `given` is the form in which clients send `stored`, although their canonical texts differ. */
  isFormOf?(given: Parsed, stored: Parsed): boolean;
}

/** The numbers that Confluent's registry has for what can go wrong. */
export const REGISTRY_CODES = {
  subjectNotFound: 40401,
  versionNotFound: 40402,
  schemaNotFound: 40403,
  subjectSoftDeleted: 40404,
  subjectNotSoftDeleted: 40405,
  versionSoftDeleted: 40406,
  versionNotSoftDeleted: 40407,
  noSubjectCompatibility: 40408,
  noSubjectMode: 40409,
  incompatible: 409,
  invalidSchema: 42201,
  invalidVersion: 42202,
  invalidCompatibility: 42203,
  invalidMode: 42204,
  notPermitted: 42205,
  referenceExists: 42206,
  invalidSubject: 42208,
  schemaTooLarge: 42209,
  invalidRuleSet: 42210,
} as const;

const ERROR_NAMES = {
  404: 'RESOURCE_NOT_FOUND',
  409: 'INCOMPATIBLE_SCHEMA',
  422: 'INVALID_REQUEST',
} as const;

/** The error of the table for one of these, with its number. */
export function registryError(kind: keyof typeof REGISTRY_CODES, message: string): BarnabasError {
  const registryCode = REGISTRY_CODES[kind];
  const group = String(registryCode).slice(0, 3) as unknown as keyof typeof ERROR_NAMES;
  const name =
    kind === 'invalidSchema' ? 'INVALID_SCHEMA' : kind === 'notPermitted' ? 'POLICY_VIOLATION' : ERROR_NAMES[group];
  return new BarnabasError(name, message, { registryCode });
}
