/** Store behaviour when a system call fails, or when files are missing or truncated. */
import { mkdtemp, open, readdir, rm, stat, truncate } from 'node:fs/promises';
import type { FileHandle } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DISPOSABLE } from '@barnabas/common';
import { levelStoreFactory, MemoryStoreFactory, StoreError, ValueFileStores } from './index.js';
import type { KeyValueStore, Disk, ValueFile } from './index.js';
import { toStoreError } from './files/level-errors.js';
import * as files from './files/write-ahead-files.js';

jest.mock('./files/write-ahead-files.js', () => {
  const actual: typeof files = jest.requireActual('./files/write-ahead-files.js');
  return { ...actual, syncLogFiles: jest.fn(actual.syncLogFiles), syncFile: jest.fn(actual.syncFile) };
});

const keyOf = (key: number): Buffer => Buffer.of(key);
const put = (key: number, bytes = 300) => ({ type: 'put', key: keyOf(key), value: Buffer.alloc(bytes, key) }) as const;
const errno = (code: string): Error => Object.assign(new Error(code), { code });
const withValueFiles = (factory: Disk): ValueFileStores =>
  new ValueFileStores(factory, { isAllowed: () => true, minWriteBytes: 200 });

async function keysOf(store: KeyValueStore): Promise<number[]> {
  const keys: number[] = [];
  for await (const entries of store.read({ chunkBytes: 1000 })) {
    for (const { key, value } of entries) keys.push(value.every((byte) => byte === key[0]) ? key.readUInt8() : -1);
  }
  return keys;
}

/** Intercepts the value files of a memory factory, which also opens those that it creates. */
function intercepting(factory: Disk, wrap: (file: ValueFile, name: string) => ValueFile): Disk {
  const valueFiles = factory.valueFiles.bind(factory);
  factory.valueFiles = (location) => {
    const found = valueFiles(location);
    const openFile = found.open.bind(found);
    found.open = async (name) => wrap(await openFile(name), name);
    return found;
  };
  return factory;
}

describe('a store on disk', () => {
  let root: string;
  let location: string;
  let store: KeyValueStore | undefined;
  beforeEach(async () => {
    root = await mkdtemp(join(tmpdir(), 'barnabas-io-'));
    location = join(root, 's');
  });
  afterEach(async () => {
    await store?.close();
    await rm(root, { recursive: true, force: true });
  });
  const pathsOf = async (suffix: string): Promise<string[]> =>
    (await readdir(location))
      .filter((name) => name.endsWith(suffix))
      .sort()
      .map((name) => join(location, name));

  it('a store rejects all writes after a failed sync until the store is reopened', async () => {
    store = await levelStoreFactory.open(location);
    await store.write([put(1)], { sync: false });
    jest.mocked(files.syncLogFiles).mockRejectedValueOnce(errno('EIO'));
    const results = await Promise.allSettled([store.sync(), store.sync()]);
    expect(results).toMatchObject([{ reason: { kind: 'io' } }, { reason: { kind: 'io' } }]);
    await expect(store.write([put(2)], { sync: 'this' })).rejects.toMatchObject({ kind: 'io' });
    await store.close();
    store = await levelStoreFactory.open(location);
    await store.write([put(3)], { sync: true });
    expect(await keysOf(store)).toEqual([1, 3]);
  });

  it('a store syncs the directory entries of a new database and of a new write-ahead file', async () => {
    const synced = jest.mocked(files.syncFile).mockClear();
    store = await levelStoreFactory.open(location, { writeBufferBytes: 64 * 1024 });
    expect(synced.mock.calls.map(([path]) => path)).toEqual([root, location]);
    await store.write([put(1, 70_000)], { sync: 'this' });
    const before = (await pathsOf('.log')).at(-1);
    synced.mockClear();
    await store.write([put(2)], { sync: 'this' });
    expect((await pathsOf('.log')).at(-1)).not.toBe(before);
    expect(synced).toHaveBeenCalledWith(location, 'all');
  });

  /** Two tables, with keys 1 to 3 and 4 to 6, that LevelDB has not opened yet. */
  async function withTables(): Promise<string[]> {
    for (const keys of [[1, 2, 3], [4, 5, 6], []]) {
      const each = await levelStoreFactory.open(location);
      for (const key of keys) await each.write([put(key)], { sync: false });
      await each.close();
    }
    return pathsOf('.ldb');
  }

  it('a read fails instead of skipping a table that cannot be opened', async () => {
    const [first = ''] = await withTables();
    store = await levelStoreFactory.open(location);
    await rm(first);
    for (const limits of [{ chunkBytes: 1 }, { chunkBytes: 1e6, limit: 1 }, { chunkBytes: 1e6, chunkEntries: 2 }]) {
      await expect(store.readChunk(limits)).rejects.toThrow(StoreError);
      await expect(store.read(limits).next()).rejects.toThrow(StoreError);
    }
  });

  it('a store reports a truncated table or a missing manifest as corruption, and salvage keeps the rest', async () => {
    const [first = ''] = await withTables();
    await truncate(first, 100);
    await expect(levelStoreFactory.open(location)).rejects.toMatchObject({ kind: 'corrupt' });
    await levelStoreFactory.salvage(location, { permit: DISPOSABLE.unreadable });
    for (const name of await readdir(location)) if (name.startsWith('MANIFEST')) await rm(join(location, name));
    await expect(levelStoreFactory.open(location)).rejects.toMatchObject({ kind: 'corrupt' });
    await levelStoreFactory.salvage(location, { permit: DISPOSABLE.unreadable });
    store = await levelStoreFactory.open(location);
    expect(await keysOf(store)).toEqual([4, 5, 6]);
  });

  /** Value files with keys 0 and 1, 2 and 3, and so on. */
  async function withFiles(count: number, factory = levelStoreFactory): Promise<KeyValueStore> {
    const opened = await withValueFiles(factory).open(location);
    for (let key = 0; key < 2 * count; key += 2) {
      await opened.write([put(key), put(key + 1)], { sync: true, appends: true, beginsStretch: true });
    }
    return opened;
  }

  it.each([
    ['the first is missing', 0, undefined, { gte: keyOf(0), lt: keyOf(2) }],
    ['one in the middle is missing', 1, undefined, { gte: keyOf(2), lt: keyOf(4) }],
    ['the last is missing', 2, undefined, { gte: keyOf(4) }],
    ['one is truncated', 1, 100, { gte: keyOf(3), lt: keyOf(4) }],
  ])('a store fails to open and reports the lost keys if, among its value files, %s', async (_, at, cut, lostKeys) => {
    await (await withFiles(3)).close();
    const path = (await pathsOf('.values'))[at] ?? '';
    await (cut === undefined ? rm(path) : truncate(path, (await stat(path)).size - cut));
    const error: unknown = await withValueFiles(levelStoreFactory)
      .open(location)
      .catch((caught: unknown) => caught);
    expect(error).toBeInstanceOf(StoreError);
    expect(error).toHaveProperty('lostKeys', lostKeys);
  });

  it('a read reports the lost keys of a value file that disappears while the store is open', async () => {
    store = await withFiles(3);
    await rm((await pathsOf('.values'))[1] ?? '');
    await expect(store.get(keyOf(3))).rejects.toMatchObject({ lostKeys: { gte: keyOf(2), lt: keyOf(4) } });
  });

  it('a failed read of a value file is a StoreError', async () => {
    store = await withFiles(1);
    const handle = await open(root);
    await handle.close();
    const prototype = Object.getPrototypeOf(handle) as FileHandle;
    const spies = (['read', 'readv'] as const).map((call) =>
      jest.spyOn(prototype, call).mockRejectedValue(errno('EIO')),
    );
    try {
      await expect(keysOf(store)).rejects.toMatchObject({ name: 'StoreError', kind: 'io' });
    } finally {
      for (const spy of spies) spy.mockRestore();
    }
  });
});

it.each([
  errno('EMFILE'),
  errno('ENFILE'),
  Object.assign(new Error('IO error: /logs/a/LOCK: Too many open files'), { code: 'LEVEL_LOCKED' }),
])('a store classifies the error %s as a transient lack of resources', (error) => {
  expect(toStoreError(error, '/logs/a').kind).toBe('no-resources');
});

describe('value files in memory', () => {
  const APPEND = { sync: true, appends: true } as const;

  it('value files use a bounded number of file handles for both writes and reads', async () => {
    let openFiles = 0;
    const counted = (file: ValueFile): ValueFile => {
      openFiles++;
      return { ...file, close: async () => void openFiles-- };
    };
    const store = await withValueFiles(intercepting(new MemoryStoreFactory(), counted)).open('/s');
    for (let key = 0; key < 50; key++) await store.write([put(key)], { ...APPEND, beginsStretch: true });
    expect(openFiles).toBe(1);
    expect(await keysOf(store)).toHaveLength(50);
    expect(openFiles).toBeLessThanOrEqual(3);
  });

  it('recovery reads value files in small chunks', async () => {
    let largestRead = 0;
    const measured = (file: ValueFile): ValueFile => ({
      ...file,
      read: (position, length) => {
        largestRead = Math.max(largestRead, length);
        return file.read(position, length);
      },
    });
    const memory = new MemoryStoreFactory();
    const stores = withValueFiles(intercepting(memory, measured));
    const store = await stores.open('/s');
    for (let key = 0; key < 12; key++) await store.write([put(key, 400_000)], APPEND);
    memory.crash();
    const recovered = await stores.open('/s');
    expect(largestRead).toBeLessThan(1_500_000);
    expect((await recovered.get(keyOf(11)))?.length).toBe(400_000);
  });

  it('a store reports data loss if the last value file disappears after a crash', async () => {
    const memory = new MemoryStoreFactory();
    await (await withValueFiles(memory).open('/s')).write([put(1)], APPEND);
    memory.crash();
    memory.disk('/s')?.valueFiles.clear();
    await expect(withValueFiles(memory).open('/s')).rejects.toMatchObject({ lostKeys: { gte: keyOf(1) } });
  });

  it('reopening a store after a failed sync makes every visible entry durable', async () => {
    const memory = new MemoryStoreFactory();
    let failures = 1;
    const failingOnce = (file: ValueFile, name: string): ValueFile => ({
      ...file,
      sync: async () => {
        if (failures-- <= 0) return file.sync();
        memory.disk('/s')?.valueFiles.get(name)?.failSync();
        throw new StoreError('io', 'EIO', name);
      },
    });
    const stores = withValueFiles(intercepting(memory, failingOnce));
    const store = await stores.open('/s');
    await store.write([put(1)], APPEND);
    await store.write([put(2)], { ...APPEND, sync: false });
    await expect(store.sync()).rejects.toThrow('EIO');
    await expect(store.sync()).rejects.toThrow('EIO');
    await store.close();
    expect(await keysOf(await stores.open('/s'))).toEqual([1, 2]);
    memory.crash();
    expect(await keysOf(await stores.open('/s'))).toEqual([1, 2]);
  });
});
