// Decides whether node_modules holds what package-lock.json locks. It relies on node_modules/.package-lock.json, which
// npm writes as the last step of an installation, so a failed or interrupted installation never counts.
import fs from 'node:fs';
import path from 'node:path';
import { abandonedFolders, workspaces } from './workspaces.cjs';

export const installRecord = (root) => path.join(root, 'node_modules', '.package-lock.json');

function lockedPackages(root) {
  const text = fs.readFileSync(path.join(root, 'package-lock.json'), 'utf8');
  try {
    return JSON.parse(text).packages;
  } catch {
    throw new Error('package-lock.json is not valid JSON. Restore it with "git checkout package-lock.json".');
  }
}

function installedPackages(root) {
  try {
    return JSON.parse(fs.readFileSync(installRecord(root), 'utf8')).packages ?? {};
  } catch (error) {
    if (error.code === 'EACCES') throw error;
    return {};
  }
}

/**
 * Returns the first locked package that is missing or has another version. Development dependencies count only with
 * `withTools`, so a built clone still runs after `npm prune --omit=dev`.
 */
export function missingPackage(root, { withTools }) {
  const locked = lockedPackages(root);
  const installed = installedPackages(root);
  const has = (location) =>
    installed[location]?.version === locked[location]?.version &&
    fs.existsSync(path.join(root, location, 'package.json'));
  const fitsPlatform = ({ os, cpu } = {}) => os?.includes(process.platform) && (cpu?.includes(process.arch) ?? true);
  for (const [location, entry] of Object.entries(locked)) {
    if (!location.includes('node_modules/') || entry.link || entry.optional) continue;
    if ((entry.dev || entry.devOptional) && !withTools) continue;
    if (!has(location)) return location;
    if (entry.dev) continue;
    // Native code comes in one optional package per platform and C library. npm installs the one that fits.
    const natives = Object.keys(entry.optionalDependencies ?? {})
      .map((name) => `node_modules/${name}`)
      .filter((native) => fitsPlatform(locked[native]));
    if (natives.length > 0 && !natives.some(has)) return natives[0];
  }
  return undefined;
}

/** Workspaces that node_modules does not link to: new ones, and those of a copy that did not preserve symbolic links. */
export function unlinkedWorkspaces(root) {
  return workspaces(root)
    .map(({ folder, manifest }) => ({
      folder: path.join(root, folder),
      link: path.join(root, 'node_modules', manifest.name),
    }))
    .filter(
      ({ folder, link }) => !fs.existsSync(link) || fs.realpathSync.native(link) !== fs.realpathSync.native(folder),
    );
}

export function linkWorkspace({ folder, link }) {
  fs.rmSync(link, { recursive: true, force: true });
  fs.mkdirSync(path.dirname(link), { recursive: true });
  fs.symlinkSync(path.relative(path.dirname(link), folder), link, 'junction');
}

/** Removes the build output of packages that were moved or deleted, and the links that led to them. */
export function removeAbandonedWorkspaces(root) {
  for (const folder of abandonedFolders(root)) fs.rmSync(path.join(root, folder), { recursive: true, force: true });
  const scope = path.join(root, 'node_modules', '@barnabas');
  for (const name of fs.existsSync(scope) ? fs.readdirSync(scope) : []) {
    if (!fs.existsSync(path.join(scope, name))) fs.unlinkSync(path.join(scope, name));
  }
}
