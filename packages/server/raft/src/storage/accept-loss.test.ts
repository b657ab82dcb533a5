import { DISPOSABLE, requirePermit, SeededRandom, silentLogger } from '@barnabas/common';
import { MemoryStoreFactory } from '@barnabas/store';
import type { MemoryStore } from '@barnabas/store';
import type { Entry } from '../core/index.js';
import { acceptLoss } from './accept-loss.js';
import { formatStore } from './format.js';
import * as layout from './layout.js';
import { RaftStorage } from './raft-storage.js';

const PERMIT = requirePermit(
  { kind: 'raft-log', name: 'log', id: 'log' },
  { kind: 'never-committed', committedEndOffset: 0 },
);

const SELF = { id: 7, directoryId: 'seventh-disk', endpoint: 'host-7:7800' };
const IDENTITY = { clusterId: 'castle', nodeId: 7 };

let disks: MemoryStoreFactory;
let store: MemoryStore;

async function setUp(...others: readonly (typeof SELF)[]): Promise<void> {
  disks = new MemoryStoreFactory();
  store = await disks.open('disk');
  await formatStore(store, { ...IDENTITY, initialVoters: [SELF, ...others], random: new SeededRandom(1) });
  const { storage } = await RaftStorage.open(store, IDENTITY, silentLogger);
  const entries = [1, 2, 3, 4, 5].map(
    (index): Entry => ({ index, term: 2, kind: 'command', command: Buffer.from('x') }),
  );
  const hardState = { term: 3, votedFor: 7 };
  await storage.persist({ snapshot: undefined, entries, hardState, messages: [] }, undefined, PERMIT);
}

const indexesAfterStart = async () =>
  (await RaftStorage.open(store, IDENTITY, silentLogger)).recovered.entries.map(({ index }) => index);

describe('accepting a loss on the only voter', () => {
  it.each([
    ['an entry is missing', () => store.write([{ type: 'del', key: layout.entryKey(3) }], { sync: true })],
    ['an entry is damaged', async () => disks.disk('disk')?.corrupt(layout.entryKey(3), (value) => value.fill(1, 20))],
  ])('accept-loss keeps the entries before the damage if %s', async (_, damage) => {
    await setUp();
    await damage();
    await expect(indexesAfterStart()).rejects.toMatchObject({ message: expect.stringContaining('accept-loss') });
    expect(await acceptLoss(store, DISPOSABLE.temporary)).toMatchObject({ lastIndex: 2 });
    expect(await indexesAfterStart()).toEqual([1, 2]);
  });

  it('accept-loss recovers a lost term from the last log entry', async () => {
    await setUp();
    await store.write([{ type: 'del', key: layout.HARD_STATE_KEY }], { sync: true });
    await acceptLoss(store, DISPOSABLE.temporary);
    const { recovered } = await RaftStorage.open(store, IDENTITY, silentLogger);
    expect(recovered.hardState).toEqual({ term: 2, votedFor: undefined });
  });
});

it('accept-loss is rejected if the quorum has several voters, and changes nothing', async () => {
  await setUp({ id: 8, directoryId: 'eighth-disk', endpoint: 'host-8:7800' });
  await store.write([{ type: 'del', key: layout.entryKey(3) }], { sync: true });
  await expect(acceptLoss(store, DISPOSABLE.temporary)).rejects.toMatchObject({
    errorName: 'INVALID_REQUEST',
    message: expect.stringContaining('rejoins automatically'),
  });
  expect(await store.get(layout.entryKey(5))).toBeDefined();
});
