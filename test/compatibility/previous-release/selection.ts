/**
 * Selects old tests, in any language. A test is left out if it uses an internal name, directly or through a helper.
 * The short form also omits a test if the current tests contain its text and the text of all its helpers.
 * The fixtures that all test files share are not compared, because they change often for unrelated reasons.
 */

/** A test, helper, hook or imported name in an old test file. */
export interface Declaration {
  readonly file: string;
  /** The range to remove if the declaration is left out. */
  readonly start: number;
  readonly end: number;
  /** The text to look for in the current tests. */
  readonly text: string;
  readonly isTest: boolean;
  /** Part of the shared fixtures. */
  readonly isShared?: boolean;
  readonly uses: Declaration[];
  /** An internal name that the declaration itself uses. */
  internal?: string | undefined;
}

export interface Selection {
  readonly tests: readonly Declaration[];
  readonly unchanged: readonly Declaration[];
  /** The declarations that depend on an internal name, each with that name. */
  readonly internal: ReadonlyMap<Declaration, string>;
  readonly removed: ReadonlySet<Declaration>;
}

/** Extends `labelOf` to every declaration that uses a labelled one, directly or indirectly. */
function propagate(
  declarations: readonly Declaration[],
  labelOf: (declaration: Declaration) => string | undefined,
): Map<Declaration, string> {
  const users = new Map(declarations.map((declaration) => [declaration, [] as Declaration[]]));
  const labels = new Map<Declaration, string>();
  for (const declaration of declarations) {
    for (const used of declaration.uses) users.get(used)?.push(declaration);
    const label = labelOf(declaration);
    if (label !== undefined) labels.set(declaration, label);
  }
  // The iteration includes the entries that it adds.
  for (const [declaration, label] of labels) {
    for (const user of users.get(declaration) ?? []) if (!labels.has(user)) labels.set(user, label);
  }
  return labels;
}

/** `currentTests` is the text of all current test files for the short form, and undefined otherwise. */
export function select(declarations: readonly Declaration[], currentTests?: string): Selection {
  const internal = propagate(declarations, (declaration) => declaration.internal);
  const changed = propagate(declarations, ({ text, isTest, isShared }) =>
    (isShared && !isTest) || currentTests?.includes(text) ? undefined : 'changed',
  );
  const publicTests = declarations.filter((declaration) => declaration.isTest && !internal.has(declaration));
  if (publicTests.length === 0) throw new Error('Found no old test that uses only public interfaces.');
  const unchanged = publicTests.filter((test) => !changed.has(test));
  const tests = publicTests.filter((test) => changed.has(test));
  return { tests, unchanged, internal, removed: new Set([...internal.keys(), ...unchanged]) };
}

/** Prints the number of selected tests, and the tests that are left out. A parameterized test counts once. */
export function printSelection({ tests, unchanged, internal }: Selection): void {
  const leftOut = [...internal].filter(([{ isTest }]) => isTest);
  console.log(`  ${tests.length} tests to run; ${leftOut.length} left out because they use internal names:`);
  for (const file of [...new Set(leftOut.map(([test]) => test.file))].sort()) {
    const names = leftOut.filter(([test]) => test.file === file).map(([, name]) => name);
    const total = names.length + [...tests, ...unchanged].filter((test) => test.file === file).length;
    console.log(`    ${file}: ${names.length} of ${total} (${[...new Set(names)].join(', ')})`);
  }
  if (unchanged.length === 0) return;
  console.log(`  ${unchanged.length} omitted by --short: the current tests contain them unchanged`);
}

export interface Edit {
  readonly start: number;
  readonly end: number;
  /** One line. By default, the range is removed. */
  readonly replacement?: string;
}

/** Applies the edits, except those inside another one. Line numbers stay the same as in the release. */
export function applyEdits(text: string, edits: readonly Edit[]): string {
  let [result, position] = ['', 0];
  for (const { start, end, replacement = '' } of edits.toSorted((a, b) => a.start - b.start || b.end - a.end)) {
    if (start < position) continue;
    result += text.slice(position, start) + replacement + text.slice(start, end).replace(/[^\n]/g, '');
    position = end;
  }
  return result + text.slice(position);
}

/** Returns the ranges of the top-level statements of formatted code. `starts` matches outside `literals` only. */
export function splitStatements(text: string, literals: RegExp, starts: RegExp): (Edit & { text: string })[] {
  const code = text.replace(literals, (literal) => literal.replace(/[^\n]/g, ' '));
  const offsets = [...code.matchAll(starts)].map(({ index }) => index);
  return offsets.map((start, position) => {
    const end = offsets[position + 1] ?? text.length;
    // A comment that follows belongs to the next statement.
    const own = text.slice(start, end).replace(/(?:\n(?:(?:#|\/\/).*)?)*$/, '');
    return { start, end: start + own.length, text: own };
  });
}

export const wordsOf = (text: string): string[] => [...new Set(text.match(/[A-Za-z_]\w*/g))];
