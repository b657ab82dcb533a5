/** Opens LevelDB databases by directory. */
import { readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { MiB } from '@barnabas/common';
import { mkdir, mkdtemp, onDisk, readdir, readFile, rename, rm, spaceOf, stat, statfs } from '@barnabas/common/disk-io';
import { Level } from './leveldb-class.js';
import { copyDatabase } from './copy-database.js';
import { awaitsDatabase, undoTornManifest, verifyIntegrity } from './corruption-check.js';
import { StoreError } from '../../api/errors.js';
import { DiskJournalFiles } from '../../files/disk-journal-files.js';
import { codeOf, toStoreError } from '../../files/level-errors.js';
import { LevelStore } from './level-store.js';
import { makeDirectory } from '../../files/make-directory.js';
import { salvage } from './salvage.js';
import { SharedSync } from '../../files/shared-sync.js';
import type {
  CompleteCopy,
  Disk,
  DiskSpace,
  FingerprintOptions,
  OpenOptions,
  SalvageOptions,
  StateStore,
  StateStoreFactory,
} from '../../api/key-value-store.js';
import { DiskValueFiles } from '../../files/disk-value-files.js';
import { fingerprintOfDatabase, sizeOfDatabase, syncFile, updateCopy } from '../../files/write-ahead-files.js';

/** A small block cache, because logs are read once and in order. */
const DEFAULTS = { writeBufferBytes: 8 * MiB, cacheBytes: 256 * 1024 };

/** Larger blocks mean fewer index entries; batches are usually larger than a block anyway. */
const BLOCK_BYTES = 16 * 1024;

/** The tables that one database keeps open. A broker has many databases, and each log has few readers at a time. */
const MAX_OPEN_FILES = 128;

/** A running owner may replace files during the copy, which then restarts. */
const COPY_ATTEMPTS = 3;

/** The stores of a new topic are created together, and those of a deleted one renamed together. They share syncs. */
const directorySyncs = new SharedSync((path) => syncFile(path, 'all'));

const factory: StateStoreFactory & Disk = {
  async open(location: string, options: OpenOptions = {}): Promise<LevelStore> {
    return new LevelStore(await openDatabase(location, options), undefined, options.isCached, options.onBuffered);
  },

  async reserve(location: string): Promise<void> {
    try {
      await makeDirectory(location, { make: (path) => mkdir(path), sync: (path) => directorySyncs.sync(path) });
    } catch (error) {
      throw toStoreError(error, location);
    }
  },

  async fingerprintOf(location: string, { isCached = false }: FingerprintOptions = {}): Promise<string | undefined> {
    try {
      return await fingerprintOfDatabase(location, isCached);
    } catch (error) {
      throw toStoreError(error, location);
    }
  },

  async openReadOnly(location: string): Promise<StateStore> {
    await requireDatabase(location);
    const scratch = await mkdtemp(join(tmpdir(), 'barnabas-read-only-'));
    const discard = () => rm(scratch, { recursive: true, force: true });
    try {
      for (let attempt = 1; ; attempt++) {
        try {
          await copyDatabase(location, scratch);
          return new LevelStore(await openDatabase(scratch, { createIfMissing: false }), discard);
        } catch (error) {
          if (attempt === COPY_ATTEMPTS) {
            if (toStoreError(error, location).kind !== 'corrupt') throw toStoreError(error, location);
            // A read-only copy of a corrupt store exposes the intact data.
            await salvage(scratch);
            return new LevelStore(await openDatabase(scratch, { createIfMissing: false }), discard);
          }
          await rm(scratch, { recursive: true });
          await mkdir(scratch, { mode: 0o700 });
        }
      }
    } catch (error) {
      await discard();
      throw error;
    }
  },

  async destroy(location: string): Promise<void> {
    try {
      // Level.destroy checks the lock. The rest of the directory is removed afterwards.
      await onDisk(location, 'long', () => Level.destroy(location));
      await rm(location, { recursive: true, force: true });
      await syncFile(dirname(location), 'all');
    } catch (error) {
      throw toStoreError(error, location);
    }
  },

  async salvage(location: string, options?: SalvageOptions): Promise<void> {
    try {
      await salvage(location, options);
    } catch (error) {
      throw toStoreError(error, location);
    }
  },

  async list(directory: string, { includesLinks = false } = {}): Promise<string[]> {
    const entries = await readdir(directory, { withFileTypes: true }).catch((error: unknown) => {
      const failure = toStoreError(error, directory);
      if (failure.kind === 'not-found') return [];
      throw failure;
    });
    return entries
      .filter((entry) => entry.isDirectory() || (includesLinks && entry.isSymbolicLink()))
      .map((entry) => entry.name)
      .sort();
  },

  async rename(from: string, to: string): Promise<void> {
    try {
      await rename(from, to);
      await directorySyncs.sync(dirname(to));
    } catch (error) {
      throw toStoreError(error, from);
    }
  },

  async copy(from: string, to: string, signal?: AbortSignal, complete?: CompleteCopy): Promise<number> {
    try {
      await makeDirectory(to);
      return await updateCopy(from, to, signal, complete);
    } catch (error) {
      throw toStoreError(error, to);
    }
  },

  async sizeOf(location: string): Promise<number> {
    try {
      return await sizeOfDatabase(location);
    } catch (error) {
      throw toStoreError(error, location);
    }
  },

  async diskOf(directory: string): Promise<DiskSpace> {
    try {
      const { bavail, blocks, bsize } = await statfs(directory);
      return { totalBytes: blocks * bsize, usableBytes: bavail * bsize };
    } catch (error) {
      throw toStoreError(error, directory);
    }
  },

  diskNow(directory: string): DiskSpace | undefined {
    const space = spaceOf(directory);
    if (space === undefined) return undefined;
    const { bavail, bfree, blocks, bsize } = space;
    return { totalBytes: blocks * bsize, usableBytes: bavail * bsize, reservedBytes: (bfree - bavail) * bsize };
  },

  openFilesLimit(): number | undefined {
    try {
      const [, limit] = /^Max open files +(\d+)/m.exec(readFileSync('/proc/self/limits', 'latin1')) ?? [];
      return limit === undefined ? undefined : Number(limit);
    } catch {
      // Only Linux has this file.
      return undefined;
    }
  },

  valueFiles(location: string): DiskValueFiles {
    return new DiskValueFiles(location);
  },

  journalFiles(directory: string): DiskJournalFiles {
    return new DiskJournalFiles(join(directory, 'journal'));
  },

  /** LevelDB starts a new MANIFEST at each open, and CURRENT names it. */
  async stampOf(location: string): Promise<string | undefined> {
    try {
      return (await readFile(join(location, 'CURRENT'), 'latin1')).trim();
    } catch (error) {
      if (codeOf(error) === 'ENOENT') return undefined;
      throw toStoreError(error, location);
    }
  },
};

export const levelStoreFactory: Disk = factory;
/** For the streams library, whose state is removed without a permit. */
export const stateStoreFactory: StateStoreFactory = factory;

async function openDatabase(location: string, requested: OpenOptions): Promise<Level> {
  try {
    // This fails without a directory, which LevelDB would create even if it may not create the database.
    const createIfMissing = requested.createIfMissing !== false || (await awaitsDatabase(location));
    const options = { ...requested, createIfMissing };
    if (createIfMissing) await makeDirectory(location);
    // Check before constructing the database, which opens automatically and discards corrupt files.
    await verifyIntegrity(location, options);
    return await openLevel(location, options).catch(async (error: unknown) => {
      if (toStoreError(error, location).kind !== 'corrupt' || !(await undoTornManifest(location))) throw error;
      return openLevel(location, options);
    });
  } catch (error) {
    throw toStoreError(error, location);
  }
}

/** A database starts to open when it is constructed. */
async function newLevel(location: string, options: OpenOptions): Promise<Level> {
  const database: Level = new Level<Uint8Array, Uint8Array>(location, {
    keyEncoding: 'buffer',
    valueEncoding: 'buffer',
    compression: false,
    createIfMissing: options.createIfMissing ?? true,
    writeBufferSize: options.writeBufferBytes ?? DEFAULTS.writeBufferBytes,
    cacheSize: options.cacheBytes ?? DEFAULTS.cacheBytes,
    blockSize: BLOCK_BYTES,
    maxOpenFiles: MAX_OPEN_FILES,
  });
  await database.open();
  return database;
}

async function openLevel(location: string, options: OpenOptions): Promise<Level> {
  const database = await onDisk(location, 'database', () => newLevel(location, options));
  try {
    // LevelDB renames a new CURRENT into place at each open, and does not sync the directory afterwards.
    await syncFile(location, 'all');
  } catch (error) {
    await database.close().catch(() => undefined);
    throw toStoreError(error, location);
  }
  return database;
}

async function requireDatabase(location: string): Promise<void> {
  const directory = await stat(location).catch((error: unknown) => {
    throw toStoreError(error, location);
  });
  if (!directory.isDirectory()) {
    throw new StoreError('not-a-directory', `${location} is not a directory`, location);
  }
  try {
    const hasValuesOnly = (await readdir(location)).length > 0 && (await awaitsDatabase(location));
    if (!hasValuesOnly) await stat(join(location, 'CURRENT'));
  } catch (error) {
    throw toStoreError(error, location);
  }
}
