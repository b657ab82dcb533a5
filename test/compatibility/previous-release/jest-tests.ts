/** Runs the old Jest tests of one package against the current sources, with the current Jest configuration. */
import fs from 'node:fs';
import path from 'node:path';
import { stripVTControlCharacters } from 'node:util';
import { repository } from '../../support/node-process.js';
import type { Failure, Part } from './part.js';
import { printSelection } from './selection.js';
import type { SourceTree } from './source-tree.js';
import type { Stage } from './stage.js';
import { selectJestTests } from './typescript-selection.js';

interface JestReport {
  readonly numPassedTests: number;
  readonly testResults: readonly {
    readonly name: string;
    readonly status: string;
    readonly message: string;
    readonly assertionResults: readonly { fullName: string; status: string; failureMessages: string[] }[];
  }[];
}

/** The tests in the package's folder, and the integration tests of its `/testing` entry point. */
function testCodeOf(tree: SourceTree, name: string): string[] {
  const { folder } = tree.package(name);
  return [
    ...tree.matching(/\/test-kit\/.*\.ts$|\.test\.ts$/).filter((file) => file.startsWith(`${folder}/`)),
    ...tree
      .matching(/^test\/integration\/.*\.test\.ts$/)
      .filter((file) => tree.read(file).includes(`'${name}/testing'`)),
  ];
}

export const jestTestsOf =
  (name: string): Part =>
  async ({ old, current, stage, isShort }) => {
    const currentTests = isShort ? testCodeOf(current, name).map(current.read).join('\n') : undefined;
    const selection = selectJestTests(old, old.package(name), testCodeOf(old, name), currentTests);
    printSelection(selection);
    const testFiles = new Set(selection.tests.map(({ file }) => file));
    if (testFiles.size === 0) return [];
    for (const file of old.matching(/^test\/support\/[^/]*\.cjs$/)) stage.write(file, old.read(file));
    for (const [file, text] of selection.files) {
      if (testFiles.has(file) || !file.endsWith('.test.ts')) stage.write(file, text);
    }
    return runJest(stage, testFiles.size);
  };

async function runJest(stage: Stage, fileCount: number): Promise<Failure[]> {
  const overrides = {
    roots: [stage.root],
    testMatch: ['**/*.test.ts'],
    modulePathIgnorePatterns: [],
    // CI runs this suite at a low priority, and the hook that starts a node also loads the code of its roles.
    testTimeout: 600_000,
    // After a hook has failed, its node may still run, and would keep Jest from exiting.
    forceExit: true,
  };
  const base = JSON.stringify(path.join(repository, 'jest.config.cjs'));
  stage.write('jest.config.cjs', `module.exports = { ...require(${base}), ...${JSON.stringify(overrides)} };\n`);
  const jest = path.join(repository, 'node_modules', 'jest', 'bin', 'jest.js');
  const args = ['--config', 'jest.config.cjs', '--runInBand', '--json', '--outputFile', stage.path('report.json')];
  const { status, text } = await stage.run('.', [process.execPath, jest, ...args]);
  if (!fs.existsSync(stage.path('report.json'))) throw new Error(`Jest wrote no report:\n${text}`);
  const { numPassedTests, testResults } = JSON.parse(fs.readFileSync(stage.path('report.json'), 'utf8')) as JestReport;
  const failures = testResults.flatMap(({ name, status: fileStatus, message, assertionResults }) => {
    const file = path.relative(stage.root, name);
    const failed = assertionResults.filter((result) => result.status === 'failed');
    if (fileStatus === 'failed' && failed.length === 0) return [{ test: file, detail: message }];
    return failed.map((result) => ({ test: `${file}: ${result.fullName}`, detail: result.failureMessages.join('\n') }));
  });
  if (testResults.length !== fileCount || (status !== 0 && failures.length === 0)) {
    throw new Error(`Jest ran ${testResults.length} of ${fileCount} files, and exited with status ${status}:\n${text}`);
  }
  console.log(`  ${numPassedTests} cases passed`);
  return failures.map(({ test, detail }) => ({ test, detail: stripVTControlCharacters(detail) }));
}
