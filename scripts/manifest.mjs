// The root package is the one that users install. It ships every compiled workspace except the simulator, and depends on
// those workspaces (so that each can be imported by name) and on their dependencies. This script writes the dependencies
// and the shipped files to package.json and package-lock.json. `--check` only reports differences.
import fs from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { workspaces } from './workspaces.cjs';

const root = path.resolve(path.dirname(fileURLToPath(import.meta.url)), '..');
const NOT_SHIPPED = ['packages/tools/sim'];
const read = (file) => JSON.parse(fs.readFileSync(path.join(root, file), 'utf8'));

/** Folders are named one by one: npm 11 does not expand a pattern for folders, and npm 12 is slow with one for files. */
const files = [
  ...['bin', 'services/*/bin', 'proto/barnabas/v1', 'packages/front-ends/edge-console/console'],
  ...['packages/*/*/package.json', 'services/*/package.json'],
];
const dependencies = new Map();
for (const { folder, manifest: workspace } of workspaces(root)) {
  if (NOT_SHIPPED.includes(folder)) continue;
  files.push(`${folder}/dist`);
  dependencies.set(workspace.name, `file:${folder}`);
  for (const [dependency, range] of Object.entries(workspace.dependencies ?? {})) {
    if (!dependency.startsWith('@barnabas/')) dependencies.set(dependency, range);
  }
}
files.push(...NOT_SHIPPED.map((folder) => `!${folder}/package.json`), '!packages/server/metadata/dist/testing');
const wanted = Object.fromEntries([...dependencies].sort(([a], [b]) => (a < b ? -1 : 1)));

const check = process.argv.includes('--check');
const places = { 'package.json': (content) => content, 'package-lock.json': (content) => content.packages[''] };
const stale = [];
for (const [file, manifestOf] of Object.entries(places)) {
  const content = read(file);
  const manifest = manifestOf(content);
  const before = JSON.stringify(manifest);
  Object.assign(manifest, { dependencies: wanted }, file === 'package.json' && { files });
  if (JSON.stringify(manifest) === before) continue;
  stale.push(file);
  if (!check) fs.writeFileSync(path.join(root, file), `${JSON.stringify(content, null, 2)}\n`);
}
if (check && stale.length > 0) {
  console.error(
    `${stale.join(', ')}: dependencies or files do not match the workspaces. Run node scripts/manifest.mjs.`,
  );
  process.exit(1);
}
