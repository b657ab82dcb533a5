/**
 * Reads the journal that a previous process left, and returns the puts that may not have reached their stores.
 *
 * Each write is synced before the next one begins, so only the last write of a file can be incomplete, after a power
 * loss or a failed write. Anything unreadable before it is damage, except a single flipped bit, which is corrected.
 * journal-losses.ts decides what the damage costs.
 */
import { withoutFlips } from '../../files/crc-bit-repair.js';
import type { Entry, JournalFiles, ValueFiles } from '../../api/key-value-store.js';
import { verified } from '../../files/extents.js';
import { sharedNameOf } from '../../files/value-file-names.js';
import { isZero } from '../../files/torn-writes.js';
import { readLog, soleDataOf } from '../../files/write-ahead-log.js';
import type { Fault } from '../../files/write-ahead-log.js';
import { readWhole, undefinedIfMissing } from '../3-value-files/sparse-value-files.js';
import { decodeJournalRecord, decodePutsHead } from './journal-records.js';
import type { JournalRecord, Reference } from './journal-records.js';

/** An empty file that exists while a process that supports the journal opens the directory. */
export const OPENING = 'opening';

export interface FoundFile {
  readonly name: string;
  readonly bytes: number;
  /** The sequence of its last puts record, or -1. */
  readonly lastSequence: number;
  readonly stores: ReadonlySet<string>;
  /** The id of the shared file that has its large values. */
  readonly sharedFile?: number | undefined;
}

/** Unreadable bytes. They are 'torn' if they can be the file's last write, which was then never acknowledged. */
export interface Hole {
  readonly kind: 'torn' | 'damaged';
  readonly from: number;
  readonly reason: string;
  /** Set if the hole is a single record whose head says that it held puts. */
  readonly lostPuts?: { readonly sequence: number; readonly store: string } | undefined;
  /** The record is intact, but the shared file has lost a value of it. */
  readonly isInSharedFile?: boolean;
}

export type JournalEvent = JournalRecord | Hole;

interface ReadFile extends FoundFile {
  /** The records and holes, in order. */
  readonly events: readonly JournalEvent[];
  /** The position of its first hole, or its size. */
  readonly intactBytes: number;
  readonly correctedBits: number;
  /** The size of its values in the shared file. */
  readonly sharedBytes: number;
  /** Whether it has data that cannot be replayed. */
  readonly hasUnusableBytes: boolean;
}

/** Puts for one store. */
export interface FoundPuts {
  readonly sequence: number;
  readonly puts: readonly Entry[];
  /** They are in their file's last write, so they may be only in the page cache, after a failed sync. */
  readonly mayBeUnsynced: boolean;
}

export interface JournalContent {
  /** The oldest first. */
  readonly files: readonly ReadFile[];
  /** Each store's puts in order, excluding those that are settled. */
  readonly puts: ReadonlyMap<string, readonly FoundPuts[]>;
  /** The settled records in the last write of a file, which may be only in the page cache. */
  readonly unsyncedSettled: readonly { readonly store: string; readonly below: number }[];
  /** Higher than every sequence used so far. */
  readonly nextSequence: number;
  /** Another program, perhaps a release without a journal, has opened the directory since the journal was written. */
  readonly hasOtherStamp: boolean;
}

/** `stamp` is the stamp of the store whose lock guards the journal, taken before that store is opened. */
export async function readJournal(
  files: JournalFiles,
  stamp: string | undefined,
  sharedFiles?: ValueFiles,
): Promise<JournalContent> {
  const names = await files.list();
  const found: ReadFile[] = [];
  for (const name of names) if (name !== OPENING) found.push(parseFile(name, await files.read(name)));
  const events = found.flatMap((file) => file.events);
  const settled = new Map<string, number>();
  let nextSequence = 0;
  let beginStamp: string | undefined;
  for (const event of events) {
    if (event.kind === 'begin') beginStamp = event.stamp;
    if (event.kind === 'puts') nextSequence = Math.max(nextSequence, event.sequence + 1);
    if (event.kind !== 'settled') continue;
    settled.set(event.store, Math.max(event.below, settled.get(event.store) ?? 0));
    nextSequence = Math.max(nextSequence, event.below);
  }
  for (const [index, file] of found.entries()) {
    if (file.sharedFile === undefined || sharedFiles === undefined) continue;
    const shared = await readWhole(sharedFiles, sharedNameOf(file.sharedFile)).catch(undefinedIfMissing);
    found[index] = withSharedValues(file, sharedNameOf(file.sharedFile), shared ?? Buffer.alloc(0), settled);
  }
  const puts = new Map<string, FoundPuts[]>();
  const unsyncedSettled: { readonly store: string; readonly below: number }[] = [];
  for (const file of found) {
    const lastAppend = file.events.findLast((event) => 'append' in event)?.append;
    for (const event of file.events) {
      if (event.kind === 'settled' && event.append === lastAppend) unsyncedSettled.push(event);
      if (event.kind !== 'puts' || event.sequence < (settled.get(event.store) ?? 0)) continue;
      const known = puts.get(event.store) ?? [];
      if (known.length === 0) puts.set(event.store, known);
      known.push({ sequence: event.sequence, puts: event.puts, mayBeUnsynced: event.append === lastAppend });
    }
  }
  // Any release would have created a missing store.
  const hasOtherStamp =
    beginStamp !== undefined && stamp !== undefined && beginStamp !== stamp && !names.includes(OPENING);
  return { files: found, puts, unsyncedSettled, nextSequence, hasOtherStamp };
}

/**
 * Resolves the references of unsettled puts. A record with a lost value becomes a hole. If the value is cut off, that
 * also holds for a settled record, because its store could take the missing bytes for a torn write.
 */
function withSharedValues(
  file: ReadFile,
  name: string,
  shared: Buffer,
  settled: ReadonlyMap<string, number>,
): ReadFile {
  let { correctedBits } = file;
  const events = file.events.map((event): JournalEvent => {
    if (event.kind !== 'puts') return event;
    const isSettled = event.sequence < (settled.get(event.store) ?? 0);
    const puts: Entry[] = [];
    for (const { key, value, reference } of event.puts) {
      const stored = reference === undefined ? value : shared.subarray(reference.at, reference.at + reference.length);
      const isCutOff = stored.length < (reference?.length ?? 0);
      const intact = reference === undefined || isSettled || isCutOff ? stored : verifiedValue(stored, reference);
      if (isCutOff || intact === undefined) {
        const reason = `the value at byte ${reference?.at} of ${name} is ${isCutOff ? 'missing' : 'corrupt'}`;
        return { kind: 'damaged', from: file.bytes, reason, lostPuts: event, isInSharedFile: true };
      }
      if (intact !== stored) correctedBits++;
      puts.push({ key, value: intact });
    }
    return isSettled ? event : { ...event, puts };
  });
  return { ...file, events, correctedBits };
}

/** Like `verified`. */
function verifiedValue(stored: Buffer, { checkedFrom, crc32c }: Reference): Buffer | undefined {
  const rotated = (bytes: Buffer, by: number): Buffer => Buffer.concat([bytes.subarray(by), bytes.subarray(0, by)]);
  const checked = rotated(stored, checkedFrom);
  const intact = verified(checked, crc32c);
  return intact === checked ? stored : intact && rotated(intact, stored.length - checkedFrom);
}

function parseFile(name: string, stored: Buffer): ReadFile {
  let [bytes, content] = [stored, readLog(stored)];
  const lastAppend = decodeJournalRecord(content.records.at(-1)?.bytes ?? Buffer.alloc(0))?.append ?? 0;
  const flips = content.faults.flatMap((fault) =>
    fault.flips.filter(({ isDoubtful }) => !isDoubtful || fault.from < lastAppend),
  );
  if (flips.length > 0) {
    bytes = withoutFlips(stored, flips);
    content = readLog(bytes);
  }
  const holeOf = (fault: Fault): Hole => {
    const { from, to, kind } = fault;
    const data = soleDataOf(bytes, fault);
    return {
      kind: from < lastAppend || kind === 'damaged' ? 'damaged' : 'torn',
      from,
      reason: `bytes ${from} to ${to} of ${name} are corrupt`,
      lostPuts: data && decodePutsHead(data),
    };
  };
  const unknown = `${name} contains a record type that this release does not support`;
  const events = [
    ...content.faults.map((fault) => ({ at: fault.from, event: holeOf(fault) })),
    ...content.records.map(({ at, bytes: record }) => ({
      at,
      event: decodeJournalRecord(record) ?? ({ kind: 'damaged', from: at, reason: unknown } satisfies Hole),
    })),
  ]
    .sort((a, b) => a.at - b.at)
    .map(({ event }): JournalEvent => event);
  const puts = events.filter((event) => event.kind === 'puts');
  const references = puts.flatMap((record) => record.puts.flatMap(({ reference }) => reference ?? []));
  return {
    name,
    sharedFile: references[0]?.file,
    sharedBytes: references.reduce((sum, { length }) => sum + length, 0),
    bytes: bytes.length,
    lastSequence: puts.at(-1)?.sequence ?? -1,
    stores: new Set(puts.map(({ store }) => store)),
    events,
    intactBytes: content.faults[0]?.from ?? bytes.length,
    correctedBits: flips.length,
    hasUnusableBytes: content.faults.some(({ from, to }) => !isZero(bytes.subarray(from, to))),
  };
}
