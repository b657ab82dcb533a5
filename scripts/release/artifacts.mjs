// @ts-check
// Builds and publishes the artifacts of a release. Marker files in build/release/VERSION record the completed steps.
import fs from 'node:fs';
import path from 'node:path';
import { messageOf, root, run, withTemporaryFolder } from './repository.mjs';

/** @typedef {{ version: string, commit: string }} Release */

const LIBRARIES = ['client', 'streams', 'schemas'];
const PYTHON = process.env.PYTHON ?? 'python3';
const HELM = process.env.HELM ?? 'helm';

/** @param {Release} release */
export const folderOf = ({ version }) => path.join(root, 'build', 'release', version);

/** @param {Release} release */
const markerOf = (release) => path.join(folderOf(release), `.built-${release.commit}`);

/** @param {Release} release */
export const isBuilt = (release) => fs.existsSync(markerOf(release));

/**
 * Returns one message for each program that is needed and does not work.
 * @param {{ isBuilding: boolean, isPublishing: boolean }} steps
 * @returns {string[]}
 */
export function missingPrograms({ isBuilding, isPublishing }) {
  /** @type {[boolean, string[], string][]} */
  const needs = [
    [isBuilding || isPublishing, ['docker', 'info'], 'Install Docker, and start its engine.'],
    [isBuilding || isPublishing, [HELM, 'version'], 'Install Helm, or set HELM.'],
    [isBuilding, [PYTHON, '-m', 'build', '--version'], 'Run "pip install build", or set PYTHON.'],
    [isPublishing, [PYTHON, '-m', 'twine', '--version'], 'Run "pip install twine", or set PYTHON.'],
  ];
  return needs.flatMap(([isNeeded, command, remedy]) => {
    try {
      if (isNeeded) run(command, { stdio: 'ignore' });
      return [];
    } catch (error) {
      return [`${messageOf(error)} ${remedy}`];
    }
  });
}

/**
 * Throws unless the local image reports the release's version and commit.
 * @param {Release} release
 */
function verifyImage({ version, commit }) {
  const reported = run(['docker', 'run', '--rm', `barnabas:${version}`, '--version'], { stdio: 'pipe' });
  const words = reported.split(/[^\w.]+/);
  if (words.includes(version) && words.some((word) => word.length >= 7 && commit.startsWith(word))) return;
  throw new Error(
    `The image barnabas:${version} reports "${reported}" instead of version ${version} and commit ${commit}. ` +
      `Check k8s/Dockerfile, and delete build/release/${version} to build it again.`,
  );
}

/**
 * Builds in a fresh clone, so that no ignored file of the checkout gets into an artifact.
 * @param {Release} release
 */
export function build(release) {
  const { version, commit } = release;
  const out = folderOf(release);
  fs.rmSync(out, { recursive: true, force: true });
  fs.mkdirSync(out, { recursive: true });
  withTemporaryFolder((clone) => {
    const inClone = (/** @type {string[]} */ ...command) => run(command, { cwd: clone });
    inClone('git', 'clone', '--quiet', '--shared', '--no-checkout', root, '.');
    inClone('git', 'checkout', '--quiet', '--detach', commit);
    // The image comes first, while the clone has no build output.
    inClone(
      'docker',
      'build',
      '-f',
      'k8s/Dockerfile',
      '--build-arg',
      `SOURCE_COMMIT=${commit}`,
      '-t',
      `barnabas:${version}`,
      '.',
    );
    verifyImage(release);
    inClone('npm', 'pack', '--loglevel=error', '--pack-destination', out);
    for (const name of LIBRARIES) inClone('npm', 'run', 'library', '--', name, '--out', out);
    inClone(PYTHON, '-m', 'build', '--outdir', path.join(out, 'python'), 'clients/python');
    inClone(HELM, 'package', 'k8s/chart', '--destination', out);
  });
  fs.writeFileSync(markerOf(release), '');
}

/**
 * Uploads each artifact once. The server's package is private, so npm does not publish it.
 * @param {Release} release
 * @param {string} registry The OCI registry and path for the image and the chart.
 */
export function publish(release, registry) {
  const { version } = release;
  const out = folderOf(release);
  /** @type {(name: string, upload: () => unknown) => void} */
  const once = (name, upload) => {
    const marker = path.join(out, `.published-${encodeURIComponent(name)}`);
    if (fs.existsSync(marker)) return console.log(`${name} is already published`);
    upload();
    fs.writeFileSync(marker, '');
  };
  const image = `${registry}/barnabas:${version}`;
  once(image, () => {
    // Another build may have taken the local tag.
    verifyImage(release);
    run(['docker', 'tag', `barnabas:${version}`, image]);
    run(['docker', 'push', image]);
  });
  const charts = `oci://${registry}/charts`;
  once(charts, () => run([HELM, 'push', path.join(out, `barnabas-${version}.tgz`), charts]));
  for (const file of LIBRARIES.map((name) => `barnabas-${name}-${version}.tgz`)) {
    once(file, () => run(['npm', 'publish', path.join(out, file)]));
  }
  for (const file of fs.readdirSync(path.join(out, 'python'))) {
    once(file, () => run([PYTHON, '-m', 'twine', 'upload', path.join(out, 'python', file)]));
  }
}
