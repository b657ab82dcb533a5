/**
 * Syncs files and directories by path, on every platform.
 *
 * POSIX systems sync any descriptor. Windows syncs only a handle that is open for writing, and may not allow one for a
 * directory. Such a directory is skipped, so a new name is only as durable there as the file system makes it.
 */
import { close, closeSync, fdatasync, fsync, fsyncSync, open, openSync, statSync } from 'node:fs';
import { promisify } from 'node:util';
import { mayBlockOn, onDisk } from './disk-io.js';

/** With plain descriptors, because creating a FileHandle costs the event loop more than all three calls. */
const openFile = promisify(open);
const closeFile = promisify(close);
const SYNCS = { data: promisify(fdatasync), all: promisify(fsync) };

/** Errors that mean "not supported for a directory". An I/O error is not among them. */
const UNSUPPORTED = new Set(['EISDIR', 'EPERM', 'EACCES', 'EINVAL', 'ENOTSUP', 'EBUSY']);

const syncFlags = (): string => (process.platform === 'win32' ? 'r+' : 'r');

function isUnsyncableDirectory(path: string, error: unknown): boolean {
  if (process.platform !== 'win32' || !UNSUPPORTED.has((error as NodeJS.ErrnoException).code ?? '')) return false;
  return statSync(path).isDirectory();
}

/** Syncs a file, or a directory's entries. 'data' omits metadata that is not needed to read a file back. */
export function syncPath(path: string, what: 'data' | 'all' = 'all'): Promise<void> {
  return onDisk(path, 'plain', () => openAndSync(path, what));
}

async function openAndSync(path: string, what: 'data' | 'all'): Promise<void> {
  try {
    const descriptor = await openFile(path, syncFlags());
    try {
      await SYNCS[what](descriptor);
    } finally {
      if (mayBlockOn(path)) closeSync(descriptor);
      else await closeFile(descriptor);
    }
  } catch (error) {
    if (!isUnsyncableDirectory(path, error)) throw error;
  }
}

/** The blocking form of {@link syncPath}. */
export function syncPathSync(path: string): void {
  try {
    const descriptor = openSync(path, syncFlags());
    try {
      fsyncSync(descriptor);
    } finally {
      closeSync(descriptor);
    }
  } catch (error) {
    if (!isUnsyncableDirectory(path, error)) throw error;
  }
}
