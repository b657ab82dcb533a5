/**
 * Checks a database's small files for corruption before LevelDB opens it, and salvages a corrupt database at its
 * owner's request.
 *
 * LevelDB skips the unreadable parts of a write-ahead file, loses their contents, and discards the file. These files
 * are therefore checked first, which is cheap because each is at most the size of the write buffer. Tables are not
 * read: both they and their contents have checksums. The torn or lost writes of a machine crash do not count as
 * corruption (write-ahead-log.ts).
 */
import { copyFile, open, readdir, readFile, rename, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { Level } from './level.js';
import { recoverableRecords } from './damaged-writes.js';
import { StoreError } from './errors.js';
import type { Neighbours } from './errors.js';
import { codeOf, toStoreError } from './level-errors.js';
import { isValueFile } from './value-files/names.js';
import { filesOf, putsOf } from './write-batches.js';
import { readLog, writeLog } from './write-ahead-log.js';
import type { LogContent } from './write-ahead-log.js';
import { syncFile } from './write-ahead-files.js';

/** The suffix of a corrupt file that is kept next to its replacement. LevelDB ignores files with this name. */
const DAMAGED_SUFFIX = '.damaged';

/**
 * Throws a StoreError of kind 'corrupt' that names the corrupt file. A location without a database passes. `isBehind`
 * means that any writes missing from the write-ahead files are stored elsewhere, so only flipped bits count as
 * corruption in those files.
 */
export async function verifyIntegrity(location: string, { isBehind = false } = {}): Promise<void> {
  const current = await readIfExists(join(location, 'CURRENT'));
  if (current === undefined) return checkNoExistingData(location);
  const manifest = current.toString('latin1');
  // LevelDB itself reports any other problem with CURRENT.
  if (!/^MANIFEST-\d+\n$/.test(manifest)) return;
  const changes = await readIfExists(join(location, manifest.trim()));
  if (changes === undefined) throw corrupt(location, `${manifest.trim()} is missing`);
  const content = readLog(changes);
  if (isDamaged(content)) throw damaged(location, manifest.trim(), content);
  const { logNumber: oldest = 0, tables = new Map<number, number>() } =
    filesOf(content.records.map(({ bytes }) => bytes)) ?? {};
  const all = await readdir(location);
  await checkTableSizes(location, all, tables);
  // Older write-ahead files have been flushed to tables and are no longer read.
  const names = all.filter((name) => isWriteAheadFile(name) && Number.parseInt(name, 10) >= oldest);
  if (oldest > 0 && names.length === 0)
    throw corrupt(location, 'the write-ahead log file with its latest writes is missing');
  for (const name of names.sort()) {
    const file = await readIfExists(join(location, name));
    if (file === undefined) continue;
    const found = readLog(file, { isBehind });
    if (isDamaged(found)) throw damaged(location, name, { ...found, records: recoverableRecords(file, found) });
  }
}

/**
 * Repairs a corrupt database so that it opens with all its intact data. Corrupt files are kept alongside it. The owner
 * must determine what is missing.
 */
export async function salvage(location: string): Promise<void> {
  for (const name of (await readdir(location)).filter(isWriteAheadFile)) {
    const path = join(location, name);
    const file = await readFile(path);
    const content = readLog(file);
    if (!isDamaged(content)) continue;
    const successor = await open(`${path}.new`, 'w');
    try {
      await successor.writeFile(writeLog(recoverableRecords(file, content).map(({ bytes }) => bytes)));
      await successor.sync();
    } finally {
      await successor.close();
    }
    // A copy, so that a crash leaves one of the two versions under the original name.
    await copyFile(path, `${path}${DAMAGED_SUFFIX}`);
    await rename(`${path}.new`, path);
  }
  await syncFile(location, 'all');
  try {
    await verifyIntegrity(location);
    const database = new Level(location, { createIfMissing: false, compression: false });
    await database.open();
    await database.close();
  } catch (error) {
    if (toStoreError(error, location).kind !== 'corrupt') throw error;
    // Rebuilds the database from its tables and write-ahead files, without the MANIFEST.
    await Level.repair(location);
    await syncFile(location, 'all');
  }
}

/** LevelDB notices a missing table when it opens, but a truncated one only when it reads it, as an I/O error. */
async function checkTableSizes(
  location: string,
  names: readonly string[],
  tables: ReadonlyMap<number, number>,
): Promise<void> {
  for (const name of names.filter(isTable)) {
    const expected = tables.get(Number.parseInt(name, 10));
    const size = expected === undefined ? undefined : (await ignoreMissing(stat(join(location, name))))?.size;
    if (size !== undefined && size !== expected)
      throw corrupt(location, `${name} has only ${size} of its ${expected} bytes`);
  }
}

function isTable(name: string): boolean {
  return /^\d+\.(ldb|sst)$/.test(name);
}

function isDamaged({ faults }: LogContent): boolean {
  return faults.some(({ kind }) => kind === 'damaged');
}

function damaged(location: string, name: string, content: LogContent): StoreError {
  const { from, to } = content.faults.find(({ kind }) => kind === 'damaged') ?? { from: 0, to: 0 };
  const reason = `bytes ${from} to ${to} of ${name} are corrupt`;
  return corrupt(location, reason, isWriteAheadFile(name) ? neighboursOf(content, from) : undefined);
}

function corrupt(location: string, reason: string, neighbours?: Neighbours): StoreError {
  const text = `the database at ${location} is damaged: ${reason}`;
  return new StoreError('corrupt', text, location, neighbours === undefined ? {} : { neighbours });
}

/** The entries that were written immediately before and after the corruption. */
function neighboursOf({ records }: LogContent, from: number): Neighbours {
  // The empty key holds the data key of an encrypted database (encryption/encrypted-store.ts).
  const puts = (subset: LogContent['records']) =>
    subset.flatMap(({ bytes }) => putsOf(bytes) ?? []).filter(({ key }) => key.length > 0);
  const before = puts(records.filter(({ at }) => at < from)).at(-1);
  const after = puts(records.filter(({ at }) => at > from)).at(0);
  return { ...(before === undefined ? {} : { before }), ...(after === undefined ? {} : { after }) };
}

/** Without CURRENT, LevelDB would create a new database regardless of the existing files. */
async function checkNoExistingData(location: string): Promise<void> {
  const names = (await ignoreMissing(readdir(location))) ?? [];
  const table = names.find((name) => isTable(name) || isValueFile(name));
  if (table !== undefined) throw corrupt(location, `${table} exists, but CURRENT is missing`);
}

function isWriteAheadFile(name: string): boolean {
  return /^\d+\.log$/.test(name);
}

function readIfExists(path: string): Promise<Buffer | undefined> {
  return ignoreMissing(readFile(path));
}

async function ignoreMissing<T>(call: Promise<T>): Promise<T | undefined> {
  try {
    return await call;
  } catch (error) {
    if (['ENOENT', 'ENOTDIR'].includes(codeOf(error))) return undefined;
    throw error;
  }
}
