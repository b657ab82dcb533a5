/** Schema registry subjects. A schema is registered unless the subject already contains it. */
import type { NewSchema, SchemaReference, SchemaType } from '@barnabas/client';
import { plan } from './plan.js';
import type { Plan, Step } from './plan.js';

/** A schema spec whose file reference has been resolved to text. */
export interface SchemaSpec {
  readonly type: SchemaType;
  readonly schema: string;
  readonly references?: readonly Partial<SchemaReference>[];
  readonly compatibility?: string;
}

export interface SubjectState {
  /** The version that matches the declared schema, or undefined if none does. */
  readonly version: number | undefined;
  readonly latestVersion: number | undefined;
  readonly compatibility: string;
}

export function newSchemaOf({ type, schema, references = [] }: SchemaSpec): NewSchema {
  return {
    type,
    text: schema,
    references: references.map(({ name = '', subject = '', version = -1 }) => ({ name, subject, version })),
  };
}

export function planSchema(subject: string, spec: SchemaSpec, state: SubjectState): Plan {
  const { compatibility = state.compatibility } = spec;
  const steps: Step[] = [];
  if (compatibility !== state.compatibility) {
    const change = `compatibility ${state.compatibility} → ${compatibility}`;
    steps.push({ do: 'alterCompatibility', subject, compatibility, change });
  }
  if (state.version === undefined) {
    const change = `${state.latestVersion === undefined ? 'a first version' : 'a new version'}, ${spec.type}`;
    steps.push({ do: 'registerSchema', subject, schema: newSchemaOf(spec), change });
  }
  return plan(state.latestVersion !== undefined, { steps });
}

/** Plans the deletion of a subject. Records that use its schemas remain readable. */
export function planSchemaRemoval(subject: string, state: SubjectState): Plan {
  if (state.latestVersion === undefined) return plan(false);
  return plan(true, { steps: [{ do: 'deleteSubject', subject, change: 'deleted; its records can still be read' }] });
}
