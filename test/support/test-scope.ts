/**
 * Connects fixtures to the Jest test file that uses them (see jest/environment.cjs). Outside Jest, in the programs of
 * the long suites, both functions do nothing.
 */

interface Scope {
  readonly reports: Set<() => string>;
  readonly cleanups: Set<() => void>;
}

const scope = Reflect.get(globalThis, Symbol.for('barnabas.test-scope')) as Scope | undefined;

/** Prints the text if the current test, or a later one in the file, fails. Returns a function that cancels this. */
export function reportOnFailure(report: () => string): () => void {
  scope?.reports.add(report);
  return () => void scope?.reports.delete(report);
}

/** Calls `cleanup` after the test file's last hook. */
export function afterTestFile(cleanup: () => void): void {
  scope?.cleanups.add(cleanup);
}
