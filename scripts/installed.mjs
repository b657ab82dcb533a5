// Decides whether node_modules holds what package-lock.json locks. It relies on node_modules/.package-lock.json, which
// npm writes as the last step of an installation, so a failed or interrupted installation never counts.
import fs from 'node:fs';
import path from 'node:path';

export const installRecord = (root) => path.join(root, 'node_modules', '.package-lock.json');

function installedPackages(root) {
  try {
    return JSON.parse(fs.readFileSync(installRecord(root), 'utf8')).packages ?? {};
  } catch {
    return {};
  }
}

/**
 * Returns the first locked package that is missing or has another version. Development dependencies count only with
 * `withTools`, so a built clone still runs after `npm prune --omit=dev`.
 */
export function missingPackage(root, { withTools }) {
  const locked = JSON.parse(fs.readFileSync(path.join(root, 'package-lock.json'), 'utf8')).packages;
  const installed = installedPackages(root);
  const has = (place) =>
    installed[place]?.version === locked[place]?.version && fs.existsSync(path.join(root, place, 'package.json'));
  const fitsPlatform = ({ os, cpu } = {}) => os?.includes(process.platform) && (cpu?.includes(process.arch) ?? true);
  for (const [place, entry] of Object.entries(locked)) {
    if (!place.includes('node_modules/') || entry.link || entry.optional) continue;
    if ((entry.dev || entry.devOptional) && !withTools) continue;
    if (!has(place)) return place;
    // Native code comes in one optional package per platform and C library. npm installs the one that fits.
    const natives = Object.keys(entry.optionalDependencies ?? {})
      .map((name) => `node_modules/${name}`)
      .filter((native) => fitsPlatform(locked[native]));
    if (natives.length > 0 && !natives.some(has)) return natives[0];
  }
  return undefined;
}
