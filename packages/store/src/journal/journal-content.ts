/**
 * Reads the journal that a previous process left, and returns the puts that may not have reached their stores.
 *
 * Each write is synced before the next one begins, so only the last write of a file can be incomplete, after a power
 * loss or a failed write. Anything unreadable before it is damage.
 */
import type { Entry, JournalFiles } from '../types.js';
import { readLog } from '../write-ahead-log.js';
import type { LogContent } from '../write-ahead-log.js';
import { decodeJournalRecord } from './journal-records.js';
import type { JournalRecord } from './journal-records.js';

/** An empty file that exists while a process that supports the journal opens the directory. */
export const OPENING = 'opening';

export interface FoundFile {
  readonly name: string;
  readonly bytes: number;
  /** The sequence of its last puts record, or -1. */
  readonly lastSequence: number;
  readonly stores: ReadonlySet<string>;
}

/** Puts for one store. */
export interface FoundPuts {
  readonly sequence: number;
  readonly puts: readonly Entry[];
}

export interface JournalContent {
  /** The oldest first. */
  readonly files: readonly FoundFile[];
  /** Each store's puts in order, excluding those that are settled. */
  readonly puts: ReadonlyMap<string, readonly FoundPuts[]>;
  /** Higher than every sequence used so far. */
  readonly nextSequence: number;
  /** Describes damage, if there is any. Puts of any store may then be missing. */
  readonly damage: string | undefined;
  /** A release without a journal has used the stores since, so the journal must not be replayed. */
  readonly isOutdated: boolean;
}

const isData = (name: string): boolean => name !== OPENING;

/** `stamp` is the stamp of the store whose lock guards the journal, taken before that store is opened. */
export async function readJournal(files: JournalFiles, stamp: string | undefined): Promise<JournalContent> {
  const names = await files.list();
  const found: FoundFile[] = [];
  const all: { readonly store: string; readonly found: FoundPuts }[] = [];
  const settled = new Map<string, number>();
  let nextSequence = 0;
  let damage: string | undefined;
  let beginStamp: string | undefined;
  for (const name of names.filter(isData)) {
    const bytes = await files.read(name);
    const content = readLog(bytes, { isBehind: true });
    const records = content.records.map((record) => decodeJournalRecord(record.bytes));
    const stores = new Set<string>();
    let lastSequence = -1;
    for (const record of records) {
      if (record?.kind === 'begin') beginStamp = record.stamp;
      if (record?.kind === 'settled') {
        settled.set(record.store, Math.max(record.below, settled.get(record.store) ?? 0));
        nextSequence = Math.max(nextSequence, record.below);
      }
      if (record?.kind !== 'puts') continue;
      const { sequence, store, puts } = record;
      all.push({ store, found: { sequence, puts } });
      stores.add(store);
      lastSequence = sequence;
    }
    damage ??= damageOf(name, content, records);
    nextSequence = Math.max(nextSequence, lastSequence + 1);
    found.push({ name, bytes: bytes.length, lastSequence, stores });
  }
  const isOutdated = beginStamp !== undefined && beginStamp !== stamp && !names.includes(OPENING);
  const puts = new Map<string, FoundPuts[]>();
  for (const { store, found: one } of isOutdated ? [] : all) {
    if (one.sequence < (settled.get(store) ?? 0)) continue;
    const known = puts.get(store);
    if (known === undefined) puts.set(store, [one]);
    else known.push(one);
  }
  return { files: found, puts, nextSequence, damage: isOutdated ? undefined : damage, isOutdated };
}

function damageOf(
  name: string,
  { faults }: LogContent,
  records: readonly (JournalRecord | undefined)[],
): string | undefined {
  const lastAppend = records.reduce((last, record) => Math.max(last, record?.append ?? 0), 0);
  const fault = faults.find(({ from, kind }) => from < lastAppend || kind === 'damaged');
  if (fault !== undefined) return `bytes ${fault.from} to ${fault.to} of ${name} are corrupt`;
  return records.includes(undefined) ? `${name} contains a record type that this release does not support` : undefined;
}
