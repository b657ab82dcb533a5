/** No value is on disk in clear text, tampering is detected, and master keys can be rotated. */
import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DISPOSABLE, SeededRandom } from '@barnabas/common';
import { EncryptedStores, levelStoreFactory, MasterKeys, MemoryStoreFactory } from '../../index.js';
import type { KeyValueStore, StoreFactory } from '../../index.js';

const FIRST = { name: 'first', bytes: Buffer.alloc(32, 1) };
const SECOND = { name: 'second', bytes: Buffer.alloc(32, 2) };
const SECRET = 'the diagnosis of patient 4711';
const turn = async () => undefined;

const stores = (...keys: readonly { name: string; bytes: Buffer }[]) =>
  new EncryptedStores(levelStoreFactory, new MasterKeys(keys));
const put = (key: string, value: string) =>
  ({ type: 'put', key: Buffer.from(key), value: Buffer.from(value) }) as const;

let root: string;
let location: string;
beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'barnabas-encrypted-'));
  location = join(root, 'a');
});
afterEach(() => rm(root, { recursive: true, force: true }));

async function isOnDisk(text: string): Promise<boolean> {
  const files = await readdir(root, { recursive: true, withFileTypes: true });
  const contents = files.filter((file) => file.isFile()).map((file) => readFile(join(file.parentPath, file.name)));
  return (await Promise.all(contents)).some((content) => content.includes(text));
}

async function using<T>(factory: StoreFactory, work: (store: KeyValueStore) => Promise<T>): Promise<T> {
  const store = await factory.open(location);
  try {
    return await work(store);
  } finally {
    await store.close();
  }
}

async function all(factory: StoreFactory): Promise<string[]> {
  return using(factory, async (store) => {
    const { entries } = await store.readChunk({ chunkBytes: 1e6 });
    return entries.map(({ key, value }) => `${String(key)}=${String(value)}`);
  });
}

it('an encrypted store leaves no value on disk in clear text after writes, compaction, copying or salvage', async () => {
  const factory = stores(FIRST);
  await using(factory, async (store) => {
    await store.write([put('a', SECRET)], { sync: true });
    await store.write(
      Array.from({ length: 50 }, (_, at) => put(`b${at}`, SECRET)),
      { sync: false },
    );
    expect(String(await store.get(Buffer.from('b49')))).toBe(SECRET);
    expect(await isOnDisk(SECRET)).toBe(false);
    await store.compactRange({});
    await store.write([put('a', `${SECRET}, again`)], { sync: true });
    await factory.copy(location, join(root, 'copy'));
  });
  await factory.salvage(location, { permit: DISPOSABLE.unreadable });
  expect(await isOnDisk(SECRET)).toBe(false);
  // Control: the search does find clear text.
  await using(levelStoreFactory, (store) => store.write([put('z', SECRET)], { sync: true }));
  expect(await isOnDisk(SECRET)).toBe(true);
});

it('an encrypted store never returns a value that was modified or moved to another key as valid', async () => {
  const random = new SeededRandom(4711);
  const memory = new MemoryStoreFactory();
  const store = await new EncryptedStores(memory, new MasterKeys([FIRST])).open('a');
  const keys = Array.from({ length: 20 }, (_, at) => `k${at}`);
  await store.write(
    keys.map((key) => put(key, `${SECRET} at ${key}`)),
    { sync: true },
  );
  const raw = (key: string) => memory.disk('a')?.written.get(Buffer.from(key)) ?? Buffer.alloc(0);
  for (let time = 0; time < 200; time++) {
    const [key = '', other = ''] = [random.below(20), random.below(20)].map((at) => keys[at]);
    const before = raw(key);
    const bit = random.below(before.length * 8);
    const flip = (value: Buffer) => {
      value.writeUInt8(value.readUInt8(bit >> 3) ^ (1 << (bit & 7)), bit >> 3);
      return value;
    };
    const change = random.below(2) === 0 || key === other ? flip : () => raw(other);
    memory.disk('a')?.corrupt(Buffer.from(key), change);
    expect(await store.get(Buffer.from(key))).toEqual(Buffer.alloc(raw(key).length, 0xff));
    const { entries } = await store.readChunk({ chunkBytes: 1e6 });
    expect(entries.filter(({ value }) => String(value).startsWith(SECRET))).toHaveLength(19);
    memory.disk('a')?.corrupt(Buffer.from(key), () => before);
  }
  await store.close();
});

describe('a database created before encryption was enabled', () => {
  beforeEach(() =>
    using(levelStoreFactory, async (store) => {
      for (let at = 10; at < 99; at++) await store.write([put(`k${at}`, `${SECRET} ${at}`)], { sync: false });
      await store.compactRange({});
      await store.write([put('k99', `${SECRET} 99`), put('empty', '')], { sync: false });
    }),
  );

  it('an unencrypted database stays readable, encrypts new writes, and has no clear text once re-encrypted', async () => {
    const factory = stores(FIRST);
    await using(factory, async (store) => {
      await store.write([put('new', 'a new secret'), { type: 'del', key: Buffer.from('k10') }], { sync: true });
    });
    const expected = await all(factory);
    expect(expected).toHaveLength(91);
    expect(expected).toEqual(expect.arrayContaining([`k11=${SECRET} 11`, 'new=a new secret', 'empty=']));
    expect([await isOnDisk('a new secret'), await isOnDisk(SECRET)]).toEqual([false, true]);
    expect(await factory.renew(location, turn)).toBe(true);
    expect(await isOnDisk(SECRET)).toBe(false);
    expect(await all(factory)).toEqual(expected);
    await expect(all(levelStoreFactory)).resolves.not.toEqual(expected);
  });

  it('a database can be written, closed and reopened during re-encryption', async () => {
    const factory = stores(FIRST);
    const random = new SeededRandom(7);
    const model = new Map((await all(factory)).map((entry) => entry.split('=') as [string, string]));
    let store = await factory.open(location);
    const change = async () => {
      const key = `k${10 + random.below(99)}`;
      if (random.below(4) === 0) {
        await store.close();
        if (random.below(2) === 0) await new Promise((resolve) => setImmediate(resolve));
        store = await factory.open(location);
      } else if (random.below(3) === 0) {
        model.delete(key);
        await store.write([{ type: 'del', key: Buffer.from(key) }], { sync: false });
      } else {
        model.set(key, `changed ${random.below(1000)}`);
        await store.write([put(key, model.get(key) ?? '')], { sync: false });
      }
    };
    const renewal = factory.renew(location, () => new Promise((resolve) => setImmediate(resolve)));
    for (let time = 0; time < 100; time++) await change();
    expect(await renewal).toBe(true);
    await store.close();
    expect(await isOnDisk(SECRET)).toBe(false);
    expect(await all(factory)).toEqual([...model].map(([key, value]) => `${key}=${value}`).sort());
  });
});

it('an encrypted store loses no write that races with the encryption of an existing value', async () => {
  const memory = new MemoryStoreFactory();
  const plain = await memory.open('a');
  await plain.write([put('changed', 'old'), put('deleted', 'old'), put('left', 'old')], { sync: true });
  await plain.close();
  const factory = new EncryptedStores(memory, new MasterKeys([FIRST]));
  const store = await factory.open('a');
  const renewal = factory.renew('a', turn);
  await store.write([put('changed', 'new'), { type: 'del', key: Buffer.from('deleted') }], { sync: true });
  await renewal;
  const { entries } = await store.readChunk({ chunkBytes: 1e6 });
  expect(entries.map(({ key, value }) => `${String(key)}=${String(value)}`)).toEqual(['changed=new', 'left=old']);
});

describe('master keys', () => {
  beforeEach(() => using(stores(FIRST), (store) => store.write([put('a', SECRET)], { sync: true })));

  it('a master key can be rotated, and the old key discarded after re-encryption', async () => {
    await expect(all(stores(SECOND))).rejects.toMatchObject({
      kind: 'wrong-key',
      message: expect.stringContaining('encrypted with the key first, which was not provided'),
    });
    const both = stores(SECOND, FIRST);
    expect(await all(both)).toEqual([`a=${SECRET}`]);
    await both.renew(location, turn);
    expect(await all(stores(SECOND))).toEqual([`a=${SECRET}`]);
    await expect(all(stores(FIRST))).rejects.toMatchObject({ kind: 'wrong-key' });
  });

  it.each([
    ['missing', stores(), 'no keys were provided: specify a key file that contains it (encryption.keys.location'],
    ['replaced by another of the same name', stores({ ...SECOND, name: 'first' }), 'different value of the key first'],
  ])('a database fails to open and stays intact if the required master key is %s', async (_, factory, text) => {
    await expect(factory.open(location)).rejects.toMatchObject({
      kind: 'wrong-key',
      message: expect.stringContaining(text),
    });
    await expect(factory.openReadOnly(location)).rejects.toMatchObject({ kind: 'wrong-key' });
    expect(await all(stores(FIRST))).toEqual([`a=${SECRET}`]);
  });

  it('parses master keys from a file, with errors that do not reveal a key', () => {
    const key = FIRST.bytes.toString('base64');
    expect(MasterKeys.parse(`# newest first\n2027=${key}\n2026=${SECOND.bytes.toString('base64')}\n`).current).toBe(
      '2027',
    );
    expect(() => MasterKeys.parse('')).toThrow('contains no key');
    expect(() => MasterKeys.parse(`a b=${key}`)).toThrow('line 1');
    expect(() => MasterKeys.parse(`a=${key}\na=${key}`)).toThrow('a is defined twice');
    expect(() => MasterKeys.parse('\na=aGVsbG8=')).toThrow(
      /^line 2: a must be 32 bytes in base64; generate a key with "openssl/,
    );
  });
});

it('an encrypted store loses no more data to corruption than an unencrypted one', async () => {
  await using(stores(FIRST), async (store) => {
    for (let at = 0; at < 8; at++) await store.write([put(`k${at}`, `value ${at}`)], { sync: true });
  });
  const name = (await readdir(location)).find((each) => each.endsWith('.log')) ?? '';
  const bytes = await readFile(join(location, name));
  // Corrupt the first write, which holds the data key.
  bytes.writeUInt8(bytes.readUInt8(60) ^ 1, 60);
  await writeFile(join(location, name), bytes);
  await expect(stores(FIRST).open(location)).rejects.toMatchObject({
    kind: 'corrupt',
    neighbours: { after: { key: Buffer.from('k0'), value: Buffer.from('value 0') } },
  });
  await stores(FIRST).salvage(location, { permit: DISPOSABLE.unreadable });
  expect(await all(stores(FIRST))).toEqual([0, 1, 2, 3, 4, 5, 6, 7].map((at) => `k${at}=value ${at}`));
});
