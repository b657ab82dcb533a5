/**
 * Syncs and copies LevelDB's files. NNNNNN.log holds recent writes, NNNNNN.ldb (or .sst) is an immutable table, and
 * CURRENT names the MANIFEST.
 */
import { createHash } from 'node:crypto';
import { constants, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { copyFile, mayBlockOn, readdir, rm, stat, utimes } from '@barnabas/common/disk-io';
import { syncPath } from '@barnabas/common/file-sync';
import type { CompleteCopy } from '../api/key-value-store.js';
import { codeOf } from './level-errors.js';
import { isExtentsFile, isValueFile } from './value-file-names.js';

/**
 * Syncs every log file of a database. A log file that vanishes meanwhile has become a table, which
 * LevelDB itself syncs before it removes the log.
 */
export async function syncLogFiles(location: string): Promise<void> {
  const names = (await readdir(location)).filter((name) => name.endsWith('.log'));
  await Promise.all(names.map((name) => syncFile(join(location, name), 'data')));
  await syncFile(location, 'all');
}

/** The current log file. File numbers increase and have at least six digits. */
export async function newestLogFile(location: string): Promise<string | undefined> {
  const names = (await readdir(location)).filter((name) => name.endsWith('.log'));
  return names.sort((a, b) => a.length - b.length || (a < b ? -1 : 1)).at(-1);
}

/** Files that no longer change once the database has newer ones of their kind. */
const isTable = (name: string): boolean => /\.(ldb|sst)$/.test(name) || isValueFile(name);
/** Files that a database recreates when it is opened. */
export const isOwn = (name: string): boolean => name === 'LOCK' || name === 'LOG' || name === 'LOG.old';

/**
 * Updates `to` with a database's files, syncs them, and returns the bytes copied. Finished tables already in `to` are
 * kept. A running owner may remove files meanwhile, so the copy is complete only if the database is closed.
 */
export async function updateCopy(
  from: string,
  to: string,
  signal?: AbortSignal,
  complete?: CompleteCopy,
): Promise<number> {
  const names = (await readdir(from)).filter((name) => !isOwn(name) && !isExtentsFile(name));
  for (const name of await readdir(to)) if (!names.includes(name)) await rm(join(to, name), { force: true });
  let copied = 0;
  for (const name of names) {
    signal?.throwIfAborted();
    const [source, target] = [join(from, name), join(to, name)];
    const [file, copy] = [await fileAt(source), await fileAt(target)];
    // A reopened database may reuse the number of an unfinished table for a different one.
    const isKnown = isTable(name) && file?.size === copy?.size && file?.changedMs === copy?.changedMs;
    if (file === undefined || isKnown) continue;
    const isPresent = await copyFile(source, target, constants.COPYFILE_FICLONE).then(
      () => true,
      (error: unknown) => {
        if (codeOf(error) === 'ENOENT') return false;
        throw error;
      },
    );
    if (!isPresent) continue;
    if (isValueFile(name)) await complete?.(name);
    await utimes(target, new Date(file.changedMs), new Date(file.changedMs));
    await syncFile(target, 'all');
    copied += file.size;
  }
  await syncFile(to, 'all');
  return copied;
}

/** The total size of a database's files in bytes. */
export async function sizeOfDatabase(location: string): Promise<number> {
  const names = await readdir(location).catch((error: unknown) => {
    if (codeOf(error) === 'ENOENT') return [];
    throw error;
  });
  const files = await Promise.all(names.map((name) => fileAt(join(location, name))));
  return files.reduce((sum, file) => sum + (file?.size ?? 0), 0);
}

/** A few blocking calls cost less than waking threads for them. A store with more files has old ones, which may be cold. */
const MAX_BLOCKING_STATS = 8;

/** Digests the name, size and modification time of each file. See StoreFactory.fingerprintOf. */
export async function fingerprintOfDatabase(location: string, isCached: boolean): Promise<string | undefined> {
  const mayBlock = isCached && mayBlockOn(location);
  let all: string[];
  try {
    all = mayBlock ? readdirSync(location) : await readdir(location);
  } catch (error) {
    if (codeOf(error) === 'ENOENT') return undefined;
    throw error;
  }
  if (all.length === 0) return '';
  const names = all.filter((name) => !isOwn(name)).sort();
  const paths = names.map((name) => join(location, name));
  const files =
    mayBlock && paths.length <= MAX_BLOCKING_STATS
      ? paths.map((path) => statSync(path, { bigint: true }))
      : await Promise.all(paths.map((path) => stat(path, { bigint: true })));
  const lines = files.map(({ size, mtimeNs }, index) => `${names[index]} ${size} ${mtimeNs}`);
  return createHash('sha256').update(lines.join('\n')).digest('base64url');
}

/** Returns undefined if the file does not exist. */
async function fileAt(path: string): Promise<{ readonly size: number; readonly changedMs: number } | undefined> {
  try {
    const { size, mtimeMs } = await stat(path);
    return { size, changedMs: Math.round(mtimeMs) };
  } catch (error) {
    if (codeOf(error) === 'ENOENT') return undefined;
    throw error;
  }
}

/** Syncs a file, or a directory's entries ('all'). A missing path is ignored. */
export async function syncFile(path: string, what: 'data' | 'all'): Promise<void> {
  await syncPath(path, what).catch((error: unknown) => {
    if (codeOf(error) !== 'ENOENT') throw error;
  });
}
