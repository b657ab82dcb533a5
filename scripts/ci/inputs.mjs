// @ts-check
// The files that can change a step's result. `--since` and `--resume` skip a step only if none of them has changed.
//
// Every file is an input unless a rule here excludes it, so a new kind of file causes a repeated step, not a skipped one.
import { posix as path } from 'node:path';
import { isInside, isJestTest, isScript } from './source-graph.mjs';

/** @import { SourceGraph } from './source-graph.mjs' */
/** @typedef {(file: string) => boolean} Inputs Whether a file, which may have been deleted, is an input. */

/** Files that only some suites read, and the words by which a suite's code would name them. */
const AREAS = [
  { files: /^clients\//, words: /['"`/]clients['"`/]/ },
  { files: /^examples\//, words: /['"`/]examples['"`/]/ },
  { files: /^k8s\/|^compose\.yaml$/, words: /['"`/]k8s['"`/]|compose\.yaml/ },
  { files: /^packages\/front-ends\/edge-console\/console\//, words: /['"`}]\/console|playwright/ },
  { files: /^LICENSE$/, words: /['"`]LICENSE['"`]/ },
];
const CONNECTORS = 'packages/libraries/connectors/src';
/** The command line loads connectors only for these commands. */
const CONNECTOR_WORDS = /\bconnect['"`, ]+start|['"` ]explain['"` ]|@barnabas\/connectors['"`]/;
/** These decide which steps run, or make a release. A step's own command is compared separately. */
const SCHEDULING = /^(?:\.ci|\.github|(?:scripts|test)\/ci|scripts\/release)\//;
/** A string that is the path of a page, or that of the manual or of one of its folders. */
const PAGE_NAME = /['"`](?:\.\.?\/)*([\w/-]*\w\.md|docs(?:\/[\w-]+)*)\/?['"`]/g;
/** A page's name that is computed, as in `${name}.md`. */
const COMPUTED_PAGE_NAME = /\}\.md`|docs\/\$\{|\+ '\.md'/;

/** @type {(file: string) => string | undefined} The folder of the suite that a file belongs to. */
export const suiteFolderOf = (file) =>
  /^test\/(?:bench|conformance|(?:compatibility|faults|integration)\/[^/]+)(?=\/)/.exec(file)?.[0];

/** @type {(file: string) => boolean} */
export const isPage = (file) => file.startsWith('docs/') || file.endsWith('.md');

/** @type {(file: string) => boolean} */
const isOnlyForJest = (file) =>
  isJestTest(file) || file.includes('/test-kit/') || file.endsWith('/injected-bug-seeds.json');

/**
 * The pages that some code names. Code that names a folder of the manual, but no page, may read any page in it.
 * @type {(graph: SourceGraph, code: readonly string[]) => Inputs}
 */
export function pagesNamedBy(graph, code) {
  const names = code.flatMap((file) => {
    const text = graph.textOf(file);
    const named = [...text.matchAll(PAGE_NAME)].map(([, name = '']) => name);
    if (COMPUTED_PAGE_NAME.test(text)) return [...named, 'docs'];
    return named.some((name) => name.endsWith('.md')) ? named.filter((name) => name !== 'docs') : named;
  });
  // A name is a path from the root, or else relative to a folder of the manual.
  const relative = names.filter((name) => name.endsWith('.md') && graph.resolve(name) === undefined);
  return (page) =>
    names.some((name) => isInside(page, name)) ||
    (isInside(page, 'docs') && relative.some((name) => page.endsWith(`/${name}`)));
}

/** @type {(graph: SourceGraph, programs: readonly string[]) => string[]} The code that they use, outside the product. */
const testCodeOf = (graph, programs) =>
  [...graph.usedBy(programs).keys()].filter((file) => file.startsWith('test/') || isOnlyForJest(file));

/** @type {(graph: SourceGraph, tests: readonly string[]) => Inputs} Tests run scripts and read sources as text. */
export function inputsOfTier(graph, tests) {
  const isNamed = pagesNamedBy(
    graph,
    testCodeOf(graph, tests).filter((file) => !isInside(file, 'test/ci')),
  );
  return (file) => !isPage(file) || isNamed(file);
}

/**
 * For a suite that installs the product, runs any of its commands, or reads its sources as text.
 * @type {(graph: SourceGraph, program: string, readsTests?: boolean) => Inputs}
 */
export function inputsOfWholeProduct(graph, program, readsTests = false) {
  const used = graph.usedBy([program]);
  const home = suiteFolderOf(program) ?? 'scripts';
  const isNamed = pagesNamedBy(
    graph,
    [...used.keys()].filter((file) => isInside(file, home)),
  );
  return (file) => {
    if (isPage(file)) return isNamed(file);
    return used.has(file) || (!SCHEDULING.test(file) && (readsTests || !isOnlyForJest(file)));
  };
}

/**
 * @param {SourceGraph} graph
 * @param {readonly string[]} files All files of the working tree.
 * @param {string} program The suite's main source file.
 * @param {string} [jestFolder] The folder whose Jest tests the program runs.
 * @returns {Inputs}
 */
export function inputsOfProgram(graph, files, program, jestFolder) {
  // A suite can start any program in its folder.
  const home = jestFolder ?? suiteFolderOf(program) ?? path.dirname(program);
  const isExcluded = (/** @type {string} */ file) => isOnlyForJest(file) && !(jestFolder && isInside(file, home));
  const programs = files.filter((file) => isInside(file, home) && isScript(file) && !isExcluded(file));
  const used = graph.usedBy(programs);
  const folders = new Set([...used.keys()].map(suiteFolderOf));
  // Every suite that starts a node gets the path of the command from this file.
  const command = used.has('test/support/node-process.ts') ? graph.usedBy(['packages/tools/cli/src/bin.ts']) : [];
  const loaded = [...used.keys(), ...new Map(command).keys()];
  const packages = graph.withDependencies(loaded.flatMap((file) => graph.packageOf(file) ?? []));
  const ownFiles = testCodeOf(graph, programs);
  const ownCode = ownFiles.map((file) => graph.textOf(file));
  const names = (/** @type {RegExp} */ words) => ownCode.some((text) => words.test(text));
  const unnamedAreas = AREAS.filter(({ words }) => !names(words));
  const isNamed = pagesNamedBy(graph, ownFiles);
  // A page or an example that the suite runs may start a worker too.
  const isRun = (/** @type {string} */ file) =>
    isPage(file)
      ? isNamed(file)
      : isInside(file, 'examples') && ownCode.some((text) => text.includes(file.split('/')[1] ?? ''));
  const runsWorker =
    names(CONNECTOR_WORDS) || files.some((file) => isRun(file) && CONNECTOR_WORDS.test(graph.textOf(file)));
  // An import from an index loads all of that index's modules.
  const connectors = graph.usedBy([...used.keys()].filter((file) => isInside(file, CONNECTORS)));

  return (file) => {
    if (isPage(file)) return isNamed(file);
    if (used.has(file) || connectors.has(file)) return true;
    if (SCHEDULING.test(file) || isExcluded(file)) return false;
    if (unnamedAreas.some((area) => area.files.test(file))) return false;
    // The graph cannot lead to a file that has been deleted.
    if (isInside(file, CONNECTORS) && !runsWorker && files.includes(file)) return false;
    const [owner, suiteFolder] = [graph.packageOf(file), suiteFolderOf(file)];
    if (owner !== undefined) return packages.has(owner);
    return suiteFolder === undefined || folders.has(suiteFolder) || ownCode.some((text) => text.includes(suiteFolder));
  };
}
