/**
 * Applies a subject's compatibility level, which determines the versions that a new schema is checked against, and in
 * which direction.
 */
import { languageOf } from './languages.js';
import type { ParsedSchema, SchemaType } from './schema.js';

export const COMPATIBILITY_LEVELS = [
  'BACKWARD',
  'BACKWARD_TRANSITIVE',
  'FORWARD',
  'FORWARD_TRANSITIVE',
  'FULL',
  'FULL_TRANSITIVE',
  'NONE',
] as const;
export type CompatibilityLevel = (typeof COMPATIBILITY_LEVELS)[number];

export interface ComparedVersion {
  readonly version: number;
  readonly type: SchemaType;
  /** Called only for the versions that are checked. */
  readonly parsed: () => ParsedSchema;
}

const MAX_PROBLEMS = 100;

/** Lists the new schema's incompatibilities. `earlier` is ordered from oldest to latest. */
export function compatibilityProblems(
  level: CompatibilityLevel,
  type: SchemaType,
  schema: ParsedSchema,
  earlier: readonly ComparedVersion[],
): readonly string[] {
  if (level === 'NONE') return [];
  const [direction] = level.split('_');
  const compared = level.endsWith('_TRANSITIVE') ? earlier : earlier.slice(-1);
  const language = languageOf(type);
  const problems = compared.toReversed().flatMap(({ version, type: before, parsed }) => {
    if (before !== type) return [`version ${version} has type ${before}, not ${type}`];
    const [newer, older] = ['the new schema', `version ${version}`];
    try {
      const other = parsed();
      return [
        ...(direction === 'FORWARD' ? [] : language.problems(schema, other, { reader: newer, writer: older })),
        ...(direction === 'BACKWARD' ? [] : language.problems(other, schema, { reader: older, writer: newer })),
      ];
    } catch (error) {
      // A schema that another registry accepted may be invalid here.
      return [
        `cannot compare the schema with version ${version}: ${error instanceof Error ? error.message : String(error)}`,
      ];
    }
  });
  return [...new Set(problems)].slice(0, MAX_PROBLEMS);
}
