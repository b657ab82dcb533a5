/**
 * `npm run suite -- previous-release`: runs the last release's own tests against the current code, and compares the
 * libraries' types, and the tables and exit statuses of the two command lines.
 * Needs the repository's history, and Python and Go for their parts.
 *
 * The tests are extracted from git into .cache/previous-release. Those that use internal names are left out, and listed.
 * A failure fails the suite unless corrections.json lists it, with a quotation from docs/upgrading.md (corrections.ts).
 */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { messageOf } from '@barnabas/common/values';
import { findRelease } from '../../support/releases.js';
import { chosen, endWith } from '../../support/suite-helpers.js';
import { requireTools } from '../../support/tools.js';
import { compareCommands } from './command-comparison.js';
import { conformance } from './conformance.js';
import { applyCorrections, invalidCorrections } from './corrections.js';
import type { Correction } from './corrections.js';
import { goTests } from './go-tests.js';
import { jestTestsOf } from './jest-tests.js';
import type { Part, PartInput } from './part.js';
import { pythonTests } from './python-tests.js';
import { currentTree, extractTree } from './source-tree.js';
import { Stage } from './stage.js';
import { compareTypes } from './type-comparison.js';

const CORRECTIONS = 'test/compatibility/previous-release/corrections.json';
const DETAIL_LINES = 30;

const checkBaseline: Part = async ({ stage }) => {
  const { status, text } = await stage.run('.', [process.execPath, 'scripts/baseline.mjs', '--check']);
  if (status !== 0) throw new Error(text);
  return [];
};

const PARTS = {
  baseline: { run: checkBaseline, tools: [], help: "proto/baseline.binpb is the last release's API" },
  commands: { run: compareCommands, tools: [], help: 'the table columns and exit statuses of every command' },
  types: { run: compareTypes, tools: [], help: 'the declared types of the TypeScript libraries' },
  typescript: { run: jestTestsOf('@barnabas/client'), tools: [], help: 'the tests of the TypeScript client' },
  cli: { run: jestTestsOf('@barnabas/cli'), tools: [], help: 'the tests of the command line' },
  python: { run: pythonTests, tools: ['python'], help: 'the tests of the Python library' },
  go: { run: goTests, tools: ['go'], help: 'the tests of the Go library' },
  conformance: { run: conformance, tools: ['python', 'go', 'nginx'], help: 'the conformance scenarios' },
};
type PartName = keyof typeof PARTS;
const NAMES = Object.keys(PARTS) as PartName[];

const HELP = `npm run suite -- previous-release [options]

  --from RELEASE   a version or commit from config/releases.json (default: the last release)
  --only a,b       run only these parts (default: all)
  --short          omit conformance, and the tests that the current tests contain unchanged

parts:
${NAMES.map((name) => `  ${name.padEnd(15)}${PARTS[name].help}`).join('\n')}`;

/** Prints the result of a part, and returns whether it passed. */
async function runPart(name: PartName, input: PartInput, corrections: readonly Correction[]): Promise<boolean> {
  try {
    requireTools(...PARTS[name].tools);
    const { failed, accepted, stale } = applyCorrections(name, await PARTS[name].run(input), corrections);
    for (const { test, note } of accepted) console.log(`  corrected  ${test}\n      ${note}`);
    for (const { test } of stale)
      console.log(`  STALE  ${test}\n      It did not fail. Remove it from ${CORRECTIONS}.`);
    for (const { test, detail } of failed) {
      console.log(`  FAILED  ${test}\n      ${detail.trim().split('\n').slice(0, DETAIL_LINES).join('\n      ')}`);
    }
    return failed.length + stale.length === 0;
  } catch (error) {
    console.log(`  FAILED  ${messageOf(error)}`);
    return false;
  }
}

endWith(async () => {
  const { values } = parseArgs({
    options: {
      from: { type: 'string' },
      only: { type: 'string' },
      short: { type: 'boolean', default: false },
      help: { type: 'boolean', default: false },
    },
  });
  if (values.help) return console.log(HELP);
  const defaults = NAMES.filter((name) => !values.short || name !== 'conformance');
  const names = chosen(values.only ?? defaults.join(), NAMES, 'part');
  const { version, commit } = findRelease(values.from);
  const current = currentTree();
  const corrections = version === findRelease().version ? (JSON.parse(current.read(CORRECTIONS)) as Correction[]) : [];
  const invalid = invalidCorrections(corrections, NAMES, version, current.read('docs/upgrading.md'));
  for (const message of invalid) console.log(`FAILED  ${message}`);

  const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'barnabas-previous-release-'));
  process.once('exit', () => fs.rmSync(folder, { recursive: true, force: true }));
  const old = extractTree(commit, folder);
  console.log(`Release ${version} (${commit.slice(0, 8)}) against the current code`);
  if (values.short) console.log('--short omits the conformance scenarios, and tests that the current tests repeat');
  const failed: string[] = [];
  for (const name of names) {
    console.log(`\n${name}: ${PARTS[name].help}`);
    const started = performance.now();
    const input = { old, current, stage: new Stage(`${version}-${name}`, old), isShort: values.short };
    const hasPassed = await runPart(name, input, corrections);
    console.log(`${hasPassed ? 'ok    ' : 'FAILED'}  ${name} (${((performance.now() - started) / 1000).toFixed(1)} s)`);
    if (hasPassed) input.stage.remove();
    else failed.push(name);
  }
  if (failed.length > 0) {
    console.log(
      `\nFailed: ${failed.join(', ')}. Restore the behavior of ${version}. If its result was wrong, say so in ` +
        `docs/upgrading.md and list the failure in ${CORRECTIONS}. The failed tests are kept in .cache/previous-release.`,
    );
  }
  return failed.length + invalid.length === 0 ? 0 : 1;
});
