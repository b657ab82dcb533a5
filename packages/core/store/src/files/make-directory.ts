/**
 * Creates a directory and its missing parents durably: a new name is on disk only once its parent is synced.
 * Node's recursive mkdir syncs nothing, and reports a full disk as a missing directory.
 */
import { dirname, resolve } from 'node:path';
import { mkdir } from '@barnabas/common/disk-io';
import { codeOf } from './level-errors.js';
import { syncFile } from './write-ahead-files.js';

export interface DirectoryCalls {
  /** Creates one directory in an existing one; rejects with EEXIST if it exists. */
  readonly make: (directory: string) => Promise<unknown>;
  readonly sync: (directory: string) => Promise<void>;
}

const ON_DISK: DirectoryCalls = { make: (path) => mkdir(path), sync: (path) => syncFile(path, 'all') };

export async function makeDirectory(path: string, calls: DirectoryCalls = ON_DISK): Promise<void> {
  const directory = resolve(path);
  const parent = dirname(directory);
  const makeUnlessPresent = (): Promise<unknown> =>
    calls.make(directory).catch((error: unknown) => {
      // The path may also be a file: the first use of the directory reports that.
      if (codeOf(error) !== 'EEXIST') throw error;
    });
  try {
    await makeUnlessPresent();
  } catch (error) {
    if (codeOf(error) !== 'ENOENT' || parent === directory) throw error;
    await makeDirectory(parent, calls);
    await makeUnlessPresent();
  }
  // Also if it existed: its creator may have been killed before the sync.
  await calls.sync(parent).catch((error: unknown) => {
    // An unreadable parent directory cannot be synced, and is the responsibility of the machine's administrator.
    if (codeOf(error) !== 'EACCES') throw error;
  });
}
