/** Schema registry subjects. A schema is registered unless the subject already contains it. */
import type { NewSchema, SchemaReference, SchemaType } from '@barnabas/client';
import { plan } from './plan.js';
import type { Plan, Step } from './plan.js';

/** With the text itself in the place of where it is. */
export interface SchemaSpec {
  readonly type: SchemaType;
  readonly schema: string;
  readonly references?: readonly Partial<SchemaReference>[];
  readonly compatibility?: string;
}

export interface SubjectState {
  /** Version that is the declared schema; undefined: none is. */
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

/** Records that have it can still be read. */
export function planSchemaRemoval(subject: string, state: SubjectState): Plan {
  if (state.latestVersion === undefined) return plan(false);
  return plan(true, { steps: [{ do: 'deleteSubject', subject, change: 'deleted; its records can still be read' }] });
}
