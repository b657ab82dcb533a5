// @ts-check
// `npm run release -- VERSION`: makes a release (CONTRIBUTING.md#make-a-release). Each step finds out from the
// repository whether it is done, so the same command continues after a failure or an interruption.
//
// The tags come after the checks and the build, so a release that fails can be fixed under the same version. The
// baseline and the record come after the tags: the checks must compare with the previous release, and a commit cannot
// contain its own id.
import fs from 'node:fs';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { BASELINE, baselineOf, verifyBaseline } from '../baseline.mjs';
import { disagreements, setVersion } from '../version.mjs';
import { build, folderOf, isBuilt, missingPrograms, publish } from './artifacts.mjs';
import {
  commitChange,
  compareVersions,
  git,
  gitResult,
  lastRelease,
  messageOf,
  readReleases,
  RELEASES,
  root,
  run,
} from './repository.mjs';

/** @typedef {import('./artifacts.mjs').Release} Release */
/** @typedef {{ push?: string, publish?: string }} Destinations */

const USAGE = `Usage: npm run release -- MAJOR.MINOR.PATCH [--push REMOTE [--publish REGISTRY]]

  --push REMOTE        push the branch and both tags to this git remote
  --publish REGISTRY   push the image and the chart to this OCI registry, such as registry.example/team, and upload
                       the libraries to the registries that npm and twine are configured for`;

/** A fault that is found after the version is set discards the results of nearly all checks. */
const SEARCH_MINUTES = 30;
const CORRECTIONS = 'test/compatibility/previous-release/corrections.json';

/** @param {string} version */
const tagsOf = (version) => [`v${version}`, `clients/go/v${version}`];
/** @param {string} tag */
const commitOf = (tag) => gitResult('rev-parse', '--verify', `refs/tags/${tag}^{commit}`);
/** @param {string} title */
const announce = (title) => console.log(`=== release: ${title}`);
const hasChanges = () => git('status', '--porcelain') !== '';

/**
 * Returns the commit of a version that is already recorded or tagged.
 * @param {string} version
 * @returns {string | undefined}
 */
function releasedCommit(version) {
  const recorded = readReleases().find((release) => release.version === version);
  return recorded?.commit ?? tagsOf(version).map(commitOf).find(Boolean);
}

/**
 * Returns one message for each precondition that does not hold.
 * @param {string} version
 * @param {Destinations} destinations
 * @returns {string[]}
 */
function problemsOf(version, { push, publish: registry }) {
  const problems = [];
  const last = lastRelease().version;
  const current = JSON.parse(fs.readFileSync(path.join(root, 'package.json'), 'utf8')).version;
  const commit = releasedCommit(version);
  if (compareVersions(version, last) < 0) {
    return [`The last release is ${last}. Choose a higher version.`];
  }
  if (version === last && tagsOf(version).every((tag) => commitOf(tag) === undefined)) {
    return [`${version} is already released. Choose a higher version, or run "git fetch --tags" to continue it.`];
  }
  if (hasChanges()) problems.push('The checkout has uncommitted changes or untracked files. Commit or remove them.');
  if (gitResult('symbolic-ref', 'HEAD') === undefined) problems.push('HEAD is detached. Check out a branch.');
  if (gitResult('var', 'GIT_COMMITTER_IDENT') === undefined) problems.push('Set user.name and user.email in git.');
  if (push !== undefined && gitResult('remote', 'get-url', push) === undefined) {
    problems.push(`The git remote "${push}" does not exist. See "git remote".`);
  }
  if (commit === undefined) {
    try {
      verifyBaseline();
    } catch (error) {
      problems.push(messageOf(error));
    }
  } else {
    const isOwn = current === version && gitResult('merge-base', '--is-ancestor', commit, 'HEAD') !== undefined;
    const taggedVersion = JSON.parse(gitResult('show', `${commit}:package.json`) ?? '{}').version;
    if (!isOwn || taggedVersion !== version || tagsOf(version).some((tag) => (commitOf(tag) ?? commit) !== commit)) {
      problems.push(
        `The tags ${tagsOf(version).join(' and ')} do not both name a commit of this branch with version ${version}. ` +
          'Choose another version, or delete them if they were never pushed.',
      );
    }
  }
  const isBuilding = !isBuilt({ version, commit: commit ?? git('rev-parse', 'HEAD') });
  return [...problems, ...missingPrograms({ isBuilding, isPublishing: registry !== undefined })];
}

/**
 * Sets the version after a quiet search, and runs all checks. Returns the commit that passed.
 * @param {string} version
 */
function prepare(version) {
  if (disagreements(root, version).length > 0) {
    announce(`searching for failing seeds for ${SEARCH_MINUTES} minutes`);
    run(['npm', 'run', 'sim', '--', '--search', String(SEARCH_MINUTES)]);
    announce(`setting the version to ${version}`);
    commitChange(`Release ${version}`, (tree) => setVersion(tree, version));
  }
  const commit = git('rev-parse', 'HEAD');
  announce('running all checks');
  run([path.join(root, '.ci', 'run'), '--all', '--resume']);
  if (hasChanges() || git('rev-parse', 'HEAD') !== commit) throw new Error('The checkout changed during the checks.');
  return commit;
}

/** @param {Release} release */
function record(release) {
  const releases = [...readReleases(), { version: release.version, commit: release.commit }];
  commitChange(`Record ${release.version} as the last release`, (tree) => {
    fs.writeFileSync(path.join(tree, RELEASES), `${JSON.stringify(releases, null, 2)}\n`);
    fs.writeFileSync(path.join(tree, BASELINE), baselineOf(release.commit));
    fs.writeFileSync(path.join(tree, CORRECTIONS), '[]\n');
  });
}

/**
 * @param {string} version
 * @param {Destinations} destinations
 */
function makeRelease(version, { push, publish: registry }) {
  const release = { version, commit: releasedCommit(version) ?? prepare(version) };
  if (!isBuilt(release)) {
    announce('building the artifacts');
    build(release);
  }
  for (const tag of tagsOf(version).filter((name) => commitOf(name) === undefined)) {
    announce(`tagging ${tag}`);
    git('tag', '--message', `Release ${version}`, tag, release.commit);
  }
  if (lastRelease().version !== version) {
    announce(`updating ${BASELINE} and ${RELEASES}`);
    record(release);
  }
  if (push !== undefined) {
    announce(`pushing to ${push}`);
    run(['git', 'push', '--atomic', push, 'HEAD', ...tagsOf(version).map((tag) => `refs/tags/${tag}`)]);
  }
  if (registry !== undefined) {
    announce('publishing the artifacts');
    publish(release, registry);
  }
  announce(
    `${version} is commit ${release.commit}. Its image is barnabas:${version}, and its files are in ${folderOf(release)}`,
  );
  if (registry !== undefined) return;
  console.log(`This run ${push === undefined ? 'pushed and ' : ''}published nothing. To finish the release, run:`);
  console.log(`  npm run release -- ${version} --push ${push ?? 'REMOTE'} --publish REGISTRY`);
}

/** @returns {{ version: string, destinations: Destinations }} */
function parseArguments() {
  try {
    const options = /** @type {const} */ ({
      push: { type: 'string' },
      publish: { type: 'string' },
      help: { type: 'boolean' },
    });
    const { values, positionals } = parseArgs({ options, allowPositionals: true });
    if (values.help) {
      console.log(USAGE);
      process.exit(0);
    }
    const version = positionals.join(' ');
    if (!/^(?:(?:0|[1-9]\d*)\.){2}(?:0|[1-9]\d*)$/.test(version)) throw new Error(`"${version}" is not a version.`);
    if (values.publish !== undefined && values.push === undefined) throw new Error('--publish requires --push.');
    return { version, destinations: values };
  } catch (error) {
    console.error(`${messageOf(error)}\n${USAGE}`);
    process.exit(2);
  }
}

const { version, destinations } = parseArguments();
const problems = problemsOf(version, destinations);
if (problems.length > 0) {
  console.error(`Cannot release ${version}:\n  ${problems.join('\n  ')}`);
  process.exit(1);
}
try {
  makeRelease(version, destinations);
} catch (error) {
  console.error(
    `${messageOf(error)}\nRelease ${version} is incomplete. Fix the cause, and run the same command again.`,
  );
  process.exit(1);
}
