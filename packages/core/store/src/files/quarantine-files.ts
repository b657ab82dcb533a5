/**
 * Keeps bytes that recovery cannot use, before it removes them from their file. LevelDB ignores the
 * names of these copies. They are removed with their directory, or by `barnabas copies remove`.
 */
import { dirname } from 'node:path';
import { onDisk, open } from '@barnabas/common/disk-io';
import { crc32c } from '@barnabas/protocol';
import { syncFile } from './write-ahead-files.js';

const SUFFIX = '.damaged';
let fileCount = 0;

/** The number of copies that this process has made. While it stays the same, a search would find no new ones. */
export function quarantinedFileCount(): number {
  return fileCount;
}

/** Returns the path of the copy. Its name contains a checksum, so a repeated recovery replaces only its own copy. */
export async function setAside(path: string, bytes: Buffer): Promise<string> {
  const copy = `${path}.${crc32c(bytes).toString(16).padStart(8, '0')}${SUFFIX}`;
  await writeSynced(copy, bytes);
  fileCount += 1;
  await syncFile(dirname(copy), 'all');
  return copy;
}

export async function writeSynced(path: string, bytes: Buffer): Promise<void> {
  const file = await open(path, 'w', 0o600);
  try {
    await onDisk(path, 'plain', () => file.writeFile(bytes));
    await onDisk(path, 'sync', () => file.sync());
  } finally {
    await file.close();
  }
}
