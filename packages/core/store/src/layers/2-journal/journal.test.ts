/** The journal that stores share: what a replay restores after a crash, and what it must not restore. */
import { appendFile, mkdtemp, open, readdir, rename, rm, symlink, truncate } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { deferred, DISPOSABLE, MemoryBudget, SeededRandom, VirtualTime } from '@barnabas/common';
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
import { MemoryFile } from '../../memory/memory-value-files.js';
import { writeLog } from '../../files/write-ahead-log.js';
import {
  readFileOf,
  sharedName,
  sharedRecord,
  shareValues,
  writeFileOf,
} from '../../../../../../test/support/shared-files.js';

const LIMITS: JournalOptions = { maxBytes: 1_000_000, maxPutBytes: 100_000, minAppends: 1 };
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
  { hasLedger = true, hasPermit = true } = {},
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
      sharedFiles: {
        mayKeepUnclaimed: () => true,
        permitUnclaimed: async () => (hasPermit ? DISPOSABLE.temporary : undefined),
        onLost: (location) => failures.push(`lost ${location}`),
        onFailed: () => failures.push('shared'),
      },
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

  test('stores keep every synced write across crashes, and a replay never undoes a later change', async () => {
    await fc.assert(
      fc.asyncProperty(
        fc.array(step, { maxLength: 60, size: 'max' }),
        fc.constantFrom(600, 5000, 1e6),
        fc.boolean(),
        async (steps, maxBytes, hasValueFiles) => {
          const memory = new MemoryStoreFactory();
          const factory = () => (hasValueFiles ? withValueFiles(memory) : memory);
          const limits = { maxBytes, maxPutBytes: 50, minAppends: 2 };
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
  });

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

describe('the shared files of release 0.4', () => {
  const COUNT = 20;
  const valueOf = (name: string, key: number) => `${name}${key}`.padEnd(key % 5 === 4 ? 70 : 9000, `<${name}>`);
  const expected = (name: string) => Array.from({ length: COUNT }, (_, key) => `${key}=${valueOf(name, key)}`);
  let [disk, directory]: [Disk, string] = [levelStoreFactory, ''];
  let memory: MemoryStoreFactory;
  let world: Awaited<ReturnType<typeof begin>>;
  const at = (name: string) => `${directory}/${name}`;
  const shared = () => disk.valueFiles(at('shared'));
  const start = async (hasPermit = true) =>
    (world = await begin(withValueFiles(disk), directory, LIMITS, { hasPermit }));
  const stop = () => world.stores.close().then(() => world.lock.close());
  const restart = (hasPermit = true) => stop().then(() => start(hasPermit));
  const limitSpace = (usableBytes: number) =>
    jest.spyOn(disk, 'diskNow').mockReturnValue({ totalBytes: 1e9, usableBytes });

  async function sweep(): Promise<void> {
    for (let run = 0; run < 7; run++) await world.stores.shared.maintain();
  }

  async function read(name: string): Promise<string[]> {
    const store = await world.stores.open(at(name));
    return contentOf(store).finally(() => store.close());
  }

  /** The shared files and extents files. */
  async function leftovers(): Promise<string[]> {
    const lists = (await disk.list(directory, { includesLinks: true })).map((name) => disk.valueFiles(at(name)).list());
    return (await Promise.all(lists)).flat().filter((name) => !name.endsWith('.values'));
  }

  async function sharedText(): Promise<string> {
    return (await Promise.all((await shared().list()).map((name) => readFileOf(shared(), name)))).join();
  }

  /** The stores a, b and c take turns in two shared files. */
  async function build(): Promise<void> {
    for (const name of 'abc') {
      const store = await withValueFiles(disk).open(at(name));
      for (let key = 0; key < COUNT; key++) await store.write([put(key, valueOf(name, key))], SYNCED);
      await store.close();
    }
    await shareValues(disk, directory);
  }

  async function buildInMemory(): Promise<void> {
    memory = new MemoryStoreFactory();
    [disk, directory] = [memory, '/d'];
    await build();
  }

  afterEach(() => void jest.restoreAllMocks());

  describe('on disk', () => {
    let root: string;
    beforeEach(async () => {
      root = await mkdtemp(join(tmpdir(), 'barnabas-shared-'));
      [disk, directory] = [levelStoreFactory, join(root, 'd')];
      await build();
      await start();
    });
    afterEach(async () => {
      await stop();
      await rm(root, { recursive: true, force: true });
    });

    test('they are dissolved into open, set-aside and linked stores, while a tool reads a copy', async () => {
      await world.stores.rename(at('b'), at('b.aside'));
      await rename(at('c'), join(root, 'elsewhere'));
      await symlink(join(root, 'elsewhere'), at('c'));
      const store = await world.stores.open(at('a'));
      const copy = await withJournal(withValueFiles(disk), 'lock').openReadOnly(`${at('b.aside')}/`);
      expect([await contentOf(store), await contentOf(copy)]).toEqual([expected('a'), expected('b')]);
      await sweep();
      expect([await leftovers(), world.failures]).toEqual([[], []]);
      expect([await contentOf(store), await contentOf(copy)]).toEqual([expected('a'), expected('b')]);
      expect([await read('b.aside'), await read('c')]).toEqual([expected('b'), expected('c')]);
      await Promise.all([store.close(), copy.close()]);
    });

    test('an absent store keeps its values, and only those stay (SF2)', async () => {
      await rename(at('b'), join(root, 'away'));
      await restart(false);
      limitSpace(0);
      await world.stores.destroy(at('c'), DISPOSABLE.temporary);
      await sweep();
      expect([...new Set((await sharedText()).match(/<.>/g))]).toEqual(['<b>']);
      await restart(false);
      await sweep();
      await rename(join(root, 'away'), at('b'));
      await restart();
      expect(await read('b')).toEqual(expected('b'));
      await sweep();
      expect([await leftovers(), world.failures]).toEqual([[], []]);
      expect([await read('a'), await read('b')]).toEqual([expected('a'), expected('b')]);
    });

    test('a copy in another directory is complete, even if they are dissolved meanwhile', async () => {
      const to = join(root, 'other', 'a');
      const copy = disk.copy.bind(disk);
      jest
        .spyOn(disk, 'copy')
        .mockImplementationOnce((from, _to, signal, complete) =>
          copy(from, to, signal, (name) => sweep().then(() => complete?.(name))),
        );
      await world.stores.copy(at('a'), to);
      expect((await readdir(to)).filter((name) => name.endsWith('.extents'))).toEqual([]);
      const store = await withValueFiles(disk).open(to);
      expect(await contentOf(store).finally(() => store.close())).toEqual(expected('a'));
      await sweep();
      expect(await leftovers()).toEqual([]);
    });
  });

  describe('in memory', () => {
    beforeEach(buildInMemory);

    test.each<[string, () => Promise<unknown>]>([
      ['destroyed', () => world.stores.destroy(at('a'), DISPOSABLE.temporary)],
      [
        'cleared',
        async () => {
          const store = await world.stores.open(at('a'));
          await store.clear({}, DISPOSABLE.temporary);
          await store.compactRange({});
          await store.close();
        },
      ],
    ])('the values of a store that is %s need no further permit', async (_how, remove) => {
      await start(false);
      await remove();
      await sweep();
      expect([await leftovers(), world.failures, await read('b')]).toEqual([[], [], expected('b')]);
    });

    test('on a full disk, each step frees as much as it has written', async () => {
      await start();
      limitSpace(0);
      let [usedBytes, maxUsedBytes] = [0, 0];
      const { put: write, truncate: cut } = MemoryFile.prototype as Pick<MemoryFile, 'put' | 'truncate'>;
      jest.spyOn(MemoryFile.prototype, 'put').mockImplementation(function (this: MemoryFile, bytes, position) {
        maxUsedBytes = Math.max(maxUsedBytes, (usedBytes += bytes.length));
        write.call(this, bytes, position);
      });
      jest.spyOn(MemoryFile.prototype, 'truncate').mockImplementation(function (this: MemoryFile, size) {
        usedBytes -= this.content.length - size;
        cut.call(this, size);
      });
      await sweep();
      expect(await leftovers()).toEqual([]);
      expect(maxUsedBytes).toBe(64 * 1024);
    });

    test.each(['no-space', 'io'] as const)('a write that fails (%s) loses nothing, and is retried', async (kind) => {
      await start();
      const failing = jest.spyOn(MemoryFile.prototype, 'put').mockImplementation(() => {
        throw new StoreError(kind, 'failed', '/d');
      });
      await sweep();
      expect(world.failures).toContain('shared');
      failing.mockRestore();
      expect(await read('a')).toEqual(expected('a'));
      await sweep();
      expect([await leftovers(), await read('b')]).toEqual([[], expected('b')]);
    });

    test('a store that cannot be listed keeps its values, and does not retain the others', async () => {
      await start();
      const valueFiles = disk.valueFiles.bind(disk);
      const failing = jest.spyOn(disk, 'valueFiles').mockImplementation((location) => {
        const list = () => Promise.reject(new StoreError('io', 'EACCES', location));
        return location === at('b') ? Object.assign(valueFiles(location), { list }) : valueFiles(location);
      });
      await sweep();
      expect([...new Set((await sharedText()).match(/<.>/g))]).toEqual(['<b>']);
      failing.mockRestore();
      await sweep();
      expect([await leftovers(), await read('b')]).toEqual([[], expected('b')]);
    });

    test.each<[string, (content: Buffer) => Buffer | undefined, string]>([
      ['missing', () => undefined, 'abc'],
      ['truncated', (content) => content.subarray(0, -100), 'c'],
    ])('a file that is %s is reported for its stores, and can be restored (SF3)', async (_how, damage, stores) => {
      const content = await readFileOf(shared(), sharedName(0));
      const damaged = damage(content);
      await (damaged === undefined ? shared().remove(sharedName(0)) : writeFileOf(shared(), sharedName(0), damaged));
      await start();
      await sweep();
      expect(world.failures).toEqual([...stores].map((name) => `lost ${at(name)}`));
      await writeFileOf(shared(), sharedName(0), content);
      await restart();
      await sweep();
      expect([await leftovers(), world.failures, await read('c')]).toEqual([[], [], expected('c')]);
    });

    test('a flipped bit in an extent is corrected, and other damage costs one value and is reported', async () => {
      const files = disk.valueFiles(at('a'));
      const name = (await files.list()).find((each) => each.endsWith('.extents')) ?? '';
      const bytes = await readFileOf(files, name);
      bytes.fill(7, 24, 34).writeUInt8(bytes.readUInt8(15) ^ 4, 15);
      await writeFileOf(files, name, bytes);
      await start();
      await sweep();
      expect(world.failures).toEqual([`lost ${at('a')}`]);
      expect(await read('a')).toEqual(expected('a').with(1, `1=${'\0'.repeat(8999)}${valueOf('a', 1).at(-1)}`));
    });

    test('a store that is renamed during a sweep keeps its values', async () => {
      for (let turns = 0; turns < 900; turns += 9) {
        await buildInMemory();
        await start();
        const sweeping = sweep();
        for (let turn = 0; turn < turns; turn++) await Promise.resolve();
        await Promise.all([world.stores.rename(at('c'), at('0')), sweeping]);
        await sweep();
        expect([await leftovers(), world.failures, await read('0')]).toEqual([[], [], expected('c')]);
      }
    });

    test.each([true, false])('a power cut at any step loses nothing (a store is absent: %s)', async (isAbsent) => {
      for (let cutAt = 1, isCut = true; isCut; cutAt++) {
        await buildInMemory();
        if (isAbsent) await disk.rename(at('b'), '/away');
        await start(!isAbsent);
        limitSpace(0);
        let calls = 0;
        for (const method of ['put', 'sync', 'truncate'] as const) {
          const real = MemoryFile.prototype[method] as (...args: unknown[]) => void;
          jest.spyOn(MemoryFile.prototype, method).mockImplementation(function (this: MemoryFile, ...args: unknown[]) {
            if (++calls !== cutAt) return real.apply(this, args);
            memory.crash(new SeededRandom(cutAt), { holes: true });
            throw new Error('off');
          });
        }
        await world.stores.shared.maintain();
        jest.restoreAllMocks();
        isCut = calls >= cutAt;
        if (!isCut) expect(cutAt).toBeGreaterThan(50);
        memory.crash();
        if (isAbsent) await disk.rename('/away', at('b'));
        await start();
        for (const name of 'abc') expect(await read(name)).toEqual(expected(name));
        await sweep();
        expect([await leftovers(), world.failures]).toEqual([[], []]);
        for (const name of 'abc') expect(await read(name)).toEqual(expected(name));
      }
    });

    describe('with a journal that refers to them', () => {
      const late = (name: string) => Buffer.from(valueOf(name, COUNT));
      const withLate = (name: string) => [...expected(name), `${COUNT}=${late(name).toString()}`];

      async function crashWith(edit: (values: Buffer) => Buffer | undefined): Promise<void> {
        const records = ['a', 'b'].map((store, sequence) =>
          sharedRecord({ sequence, store, key: keyOf(COUNT), value: late(store) }, { index: 2, at: sequence * 9000 }),
        );
        await (await disk.journalFiles(directory).create('0000000001')).append(writeLog(records));
        const values = edit(Buffer.concat([late('a'), late('b')]));
        if (values !== undefined) await writeFileOf(shared(), sharedName(2), values);
        await start();
      }

      test('its file stays until the replay has finished (SF1), which corrects a flipped bit', async () => {
        await crashWith((values) => values.fill(values.readUInt8(7000) ^ 1, 7000, 7001));
        expect(world.report).toMatchObject({ ...UNDAMAGED, correctedBits: 1 });
        await sweep();
        expect(await leftovers()).toEqual([sharedName(2)]);
        memory.crash();
        await start();
        await world.stores.maintain();
        await sweep();
        expect([await leftovers(), await read('a'), await read('b')]).toEqual([[], withLate('a'), withLate('b')]);
      });

      test('a replay reports only the store whose value is damaged', async () => {
        await crashWith((values) => values.fill(0, 10, 100));
        expect(world.report).toMatchObject({ suspects: ['a'], interrupted: [] });
        expect([await read('a'), await read('b')]).toEqual([expected('a'), withLate('b')]);
      });

      test('a replay reports the stores of a missing file', async () => {
        await crashWith(() => undefined);
        expect(world.report).toMatchObject({ suspects: ['a', 'b'] });
      });
    });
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
