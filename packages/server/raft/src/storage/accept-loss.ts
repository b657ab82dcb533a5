/**
 * Makes a sole voter's corrupt log usable again by truncating it at the first missing or corrupt entry, after an
 * operator has accepted the loss. With other voters this is unnecessary and unsafe: a voter that lost acknowledged
 * entries must not rejoin with the same identity.
 */
import type { Permit } from '@barnabas/common';
import { BarnabasError } from '@barnabas/protocol';
import { deletion } from '@barnabas/store';
import type { KeyValueStore } from '@barnabas/store';
import { decodeConfiguration, isMembershipChange } from '../core/index.js';
import type { Entry, HardState, SnapshotMark } from '../core/index.js';
import * as layout from './layout.js';
import { damaged, readIdentity, intact } from './recovery.js';

export interface AcceptedLoss {
  /** The last remaining entry. */
  readonly lastIndex: number;
  /** The number of entries that were present but had to be dropped. */
  readonly dropped: number;
  /** False if the log needed no repair. */
  readonly wasDamaged: boolean;
}

const READ_BYTES = 1 << 20;
const AFTER_ENTRIES = Buffer.from('f');

/** Rejects with INVALID_REQUEST if there are other voters, and KAFKA_STORAGE_ERROR if the log is unrecoverable. */
export async function acceptLoss(store: KeyValueStore, permit: Permit): Promise<AcceptedLoss> {
  const identity = await readIdentity(store);
  if (identity === undefined) throw damaged('the node identity is missing');
  const snapshot = await store.get(layout.SNAPSHOT_KEY);
  if (snapshot === undefined) throw damaged('the snapshot pointer is missing');
  const { mark, configuration } = intact(layout.decodeSnapshotPointer(snapshot), 'the snapshot');
  const { kept, unusable } = await readEntries(store, mark);
  const last = kept.findLast(({ kind }) => isMembershipChange(kind));
  const { voters } = (last === undefined ? undefined : decodeConfiguration(last.command)) ?? configuration;
  const others = voters.filter(({ id, directoryId }) => id !== identity.nodeId || directoryId !== identity.directoryId);
  if (others.length > 0 || voters.length === 0) {
    throw new BarnabasError(
      'INVALID_REQUEST',
      `Controller ${identity.nodeId} is not the only voter, so it must not forget entries that it has acknowledged. If a majority of the voters is running, move its directory aside and restart it, and it rejoins automatically. Otherwise keep the directory, which may be the only copy, and run "barnabas storage recover-quorum" (docs/recovery.md).`,
    );
  }
  const lastMark = kept.at(-1) ?? mark;
  const stored = await readHardState(store);
  const isTermIntact = stored !== undefined && stored.term >= lastMark.term;
  // If the term and vote are lost, the last entry's term suffices, as there is no other voter.
  const hardState = isTermIntact ? stored : { term: lastMark.term, votedFor: undefined };
  await store.write(
    [
      ...unusable.map((key) => deletion(key, permit)),
      { type: 'put', key: layout.HARD_STATE_KEY, value: layout.encodeHardState(hardState) },
    ],
    { sync: true },
  );
  return { lastIndex: lastMark.index, dropped: unusable.length, wasDamaged: unusable.length > 0 || !isTermIntact };
}

async function readEntries(
  store: KeyValueStore,
  snapshot: SnapshotMark,
): Promise<{ kept: Entry[]; unusable: Buffer[] }> {
  const kept: Entry[] = [];
  const unusable: Buffer[] = [];
  const range = { gte: layout.entryKey(snapshot.index + 1), lt: AFTER_ENTRIES, chunkBytes: READ_BYTES };
  for await (const chunk of store.read(range)) {
    for (const { key, value } of chunk) {
      const entry = layout.decodeEntry(value);
      const previous = kept.at(-1) ?? snapshot;
      const fits =
        unusable.length === 0 &&
        typeof entry !== 'string' &&
        entry.index === layout.indexOfEntryKey(key) &&
        entry.index === previous.index + 1 &&
        entry.term >= previous.term;
      if (fits) kept.push(entry);
      else unusable.push(Buffer.from(key));
    }
  }
  return { kept, unusable };
}

/** Undefined if the term and vote are corrupt. */
async function readHardState(store: KeyValueStore): Promise<HardState | undefined> {
  const value = await store.get(layout.HARD_STATE_KEY);
  const known = value === undefined ? { term: 0, votedFor: undefined } : layout.decodeHardState(value);
  return typeof known === 'string' ? undefined : known;
}
