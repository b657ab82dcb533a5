/**
 * Opens the journal of a directory, for the broker that owns the directory and for tools that only read it.
 *
 * The journal is valid only if no release without a journal has opened the directory since it was written. A ledger
 * that lists its files proves that, because such a release cannot join a cluster that allows the ledger. Otherwise the
 * journal relies on a stamp of the store that locks the directory, which changes each time that store is opened.
 */
import { basename, dirname, join, resolve } from 'node:path';
import { assert } from '@barnabas/common';
import { SHARED_DIRECTORY, sharedNameOf } from '../../files/value-file-names.js';
import { MemoryStoreFactory } from '../../memory/memory-store-factory.js';
import type {
  JournalFiles,
  KeyValueStore,
  StoreFactory,
  StoreOperation,
  ValueFiles,
} from '../../api/key-value-store.js';
import { OPENING, readJournal } from './journal-content.js';
import type { JournalContent } from './journal-content.js';
import { filesIn, JournalLedger } from './journal-ledger.js';
import type { LedgerEntries, LedgerStore } from './journal-ledger.js';
import { findLosses } from './journal-losses.js';
import type { JournalLosses } from './journal-losses.js';
import type { JournalEnvironment, JournalOptions } from './journaled-stores.js';
import { JournaledStores } from './journaled-stores.js';
import { StoreLayer } from '../store-layer.js';
import { readWhole, undefinedIfMissing } from '../3-value-files/sparse-value-files.js';
import type { ValueFileStores } from '../3-value-files/value-file-stores.js';

/** What is wrong with the journal that the previous process left. */
export interface JournalReport extends JournalLosses {
  /** A release without a journal may have used the directory since, so the journal is not replayed. */
  readonly isOutdated: boolean;
  readonly correctedBits: number;
  /** The copies of the files that could not be used in full. */
  readonly setAside: readonly string[];
}

/** The journal of a directory, before the store that locks the directory is opened. */
export interface FoundJournal {
  /** Opens the store that locks the directory, the first time or again. */
  openLock(open: () => Promise<KeyValueStore>): Promise<KeyValueStore>;
  /**
   * Call it once the directory is locked. `onReport` must record any losses durably: the evidence is removed after it
   * has resolved.
   */
  begin(
    environment: JournalEnvironment,
    ledger: LedgerStore,
    onReport: (report: JournalReport) => Promise<void>,
  ): Promise<JournaledStores>;
}

/** `lock` is the store that locks the directory. */
export async function findJournal(
  factory: ValueFileStores,
  directory: string,
  lock: string,
  options: JournalOptions,
): Promise<FoundJournal> {
  const files = factory.below.journalFiles(directory);
  const sharedFiles = factory.below.valueFiles(join(directory, SHARED_DIRECTORY));
  // Released once the stores have copied it.
  let content: JournalContent | undefined = await readJournal(files, await factory.below.stampOf(lock), sharedFiles);
  const isEnabled = options.maxBytes > 0 || content.files.length > 0;
  const stamp = async (): Promise<string> => (await factory.below.stampOf(lock)) ?? '';
  let stores: JournaledStores | undefined;
  return {
    openLock: async (open) => {
      if (!isEnabled) return open();
      await markOpening(files);
      const store = await open();
      // If the new stamp cannot be written, the marker stays and keeps the journal valid.
      await stores?.journal.begin(await stamp()).then(
        () => files.remove(OPENING),
        () => undefined,
      );
      return store;
    },
    begin: async (environment, ledgerStore, onReport) => {
      assert(content !== undefined, 'a journal must be started only once');
      if (!isEnabled) {
        const ledger = new JournalLedger({ ...ledgerStore, entries: new Map() });
        const found = { files, content, ledger, nextFile: 1, isEnabled };
        return new JournaledStores(factory, directory, found, options, environment);
      }
      const report = await inspect(files, sharedFiles, content, ledgerStore.entries);
      await onReport(report);
      const ledger = new JournalLedger(ledgerStore);
      for (const name of report.damage.keys()) {
        const file = content.files.find((each) => each.name === name);
        await (file === undefined ? ledger.forget(name) : ledger.lower(name, file.intactBytes));
      }
      if (report.isOutdated) {
        for (const { name } of content.files) await files.remove(name);
        content = { ...content, files: [], puts: new Map(), unsyncedSettled: [] };
      }
      const lastName = [...filesIn(ledgerStore.entries).keys(), ...content.files.map(({ name }) => name)].sort().at(-1);
      const found = { files, content, ledger, nextFile: Number(lastName ?? 0) + 1, isEnabled };
      stores = new JournaledStores(factory, directory, found, options, environment);
      const { journal } = stores;
      const { unsyncedSettled } = content;
      content = undefined;
      await Promise.all([
        journal.begin(await stamp()),
        // The puts that these records cancel are not replayed now, so a power loss must not bring them back.
        ...unsyncedSettled.map(({ store, below }) =>
          journal.settled({ text: store, bytes: Buffer.from(store) }, below),
        ),
      ]);
      await files.remove(OPENING);
      return stores;
    },
  };
}

async function inspect(
  files: JournalFiles,
  sharedFiles: ValueFiles,
  content: JournalContent,
  ledger: LedgerEntries,
): Promise<JournalReport> {
  const isOutdated = content.hasOtherStamp && filesIn(ledger).size === 0;
  const losses = findLosses(content, ledger);
  const setAside: string[] = [];
  for (const { name, hasUnusableBytes, intactBytes, correctedBits, stores, sharedFile } of content.files) {
    const isIgnored = isOutdated && [...stores].some((store) => content.puts.has(store));
    const isDamaged = isIgnored || correctedBits > 0 || losses.damage.has(name);
    if (!isDamaged && !hasUnusableBytes) continue;
    const bytes = await files.read(name);
    // The records before an unfinished write are replayed, and a copy of them would outlive their topics.
    const copy = await (isDamaged
      ? files.setAside(`${name}.whole`, bytes)
      : files.setAside(`${name}.tail`, bytes.subarray(intactBytes)));
    if (copy !== undefined) setAside.push(copy);
    if (!isDamaged || sharedFile === undefined) continue;
    const values = await readWhole(sharedFiles, sharedNameOf(sharedFile)).catch(undefinedIfMissing);
    const copyOfValues = values && (await files.setAside(`${sharedNameOf(sharedFile)}.whole`, values));
    if (copyOfValues !== undefined) setAside.push(copyOfValues);
  }
  const correctedBits = content.files.reduce((sum, file) => sum + file.correctedBits, 0);
  return { ...losses, ...(isOutdated && { suspects: [...content.puts.keys()] }), isOutdated, correctedBits, setAside };
}

/** The marker keeps the journal valid if the process dies after the stamp has changed but before it is recorded. */
async function markOpening(files: JournalFiles): Promise<void> {
  if (!(await files.list()).includes(OPENING)) await (await files.create(OPENING)).close();
}

/** A factory whose read-only copies include the puts that are only in the journal. `lock` is a name in the directory. */
export function withJournal(factory: ValueFileStores, lock: string): StoreFactory {
  const openReadOnly = async (location: string): Promise<KeyValueStore> => {
    const [directory, name] = [dirname(resolve(location)), basename(resolve(location))];
    const files = factory.below.journalFiles(directory);
    // The journal first: a running broker moves puts from there to the database.
    const stamp = await factory.below.stampOf(`${directory}/${lock}`);
    const content = await readJournal(files, stamp, factory.below.valueFiles(join(directory, SHARED_DIRECTORY)));
    // Until its first flush, a store is only an empty directory.
    const isEmpty = stamp !== undefined && (await factory.below.fingerprintOf(location).catch(() => undefined)) === '';
    const copy = await (isEmpty ? new MemoryStoreFactory().open(location) : factory.openReadOnly(location));
    try {
      for (const { puts } of (content.hasOtherStamp ? undefined : content.puts.get(name)) ?? []) {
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
  return Object.assign(new StoreLayer(factory), { openReadOnly });
}
