/** The published releases, which `npm run release` records in config/releases.json. */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { repository } from './node-process.js';

export interface Release {
  readonly version: string;
  readonly commit: string;
}

/** `deployed` is a later commit of the same version that is in use too. The compatibility suites start from it. */
type RecordedRelease = Release & { readonly deployed?: string };

function readReleases(): RecordedRelease[] {
  return JSON.parse(readFileSync(path.join(repository, 'config', 'releases.json'), 'utf8')) as RecordedRelease[];
}

/** The latest first. */
export function releaseVersions(): string[] {
  return readReleases()
    .map(({ version }) => version)
    .reverse();
}

/** Returns the release with this version or abbreviated commit. The default is the last release. */
export function findRelease(name?: string): Release {
  const releases = readReleases().flatMap(({ version, commit, deployed }) =>
    [commit, ...(deployed === undefined ? [] : [deployed])].map((each) => ({ version, commit: each })),
  );
  const release = releases.findLast(
    ({ version, commit }) => name === undefined || name === version || (name.length >= 7 && commit.startsWith(name)),
  );
  if (release !== undefined) return release;
  const known = releases.map(({ version, commit }) => `${version} (${commit.slice(0, 8)})`);
  throw new Error(`Unknown release "${name}". Choose from ${known.join(', ')}.`);
}
