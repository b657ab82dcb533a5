/** The journal that stores share: what a replay restores after a crash, and what it must not restore. */
import {
  appendFile,
  mkdtemp,
  open,
  readdir,
  readFile,
  rename,
  rm,
  stat,
  symlink,
  truncate,
  writeFile,
} from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { deferred, DISPOSABLE, MemoryBudget, SeededRandom, VirtualTime } from '@barnabas/common';
import { crc32c } from '@barnabas/protocol';
import * as fc from 'fast-check';
import {
  findJournal,
  levelStoreFactory,
  MemoryStoreFactory,
  StoreError,
  ValueFileStores,
  withJournal,
} from '../../index.js';
import type {
  JournaledStores,
  JournalOptions,
  JournalReport,
  KeyValueStore,
  Disk,
  StoreOperation,
  ValueFiles,
} from '../../index.js';
import { readJournal } from './journal-content.js';
import { findLosses } from './journal-losses.js';
import { encodeJournalRecord } from './journal-records.js';
import { SparseValueFiles } from '../3-value-files/sparse-value-files.js';
import { sharedIdOf } from '../../files/value-file-names.js';
import { MemoryFile } from '../../memory/memory-value-files.js';
import { writeLog } from '../../files/write-ahead-log.js';

const LIMITS: JournalOptions = { maxBytes: 1_000_000, maxPutBytes: 100_000, minAppends: 1 };
const SHARING = { minValueBytes: 60, minWriteBytes: 0, minFileBytes: 0 };
const put = (key: number, value: string): StoreOperation => ({
  type: 'put',
  key: keyOf(key),
  value: Buffer.from(value),
});
const keyOf = (key: number): Buffer => Buffer.from(String(key).padStart(6, '0'));
const UNDAMAGED = { damage: new Map(), suspects: [], interrupted: [], isOutdated: false };
const SYNCED = { sync: true, appends: true } as const;

const withValueFiles = (factory: Disk) => new ValueFileStores(factory, { isAllowed: () => true, minWriteBytes: 60 });

/** Opens a directory and its journal as a starting process does. */
async function begin(
  disk: Disk | ValueFileStores,
  directory: string,
  limits = LIMITS,
  { hasLedger = true, mayShare = true } = {},
) {
  const factory =
    disk instanceof ValueFileStores ? disk : new ValueFileStores(disk, { isAllowed: () => false, minWriteBytes: 0 });
  const lockAt = join(directory, 'lock');
  const found = await findJournal(factory, directory, lockAt, limits);

  const lock = await found.openLock(() => factory.open(lockAt));
  const time = new VirtualTime();
  const sizes = { maxOpen: Infinity, idleCloseMs: 1, writeBufferBytes: 1, totalWriteBufferBytes: 1 };
  const failures: string[] = [];
  const { entries } = await lock.readChunk({ chunkBytes: 1e9 });
  let report: JournalReport | undefined;
  const stores = await found.begin(
    {
      pool: { ...sizes, clock: time, timers: time, onCloseError: (location) => failures.push(location) },
      memory: MemoryBudget.unlimited(time),
      maySeal: () => false,
      onSetAside: () => undefined,
      onChanged: () => undefined,
      beforeReplay: async () => undefined,
      isAllowed: () => true,
      mayShare: () => mayShare,
      onSharedFileLost: (path) => failures.push(path),
      onFlushFailed: (location) => failures.push(location),
      onJournalFailed: () => failures.push('journal'),
    },
    {
      entries: new Map(entries.map(({ key, value }) => [key.toString(), value.toString()])),
      isAllowed: () => hasLedger,
      write: (changes) =>
        lock.write(
          [...changes].map(
            ([key, value]): StoreOperation =>
              value === undefined
                ? { type: 'del', key: Buffer.from(key) }
                : { type: 'put', key: Buffer.from(key), value: Buffer.from(value) },
          ),
          { sync: true },
        ),
    },
    async (given) => void (report = given),
  );
  const databases = Object.defineProperty(stores.pool, 'isFull', { value: true });
  /** Closes a store's database, as a full pool does. */
  const evict = (location: string) => databases.close(location);
  return { report, lock, stores, databases, failures, evict };
}

/** Reads with readChunk(), which does not flush. */
async function contentOf(store: KeyValueStore, { reverse = false, chunkBytes = 1e9 } = {}): Promise<string[]> {
  const found: string[] = [];
  for (let range = {}; ; ) {
    const { entries, done } = await store.readChunk({ ...range, reverse, chunkBytes });
    found.push(...entries.map(({ key, value }) => `${Number(key.toString())}=${value.toString()}`));
    const last = entries.at(-1)?.key;
    if (done || last === undefined) return reverse ? found.reverse() : found;
    range = reverse ? { lt: last } : { gte: Buffer.concat([last, Buffer.alloc(1)]) };
  }
}

describe('a journal in memory, with simulated crashes', () => {
  const at = (name: number) => `/d/s${name}`;

  type Step =
    | { readonly do: 'append'; readonly store: number; readonly large: boolean; readonly synced: boolean }
    | { readonly do: 'cut' | 'rewrite' | 'close' | 'move' | 'evict'; readonly store: number }
    | { readonly do: 'stop' }
    | { readonly do: 'tidy' }
    | { readonly do: 'crash'; readonly seed: number; readonly holes: boolean };
  const store = fc.integer({ min: 0, max: 2 });
  const step: fc.Arbitrary<Step> = fc.oneof(
    {
      weight: 8,
      arbitrary: fc.record({
        do: fc.constant('append' as const),
        store,
        large: fc.boolean(),
        synced: fc.integer({ max: 4, min: 0 }).map((one) => one > 0),
      }),
    },
    { weight: 4, arbitrary: fc.record({ do: fc.constantFrom('cut', 'rewrite', 'close', 'move'), store }) },
    { weight: 3, arbitrary: fc.record({ do: fc.constant('evict' as const), store }) },
    { weight: 1, arbitrary: fc.constantFrom<Step>({ do: 'stop' }, { do: 'tidy' }) },
    {
      weight: 2,
      arbitrary: fc.record({ do: fc.constant('crash' as const), seed: fc.integer(), holes: fc.boolean() }),
    },
  );

  test.each([
    ['no', undefined],
    ['lasting', SHARING],
    ['short-lived', { ...SHARING, minFileBytes: Infinity }],
  ])(
    'with %s shared files, stores keep every synced write across crashes, and a replay never undoes a later change',
    async (_files, sharing) => {
      await fc.assert(
        fc.asyncProperty(
          fc.array(step, { maxLength: 60, size: 'max' }),
          fc.constantFrom(600, 5000, 1e6),
          fc.boolean(),
          async (steps, maxBytes, hasValueFiles) => {
            const memory = new MemoryStoreFactory();
            const factory = () => (hasValueFiles ? withValueFiles(memory) : memory);
            const limits = { maxBytes, maxPutBytes: 50, minAppends: sharing === undefined ? 2 : 1, sharing };
            let world = await begin(factory(), '/d', limits);
            const open = new Map<number, KeyValueStore>();
            /** For each store: its entries, and how many of the last ones a crash may lose. */
            const model = [0, 1, 2].map(() => ({ entries: [] as string[], unsynced: 0 }));
            const opened = async (name: number): Promise<KeyValueStore> => {
              const one = open.get(name) ?? (await world.stores.open(at(name)));
              open.set(name, one);
              return one;
            };
            const closed = async (name: number): Promise<void> => {
              await open.get(name)?.close();
              open.delete(name);
            };
            let next = 0;
            for (const one of steps) {
              // Not awaited, so that it runs during the next steps.
              if (sharing !== undefined) void world.stores.shared.maintain();
              const storeModel = 'store' in one ? model[one.store] : undefined;
              if (one.do === 'append' && storeModel !== undefined) {
                const value = `${next}`.padEnd(one.large ? 80 : 5, '.');
                const writing = (await opened(one.store)).write([put(next, value)], {
                  sync: one.synced,
                  appends: true,
                });
                await writing;
                storeModel.entries.push(`${next}=${value}`);
                storeModel.unsynced = one.synced ? 0 : storeModel.unsynced + 1;
                next++;
                const how = { reverse: next % 2 === 0, chunkBytes: next % 3 === 0 ? 30 : 1e9 };
                expect(await contentOf(await opened(one.store), how)).toEqual(storeModel.entries);
              } else if (one.do === 'cut' && storeModel !== undefined && storeModel.entries.length > 0) {
                const [last] = storeModel.entries.splice(-1);
                await (await opened(one.store)).write([{ type: 'del', key: keyOf(parseInt(last ?? '', 10)) }], {
                  sync: true,
                });
                storeModel.unsynced = 0;
              } else if (one.do === 'rewrite' && storeModel !== undefined && storeModel.entries.length > 0) {
                const at = storeModel.entries.length >> 1;
                const key = parseInt(storeModel.entries[at] ?? '', 10);
                storeModel.entries[at] = `${key}=new`;
                await (await opened(one.store)).write([put(key, 'new')], { sync: true });
                storeModel.unsynced = 0;
              } else if (one.do === 'close' && 'store' in one) await closed(one.store);
              else if (one.do === 'move' && 'store' in one && open.has(one.store)) {
                // Rename the store and rename it back. In between, a different store uses its location.
                await closed(one.store);
                await world.stores.rename(at(one.store), '/d/aside');
                const other = await world.stores.open(at(one.store));
                await other.write([put(999_999, 'another')], SYNCED);
                await other.close();
                await world.stores.destroy(at(one.store), DISPOSABLE.temporary);
                await world.stores.rename('/d/aside', at(one.store));
              } else if (one.do === 'evict') {
                await world.stores.maintain();
                await world.evict(at(one.store));
                if (storeModel?.unsynced === 0 && open.has(one.store)) {
                  await open.get(one.store)?.write([put(next, 'closed')], SYNCED);
                  storeModel.entries.push(`${next++}=closed`);
                  await world.stores.maintain();
                }
              } else if (one.do === 'tidy') await world.stores.maintain();
              else if (one.do === 'stop' || one.do === 'crash') {
                if (one.do === 'stop') {
                  for (const name of [...open.keys()]) await closed(name);
                  await world.stores.close();
                  await world.lock.close();
                  expect(await memory.journalFiles('/d').list()).toEqual([]);
                } else memory.crash(new SeededRandom(one.seed), { holes: one.holes });
                open.clear();
                world = await begin(factory(), '/d', limits);
                expect(world.report).toMatchObject(UNDAMAGED);
                for (const [name, each] of model.entries()) {
                  const found = await contentOf(await opened(name));
                  expect(each.entries).toEqual(expect.arrayContaining(found));
                  expect(found).toEqual(
                    expect.arrayContaining(each.entries.slice(0, each.entries.length - each.unsynced)),
                  );
                  Object.assign(each, { entries: found, unsynced: found.length });
                }
              }
            }
            for (const [name, { entries }] of model.entries())
              expect(await contentOf(await opened(name))).toEqual(entries);
          },
        ),
        { seed: 11, numRuns: 200 },
      );
    },
  );

  test.each([
    ['deleted', { type: 'del', key: keyOf(2) }, ['1=old']],
    ['rewritten', put(2, 'new'), ['1=old', '2=new']],
  ] as const)('a replay does not restore a journaled key that was %s (JS2)', async (_, change, expected) => {
    const memory = new MemoryStoreFactory();
    const one = await (await begin(memory, '/d')).stores.open(at(1));
    await one.sync();
    await one.write([put(1, 'old'), put(2, 'old')], SYNCED);
    await one.write([change], { sync: true });
    memory.crash(new SeededRandom(1), { holes: false });
    expect(await contentOf(await (await begin(memory, '/d')).stores.open(at(1)))).toEqual(expected);
  });

  test('concurrent writes to many stores share a journal sync', async () => {
    const memory = new MemoryStoreFactory();
    const files = memory.journalFiles('/d');
    let appends = 0;
    memory.journalFiles = () => ({
      list: () => files.list(),
      nextTurn: () => files.nextTurn(),
      setAside: (name, bytes) => files.setAside(name, bytes),
      read: (name) => files.read(name),
      remove: (name) => files.remove(name),
      create: async (name) => {
        const file = await files.create(name);
        return { close: () => file.close(), append: (bytes) => (appends++, file.append(bytes)) };
      },
    });
    const { stores } = await begin(memory, '/d');
    const all = await Promise.all(Array.from({ length: 50 }, (_, name) => stores.open(at(name))));
    for (const one of all) await one.sync();
    appends = 0;
    await Promise.all(all.map((one) => one.write([put(1, 'x')], SYNCED)));
    expect(appends).toBeLessThanOrEqual(2);
  });

  test('large appends go to the journal only while many stores receive them', async () => {
    const memory = new MemoryStoreFactory();
    const { stores } = await begin(memory, '/d', { ...LIMITS, maxPutBytes: 10, minAppends: 3 });
    const all = await Promise.all([1, 2, 3].map((name) => stores.open(at(name))));
    for (const one of all) await one.sync();
    const journaled = async () => [...(await readJournal(memory.journalFiles('/d'), '1')).puts.keys()];
    for (const key of [1, 2]) for (const one of all.slice(1)) await one.write([put(key, 'large value')], SYNCED);
    expect(await journaled()).toEqual([]);
    for (const one of all) await one.write([put(3, 'large value')], SYNCED);
    expect(await journaled()).toEqual(['s1', 's2', 's3']);
  });

  test('journaled appends bypass the database, and are flushed to it later in one write', async () => {
    const { stores, databases } = await begin(new MemoryStoreFactory(), '/d');
    const one = await stores.open(at(1));
    await one.sync();
    const write = jest.spyOn(await databases.use(at(1), async (database) => database), 'write');
    for (let key = 0; key < 100; key++) await one.write([put(key, 'x')], SYNCED);
    expect((await one.get(keyOf(42)))?.toString()).toBe('x');
    expect(write).not.toHaveBeenCalled();
    await stores.maintain();
    expect(write.mock.calls.map(([operations]) => operations.length)).toEqual([100]);
  });

  describe('with a database that a full pool has closed', () => {
    async function evicted() {
      const memory = new MemoryStoreFactory();
      const world = await begin(withValueFiles(memory), '/d');
      const one = await world.stores.open(at(1));
      await one.sync();
      await world.evict(at(1));
      const flush = async (key: number, beginsStretch = false) => {
        await one.write([put(key, 'v'.repeat(key * 40))], { ...SYNCED, beginsStretch });
        await world.stores.maintain();
      };
      const expected = (...keys: number[]) => keys.map((key) => `${key}=${'v'.repeat(key * 40)}`);
      const files = () => memory.valueFiles(at(1)).list();
      return { ...world, memory, one, flush, expected, files };
    }

    test('a journal flush does not reopen a closed database, and the flushed writes survive a power loss without the journal', async () => {
      const { memory, databases, flush, expected, files } = await evicted();
      for (const key of [0, 1, 2]) await flush(key);
      expect([databases.size, (await files()).length]).toEqual([0, 1]);
      memory.crash();
      expect(await contentOf(await withValueFiles(memory).open(at(1)))).toEqual(expected(0, 1, 2));
    });

    test('a key that is deleted after a journal flush stays deleted after a power loss', async () => {
      const { memory, one, flush, expected } = await evicted();
      for (const key of [1, 2]) await flush(key);
      await one.write([{ type: 'del', key: keyOf(2) }], { sync: true });
      memory.crash();
      const { stores } = await begin(withValueFiles(memory), '/d');
      expect(await contentOf(await stores.open(at(1)))).toEqual(expected(1));
    });

    test('a journaled write that starts a new key range is flushed to a separate file', async () => {
      const { one, flush, expected, files } = await evicted();
      await flush(2);
      await flush(3, true);
      expect(await files()).toHaveLength(2);
      expect(await contentOf(one)).toEqual(expected(2, 3));
    });

    test('after a failed journal flush, the store reports the failure and rejects writes, and the journal keeps the data', async () => {
      const { stores, memory, one, failures, flush, expected } = await evicted();
      await flush(1);
      const prototype = Object.getPrototypeOf(memory.valueFiles(at(1))) as ValueFiles;
      const spy = jest.spyOn(prototype, 'open').mockRejectedValueOnce(new StoreError('io', 'EIO', at(1)));
      await flush(2);
      spy.mockRestore();
      expect(failures).toEqual([at(1)]);
      await expect(flush(3)).rejects.toThrow('EIO');
      await one.close();
      expect(await contentOf(await stores.open(at(1)))).toEqual(expected(1, 2));
    });
  });

  describe('with a database whose writes fail', () => {
    const limits = { ...LIMITS, maxBytes: 40_000 };

    /** Store 1 has five acknowledged puts. Its writes are dropped and fail while `disk.isBroken`; syncs succeed. */
    async function failing() {
      const memory = new MemoryStoreFactory();
      const disk = { isBroken: true };
      const openStore = memory.open.bind(memory);
      memory.open = async (location, options) => {
        const store = await openStore(location, options);
        const write = store.write.bind(store);
        const fails = () => location === at(1) && disk.isBroken;
        store.write = (...args) => (fails() ? Promise.reject(new StoreError('io', 'EIO', location)) : write(...args));
        return store;
      };
      const world = await begin(memory, '/d', limits);
      const one = await world.stores.open(at(1));
      await one.sync();
      for (let key = 0; key < 5; key++) await one.write([put(key, 'kept')], SYNCED);
      await world.stores.maintain();
      return { ...world, memory, disk, one, expected: [0, 1, 2, 3, 4].map((key) => `${key}=kept`) };
    }

    test('a failed database is reported once and rejects writes, and reopening it replays the journal', async () => {
      const { stores, failures, disk, one, expected } = await failing();
      disk.isBroken = false;
      await stores.maintain();
      expect(failures).toEqual([at(1)]);
      await expect(one.write([put(5, 'x')], SYNCED)).rejects.toThrow('EIO');
      await expect(one.sync()).rejects.toThrow('EIO');
      await one.close();
      expect(await contentOf(await stores.open(at(1)))).toEqual(expected);
    });

    test('while one database fails, the journal stays bounded, serves other stores, and survives a crash', async () => {
      const { stores, memory, disk, expected } = await failing();
      const other = await stores.open(at(2));
      await other.sync();
      for (let key = 0; key < 500; key++) {
        await other.write([put(key, 'x')], SYNCED);
        await new Promise(setImmediate);
        expect(stores.journal.bytes).toBeLessThan(limits.maxBytes);
      }
      memory.crash(new SeededRandom(1));
      disk.isBroken = false;
      const after = await begin(memory, '/d', limits);
      expect(await contentOf(await after.stores.open(at(1)))).toEqual(expected);
      expect(await contentOf(await after.stores.open(at(2)))).toHaveLength(500);
    });
  });

  test('a journal write failure is reported, and the store syncs the append to its own files instead', async () => {
    const memory = new MemoryStoreFactory();
    const files = memory.journalFiles('/d');
    const create = files.create.bind(files);
    let isBroken = false;
    files.create = async (name) => {
      const file = await create(name);
      return {
        close: () => file.close(),
        append: (bytes) => (isBroken ? Promise.reject(new Error('EIO')) : file.append(bytes)),
      };
    };
    const spy = jest.spyOn(memory, 'journalFiles').mockReturnValue(files);
    const { stores, failures } = await begin(memory, '/d');
    const one = await stores.open(at(1));
    await one.sync();
    await one.write([put(1, 'a')], SYNCED);
    isBroken = true;
    await one.write([put(2, 'b')], SYNCED);
    expect(failures).toContain('journal');
    spy.mockRestore();
    memory.crash();
    expect(await contentOf(await (await begin(memory, '/d')).stores.open(at(1)))).toEqual(['1=a', '2=b']);
  });

  test('a journal whose list of stores is missing is not replayed once another program has opened the directory', async () => {
    const memory = new MemoryStoreFactory();
    const { stores } = await begin(memory, '/d', LIMITS, { hasLedger: false });
    const one = await stores.open(at(1));
    await one.sync();
    await one.write([put(1, 'a'), put(2, 'b')], SYNCED);
    memory.crash(new SeededRandom(1));
    await (await memory.open('/d/lock')).close();
    const old = await memory.open(at(1));
    await old.write([put(1, 'a'), { type: 'del', key: keyOf(2) }], { sync: true });
    await old.close();
    const { report, stores: after } = await begin(memory, '/d');
    expect(report).toMatchObject({ isOutdated: true, suspects: ['s1'] });
    expect(await contentOf(await after.open(at(1)))).toEqual(['1=a']);
    memory.crash(new SeededRandom(1));
    expect(await contentOf(await (await begin(memory, '/d')).stores.open(at(1)))).toEqual(['1=a']);
  });

  describe('after the journal is damaged', () => {
    /** Store 1 is idle and flushed, store 2 has three unflushed puts, and store 3 has put and flushed between them. */
    async function crashed(options = {}) {
      const memory = new MemoryStoreFactory();
      const { stores } = await begin(memory, '/d', LIMITS, options);
      const [idle, busy, flushed] = await Promise.all([stores.open(at(1)), stores.open(at(2)), stores.open(at(3))]);
      for (const one of [idle, busy, flushed]) await one.sync();
      await idle.write([put(1, 'idle')], SYNCED);
      for (let time = 0; time < 2; time++) await stores.maintain();
      await busy.write([put(1, 'busy-first')], SYNCED);
      await flushed.write([put(1, 'flushed-only')], SYNCED);
      await flushed.close();
      for (const [key, value] of ['busy-second', 'busy-last'].entries())
        await busy.write([put(2 + key, value)], SYNCED);
      memory.crash();
      const files = memory.journalFiles('/d');
      const [name = ''] = await files.list();
      const bytes = await files.read(name);
      const reopen = async (changed: Buffer | undefined) => {
        await files.remove(name);
        if (changed !== undefined) await (await files.create(name)).append(changed);
        return begin(memory, '/d');
      };
      const overwritten = (text: string) => Buffer.from(bytes).fill('?', bytes.indexOf(text), bytes.indexOf(text) + 4);
      return { memory, bytes, reopen, overwritten };
    }

    test.each<[string, (bytes: Buffer) => Buffer | undefined]>([
      ['missing', () => undefined],
      ['empty', () => Buffer.alloc(0)],
      ['filled with zeros', (bytes) => Buffer.alloc(bytes.length)],
      ['truncated', (bytes) => bytes.subarray(0, bytes.indexOf('busy-first'))],
    ])('a journal file that is %s reports possible data loss once for each active store (JL1)', async (_, change) => {
      const { memory, bytes, reopen } = await crashed();
      const { report } = await reopen(change(bytes));
      expect(report).toMatchObject({ suspects: ['s2', 's3'], isUnattributed: false });
      memory.crash();
      expect((await begin(memory, '/d')).report).toMatchObject(UNDAMAGED);
    });

    test.each([
      ['idle', [], ['s2']],
      ['flushed-only', [], []],
      ['busy-second', [], ['s2']],
      ['busy-last', ['s2'], []],
    ])(
      'corrupting the journal record "%s" affects only a store that still needed that record',
      async (text, suspects, interrupted) => {
        const { reopen, overwritten } = await crashed();
        const { report } = await reopen(overwritten(text));
        expect(report).toMatchObject({ suspects, interrupted, isUnattributed: false });
        expect(report?.damage.size).toBe(1);
      },
    );

    test('journal corruption marks every store as possibly missing data if the list of journaled stores is missing', async () => {
      const { reopen, overwritten } = await crashed({ hasLedger: false });
      expect((await reopen(overwritten('busy-second'))).report).toMatchObject({ isUnattributed: true });
    });

    test('a journal whose list of stores is intact is replayed even if another program has opened the directory', async () => {
      const { memory } = await crashed();
      await (await memory.open('/d/lock')).close();
      const { report, stores } = await begin(memory, '/d');
      expect(report).toMatchObject(UNDAMAGED);
      expect(await contentOf(await stores.open(at(2)))).toHaveLength(3);
    });
  });

  test('reading a journal corrects any flipped bit, treats truncation as a torn write, and never throws', async () => {
    const memory = new MemoryStoreFactory();
    const { stores } = await begin(memory, '/d');
    const one = await stores.open(at(1));
    await one.sync();
    for (let key = 0; key < 20; key++) await one.write([put(key, 'value')], SYNCED);
    const files = memory.journalFiles('/d');
    const [name = ''] = await files.list();
    const whole = await files.read(name);
    const { puts } = await readJournal(files, '1');
    expect(puts.get('s1')).toHaveLength(20);
    const changed = async (bytes: Buffer) => {
      await files.remove(name);
      await (await files.create(name)).append(bytes);
      return readJournal(files, '1');
    };
    const last = { kind: 'puts', sequence: 19, store: Buffer.from('s1'), puts: [put(19, 'value') as never] } as const;
    const lastAppend = whole.length - writeLog([encodeJournalRecord(last, 0, Buffer.alloc(100))]).length;
    await fc.assert(
      fc.asyncProperty(fc.nat(whole.length - 1), fc.nat(7), async (byte, bit) => {
        const bytes = Buffer.from(whole);
        bytes.writeUInt8(bytes.readUInt8(byte) ^ (1 << bit), byte);
        const corrected = await changed(bytes);
        expect([corrected.files[0]?.correctedBits, corrected.puts]).toEqual([1, puts]);
        // A crash can leave part of the last append.
        const torn = await changed(whole.subarray(0, byte));
        expect(findLosses(torn, new Map())).toMatchObject({ damage: new Map() });
        if (byte >= lastAppend) expect(torn.puts.get('s1')).toHaveLength(19);
      }),
      { seed: 5, numRuns: 300 },
    );
    await fc.assert(
      fc.asyncProperty(fc.uint8Array({ maxLength: 500 }), async (bytes) => {
        await expect(changed(Buffer.from(bytes))).resolves.toBeDefined();
        await expect(changed(writeLog([Buffer.from(bytes)]))).resolves.toBeDefined();
      }),
      { seed: 5, numRuns: 300 },
    );
  });
});

describe('a journal over LevelDB', () => {
  let root: string;
  beforeEach(async () => {
    root = await mkdtemp(join(tmpdir(), 'barnabas-journal-'));
  });
  afterEach(() => rm(root, { recursive: true, force: true }));

  /** Simulates a machine crash: the database's write-ahead files lose pages that were not synced. */
  async function loseWrites(name: string, lose: (file: string, size: number) => Promise<void>): Promise<void> {
    for (const file of await readdir(join(root, name))) {
      if (!file.endsWith('.log')) continue;
      const path = join(root, name, file);
      const handle = await open(path);
      const { size } = await handle.stat();
      await handle.close();
      await lose(path, size);
    }
  }

  async function written(): Promise<{ readonly stores: JournaledStores; readonly expected: string[] }> {
    const { lock, stores, databases } = await begin(levelStoreFactory, root);
    const one = await stores.open(join(root, 'one'));
    await one.sync();
    const expected: string[] = [];
    for (let key = 0; key < 40; key++) {
      const value = `${key}`.padEnd(700, 'x');
      await one.write([put(key, value)], SYNCED);
      expected.push(`${key}=${value}`);
    }
    // Simulate a process killed during a flush: the flush is incomplete, and the journal files remain.
    const database = await databases.use(join(root, 'one'), async (opened) => opened);
    for (let key = 0; key < 40; key++) await database.write([put(key, `${key}`.padEnd(700, 'x'))], { sync: false });
    await database.close();
    await stores.journal.close();
    await lock.close();
    return { stores, expected };
  }

  test.each<[string, (file: string, size: number) => Promise<void>]>([
    ['all', (file) => truncate(file, 0)],
    ['the end', (file, size) => truncate(file, Math.floor(size / 3))],
    [
      'pages in the middle, one of them half written',
      async (file) => {
        const handle = await open(file, 'r+');
        await handle.write(Buffer.alloc(4096), 0, 4096, 4096);
        await handle.write(Buffer.alloc(100), 0, 100, 3 * 4096 - 100);
        await handle.close();
      },
    ],
  ])('a database that has lost %s of its latest writes recovers them from the journal', async (_what, lose) => {
    const { expected } = await written();
    await loseWrites('one', lose);
    const { report, lock, stores } = await begin(levelStoreFactory, root);
    expect(report).toMatchObject(UNDAMAGED);
    const one = await stores.open(join(root, 'one'));
    expect(await contentOf(one)).toEqual(expected);
    await one.close();
    await stores.close();
    await lock.close();
    expect(await readdir(join(root, 'journal'))).toEqual([]);
  });

  test('a read-only open includes the records that are only in the journal', async () => {
    const { expected } = await written();
    await loseWrites('one', (file) => truncate(file, 0));
    const copy = await withJournal(withValueFiles(levelStoreFactory), 'lock').openReadOnly(`${join(root, 'one')}/`);
    expect(await contentOf(copy)).toEqual(expected);
    await copy.close();
  });

  test('a store recovers all acknowledged writes when the journal ends in a torn append', async () => {
    const { expected } = await written();
    const [name = ''] = await readdir(join(root, 'journal'));
    await appendFile(join(root, 'journal', name), Buffer.alloc(50, 7));
    const { report, lock, stores } = await begin(levelStoreFactory, root);
    expect(report).toMatchObject({ ...UNDAMAGED, setAside: [expect.stringContaining('journal.damaged')] });
    const one = await stores.open(join(root, 'one'));
    expect(await contentOf(one)).toEqual(expected);
    await one.close();
    await stores.close();
    await lock.close();
  });
});

describe('shared files', () => {
  const limits = { ...LIMITS, sharing: SHARING };
  const valueOf = (name: string, key: number) => `${name}${key}`.padEnd(key % 5 === 4 ? 9 : 3000, `<${name}>`);
  const expected = (name: string, count = 20) =>
    Array.from({ length: count }, (_, key) => `${key}=${valueOf(name, key)}`);
  /** With a known checksum, as a batch has it. */
  const putOf = (name: string, key: number): StoreOperation => {
    const value = Buffer.from(valueOf(name, key));
    return { type: 'put', key: keyOf(key), value, known: { from: 5, crc32c: crc32c(value.subarray(5)) } };
  };
  type World = Awaited<ReturnType<typeof begin>>;

  async function sweep({ stores }: World): Promise<void> {
    for (let run = 0; run < 10; run++) await stores.shared.maintain();
  }

  /** The shared files that are not empty. */
  async function filledIn(memory: MemoryStoreFactory): Promise<string[]> {
    const files = memory.valueFiles('/d/shared');
    const found: string[] = [];
    for (const name of await files.list()) if ((await (await files.open(name)).size()) > 0) found.push(name);
    return found;
  }

  describe('on disk', () => {
    let root: string;
    let world: World;
    const at = (name: string) => join(root, 'd', name);
    /** Without the empty file that records the highest id. */
    async function sharedFiles(): Promise<string[]> {
      const found: string[] = [];
      for (const name of await readdir(at('shared')))
        if ((await stat(at(`shared/${name}`))).size > 0) found.push(at(`shared/${name}`));
      return found;
    }
    const start = async (options = limits as JournalOptions, mayShare = true) =>
      (world = await begin(withValueFiles(levelStoreFactory), join(root, 'd'), options, { mayShare }));
    const stop = () => world.stores.close().then(() => world.lock.close());
    const restart = (options?: JournalOptions) => stop().then(() => start(options));
    const read = async (name: string) => {
      const store = await world.stores.open(at(name));
      return contentOf(store).finally(() => store.close());
    };
    /** The files that contain a value of the store. */
    async function holding(name: string): Promise<string[]> {
      const found: string[] = [];
      for (const file of await readdir(at(''), { recursive: true })) {
        if ((await stat(at(file))).isFile() && (await readFile(at(file))).includes(`<${name}>`.repeat(100)))
          found.push(file);
      }
      return found;
    }
    async function write({ closes = true } = {}): Promise<void> {
      const stores = await Promise.all(['a', 'b'].map((name) => world.stores.open(at(name))));
      for (const store of stores) await store.sync();
      for (let key = 0; key < 20; key++)
        await Promise.all(stores.map((store, index) => store.write([putOf('ab'[index] ?? '', key)], SYNCED)));
      if (closes) for (const store of stores) await store.close();
    }
    /** Leaves the puts in the journal, as a killed process does. */
    async function writeAndKill(): Promise<string> {
      await write({ closes: false });
      await world.stores.journal.close();
      await world.databases.closeAll();
      await world.lock.close();
      return (await sharedFiles())[0] ?? '';
    }
    async function change(path: string, edit: (bytes: Buffer) => unknown): Promise<void> {
      const bytes = await readFile(path);
      edit(bytes);
      await writeFile(path, bytes);
    }

    beforeEach(async () => {
      root = await mkdtemp(join(tmpdir(), 'barnabas-shared-'));
      await start();
    });
    afterEach(async () => {
      await stop();
      await rm(root, { recursive: true, force: true });
    });

    test('a large value is written once, counts as the size of its store, and stays while all are needed', async () => {
      await write();
      await restart();
      await sweep(world);
      expect(await holding('a')).toEqual([expect.stringMatching(/^shared/)]);
      expect(await read('a')).toEqual(expected('a'));
      expect(await world.stores.sizeOf(at('a'))).toBeGreaterThan(16 * 3000);
      const copy = await withJournal(withValueFiles(levelStoreFactory), 'lock').openReadOnly(`${at('b')}/`);
      expect(await contentOf(copy, { reverse: true, chunkBytes: 10_000 })).toEqual(expected('b'));
      await copy.close();
    });

    test('a flush that starts while the journal writes does not write the value again', async () => {
      const store = await world.stores.open(at('a'));
      await store.sync();
      await Promise.all([store.write([put(0, valueOf('a', 0))], SYNCED), store.close()]);
      expect(await holding('a')).toEqual([expect.stringMatching(/^shared/)]);
    });

    test('none are written until the cluster allows them', async () => {
      await stop();
      await start(limits, false);
      await write();
      await restart();
      expect((await readdir(at(''), { recursive: true })).filter((name) => /shared|extents/.test(name))).toEqual([]);
    });

    test.each<[string, () => Promise<unknown>]>([
      ['destroyed', () => world.stores.destroy(at('a'), DISPOSABLE.temporary)],
      ['removed by hand', () => rm(at('a'), { recursive: true })],
      [
        'cleared',
        async () => {
          const store = await world.stores.open(at('a'));
          await store.clear({}, DISPOSABLE.temporary);
          await store.compactRange({});
          await store.close();
        },
      ],
    ])(
      'the values of a store that is %s leave the disk, and a set-aside neighbour keeps its own',
      async (_how, remove) => {
        await write();
        await restart();
        await sweep(world);
        await world.stores.rename(at('b'), at('b.aside'));
        await remove();
        await sweep(world);
        expect([await holding('a'), await sharedFiles(), world.failures]).toEqual([[], [], []]);
        expect(await read('b.aside')).toEqual(expected('b'));
      },
    );

    test('disabling them moves the values to their stores, also to one behind a symbolic link', async () => {
      await write();
      await restart(LIMITS);
      await rename(at('b'), join(root, 'elsewhere'));
      await symlink(join(root, 'elsewhere'), at('b'));
      const store = await world.stores.open(at('a'));
      expect(await contentOf(store)).toEqual(expected('a'));
      await sweep(world);
      expect(await sharedFiles()).toEqual([]);
      expect([await contentOf(store), await read('b')]).toEqual([expected('a'), expected('b')]);
      await store.close();
    });

    test('a copy in another directory is complete without them, and is not copied twice', async () => {
      await write();
      const to = join(root, 'other', 'a');
      expect(await world.stores.copy(at('a'), to)).toBeGreaterThan(16 * 3000);
      expect(await world.stores.copy(at('a'), to)).toBeLessThan(3000);
      expect((await readdir(to)).filter((name) => name.endsWith('.extents'))).toEqual([]);
      const copy = await withValueFiles(levelStoreFactory).open(to);
      expect(await contentOf(copy)).toEqual(expected('a'));
      await copy.close();
    });

    test('a flipped bit in an extent is corrected, and other damage costs one value', async () => {
      await write();
      const name = (await readdir(at('a'))).find((each) => each.endsWith('.extents'));
      await change(at(`a/${name}`), (bytes) => bytes.fill(7, 24, 34).writeUInt8(bytes.readUInt8(15) ^ 4, 15));
      expect(await read('a')).toEqual(expected('a').with(1, `1=${'\0'.repeat(3000)}`));
    });

    test('a start reports a missing file once, but not a dissolved one', async () => {
      await stop();
      await start({ ...limits, maxBytes: 200_000 });
      await write();
      await restart();
      const [lost = ''] = await sharedFiles();
      await rm(lost);
      await sweep(world);
      expect(world.failures).toEqual([lost]);

      await world.stores.destroy(at('a'), DISPOSABLE.temporary);
      await sweep(world);
      const store = await world.stores.open(at('b'));
      await store.sync();
      await store.write([putOf('b', 20)], SYNCED);
      await store.close();
      await restart();
      await sweep(world);
      expect(world.failures).toEqual([lost]);
    });

    test('a start reports a missing file whose first value the flush has written instead of a short hole', async () => {
      const store = await world.stores.open(at('c'));
      await store.sync();
      const puts = [3, 4, 5, 6, 7, 8, 9].map((key) => putOf('c', key));
      await store.write(puts, SYNCED);
      await store.close();
      await restart();
      await write();
      await restart();
      const [lost = ''] = await sharedFiles();
      await rm(lost);
      await sweep(world);
      expect(world.failures).toEqual([lost]);
      expect(await holding('c')).toHaveLength(1);
    });

    test('a replay corrects a flipped bit in a value', async () => {
      await change(await writeAndKill(), (bytes) => bytes.writeUInt8(bytes.readUInt8(7000) ^ 1, 7000));
      expect((await start()).report).toMatchObject({ ...UNDAMAGED, correctedBits: 1 });
      expect([await read('a'), await read('b')]).toEqual([expected('a'), expected('b')]);
    });

    test('a replay reports only the store whose value is damaged, and keeps a copy of the file', async () => {
      await change(await writeAndKill(), (bytes) => bytes.fill(0, 10, 100));
      const setAside = expect.arrayContaining([expect.stringContaining('.shared.whole')]);
      expect((await start()).report).toMatchObject({ suspects: [], interrupted: ['a'], setAside });
      expect([await read('a'), await read('b')]).toEqual([expected('a').slice(1), expected('b')]);
    });

    test('a replay reports the stores of a missing file', async () => {
      await rm(await writeAndKill());
      expect((await start()).report).toMatchObject({ interrupted: ['a', 'b'], isUnattributed: false });
    });
  });

  describe('dissolving', () => {
    let memory: MemoryStoreFactory;
    /** Runs a process that writes one shared file, and returns its name. */
    async function writeTo(name: string): Promise<string> {
      const world = await begin(withValueFiles(memory), '/d', limits);
      const store = await world.stores.open(`/d/${name}`);
      await store.sync();
      await store.write([put(0, valueOf(name, 0))], SYNCED);
      await store.close();
      await world.stores.close();
      await world.lock.close();
      return (await filledIn(memory)).sort().at(-1) ?? '';
    }
    const startDissolving = () => begin(withValueFiles(memory), '/d', LIMITS);
    const { fill } = SparseValueFiles.prototype as { fill: SparseValueFiles['fill'] };
    const beforeFill = (action: (ids: ReadonlySet<number>) => Promise<unknown>) =>
      jest.spyOn(SparseValueFiles.prototype, 'fill').mockImplementation(async function (
        this: SparseValueFiles,
        name,
        ids,
      ) {
        await action(ids);
        return fill.call(this, name, ids);
      });

    beforeEach(() => void (memory = new MemoryStoreFactory()));
    afterEach(() => void jest.restoreAllMocks());

    test('ids keep increasing after all files are dissolved, because extents still name the old ones', async () => {
      const names: string[] = [];
      for (const name of 'abcdefghij') {
        names.push(await writeTo(name));
        const world = await startDissolving();
        await sweep(world);
        await world.stores.close();
        await world.lock.close();
        expect([await filledIn(memory), (await memory.valueFiles('/d/shared').list()).length]).toEqual([[], 1]);
      }
      expect(names).toEqual([...new Set(names)].sort());
    });

    test('the ids of one process are consecutive, so that a busy broker does not exhaust them', async () => {
      const { shared } = (await startDissolving()).stores;
      const { id } = await shared.create();
      expect((await shared.create()).id).toBe(id + 1);
    });

    test('it finishes, and writes each value once, while other stores are renamed all the time', async () => {
      await writeTo('a');
      const world = await startDissolving();
      let renamed = 0;
      const filling = beforeFill(async () => {
        const location = `/d/temporary${renamed++}`;
        await (await world.stores.open(location)).close();
        await world.stores.rename(location, `${location}.deleted`);
      });
      await sweep(world);
      expect([await filledIn(memory), filling.mock.calls.length]).toEqual([[], 1]);
    });

    test('an unreadable file does not retain the others, and is retried less and less often', async () => {
      const unreadable = await writeTo('a');
      await writeTo('b');
      const world = await startDissolving();
      beforeFill(async (ids) => {
        if (ids.has(sharedIdOf(unreadable) ?? 0)) throw new Error('EIO');
      });
      for (let round = 0; round < 5; round++) await sweep(world);
      expect([await filledIn(memory), world.failures.length]).toEqual([[unreadable], 4]);
    });

    test('a lack of free space is reported, and the work continues once there is space', async () => {
      const name = await writeTo('a');
      const world = await startDissolving();
      const space = jest.spyOn(memory as Disk, 'diskNow').mockReturnValue({ totalBytes: 1e6, usableBytes: 1000 });
      await world.stores.shared.maintain();
      expect([await filledIn(memory), world.failures]).toEqual([[name], ['journal']]);
      space.mockRestore();
      await world.stores.shared.maintain();
      expect(await filledIn(memory)).toEqual([]);
    });

    test('a value file that is removed while its extents are first read does not count as needing them', async () => {
      await writeTo('a');
      const world = await begin(withValueFiles(memory), '/d', limits);
      const { extentsOf } = SparseValueFiles.prototype as { extentsOf: SparseValueFiles['extentsOf'] };
      jest.spyOn(SparseValueFiles.prototype, 'extentsOf').mockImplementationOnce(async function (
        this: SparseValueFiles,
        name,
      ) {
        const extents = await extentsOf.call(this, name);
        await this.remove(name);
        return extents;
      });
      await sweep(world);
      expect(await filledIn(memory)).toEqual([]);
    });
  });

  test('a store that is renamed during a sweep keeps its values', async () => {
    for (let turns = 0; turns < 300; turns += 3) {
      const memory = new MemoryStoreFactory();
      let world = await begin(withValueFiles(memory), '/d', limits);
      const store = await world.stores.open('/d/a');
      await store.sync();
      await store.write([put(0, valueOf('a', 0))], SYNCED);
      await store.close();
      await world.stores.close();
      await world.lock.close();
      world = await begin(withValueFiles(memory), '/d', LIMITS);
      const sweeping = sweep(world);
      for (let turn = 0; turn < turns; turn++) await Promise.resolve();
      await Promise.all([world.stores.rename('/d/a', '/d/b'), sweeping]);
      await sweep(world);
      expect(await filledIn(memory)).toEqual([]);
      expect(await contentOf(await world.stores.open('/d/b'))).toEqual(expected('a', 1));
    }
  });

  test.each([true, false])('a power cut at any write or sync loses nothing (closed databases: %s)', async (evicts) => {
    const options = { ...LIMITS, maxBytes: 60_000, sharing: { ...SHARING, minFileBytes: Infinity } };
    for (let cutAt = 1, isCut = true; isCut; cutAt++) {
      const memory = new MemoryStoreFactory();
      let world = await begin(withValueFiles(memory), '/d', options);
      let [calls, acknowledged] = [0, 0];
      const spies = (['put', 'sync'] as const).map((method) => {
        const real = MemoryFile.prototype[method] as (...args: unknown[]) => void;
        return jest.spyOn(MemoryFile.prototype, method).mockImplementation(function (
          this: MemoryFile,
          ...args: unknown[]
        ) {
          if (++calls !== cutAt) return real.apply(this, args);
          memory.crash(new SeededRandom(cutAt), { holes: true });
          // The process is dead, so it must not open a database again.
          for (const name of ['open', 'reserve'] as const)
            spies.push(jest.spyOn(memory, name).mockRejectedValue(new Error('off')));
          throw new Error('off');
        }) as jest.SpyInstance;
      });
      const stores = await Promise.all(['a', 'b'].map((name) => world.stores.open(`/d/${name}`)));
      const work = async () => {
        for (const store of stores) await store.sync();
        for (; acknowledged < 8; acknowledged++) {
          const key = acknowledged;
          await Promise.all(
            stores.map((store, index) => store.write([put(key, valueOf('ab'[index] ?? '', key))], SYNCED)),
          );
          if (evicts && key % 4 === 0) await world.evict('/d/a');
          if (key % 2 === 1) await world.stores.maintain();
        }
        await sweep(world);
      };
      await work().catch((error: unknown) => expect([error, calls >= cutAt]).toEqual([error, true]));
      await new Promise(setImmediate);
      isCut = calls >= cutAt;
      for (const spy of spies) spy.mockRestore();
      if (!isCut) expect(cutAt).toBeGreaterThan(50);
      memory.crash();
      world = await begin(withValueFiles(memory), '/d', options);
      expect(world.report).toMatchObject(UNDAMAGED);
      for (const name of ['a', 'b']) {
        const store = await world.stores.open(`/d/${name}`);
        const found = await contentOf(store);
        expect(found).toEqual(expected(name, Math.max(acknowledged, found.length)));
        await store.close();
        await sweep(world);
        expect(await contentOf(await world.stores.open(`/d/${name}`))).toEqual(found);
      }
    }
  });
});

test('a direct append does not overtake one that waits for its database', async () => {
  const factory = withValueFiles(new MemoryStoreFactory());
  const { stores, evict } = await begin(factory, '/d', { ...LIMITS, maxPutBytes: 0, minAppends: 2 });
  const store = await stores.open('/d/s');
  await store.sync();
  await evict('/d/s');
  const order: string[] = [];
  const opened = deferred<void>();
  jest.spyOn(factory, 'appendToClosed').mockImplementationOnce(() => opened.promise);
  const writes = [store.write([put(1, 'a')], SYNCED), store.write([put(2, 'b')], SYNCED)].map((write, index) =>
    write.then(() => order.push(index === 0 ? 'first' : 'second')),
  );
  await new Promise(setImmediate);
  opened.resolve();
  await Promise.all(writes);
  expect(order).toEqual(['first', 'second']);
});
