/**
 * Opens the journal of a directory, for the broker that owns the directory and for tools that only read it.
 *
 * The journal is valid only if no release without a journal has opened the directory since it was written. So it
 * records a stamp of the store that locks the directory, which changes each time that store is opened.
 */
import { basename, dirname, resolve } from 'node:path';
import { assert } from '@barnabas/common';
import type { JournalFiles, KeyValueStore, StoreFactory, StoreOperation } from '../types.js';
import { OPENING, readJournal } from './journal-content.js';
import type { JournalContent } from './journal-content.js';
import type { JournalOptions } from './journal-policy.js';
import { JournaledStores } from './journaled-stores.js';
import type { JournalEnvironment } from './journaled-stores.js';

/** The journal of a directory, before the store that locks the directory is opened. */
export interface FoundJournal {
  /** Describes damage, if there is any. Puts of any store may then be missing. */
  readonly damage: string | undefined;
  /** A release without a journal has used the directory since, so the journal is not replayed. */
  readonly isOutdated: boolean;
  /** Opens the store that locks the directory, the first time or again. */
  openLock(open: () => Promise<KeyValueStore>): Promise<KeyValueStore>;
  /** Call it once the directory is locked. */
  begin(environment: JournalEnvironment): Promise<JournaledStores>;
}

/** Returns undefined if the journal is disabled and none exists. `lock` is the store that locks the directory. */
export async function findJournal(
  factory: StoreFactory,
  directory: string,
  lock: string,
  options: JournalOptions,
): Promise<FoundJournal | undefined> {
  const files = factory.journalFiles?.(directory);
  if (files === undefined) return undefined;
  // Released once the stores have copied it.
  let content: JournalContent | undefined = await readJournal(files, await factory.stampOf?.(lock));
  const { damage, isOutdated } = content;
  if (options.maxBytes === 0 && content.files.length === 0) return undefined;
  const stamp = async (): Promise<string> => (await factory.stampOf?.(lock)) ?? '';
  let stores: JournaledStores | undefined;
  return {
    damage,
    isOutdated,
    openLock: async (open) => {
      await markOpening(files);
      const store = await open();
      // If the new stamp cannot be written, the marker stays and keeps the journal valid.
      await stores?.journal.begin(await stamp()).then(
        () => files.remove(OPENING),
        () => undefined,
      );
      return store;
    },
    begin: async (environment) => {
      assert(content !== undefined, 'a journal must be started only once');
      if (isOutdated) for (const { name } of content.files) await files.remove(name);
      stores = new JournaledStores(factory, directory, { files, content }, options, environment);
      content = undefined;
      await stores.journal.begin(await stamp());
      await files.remove(OPENING);
      return stores;
    },
  };
}

/** The marker keeps the journal valid if the process dies after the stamp has changed but before it is recorded. */
async function markOpening(files: JournalFiles): Promise<void> {
  if (!(await files.list()).includes(OPENING)) await (await files.create(OPENING)).close();
}

/** A factory whose read-only copies include the puts that are only in the journal. `lock` is a name in the directory. */
export function withJournal(factory: StoreFactory, lock: string): StoreFactory {
  const openReadOnly = async (location: string): Promise<KeyValueStore> => {
    const [directory, name] = [dirname(resolve(location)), basename(resolve(location))];
    const files = factory.journalFiles?.(directory);
    // The journal first: a running broker moves puts from there to the database.
    const content = files && (await readJournal(files, await factory.stampOf?.(`${directory}/${lock}`)));
    const copy = await factory.openReadOnly(location);
    try {
      for (const { puts } of content?.puts.get(name) ?? []) {
        await copy.write(
          puts.map((put): StoreOperation => ({ type: 'put', ...put })),
          { sync: false },
        );
      }
      return copy;
    } catch (error) {
      await copy.close();
      throw error;
    }
  };
  return {
    openReadOnly,
    open: (location, options) => factory.open(location, options),
    destroy: (location) => factory.destroy(location),
    salvage: async (location) => factory.salvage?.(location),
    list: (directory) => factory.list(directory),
    rename: (from, to) => factory.rename(from, to),
    copy: (from, to, signal) => factory.copy(from, to, signal),
    sizeOf: (location) => factory.sizeOf(location),
    diskOf: (directory) => factory.diskOf(directory),
  };
}
