import { makeDirectory } from './make-directory.js';
import type { DirectoryCalls } from './make-directory.js';

const failure = (code: string): Error => Object.assign(new Error(code), { code });

/** A fake disk with space for a limited number of directories. `log` records the successful calls. */
function disk(capacity: number): DirectoryCalls & { readonly log: string[] } {
  const made = ['/'];
  const log: string[] = [];
  const make = async (directory: string): Promise<void> => {
    if (made.includes(directory)) throw failure('EEXIST');
    if (!made.includes(directory.slice(0, directory.lastIndexOf('/')) || '/')) throw failure('ENOENT');
    if (made.length > capacity) throw failure('ENOSPC');
    made.push(directory);
    log.push(`make ${directory}`);
  };
  return { log, make, sync: async (directory) => void log.push(`sync ${directory}`) };
}

describe('makeDirectory', () => {
  it('makeDirectory creates missing parents, and syncs the parent of each new directory', async () => {
    const calls = disk(3);
    await makeDirectory('/a/b/c', calls);
    expect(calls.log).toEqual(['make /a', 'sync /', 'make /a/b', 'sync /a', 'make /a/b/c', 'sync /a/b']);
  });

  it('makeDirectory syncs the parent of an existing directory', async () => {
    const calls = disk(1);
    await calls.make('/a');
    await makeDirectory('/a', calls);
    expect(calls.log).toEqual(['make /a', 'sync /']);
  });

  it('makeDirectory reports a full disk, also if a parent is missing', async () => {
    const calls = disk(1);
    await expect(makeDirectory('/a/b', calls)).rejects.toMatchObject({ code: 'ENOSPC' });
    await expect(makeDirectory('/b', calls)).rejects.toMatchObject({ code: 'ENOSPC' });
  });
});
