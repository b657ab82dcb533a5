/** Validators for the configuration keys that hold a Java regular expression in Kafka Connect. */
import { messageOf } from '@barnabas/common';
import { JavaPattern } from '@barnabas/common/java-regex';

/** Returns the message of the error that `compile` throws, if any. */
function problemOf(compile: () => unknown): string | undefined {
  try {
    compile();
    return undefined;
  } catch (error) {
    return messageOf(error);
  }
}

export const patternProblem = (pattern: unknown): string | undefined =>
  problemOf(() => new JavaPattern(String(pattern)));

/** An invalid pattern is reported for its own key. */
export const replacementProblem = (pattern: string, replacement: unknown): string | undefined =>
  patternProblem(pattern) === undefined
    ? problemOf(() => new JavaPattern(pattern).replacer(String(replacement)))
    : undefined;
