/** Identifies the running build by its release and by the commit that scripts/commit.mjs has recorded. */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { VERSION } from '../version.js';

const SHORT_COMMIT_LENGTH = 12;

function readBuildVersion(): string {
  try {
    // src/ and dist/ are at the same depth.
    const commit = readFileSync(path.join(__dirname, '..', '..', 'dist', 'commit.txt'), 'utf8');
    return `${VERSION}+${commit.slice(0, SHORT_COMMIT_LENGTH)}`;
  } catch {
    return VERSION;
  }
}

/**
 * The version with the commit as SemVer build metadata, such as `1.2.3+0123456789ab`, or `1.2.3` if the commit is
 * unknown. It is read once, because an upgrade may replace the files of a running process.
 */
export const BUILD_VERSION: string = readBuildVersion();
