/**
 * The single definition of the fields of declared objects. check-fields.ts validates documents against it, and the
 * operator's core/resources.ts derives the schemas of the Kubernetes custom resources from it.
 */
import type { ConfigDefinition, ConfigKeys } from '@barnabas/common/config';

interface Described {
  /** For `kubectl explain`. */
  readonly doc: string;
  /** Refers to a local file or environment variable, which the operator cannot access. */
  readonly inFilesOnly?: true;
}

export interface TextField extends Described {
  readonly type: 'text';
  readonly choices?: readonly string[];
  /** Allowed words of a comma-separated list. Matching ignores case, and treats `-` as `_`. */
  readonly words?: readonly string[];
  readonly maxLength?: number;
}

export interface WholeField extends Described {
  readonly type: 'whole';
  readonly min: number;
  readonly max: number;
  /** A number of bytes, which files may also give with a unit, as in `10GB`. */
  readonly isSize?: true;
}

export interface BooleanField extends Described {
  readonly type: 'boolean';
}

export interface ListField extends Described {
  readonly type: 'list';
  readonly items: Field;
  readonly maxItems: number;
}

/** Limits how many of a set of fields an object may have. */
export interface FieldCountLimit {
  readonly names: readonly string[];
  readonly min: 0 | 1;
  readonly max?: 1;
}

export interface ObjectField extends Described {
  readonly type: 'object';
  readonly fields: Readonly<Record<string, Field>>;
  readonly required?: readonly string[];
  readonly fieldCount?: FieldCountLimit;
}

/** Configuration keys with their values. */
export interface SettingsField extends Described {
  readonly type: 'settings';
  /** Each key must belong to one of these definitions. */
  readonly definitions: readonly ConfigDefinition<ConfigKeys>[];
}

/** A map of arbitrary names to strings. */
export interface TextsField extends Described {
  readonly type: 'texts';
  readonly required?: readonly string[];
}

export type Field = TextField | WholeField | BooleanField | ListField | ObjectField | SettingsField | TextsField;

/** Creates a settings field from definitions whose key types are not needed here. */
export function settings(doc: string, ...definitions: readonly unknown[]): SettingsField {
  return { type: 'settings', definitions: definitions as readonly ConfigDefinition<ConfigKeys>[], doc };
}
