// Records the commit of the sources beside the compiled code, where `barnabas --version` and the nodes read it.
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { writeAtomically } from './build-state.mjs';

/** `git archive` substitutes the commit (.gitattributes). */
const ARCHIVED = '$Format:%H$';

function commitOf(root) {
  // Without this check, git would report the commit of a project that contains the sources.
  const isRepository = fs.existsSync(path.join(root, '.git'));
  const head = isRepository ? spawnSync('git', ['rev-parse', 'HEAD'], { cwd: root, encoding: 'utf8' }).stdout : '';
  // An image is built without the repository, so its Dockerfile passes SOURCE_COMMIT.
  return [head?.trim(), ARCHIVED, process.env.SOURCE_COMMIT].find((item) => /^[0-9a-f]{7,64}$/.test(item ?? ''));
}

/** Keeps the recorded commit if the current one is unknown, as in a copy without the repository. */
export function recordCommit(root) {
  const file = path.join(root, 'packages', 'core', 'common', 'dist', 'commit.txt');
  const commit = commitOf(root);
  if (commit === undefined || (fs.existsSync(file) && fs.readFileSync(file, 'utf8') === commit)) return;
  writeAtomically(file, commit);
}
