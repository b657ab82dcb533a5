/** A database with corrupt files fails to open instead of silently losing data. Salvage recovers the rest. */
import { appendFile, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DISPOSABLE } from '@barnabas/common';
import { levelStoreFactory } from '../../index.js';
import { writeLog } from '../../files/write-ahead-log.js';

const COUNT = 40;
const keyOf = (index: number) => `key-${String(index).padStart(2, '0')}`;

describe('a damaged database', () => {
  let location: string;
  beforeEach(async () => {
    location = join(await mkdtemp(join(tmpdir(), 'barnabas-damage-')), 'a');
    const store = await levelStoreFactory.open(location);
    for (let index = 0; index < COUNT; index++) {
      const put = { type: 'put', key: Buffer.from(keyOf(index)), value: Buffer.from(`value-${index}-end`) } as const;
      await store.write([put], { sync: true });
    }
    await store.close();
  });
  afterEach(() => rm(join(location, '..'), { recursive: true, force: true }));

  const nameOf = async (pattern: RegExp) =>
    join(location, (await readdir(location)).find((n) => pattern.test(n)) ?? '');

  async function flip(pattern: RegExp, text: string): Promise<void> {
    const path = await nameOf(pattern);
    const bytes = await readFile(path);
    const at = bytes.indexOf(text);
    bytes.writeUInt8(bytes.readUInt8(at) ^ 1, at);
    await writeFile(path, bytes);
  }

  async function keys(): Promise<string[]> {
    const store = await levelStoreFactory.open(location);
    const { entries } = await store.readChunk({ keysOnly: true, chunkBytes: 1_000_000 });
    await store.close();
    return entries.map(({ key }) => key.toString());
  }

  const all = (...but: number[]) =>
    Array.from({ length: COUNT }, (_, i) => i).flatMap((i) => (but.includes(i) ? [] : [keyOf(i)]));

  it('a database with a corrupt write fails to open, names the adjacent keys, and salvage keeps the rest', async () => {
    await flip(/\.log$/, 'value-20-end');
    const error = await levelStoreFactory.open(location).catch((caught: unknown) => caught);
    expect(error).toMatchObject({ kind: 'corrupt', message: expect.stringMatching(/bytes \d+ to \d+ of \d+\.log/) });
    expect(error).toMatchObject({
      neighbours: { before: { key: Buffer.from(keyOf(19)) }, after: { key: Buffer.from(keyOf(21)) } },
    });
    await expect(levelStoreFactory.open(location)).rejects.toMatchObject({ kind: 'corrupt' });
    await levelStoreFactory.salvage(location, { permit: DISPOSABLE.unreadable });
    expect(await keys()).toEqual(all(20));
    expect((await readdir(location)).filter((name) => name.endsWith('.damaged'))).toHaveLength(1);
  });

  it.each([0, 13, 39])(
    'a flipped bit in operation %d of a write that spans several blocks loses only that operation',
    async (lost) => {
      const store = await levelStoreFactory.open(location);
      await store.clear({}, DISPOSABLE.temporary);
      const puts = all().map(
        (key) => ({ type: 'put', key: Buffer.from(key), value: Buffer.from(`new-${key}`.padStart(3000)) }) as const,
      );
      await store.write(puts, { sync: true });
      await store.close();
      await flip(/\.log$/, `new-${keyOf(lost)}`);
      const neighbours = {
        ...(lost > 0 && { before: { key: Buffer.from(keyOf(lost - 1)) } }),
        ...(lost < COUNT - 1 && { after: { key: Buffer.from(keyOf(lost + 1)) } }),
      };
      await expect(levelStoreFactory.open(location)).rejects.toMatchObject({ kind: 'corrupt', neighbours });
      await levelStoreFactory.salvage(location, { permit: DISPOSABLE.unreadable });
      expect(await keys()).toEqual(all(lost));
    },
  );

  it.each([
    ['the MANIFEST is corrupt', () => flip(/^MANIFEST/, 'leveldb.')],
    ['CURRENT is missing', async () => rm(await nameOf(/^CURRENT$/))],
    ['CURRENT is invalid', async () => writeFile(await nameOf(/^CURRENT$/), 'nonsense')],
  ])('a database fails to open when %s, and salvage recovers everything', async (_, damage) => {
    // Opening once creates a table. Without a table, the directory would look like a new database.
    expect(await keys()).toEqual(all());
    await damage();
    await expect(levelStoreFactory.open(location)).rejects.toMatchObject({ kind: 'corrupt' });
    await levelStoreFactory.salvage(location, { permit: DISPOSABLE.unreadable });
    expect(await keys()).toEqual(all());
  });

  it.each([0, 4, 6, 9, 15])(
    'salvage recovers all keys after a flipped bit in header byte %d of the write-ahead file',
    async (at) => {
      const path = await nameOf(/\.log$/);
      const bytes = await readFile(path);
      bytes.writeUInt8(bytes.readUInt8(at) ^ 2, at);
      await writeFile(path, bytes);
      await expect(levelStoreFactory.open(location)).rejects.toMatchObject({ kind: 'corrupt' });
      await levelStoreFactory.salvage(location, { permit: DISPOSABLE.unreadable });
      expect(await keys()).toEqual(all());
    },
  );

  it.each([
    ['a write', /\.log$/],
    ['a table', /\.ldb$/],
  ])('salvage with correctsWrites repairs a flipped bit in a key in %s', async (_, file) => {
    if (file.test('.ldb')) await keys();
    await flip(file, keyOf(0));
    await expect(levelStoreFactory.open(location, { verifiesTables: true })).rejects.toMatchObject({ kind: 'corrupt' });
    await levelStoreFactory.salvage(location, { permit: DISPOSABLE.unreadable, correctsWrites: true });
    expect(await keys()).toEqual(all());
  });

  it.each([
    ['write-ahead file', /\.log$/],
    ['MANIFEST', /^MANIFEST/],
  ])('a database opens after a power cut has left zeros in an unfinished write to its %s', async (_, file) => {
    const record = writeLog([Buffer.alloc(40, 9)]);
    for (const written of [0, 3, 7, 20, record.length - 1]) {
      await appendFile(await nameOf(file), Buffer.from(record).fill(0, written));
      expect(await keys()).toEqual(all());
    }
    expect((await readdir(location)).filter((name) => name.endsWith('.damaged'))).not.toEqual([]);
  });

  it.each([0, 41])(
    'a database is recreated if a power cut left its first MANIFEST as %d zero bytes',
    async (length) => {
      for (const name of await readdir(location)) await rm(join(location, name));
      await writeFile(join(location, 'CURRENT'), 'MANIFEST-000001\n');
      await writeFile(join(location, 'MANIFEST-000001'), Buffer.alloc(length));
      expect(await keys()).toEqual([]);
    },
  );

  it('opening a missing database creates no directory if createIfMissing is false', async () => {
    await rm(location, { recursive: true });
    await expect(levelStoreFactory.open(location, { createIfMissing: false })).rejects.toMatchObject({
      kind: 'not-found',
    });
    expect(await readdir(join(location, '..'))).toEqual([]);
  });

  it('a database fails to open when its write-ahead file is missing', async () => {
    await rm(await nameOf(/\.log$/));
    await expect(levelStoreFactory.open(location)).rejects.toMatchObject({ kind: 'corrupt' });
    await levelStoreFactory.salvage(location, { permit: DISPOSABLE.unreadable });
    expect(await keys()).toEqual([]);
  });
});
