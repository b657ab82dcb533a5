// Maps every entry point of a workspace to its source file, for the import rules. dependency-cruiser reads aliases in
// webpack's format.
const path = require('node:path');
const { workspaces } = require('../scripts/workspaces.cjs');

const root = path.dirname(__dirname);
const aliases = workspaces(root).flatMap(({ folder, manifest }) =>
  Object.entries(manifest.exports ?? {}).map(([subpath, output]) => [
    `${manifest.name}${subpath.slice(1)}$`,
    path.join(root, folder, output.replace(/^\.\/dist\/(.+)\.js$/, 'src/$1.ts')),
  ]),
);

module.exports = { resolve: { alias: Object.fromEntries(aliases) } };
