/**
 * Formats a node's store by writing its directory id, cluster id and initial configuration. A disk is formatted once. A
 * node that is formatted again after losing its disk is a new replica, which knows nothing of the old one's votes and
 * acknowledgements.
 *
 * If the directory ids of all initial voters are given, they start with the same configuration without communicating.
 * Otherwise the configuration is empty, and the list is stored for the founding election. A node that joins later is
 * formatted without voters and waits as an observer.
 */
import { BarnabasError, crc32c } from '@barnabas/protocol';
import { SeededRandom } from '@barnabas/common';
import type { Random } from '@barnabas/common';
import type { KeyValueStore } from '@barnabas/store';
import { isPlainText } from '../core/index.js';
import type { Member } from '../core/index.js';
import type { Voter } from '../types.js';
import * as layout from './layout.js';
import type { Identity } from './layout.js';
import { damaged, intact, readIdentity } from './recovery.js';

export interface FormatOptions {
  readonly clusterId: string;
  readonly nodeId: number;
  /** The first voters of a new cluster; empty for a node that joins one. */
  readonly initialVoters: readonly Voter[];
  /** Defaults to the directory id of the initial voter with this node id, or else a random one. */
  readonly directoryId?: string;
  readonly random: Random;
}

const ALPHABET = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_';

/** A random version 4 UUID in base64url (22 characters). Never starts with "-", which would look like an option. */
export function randomDirectoryId(random: Random): string {
  const bytes = Buffer.from(Array.from({ length: 16 }, () => random.below(256)));
  bytes.writeUInt8((bytes.readUInt8(6) & 0x0f) | 0x40, 6);
  bytes.writeUInt8((bytes.readUInt8(8) & 0x3f) | 0x80, 8);
  const text = bytes.toString('base64url');
  return ALPHABET.indexOf(text.charAt(0)) === 62 ? randomDirectoryId(random) : text;
}

/** The directory id that releases up to 0.2.0 gave an initial voter. Such a disk keeps it until it is replaced. */
export function directoryIdOf(clusterId: string, nodeId: number): string {
  return randomDirectoryId(new SeededRandom(crc32c(Buffer.from(`${clusterId}/${nodeId}`))));
}

/** Throws KAFKA_STORAGE_ERROR if the store is not empty, and INVALID_CONFIG if the voters are invalid. */
export async function formatStore(store: KeyValueStore, options: FormatOptions): Promise<Identity> {
  const { clusterId, nodeId, random } = options;
  const listed = checkedVoters(options);
  const hasAllIds = listed.every(({ directoryId }) => directoryId !== '');
  const ownDirectoryId = hasAllIds ? listed.find(({ id }) => id === nodeId)?.directoryId : undefined;
  if (ownDirectoryId !== undefined && options.directoryId !== undefined && ownDirectoryId !== options.directoryId) {
    throw invalid(
      `The initial voters list directory id ${ownDirectoryId} for node ${nodeId}, not ${options.directoryId}`,
    );
  }
  const { entries } = await store.readChunk({ limit: 1, keysOnly: true, chunkBytes: 1 });
  if (entries.length > 0) throw damaged('the store is not empty, but the node identity is missing');
  const identity = {
    clusterId,
    nodeId,
    directoryId: options.directoryId ?? ownDirectoryId ?? randomDirectoryId(random),
  };
  if (hasAllIds) await writeFormat(store, identity, listed, []);
  else if (listed.some(({ id }) => id !== nodeId)) await writeFormat(store, identity, [], listed);
  else
    await writeFormat(
      store,
      identity,
      listed.map((self) => ({ ...self, directoryId: identity.directoryId })),
      [],
    );
  return identity;
}

/** A formatted store without entries. */
export interface UnusedStore {
  readonly identity: Identity;
  /** The list that it was formatted with. */
  readonly initialVoters: readonly Voter[];
  /** Formatting made it a voter, and it has not taken part in an election yet. */
  readonly isVoter: boolean;
}

/** Returns undefined if the store is not formatted, or has an entry or a snapshot. */
export async function readUnusedStore(store: KeyValueStore): Promise<UnusedStore | undefined> {
  const range = { gte: layout.entryKey(0), lt: layout.entryKey(Number.MAX_SAFE_INTEGER) };
  const { entries } = await store.readChunk({ ...range, limit: 1, keysOnly: true, chunkBytes: 1 });
  if (entries.length > 0) return undefined;
  const identity = await readIdentity(store);
  const pointer = await store.get(layout.SNAPSHOT_KEY);
  if (identity === undefined || pointer === undefined) return undefined;
  const { mark, configuration } = intact(layout.decodeSnapshotPointer(pointer), 'the snapshot');
  if (mark.index > 0) return undefined;
  const { voters } = configuration;
  if (voters.length === 0) return { identity, initialVoters: await readFounders(store), isVoter: false };
  return { identity, initialVoters: voters, isVoter: (await store.get(layout.HARD_STATE_KEY)) === undefined };
}

/** The initial voters of a store that was formatted without their directory ids. */
export async function readFounders(store: KeyValueStore): Promise<readonly Voter[]> {
  const value = await store.get(layout.INITIAL_VOTERS_KEY);
  const voters = value === undefined ? [] : intact(layout.decodeInitialVoters(value), 'the list of initial voters');
  return voters.map(({ id, endpoint }) => ({ id, endpoint }));
}

/** Gives an unused store a random directory id and no vote. It keeps the addresses of the other initial voters. */
export function formatAsObserver(store: KeyValueStore, unused: UnusedStore, random: Random): Promise<void> {
  const others = unused.initialVoters.filter(({ id }) => id !== unused.identity.nodeId);
  return writeFormat(store, { ...unused.identity, directoryId: randomDirectoryId(random) }, [], others);
}

function writeFormat(
  store: KeyValueStore,
  identity: Identity,
  voters: readonly Member[],
  founders: readonly Voter[],
): Promise<void> {
  const first = { id: 0, mark: { index: 0, term: 0 }, chunks: 0, configuration: { voters, learners: [] } };
  const list = layout.encodeInitialVoters(founders.map((founder) => ({ ...founder, directoryId: '' })));
  return store.write(
    [
      { type: 'put', key: layout.IDENTITY_KEY, value: layout.encodeIdentity(identity) },
      { type: 'put', key: layout.SNAPSHOT_KEY, value: layout.encodeSnapshotPointer(first) },
      ...(founders.length === 0 ? [] : [{ type: 'put', key: layout.INITIAL_VOTERS_KEY, value: list } as const]),
    ],
    { sync: true },
  );
}

/** A directory id that was not given is empty in the result. */
function checkedVoters({ clusterId, nodeId, initialVoters }: FormatOptions): Member[] {
  if (clusterId === '') throw invalid('A cluster id is required. Format the cluster first.');
  const ids = initialVoters.map(({ id }) => id);
  if ([nodeId, ...ids].some((id) => !Number.isInteger(id) || id < 0 || id >= 2 ** 31)) {
    throw invalid(`Node ids must be between 0 and 2^31-1, but are ${[nodeId, ...ids].join(', ')}`);
  }
  if (new Set(ids).size !== ids.length) throw invalid(`The initial voters contain a duplicate id: ${ids.join(', ')}`);
  const voters = initialVoters.map(({ id, endpoint, directoryId }) => ({
    id,
    endpoint,
    directoryId: directoryId ?? '',
  }));
  for (const { endpoint, directoryId } of voters) {
    const isPlain = endpoint !== '' && isPlainText(endpoint) && isPlainText(directoryId);
    if (!isPlain)
      throw invalid(`Invalid initial voter ${endpoint}: a voter needs a host:port and a directory id, both in ASCII`);
  }
  // Sort, so that the order of the configured list does not matter.
  return voters.sort((a, b) => a.id - b.id);
}

function invalid(text: string): BarnabasError {
  return new BarnabasError('INVALID_CONFIG', text);
}
