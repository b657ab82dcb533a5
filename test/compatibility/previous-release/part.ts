/** The input and the result of one part of the suite. */
import type { SourceTree } from './source-tree.js';
import type { Stage } from './stage.js';

export interface PartInput {
  readonly old: SourceTree;
  readonly current: SourceTree;
  readonly stage: Stage;
  /** Omit the tests that the current tree contains unchanged. */
  readonly isShort: boolean;
}

export interface Failure {
  /** The name under which corrections.json can list the failure. */
  readonly test: string;
  readonly detail: string;
}

/** Resolves to the failures. Rejects if the tests could not be run, which no correction can excuse. */
export type Part = (input: PartInput) => Promise<readonly Failure[]>;
