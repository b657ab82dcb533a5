import { present, requirePermit, SeededRandom, silentLogger } from '@barnabas/common';
import type { Logger } from '@barnabas/common';
import { MemoryStoreFactory } from '@barnabas/store';
import type { MemoryStore } from '@barnabas/store';
import { crc32c } from '@barnabas/protocol';
import * as fc from 'fast-check';
import { encodeConfiguration } from '../core/index.js';
import type { Configuration, Entry, PersistGroup, SnapshotMark } from '../core/index.js';
import { directoryIdOf, formatStore } from './format.js';
import * as layout from './layout.js';
import { RaftStorage } from './raft-storage.js';

const PERMIT = requirePermit(
  { kind: 'raft-log', name: 'log', id: 'log' },
  { kind: 'never-committed', committedEndOffset: 0 },
);

const IDENTITY = { clusterId: 'castle', nodeId: 7 };
const VOTERS = [
  { id: 8, directoryId: 'eighth-disk', endpoint: 'host-8:7800' },
  { id: 7, directoryId: 'seventh-disk', endpoint: 'host-7:7800' },
];
/** Sorted by node ID. */
const FIRST: Configuration = { voters: [...VOTERS].reverse(), learners: [] };
const FORMAT = { ...IDENTITY, initialVoters: VOTERS, random: new SeededRandom(1) };
const ALL = { chunkBytes: 1 << 20 };

const entry = (index: number, term: number, command = `${index}/${term}`): Entry => ({
  index,
  term,
  kind: 'command',
  command: Buffer.from(command),
});

function group(parts: Partial<PersistGroup>): PersistGroup {
  return { snapshot: undefined, entries: [], hardState: undefined, messages: [], ...parts };
}

async function collect(records: AsyncIterable<readonly Buffer[]>): Promise<string[]> {
  const texts: string[] = [];
  for await (const piece of records) texts.push(...piece.map(String));
  return texts;
}

describe('RaftStorage', () => {
  let disks: MemoryStoreFactory;
  let store: MemoryStore;
  let warnings: string[];
  let logger: Logger;

  beforeEach(async () => {
    disks = new MemoryStoreFactory();
    store = await disks.open('disk');
    warnings = [];
    logger = { ...silentLogger, warn: (message) => void warnings.push(message) };
    await formatStore(store, FORMAT);
  });

  const open = () => RaftStorage.open(store, IDENTITY, logger);

  async function crashAndOpen(random?: SeededRandom) {
    store.crash(random);
    store = await disks.open('disk');
    return open();
  }

  async function stage(storage: RaftStorage, mark: SnapshotMark, records: readonly string[]) {
    const writer = storage.stage(mark, FIRST, 8);
    for (const record of records) await writer.add(Buffer.from(record));
    return writer.finish();
  }

  it('Raft storage recovers the identity and initial voters of a newly formatted disk', async () => {
    const { recovered, storage } = await open();
    const emptyState = { hardState: { term: 0, votedFor: undefined }, snapshot: { index: 0, term: 0 }, entries: [] };
    expect(recovered).toEqual({ ...emptyState, configuration: FIRST });
    expect(storage.identity).toEqual({ ...IDENTITY, directoryId: 'seventh-disk' });
    expect((await crashAndOpen()).recovered).toEqual(recovered);
  });

  it('Raft storage rejects a disk of another cluster or node, and a disk without an identity', async () => {
    const other = RaftStorage.open(store, { clusterId: 'village', nodeId: 7 }, logger);
    await expect(other).rejects.toMatchObject({ errorName: 'INCONSISTENT_CLUSTER_ID' });
    const another = RaftStorage.open(store, { clusterId: 'castle', nodeId: 8 }, logger);
    await expect(another).rejects.toMatchObject({ errorName: 'INVALID_CONFIG' });
    const foreign = await disks.open('foreign');
    await expect(RaftStorage.open(foreign, IDENTITY, logger)).rejects.toThrow('node identity is missing');
  });

  it('Raft storage rejects a disk in an older format, and names the format', async () => {
    const json = Buffer.from(JSON.stringify({ formatVersion: 1, clusterId: 'castle', nodeId: 7 }));
    const value = Buffer.concat([Buffer.alloc(4), json]);
    value.writeUInt32BE(crc32c(json), 0);
    store.disk.corrupt(layout.IDENTITY_KEY, () => value);
    await expect(open()).rejects.toMatchObject({ errorName: 'UNSUPPORTED_VERSION' });
    await expect(open()).rejects.toThrow('format 1');
  });

  describe('formatting', () => {
    let freshDisks = 0;
    const format = async (parts: Partial<Parameters<typeof formatStore>[1]> = {}) => {
      const fresh = await disks.open(`fresh ${++freshDisks}`);
      return { fresh, identity: await formatStore(fresh, { ...FORMAT, ...parts }) };
    };

    it('formatting Raft storage writes the same initial configuration regardless of the order of the voters', async () => {
      const { fresh } = await format({ nodeId: 8, initialVoters: [...VOTERS].reverse() });
      const { recovered } = await RaftStorage.open(fresh, { clusterId: 'castle', nodeId: 8 }, logger);
      expect(recovered.configuration).toEqual(FIRST);
    });

    it('formatting Raft storage generates a random directory ID unless one is given', async () => {
      const initialVoters = VOTERS.map(({ id, endpoint }) => ({ id, endpoint }));
      const { identity } = await format({ initialVoters });
      expect(identity.directoryId).not.toBe(directoryIdOf('castle', 7));
      expect(directoryIdOf('castle', 7)).toMatch(/^[A-Za-z0-9_][A-Za-z0-9_-]{21}$/);
      expect(
        new Set(['castle', 'village'].flatMap((cluster) => [7, 8].map((id) => directoryIdOf(cluster, id)))).size,
      ).toBe(4);
      const joins = await format({ nodeId: 9 });
      const empty = await format({ initialVoters: [], nodeId: 9 });
      expect(new Set([joins, empty].map((item) => item.identity.directoryId)).size).toBe(2);
      const { recovered } = await RaftStorage.open(empty.fresh, { clusterId: 'castle', nodeId: 9 }, logger);
      expect(recovered.configuration).toEqual({ voters: [], learners: [] });
    });

    it('formatting Raft storage rejects a non-empty store, and an invalid cluster ID or voter list', async () => {
      await expect(formatStore(store, FORMAT)).rejects.toMatchObject({ errorName: 'KAFKA_STORAGE_ERROR' });
      const invalidOptions: Partial<Parameters<typeof formatStore>[1]>[] = [
        { clusterId: '' },
        { initialVoters: [...VOTERS, ...VOTERS] },
        { initialVoters: [{ id: -1, endpoint: 'a:1' }] },
        { initialVoters: [{ id: 7, endpoint: '' }] },
        { initialVoters: [{ id: 7, endpoint: 'hö:1' }] },
        { directoryId: 'another-disk' },
      ];
      for (const parts of invalidOptions)
        await expect(format(parts)).rejects.toMatchObject({ errorName: 'INVALID_CONFIG' });
    });
  });

  it('Raft storage persists entries and hard state in one synced write', async () => {
    const { storage } = await open();
    const write = jest.spyOn(store, 'write');
    const entries = [entry(1, 1), entry(2, 1)];
    await storage.persist(group({ entries, hardState: { term: 1, votedFor: 3 } }), undefined, PERMIT);
    expect(write).toHaveBeenCalledTimes(1);
    expect(write).toHaveBeenCalledWith(expect.anything(), { sync: true });
    const { recovered } = await crashAndOpen();
    expect(recovered).toEqual({
      hardState: { term: 1, votedFor: 3 },
      snapshot: { index: 0, term: 0 },
      configuration: FIRST,
      entries: [entry(1, 1), entry(2, 1)],
    });
  });

  it('Raft storage syncs the state it recovers, in case the previous process had not synced it', async () => {
    const { storage } = await open();
    jest.spyOn(store, 'write').mockImplementationOnce(async (operations) => {
      await store.write(operations, { sync: false });
      throw new Error('the sync failed');
    });
    const persisting = storage.persist(
      group({ entries: [entry(1, 1)], hardState: { term: 1, votedFor: 3 } }),
      undefined,
      PERMIT,
    );
    await expect(persisting).rejects.toThrow('the sync failed');
    await store.close();
    store = await disks.open('disk');
    const { recovered } = await open();
    expect(recovered.hardState).toEqual({ term: 1, votedFor: 3 });
    expect((await crashAndOpen()).recovered).toEqual(recovered);
  });

  it('Raft storage deletes the entries that a snapshot replaces only once the snapshot is durable', async () => {
    const { storage } = await open();
    const entries = [1, 2, 3].map((index) => entry(index, 1));
    await storage.persist(group({ entries, hardState: { term: 1, votedFor: 3 } }), undefined, PERMIT);
    const created = await stage(storage, { index: 2, term: 1 }, ['image']);
    jest.spyOn(store, 'write').mockImplementationOnce(async (operations) => {
      await store.write(operations, { sync: false });
      throw new Error('the sync failed');
    });
    await expect(storage.adopt(created)).rejects.toThrow('the sync failed');
    await store.close();
    store = await disks.open('disk');
    const clear = store.clear.bind(store);
    jest.spyOn(store, 'clear').mockImplementation(async (range) => {
      await clear(range);
      if (range.gte?.[0] === layout.entryKey(0)[0]) throw new Error('power failure');
    });
    await expect(open()).rejects.toThrow('power failure');
    // The crash loses the oldest unsynced write. The first random draw is the number of writes to keep.
    const draws = [0, 1];
    store.crash({ below: () => draws.shift() ?? 0, float: () => 0 }, { holes: true });
    store = await disks.open('disk');
    const { recovered } = await open();
    expect(recovered.snapshot).toEqual({ index: 2, term: 1 });
    expect(recovered.entries).toEqual([entry(3, 1)]);
  });

  it('Raft storage replaces the tail of the log with a shorter one', async () => {
    const { storage } = await open();
    const first = [1, 2, 3, 4, 5].map((index) => entry(index, 1));
    await storage.persist(group({ entries: first, hardState: { term: 2, votedFor: undefined } }), undefined, PERMIT);
    await storage.persist(group({ entries: [entry(3, 2)] }), undefined, PERMIT);
    const { recovered, storage: again } = await crashAndOpen();
    expect(recovered.entries).toEqual([entry(1, 1), entry(2, 1), entry(3, 2)]);
    await again.persist(group({ entries: [entry(2, 2)] }), undefined, PERMIT);
    expect((await crashAndOpen()).recovered.entries).toEqual([entry(1, 1), entry(2, 2)]);
  });

  describe('corruption', () => {
    beforeEach(async () => {
      const { storage } = await open();
      const entries = [1, 2, 3, 4].map((index) => entry(index, 1));
      await storage.persist(group({ entries, hardState: { term: 1, votedFor: 7 } }), undefined, PERMIT);
    });

    it('Raft storage truncates a torn last entry, with a warning', async () => {
      for (const length of [1, 28, 30]) {
        store.disk.corrupt(layout.entryKey(4), (value) => value.subarray(0, length));
        const { recovered } = await open();
        expect(recovered.entries.map(({ index }) => index)).toEqual([1, 2, 3]);
        expect(warnings).toHaveLength(1);
        const { recovered: next, storage } = await crashAndOpen();
        expect(next.entries).toHaveLength(3);
        expect(warnings).toHaveLength(1);
        await storage.persist(group({ entries: [entry(4, 1)] }), undefined, PERMIT);
        warnings = [];
      }
    });

    it('Raft storage truncates a torn last membership change like any other entry', async () => {
      const command = Buffer.from(encodeConfiguration(FIRST));
      const { storage } = await open();
      await storage.persist(group({ entries: [{ index: 5, term: 1, kind: 'remove', command }] }), undefined, PERMIT);
      store.disk.corrupt(layout.entryKey(5), (value) => value.subarray(0, value.length - 1));
      expect((await open()).recovered.entries).toHaveLength(4);
      expect(warnings).toHaveLength(1);
    });

    it.each([
      ['a truncated entry in the middle', () => store.disk.corrupt(layout.entryKey(2), (v) => v.subarray(0, 9))],
      ['a changed byte in any entry', () => store.disk.corrupt(layout.entryKey(4), flip(30))],
      ['a changed length', () => store.disk.corrupt(layout.entryKey(4), flip(6))],
      ['a changed term', () => store.disk.corrupt(layout.entryKey(3), flip(27))],
      ['a changed vote', () => store.disk.corrupt(layout.HARD_STATE_KEY, flip(16))],
      ['a changed configuration', () => store.disk.corrupt(layout.SNAPSHOT_KEY, flip(40))],
      [
        'an unreadable membership change',
        () => store.disk.corrupt(layout.entryKey(4), () => layout.encodeEntry({ ...entry(4, 1), kind: 'promote' })),
      ],
      ['a changed identity', () => store.disk.corrupt(layout.IDENTITY_KEY, flip(8))],
      [
        'an entry stored under the wrong index',
        () => store.disk.corrupt(layout.entryKey(2), () => layout.encodeEntry(entry(3, 1))),
      ],
      [
        'an entry of a later term than the node',
        () => store.disk.corrupt(layout.entryKey(4), () => layout.encodeEntry(entry(4, 9))),
      ],
      ['a decreasing term', () => store.disk.corrupt(layout.entryKey(3), () => layout.encodeEntry(entry(3, 0)))],
    ])('Raft storage fails to open with %s', async (_, damage) => {
      damage();
      await expect(open()).rejects.toMatchObject({ errorName: 'KAFKA_STORAGE_ERROR' });
      expect(warnings).toEqual([]);
    });

    it('Raft storage fails to open if an entry or the term is missing', async () => {
      await store.write([{ type: 'del', key: layout.entryKey(3) }], { sync: true });
      await expect(open()).rejects.toThrow('entry 3 of the log is missing');
      await store.write([{ type: 'put', key: layout.entryKey(3), value: layout.encodeEntry(entry(3, 1)) }], {
        sync: true,
      });
      await store.write([{ type: 'del', key: layout.HARD_STATE_KEY }], { sync: true });
      await expect(open()).rejects.toThrow('damaged');
    });
  });

  describe('snapshots', () => {
    const mark = { index: 3, term: 1 };
    let storage: RaftStorage;

    beforeEach(async () => {
      ({ storage } = await open());
      const entries = [1, 2, 3, 4, 5].map((index) => entry(index, 1));
      await storage.persist(group({ entries, hardState: { term: 1, votedFor: 7 } }), undefined, PERMIT);
    });

    it('a local snapshot survives a crash once it is made the current snapshot, and replaces the entries it covers', async () => {
      const pointer = await stage(storage, mark, ['alpha', 'beta', 'gamma']);
      expect(pointer.chunks).toBe(2);
      expect(await storage.adopt(pointer)).toBe(true);
      const { recovered, storage: again } = await crashAndOpen();
      expect(recovered.snapshot).toEqual(mark);
      expect(recovered.entries).toEqual([entry(4, 1), entry(5, 1)]);
      expect(await collect(again.readSnapshot().records)).toEqual(['alpha', 'beta', 'gamma']);
    });

    it('a staged snapshot is discarded after a crash if it had not become the current snapshot', async () => {
      await stage(storage, mark, ['alpha', 'beta', 'gamma']);
      const { recovered } = await crashAndOpen(new SeededRandom(1));
      expect(recovered.snapshot.index).toBe(0);
      expect(recovered.entries).toHaveLength(5);
      const left = await store.readChunk({ ...ALL, gte: Buffer.from('c'), lt: Buffer.from('d') });
      expect(left.entries).toEqual([]);
    });

    it('a snapshot older than the current one does not replace it', async () => {
      const newer = await stage(storage, { index: 4, term: 1 }, ['new']);
      const older = await stage(storage, mark, ['old']);
      expect(await storage.adopt(newer)).toBe(true);
      expect(await storage.adopt(older)).toBe(false);
      expect(await collect(storage.readSnapshot().records)).toEqual(['new']);
    });

    it('a snapshot stays readable for existing readers after a newer one replaces it', async () => {
      await storage.adopt(await stage(storage, mark, ['alpha', 'beta', 'gamma']));
      const pendingRead = storage.readSnapshot();
      await storage.adopt(await stage(storage, { index: 4, term: 1 }, ['delta']));
      expect(await collect(pendingRead.records)).toEqual(['alpha', 'beta', 'gamma']);
      await storage.adopt(await stage(storage, { index: 5, term: 1 }, ['epsilon']));
      const chunks = await store.readChunk({ ...ALL, gte: Buffer.from('c'), lt: Buffer.from('d') });
      expect(chunks.entries).toHaveLength(2);
    });

    it('a snapshot from the leader and the entries after it replace the whole log', async () => {
      const received = await stage(storage, { index: 4, term: 2 }, ['from afar']);
      const parts = { snapshot: received.mark, entries: [entry(5, 2)], hardState: { term: 2, votedFor: undefined } };
      await storage.persist(group(parts), received, PERMIT);
      const { recovered, storage: again } = await crashAndOpen();
      expect(recovered).toEqual({ ...parts, configuration: FIRST, entries: [entry(5, 2)] });
      expect(await collect(again.readSnapshot().records)).toEqual(['from afar']);
    });

    it('a snapshot from the leader discards old entries after its index', async () => {
      const received = await stage(storage, { index: 4, term: 2 }, []);
      const parts = { snapshot: received.mark, hardState: { term: 2, votedFor: undefined } };
      await storage.persist(group(parts), received, PERMIT);
      expect((await crashAndOpen()).recovered.entries).toEqual([]);
    });

    it('a snapshot is kept until its reader finishes, however many newer snapshots replace it meanwhile', async () => {
      await storage.adopt(await stage(storage, mark, ['alpha', 'beta', 'gamma']));
      const pieces = storage.readSnapshot().records[Symbol.asyncIterator]();
      expect((await pieces.next()).value?.map(String)).toEqual(['alpha', 'beta']);
      for (const index of [4, 5, 6]) {
        await storage.adopt(await stage(storage, { index, term: 1 }, ['a newer one']));
      }
      expect((await pieces.next()).value?.map(String)).toEqual(['gamma']);
      expect((await pieces.next()).done).toBe(true);
      // The old snapshots are deleted once the reader has finished.
      const { entries } = await store.readChunk({ ...ALL, gte: Buffer.from('c'), lt: Buffer.from('d') });
      expect(entries).toHaveLength(2);
    });

    it('a snapshot stores the quorum membership as of its last entry', async () => {
      const configuration = { voters: [present(VOTERS[1], 'voter')], learners: [present(VOTERS[0], 'voter')] };
      const writer = storage.stage(mark, configuration, 100);
      await storage.adopt(await writer.finish());
      expect((await crashAndOpen()).recovered.configuration).toEqual(configuration);
    });

    it('reading a snapshot fails if a chunk is missing or corrupt', async () => {
      const pointer = await stage(storage, mark, ['alpha', 'beta', 'gamma']);
      await storage.adopt(pointer);
      store.disk.corrupt(layout.chunkKey(pointer.id, 1), flip(7));
      await expect(collect(storage.readSnapshot().records)).rejects.toThrow('chunk 2 of the snapshot at 3');
      await store.write([{ type: 'del', key: layout.chunkKey(pointer.id, 1) }], { sync: true });
      await expect(collect(storage.readSnapshot().records)).rejects.toThrow('incomplete');
    });
  });

  it('any Raft log entry round-trips through its stored form', () => {
    const anyEntry = fc.record({
      index: fc.integer({ min: 1, max: Number.MAX_SAFE_INTEGER }),
      term: fc.integer({ min: 0, max: Number.MAX_SAFE_INTEGER }),
      kind: fc.constantFrom('command' as const, 'noop' as const),
      command: fc.uint8Array({ maxLength: 300 }).map((bytes) => Buffer.from(bytes)),
    });
    for (const kind of ['addLearner', 'promote', 'remove', 'update'] as const) {
      const configurationEntry = { index: 4, term: 2, kind, command: Buffer.from(encodeConfiguration(FIRST)) };
      expect(layout.decodeEntry(layout.encodeEntry(configurationEntry))).toEqual(configurationEntry);
    }
    fc.assert(fc.property(anyEntry, (one) => expect(layout.decodeEntry(layout.encodeEntry(one))).toEqual(one)));
  });

  it('detects a change to any single byte of a stored Raft log entry', () => {
    const value = layout.encodeEntry(entry(5, 3, 'some command'));
    for (let index = 0; index < value.length; index++) {
      expect(layout.decodeEntry(flip(index)(Buffer.from(value)))).toBe('corrupt');
    }
  });
});

function flip(at: number): (value: Buffer) => Buffer {
  return (value) => {
    value.writeUInt8(value.readUInt8(at) ^ 1, at);
    return value;
  };
}
