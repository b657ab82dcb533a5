// @ts-check
// proto/baseline.binpb, the API of the last release, against which `npm run check -- breaking` compares proto/.
//
//   node scripts/baseline.mjs           writes it from proto/, as `npm run gen -- --release` does
//   node scripts/baseline.mjs --check   fails unless it is the API of the last release in config/releases.json
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import {
  compareVersions,
  git,
  gitResult,
  lastRelease,
  messageOf,
  RELEASES,
  root,
  withTemporaryFolder,
} from './release/repository.mjs';

export const BASELINE = 'proto/baseline.binpb';

/**
 * Returns the API of the proto files in a tree, without those that the build generates.
 * @param {string} tree
 * @returns {Buffer}
 */
function buildBaseline(tree) {
  const generated = fs.existsSync(path.join(tree, 'proto/opentelemetry'))
    ? ['--exclude-path', 'proto/opentelemetry']
    : [];
  const args = ['build', ...generated, '--exclude-source-info', '-o', '-'];
  return execFileSync(path.join(root, 'node_modules/.bin/buf'), args, { cwd: tree, maxBuffer: 1 << 26 });
}

/**
 * @param {string} commit
 * @returns {Buffer}
 */
export function baselineOf(commit) {
  return withTemporaryFolder((tree) => {
    git('archive', '--output', path.join(tree, 'proto.tar'), commit, 'buf.yaml', 'proto');
    execFileSync('tar', ['-xf', 'proto.tar'], { cwd: tree });
    return buildBaseline(tree);
  });
}

/** Throws if a tagged release is not recorded, or if the baseline is not the API of the last recorded release. */
export function verifyBaseline() {
  const { version, commit } = lastRelease();
  const tagged = git('tag', '--merged', 'HEAD', '--list', 'v*').match(/(?<=^v)\d+\.\d+\.\d+$/gm) ?? [];
  const unrecorded = tagged.find((name) => compareVersions(name, version) > 0);
  if (unrecorded !== undefined) {
    throw new Error(`v${unrecorded} is tagged, but missing from ${RELEASES}. Run "npm run release -- ${unrecorded}".`);
  }
  if (gitResult('cat-file', '-e', commit) === undefined) {
    throw new Error(`This clone lacks commit ${commit} of release ${version}. Run "git fetch --unshallow".`);
  }
  const expected = baselineOf(commit);
  if (expected.equals(fs.readFileSync(path.join(root, BASELINE)))) return;
  const copy = path.join(root, '.cache', 'baseline.binpb');
  fs.mkdirSync(path.dirname(copy), { recursive: true });
  fs.writeFileSync(copy, expected);
  throw new Error(`${BASELINE} is not the API of release ${version}. Replace it with ${copy}, and commit it.`);
}

if (fs.realpathSync(process.argv[1] ?? '.') === fileURLToPath(import.meta.url)) {
  try {
    if (process.argv.length === 2) fs.writeFileSync(path.join(root, BASELINE), buildBaseline(root));
    else if (process.argv[2] === '--check') verifyBaseline();
    else throw new Error('Usage: node scripts/baseline.mjs [--check]');
  } catch (error) {
    console.error(messageOf(error));
    process.exit(1);
  }
}
