/**
 * Lets the owner of a store start without opening its database. A seal describes the database's files at a moment when
 * all of them are synced. The owner keeps it with its own state. If the files still match it after a restart, the
 * database is as it was, and the journal holds every later put.
 *
 * Invariants:
 *   SE1  a seal is taken only while the files are synced and no write is in flight;
 *   SE2  a store resumes only if the fingerprint of its files equals the seal's;
 *   SE3  a put that the previous process may not have synced is journaled again before the store resumes.
 */
import { StoredKeys } from './stored-keys.js';
import type { WriteBackDatabase } from './write-back-database.js';
import type { ValueFileStores } from '../3-value-files/value-file-stores.js';

export interface Seal {
  /** See StoreFactory.fingerprintOf. */
  readonly fingerprint: string;
  /** The database has no lower key. */
  readonly gte: Buffer;
  /** The database has all of the store's keys below this one, and no others. */
  readonly lt: Buffer;
}

/** A seal as the store takes it. Without pending puts, only the owner knows its next key. */
export type NewSeal = Omit<Seal, 'lt'> & { readonly firstPendingKey: Buffer | undefined };

/**
 * Calls `capture` at a moment when the seal is valid, unless the database is being written or cannot be sealed now.
 * Run it as a job of the database.
 */
export async function seal<T>(
  database: WriteBackDatabase,
  files: ValueFileStores,
  capture: (seal: NewSeal) => T,
): Promise<T | undefined> {
  const { location, isOpen } = database;
  if (database.needsReplay || database.isWriting) return undefined;
  if (isOpen && !database.isSynced) await database.sync();
  if (!database.isSynced || database.isWriting) return undefined;
  const { changes } = database;
  if (!database.isOpen && files.isClosedCleanly(location) !== true) return undefined;
  // Without a seal, the next start only takes longer.
  const read = async (): Promise<string | undefined> =>
    files.below.fingerprintOf(location, { isCached: true }).catch(() => undefined);
  // Closing changes the files, so an open database must stay open meanwhile.
  const fingerprint = await (database.isOpen ? database.read(read) : read());
  if (fingerprint === undefined || database.changes !== changes) return undefined;
  return capture({ fingerprint, gte: database.stored.gte, firstPendingKey: database.pending.firstKey });
}

/**
 * Prepares a store for use without its database, and returns whether that is possible. Without a seal, the store must
 * have no files; its directory is then created. Run it as a job of the closed database.
 */
export async function resume(
  database: WriteBackDatabase,
  files: ValueFileStores,
  known: Seal | undefined,
): Promise<boolean> {
  const { location } = database;
  database.forgetFiles();

  if (database.failure !== undefined || database.isOpen) return false;
  const fingerprint = await files.below.fingerprintOf(location);
  if ((fingerprint ?? '') !== (known?.fingerprint ?? '')) return false;
  // Also if the directory exists: the previous process may have died before it synced the name.
  if (known === undefined || fingerprint === undefined) await files.below.reserve(location);
  return database.resume(known === undefined ? StoredKeys.none() : StoredKeys.within(known), known?.lt);
}
