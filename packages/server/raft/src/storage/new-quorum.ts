/**
 * Starts a quorum from an existing state instead of an empty one, and marks the stores of the quorum that it replaces.
 * Protocol: docs/protocols/metadata.md, section 10.
 */
import { DISPOSABLE } from '@barnabas/common';
import type { Random } from '@barnabas/common';
import { deletion } from '@barnabas/store';
import type { KeyValueStore } from '@barnabas/store';
import { formatStore, randomDirectoryId } from './format.js';
import * as layout from './layout.js';
import type { Identity } from './layout.js';
import { SnapshotWriter } from './snapshot-writer.js';

export interface NewQuorum {
  readonly clusterId: string;
  readonly nodeId: number;
  readonly endpoint: string;
  readonly term: number;
  /** The state machine's snapshot. */
  readonly snapshot: Iterable<Uint8Array>;
  /** The addresses of the controllers whose quorum this one replaces. */
  readonly formerControllers: readonly string[];
  readonly random: Random;
}

const CHUNK_BYTES = 1 << 20;
const SUPERSEDED_KEY = Buffer.from('s');
const HISTORY_KEY = Buffer.from('y');
const FORMER_CONTROLLERS_KEY = Buffer.from('z');

/** Makes an empty store that of a sole voter. It gets a new directory id, so no former voter can count its vote. */
export async function formatNewQuorum(store: KeyValueStore, quorum: NewQuorum): Promise<Identity> {
  const { clusterId, nodeId, endpoint, term, snapshot, random } = quorum;
  const voters = [{ id: nodeId, endpoint, directoryId: randomDirectoryId(random) }];
  const identity = await formatStore(store, { clusterId, nodeId, initialVoters: voters, random });
  const writer = new SnapshotWriter(store, 1, { index: 1, term }, { voters, learners: [] }, CHUNK_BYTES);
  for (const record of snapshot) await writer.add(record);
  await store.write(
    [
      { type: 'put', key: layout.SNAPSHOT_KEY, value: layout.encodeSnapshotPointer(await writer.finish()) },
      { type: 'put', key: layout.HARD_STATE_KEY, value: layout.encodeHardState({ term, votedFor: undefined }) },
      { type: 'put', key: FORMER_CONTROLLERS_KEY, value: Buffer.from(quorum.formerControllers.join(',')) },
    ],
    { sync: true },
  );
  return identity;
}

/** Records that a recovery has replaced this store's quorum. The log stays readable. */
export function markSuperseded(store: KeyValueStore): Promise<void> {
  return store.write([{ type: 'put', key: SUPERSEDED_KEY, value: Buffer.from([1]) }], { sync: true });
}

export async function isSuperseded(store: KeyValueStore): Promise<boolean> {
  return (await store.get(SUPERSEDED_KEY)) !== undefined;
}

/** Empty once the new quorum has started. */
export async function readFormerControllers(store: KeyValueStore): Promise<readonly string[]> {
  return ((await store.get(FORMER_CONTROLLERS_KEY))?.toString() ?? '').split(',').filter((address) => address !== '');
}

export function forgetFormerControllers(store: KeyValueStore): Promise<void> {
  return store.write([deletion(FORMER_CONTROLLERS_KEY, DISPOSABLE.temporary)], { sync: true });
}

/** The id is stored apart from the log, because a restarted node does not know which of its entries are committed. */
export function writeHistoryId(store: KeyValueStore, id: string): Promise<void> {
  return store.write([{ type: 'put', key: HISTORY_KEY, value: Buffer.from(id) }], { sync: true });
}

export async function readHistoryId(store: KeyValueStore): Promise<string | undefined> {
  return (await store.get(HISTORY_KEY))?.toString();
}
