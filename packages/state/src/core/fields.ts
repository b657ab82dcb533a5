/**
 * The single definition of the fields of declared objects. check-fields.ts validates documents against it, and the
 * operator's core/resources.ts derives the schemas of the Kubernetes custom resources from it.
 */
import type { ConfigDefinition, ConfigKeys } from '@barnabas/common/config';

interface Described {
  /** For `kubectl explain`. */
  readonly doc: string;
  /** Names something beside the file or the process that reads it, which the operator cannot see. */
  readonly inFilesOnly?: true;
}

export interface TextField extends Described {
  readonly type: 'text';
  readonly choices?: readonly string[];
  /** Several of these, with commas between. Case does not matter, nor does `-` for `_`. */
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

/** How many of some fields an object has. */
export interface Among {
  readonly names: readonly string[];
  readonly min: 0 | 1;
  readonly max?: 1;
}

export interface ObjectField extends Described {
  readonly type: 'object';
  readonly fields: Readonly<Record<string, Field>>;
  readonly required?: readonly string[];
  readonly among?: Among;
}

/** Configuration keys with their values. */
export interface SettingsField extends Described {
  readonly type: 'settings';
  /** Each key is in one of these. */
  readonly definitions: readonly ConfigDefinition<ConfigKeys>[];
}

/** Texts under names that are not known here. */
export interface TextsField extends Described {
  readonly type: 'texts';
  readonly required?: readonly string[];
}

export type Field = TextField | WholeField | BooleanField | ListField | ObjectField | SettingsField | TextsField;

/** Definitions whose keys are only known by name here. */
export function settings(doc: string, ...definitions: readonly unknown[]): SettingsField {
  return { type: 'settings', definitions: definitions as readonly ConfigDefinition<ConfigKeys>[], doc };
}
