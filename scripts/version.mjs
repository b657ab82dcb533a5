// The release's version, in every place that states it.
//
//   node scripts/version.mjs 1.2.3     sets it for all packages, the libraries, the chart, the image and the manual
//   node scripts/version.mjs --check   fails if a place disagrees with package.json
import fs from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { workspaces } from './workspaces.cjs';

const NUMBER = String.raw`\d+\.\d+\.\d+`;
/** Matches a version that follows `prefix`, which is a regular expression. */
const after = (prefix) => new RegExp(`(?<=${prefix})${NUMBER}`, 'gm');

const DEPENDENCY = after('"@barnabas/[a-z0-9-]+": "');
const MANIFEST = after('^  "version": "');
const IMAGE = after(String.raw`\bbarnabas:`);
const TARBALL = after(String.raw`\bbarnabas-(?:barnabas|client|streams|schemas)-`);

/** Each file with its patterns. A `required` pattern must match, so that a reformatted file cannot escape the check. */
function places(root) {
  const list = (folder, options) => fs.readdirSync(path.join(root, folder), options).map((name) => `${folder}/${name}`);
  const manifests = workspaces(root).map(({ folder }) => `${folder}/package.json`);
  const pages = ['docs', 'k8s'].flatMap((folder) => list(folder, { recursive: true }));
  return [
    ...['package.json', ...manifests].map((file) => ({ file, required: [MANIFEST], optional: [DEPENDENCY] })),
    {
      file: 'package-lock.json',
      required: [after(String.raw`"name": "@barnabas/[a-z0-9-]+",\s+"version": "`), DEPENDENCY],
    },
    { file: 'packages/core/common/src/version.ts', required: [after("VERSION: string = '")] },
    { file: 'clients/python/pyproject.toml', required: [after('^version = "')] },
    { file: 'k8s/chart/Chart.yaml', required: [after('^version: '), after('^appVersion: ')] },
    { file: 'k8s/Dockerfile', required: [IMAGE] },
    { file: 'compose.yaml', required: [IMAGE] },
    ...list('k8s/manifests')
      .filter((file) => /(cluster|development)\.yaml$/.test(file))
      .map((file) => ({
        file,
        required: [IMAGE, after('app.kubernetes.io/version: "'), after('helm.sh/chart: barnabas-')],
      })),
    ...['README.md', 'CONTRIBUTING.md', ...pages.filter((file) => file.endsWith('.md'))].map((file) => ({
      file,
      optional: [IMAGE, TARBALL],
    })),
  ];
}

/** Returns one line for each place that does not state `version`. */
export function disagreements(root, version) {
  return places(root).flatMap(({ file, required = [], optional = [] }) => {
    const text = fs.readFileSync(path.join(root, file), 'utf8');
    if (required.some((pattern) => text.match(pattern) === null)) return [`${file}: the version is missing`];
    const others = new Set([...required, ...optional].flatMap((pattern) => text.match(pattern) ?? []));
    others.delete(version);
    return [...others].map((other) => `${file}: ${other}`);
  });
}

export function setVersion(root, version) {
  for (const { file, required = [], optional = [] } of places(root)) {
    const before = fs.readFileSync(path.join(root, file), 'utf8');
    const text = [...required, ...optional].reduce((current, pattern) => current.replace(pattern, version), before);
    if (text !== before) fs.writeFileSync(path.join(root, file), text);
  }
}

if (fs.realpathSync(process.argv[1]) === fileURLToPath(import.meta.url)) {
  const root = path.resolve(path.dirname(fileURLToPath(import.meta.url)), '..');
  const [argument = ''] = process.argv.slice(2);
  if (new RegExp(`^${NUMBER}$`).test(argument)) setVersion(root, argument);
  else if (argument !== '--check') {
    console.error('Usage: node scripts/version.mjs MAJOR.MINOR.PATCH | --check');
    process.exit(2);
  }
  const { version } = JSON.parse(fs.readFileSync(path.join(root, 'package.json'), 'utf8'));
  const mismatches = disagreements(root, version);
  if (mismatches.length > 0) {
    console.error(
      `The version in package.json is ${version}, but these places disagree:\n  ${mismatches.join('\n  ')}`,
    );
    console.error(`Run node scripts/version.mjs ${version}.`);
    process.exit(1);
  }
}
