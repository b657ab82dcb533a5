// @ts-check
// The Jest files that `--quick` runs for a change, each with its reason.
//
// A unit test runs if it uses a changed file. A test that starts a node uses nearly every file, or runs it in another
// process, so imports cannot select it. Of those tests, the main paths run, and the few that are closest to the change.
import { posix as path } from 'node:path';
import tiers from '../../test/support/jest/tiers.cjs';
import { isInside, isJestTest, isScript } from './source-graph.mjs';

/**
 * @typedef {object} Change
 * @property {import('./git.mjs').Repository} repository
 * @property {import('./source-graph.mjs').SourceGraph} graph
 * @property {readonly string[]} files All files of the working tree.
 * @property {readonly string[]} changed
 *
 * @typedef {{ test: string, reason: string }} RelatedTest
 */

const MAIN_PATHS = 'test/integration/main-paths';
/** Beside those that changed themselves. */
const MAX_INTEGRATION_TESTS = 10;
const MAX_IMPORT_DISTANCE = 3;
/** Reading one file's history takes a tenth of a second or more. */
const MAX_HISTORIES = 40;
/** Every test depends on these without importing them. */
const TEST_SETUP = /^(?:package(?:-lock)?\.json$|jest\.config\.cjs$|config\/jest\.|test\/support\/jest\/)/;
/** Parts of paths that name no feature. */
const GENERIC_WORDS = new Set(
  `packages services src core libraries server front end tool assembly edge test integration index main type action
  command runtime node cluster broker client common`
    .split(/\s+/)
    .map((word) => word.replace(/s$/, '')),
);

/** @type {(patterns: readonly string[]) => (file: string) => boolean} */
const matcherOf = (patterns) => {
  const pattern = new RegExp(patterns.join('|').replaceAll('<rootDir>/', '^'));
  return (file) => pattern.test(file);
};
const [isLong, isIntegration] = [matcherOf(tiers.LONG), matcherOf(tiers.INTEGRATION)];

/** @type {(file: string) => string[]} */
const wordsOf = (file) =>
  file
    .replace(/\.\w+$/, '')
    .split(/[/.-]/)
    .map((word) => word.replace(/s$/, ''))
    .filter((word) => word.length > 2 && !GENERIC_WORDS.has(word));

/** @type {(change: Change, test: string) => { file: string, distance: number } | undefined} */
function nearestImport({ graph, changed }, test) {
  const used = graph.usedBy([test]);
  const imported = changed.filter((file) => used.has(file)).map((file) => ({ file, distance: used.get(file) ?? 0 }));
  return imported.sort((a, b) => a.distance - b.distance)[0];
}

/** @type {(change: Change, test: string) => string | undefined} A changed file that the test probably opens. */
function openedFile({ graph, changed }, test) {
  const home = graph.packageOf(test);
  return changed.find((file) => {
    if (isScript(file)) return false;
    const isDataOfPackage = home !== undefined && isInside(file, home) && !file.endsWith('.md');
    const name = path.extname(file) === '' ? file : path.basename(file);
    return isDataOfPackage || [`'${name}'`, `/${name}`].some((mention) => graph.textOf(test).includes(mention));
  });
}

/** @type {(change: Change, tests: readonly string[]) => RelatedTest[]} Most recent first for each file. */
function committedTogether(change, tests) {
  const { repository, changed } = change;
  const sources = changed.filter((file) => isScript(file) && !isJestTest(file)).slice(0, MAX_HISTORIES);
  // Names outlast moves between folders, unless they are ambiguous.
  const testsAt = (/** @type {string} */ earlierPath) => {
    if (change.files.includes(earlierPath)) return tests.filter((test) => test === earlierPath);
    const namesakes = tests.filter((test) => path.basename(test) === path.basename(earlierPath));
    return namesakes.length === 1 ? namesakes : [];
  };
  const histories = sources.map((file) =>
    repository.commitsOf(file).flatMap(({ commit, files }) => {
      const reason = `changed together with ${file} in ${commit}`;
      return files
        .filter(isJestTest)
        .flatMap(testsAt)
        .map((test) => ({ test, reason }));
    }),
  );
  return interleave(histories);
}

/** @type {(lists: readonly RelatedTest[][]) => RelatedTest[]} Takes one new test from each list in turn. */
function interleave(lists) {
  /** @type {Map<string, RelatedTest>} */
  const found = new Map();
  for (let size = -1; size < found.size; ) {
    size = found.size;
    for (const list of lists) {
      const next = list.find(({ test }) => !found.has(test));
      if (next !== undefined) found.set(next.test, next);
    }
  }
  return [...found.values()];
}

/** @type {(change: Change, tests: readonly string[]) => RelatedTest[]} */
function closestTests(change, tests) {
  const named = tests.flatMap((test) => {
    const words = wordsOf(path.basename(test));
    const matches = change.changed
      .filter((file) => isScript(file) && change.graph.packageOf(file) !== undefined)
      .map((file) => ({ file, share: words.filter((word) => wordsOf(file).includes(word)).length / words.length }));
    const [best] = matches.sort((a, b) => b.share - a.share);
    return best !== undefined && best.share > 0 ? [{ test, reason: `named like ${best.file}`, rank: -best.share }] : [];
  });
  const importing = tests.flatMap((test) => {
    const { file = openedFile(change, test), distance = 1 } = nearestImport(change, test) ?? {};
    return file !== undefined && distance <= MAX_IMPORT_DISTANCE
      ? [{ test, reason: `uses ${file}`, rank: distance }]
      : [];
  });
  const ranked = [named, importing].map((list) => list.sort((a, b) => a.rank - b.rank));
  return interleave([committedTogether(change, tests), ...ranked]);
}

/** @type {(change: Change) => { unit: RelatedTest[], integration: RelatedTest[] }} */
export function relatedTests(change) {
  const { graph, files, changed } = change;
  const tests = files.filter((file) => isJestTest(file) && !isLong(file));
  const setupFile = changed.find((file) => TEST_SETUP.test(file));
  const productFile = changed.find(
    (file) => graph.packageOf(file) !== undefined && isScript(file) && !isJestTest(file),
  );

  const unit = tests.flatMap((test) => {
    if (isIntegration(test)) return [];
    if (changed.includes(test)) return [{ test, reason: 'changed' }];
    if (isInside(test, MAIN_PATHS) && productFile !== undefined) return [{ test, reason: 'main paths' }];
    const file = setupFile ?? nearestImport(change, test)?.file ?? openedFile(change, test);
    return file === undefined ? [] : [{ test, reason: `uses ${file}` }];
  });
  const integration = tests.filter(isIntegration);
  const others = integration.filter((test) => !changed.includes(test));
  return {
    unit,
    integration: [
      ...integration.filter((test) => changed.includes(test)).map((test) => ({ test, reason: 'changed' })),
      ...closestTests(change, others).slice(0, MAX_INTEGRATION_TESTS),
    ],
  };
}
