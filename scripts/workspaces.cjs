// Lists the npm workspaces: packages/ROLE/NAME and services/NAME. CommonJS, because Jest's resolver uses it too.
const fs = require('node:fs');
const path = require('node:path');

const foldersIn = (root, parent) =>
  fs
    .readdirSync(path.join(root, parent), { withFileTypes: true })
    .filter((entry) => entry.isDirectory())
    .map((entry) => `${parent}/${entry.name}`);

/** Returns each workspace's folder, relative to the root and with slashes, and the content of its package.json. */
function workspaces(root) {
  return [...foldersIn(root, 'packages'), 'services']
    .flatMap((parent) => foldersIn(root, parent))
    .filter((folder) => fs.existsSync(path.join(root, folder, 'package.json')))
    .map((folder) => ({
      folder,
      manifest: JSON.parse(fs.readFileSync(path.join(root, folder, 'package.json'), 'utf8')),
    }));
}

/** Returns the folder of the workspace `@barnabas/NAME`. */
function folderOf(root, name) {
  const match = workspaces(root).find(({ manifest }) => manifest.name === `@barnabas/${name}`);
  if (match === undefined) throw new Error(`No workspace is named @barnabas/${name}`);
  return match.folder;
}

/** Returns the folders that hold only build output. Git leaves them behind when a package is moved or deleted. */
function abandonedFolders(root) {
  const roles = foldersIn(root, 'packages');
  return [...roles, ...roles.flatMap((role) => foldersIn(root, role))].filter((folder) => {
    const names = fs.readdirSync(path.join(root, folder));
    return names.length === 1 && names[0] === 'dist';
  });
}

module.exports = { abandonedFolders, folderOf, workspaces };
