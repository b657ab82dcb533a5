// @ts-check
// The steps of `.ci/run --quick` for a change, each with the reasons why it runs.
import { suiteFolderOf } from './inputs.mjs';
import { relatedTests } from './related-tests.mjs';
import { isInside, isJestTest, isScript } from './source-graph.mjs';
import { IDLE_TIMEOUT, JEST, SUITE } from './steps.mjs';

/** @import { Change, RelatedTest } from './related-tests.mjs' */
/** @import { Step } from './scheduler.mjs' */
/** @typedef {{ step: Step, reasons: string[] }} QuickStep */

const SIMULATOR = 'packages/tools/sim/src';
const SEEDS = 3;
const MAX_LISTED = 3;

/** The checks of check.mjs, other than the linter, each with the files that can make it fail. */
const CHECKS = {
  format: /./,
  types: /\.(?:ts|mjs)$|tsconfig[\w.]*\.json$|package(?:-lock)?\.json$/,
  links: /./,
  imports: /^(?:packages|services)\/.*(?:\.ts|package\.json)$|dependency-cruiser|import-aliases/,
  layers: /^(?:packages|services)\/.*(?:\.ts|README\.md)$|folder-layers/,
  unused: /\.(?:ts|[cm]js)$|package\.json$|knip/,
  docs: /^(?:packages|services|proto|k8s|docs\/reference|scripts\/(?:reference|docs|option-list))/,
  commands: /\.md$|^k8s\/|^packages\/tools\/cli\/src\/commands\/|^scripts\/commands/,
  channels: /\.md$|^examples\/|^scripts\/channel-settings/,
  python: /^clients\/python\/src\/|python-imports/,
  'proto breaking gen': /^proto\/|^buf\.|\/gen\/|\/v1\/|^scripts\/gen\./,
  k8s: /^k8s\/|^scripts\/k8s\./,
  workflow: /^\.github\/workflows\//,
  'manifest version lockfile': /package(?:-lock)?\.json$|version|Chart\.yaml$|pyproject\.toml$/,
};

/** @type {(word: string) => string} */
const quoted = (word) => (/^[\w./-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`);

/** @type {(items: readonly string[]) => string} */
const abridged = (items) =>
  `${items.slice(0, MAX_LISTED).join(', ')}${items.length > MAX_LISTED ? ` and ${items.length - MAX_LISTED} more` : ''}`;

/** @type {(name: string, lane: Step['lane'], command: string, reasons: string[]) => QuickStep[]} */
const stepFor = (name, lane, command, reasons) =>
  reasons.length === 0 ? [] : [{ step: { name, lane, command, reads: () => true }, reasons }];

/** @type {(change: Change) => QuickStep[]} */
function staticChecks({ files, changed }) {
  const checks = Object.entries(CHECKS)
    .map(([names, pattern]) => ({ names, causes: changed.filter((file) => pattern.test(file)) }))
    .filter(({ causes }) => causes.length > 0);
  const linted = changed.filter((file) => isScript(file) && files.includes(file));
  const rules = changed.filter((file) => /oxlintrc|lint-rules/.test(file));
  const lint = [
    'node scripts/check.mjs lint',
    ...(rules.length > 0 ? [] : linted.map((file) => `--file=${quoted(file)}`)),
  ];
  const lintCauses = rules.length > 0 ? rules : linted;
  return [
    ...stepFor(
      'checks',
      'background',
      `node scripts/check.mjs ${checks.map(({ names }) => names).join(' ')}`,
      checks.map(({ names, causes }) => `${names}: ${abridged(causes)} changed`),
    ),
    ...stepFor('lint', 'background', lint.join(' '), lintCauses.length > 0 ? [`${abridged(lintCauses)} changed`] : []),
  ];
}

/** @type {(name: string, tests: readonly RelatedTest[]) => QuickStep[]} */
function jestStep(name, tests) {
  const reasons = [...new Set(tests.map(({ reason }) => reason))].map(
    (reason) => `${reason}: ${abridged(tests.filter((test) => test.reason === reason).map(({ test }) => test))}`,
  );
  return stepFor(name, 'jest', `${JEST} --runTestsByPath ${tests.map(({ test }) => quoted(test)).join(' ')}`, reasons);
}

/** @type {(change: Change) => QuickStep[]} */
function simulations({ graph, files, changed }) {
  const scenarios = files.flatMap((file) => new RegExp(`^${SIMULATOR}/([^/]+)/scenario\\.ts$`).exec(file)?.[1] ?? []);
  return scenarios.flatMap((name) => {
    const used = graph.usedBy([`${SIMULATOR}/${name}/scenario.ts`]);
    const causes = changed.filter((file) => used.has(file) || (isInside(file, SIMULATOR) && !isJestTest(file)));
    const command = `${SUITE} sim --scenario ${name} --seeds ${SEEDS} --seed 1`;
    return stepFor(`sim-${name}`, 'background', command, causes.length > 0 ? [`it uses ${abridged(causes)}`] : []);
  });
}

/** @type {(change: Change) => QuickStep[]} A change of a scenario's checks or faults can hide one of its bugs. */
function injectedBugs({ files, changed }) {
  return files.flatMap((test) => {
    const [, folder, name] = new RegExp(`^(${SIMULATOR}/[^/]+)/([^/]+)-scenario\\.test\\.ts$`).exec(test) ?? [];
    const causes = folder === undefined ? [] : changed.filter((file) => isInside(file, folder));
    const reasons = causes.length > 0 ? [`its scenario changed: ${abridged(causes)}`] : [];
    return stepFor(`injected-bugs-${name}`, 'background', `${IDLE_TIMEOUT} ${JEST} --runTestsByPath ${test}`, reasons);
  });
}

/** @type {(change: Change, steps: readonly Step[]) => QuickStep[]} */
function featureSuites({ graph, changed }, steps) {
  const relevant = changed.filter((file) => file.startsWith('test/compatibility/') || !isJestTest(file));
  return steps.flatMap((step) => {
    const { lane, program, features = [] } = step;
    if (step.isExtended || lane === 'jest' || program === undefined) return [];
    const [home, used] = [suiteFolderOf(program) ?? program, graph.usedBy([program])];
    const inputs = relevant.filter(step.reads);
    const tested = inputs.filter((file) => features.some((feature) => isInside(file, feature)));
    // A changed script selects the suites that import it. If none does, a suite of its folder starts it by name.
    const isImported = (/** @type {string} */ file) =>
      steps.some((other) => other.program && graph.usedBy([other.program]).has(file));
    const own = inputs.filter(
      (file) => isInside(file, home) && !isInside(file, SIMULATOR) && (used.has(file) || !isImported(file)),
    );
    const reasons = [
      ...(tested.length > 0 ? [`it tests the feature in ${abridged(tested)}`] : []),
      ...(own.length > 0 ? [`its own code changed: ${abridged(own)}`] : []),
    ];
    return reasons.length > 0 ? [{ step, reasons }] : [];
  });
}

/** @type {(change: Change, steps: readonly Step[]) => QuickStep[]} */
export function quickSteps(change, steps) {
  const { unit, integration } = relatedTests(change);
  return [
    ...staticChecks(change),
    ...jestStep('related-tests', [...integration, ...unit]),
    ...simulations(change),
    ...injectedBugs(change),
    ...featureSuites(change, steps),
  ];
}
