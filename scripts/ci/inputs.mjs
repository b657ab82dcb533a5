// @ts-check
// The files that can change a step's result. `--since` and `--resume` skip a step only if none of them has changed.
//
// Every file is an input unless a rule here excludes it, so a new kind of file causes a repeated step, not a skipped one.
import { posix as path } from 'node:path';
import { isInside, isJestTest, isScript } from './source-graph.mjs';

/** @import { SourceGraph } from './source-graph.mjs' */

/** Files outside the packages that only some suites read, and the words by which a suite's code would name them. */
const AREAS = [
  { files: /^docs\/|\.md$/, words: /['"`/]docs['"`/]|\.md['"`]/ },
  { files: /^clients\//, words: /['"`/]clients['"`/]/ },
  { files: /^examples\//, words: /['"`/]examples['"`/]/ },
  { files: /^k8s\/|^compose\.yaml$/, words: /['"`/]k8s['"`/]|compose\.yaml/ },
];
/** These decide which steps run. A step's own command is compared separately. */
const SCHEDULING = /^(?:\.ci|\.github|(?:scripts|test)\/ci)\//;

/** @type {(file: string) => string | undefined} The folder of the suite that a file belongs to. */
export const suiteFolderOf = (file) =>
  /^test\/(?:bench|conformance|(?:compatibility|faults|integration)\/[^/]+)(?=\/)/.exec(file)?.[0];

/** @type {(file: string) => boolean} */
const isOnlyForJest = (file) => isJestTest(file) || file.includes('/test-kit/');

/**
 * @param {SourceGraph} graph
 * @param {readonly string[]} files All files of the working tree.
 * @param {string} program The suite's main source file.
 * @returns {(file: string) => boolean} Whether a file, which may have been deleted, is an input of the suite.
 */
export function inputsOfProgram(graph, files, program) {
  // A suite can start any program in its folder.
  const home = suiteFolderOf(program) ?? path.dirname(program);
  const programs = files.filter((file) => isInside(file, home) && isScript(file) && !isOnlyForJest(file));
  const used = [...graph.usedBy(programs).keys()];
  const folders = new Set(used.map(suiteFolderOf));
  // Every suite that starts a node gets the path of the command from this file.
  const command = used.includes('test/support/node-process.ts') ? graph.usedBy(['packages/tools/cli/src/bin.ts']) : [];
  const loaded = [...used, ...new Map(command).keys()];
  const packages = graph.withDependencies(loaded.flatMap((file) => graph.packageOf(file) ?? []));
  const ownCode = used.filter((file) => file.startsWith('test/')).map((file) => graph.textOf(file));
  const unnamedAreas = AREAS.filter(({ words }) => !ownCode.some((text) => words.test(text)));

  return (file) => {
    if (SCHEDULING.test(file) || isOnlyForJest(file)) return false;
    if (unnamedAreas.some((area) => area.files.test(file))) return false;
    const [owner, suiteFolder] = [graph.packageOf(file), suiteFolderOf(file)];
    if (owner !== undefined) return packages.has(owner);
    return suiteFolder === undefined || folders.has(suiteFolder) || ownCode.some((text) => text.includes(suiteFolder));
  };
}
