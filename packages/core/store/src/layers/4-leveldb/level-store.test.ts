/** Behaviour specific to a store on disk: its errors, and locking against other processes. */
import { execFile } from 'node:child_process';
import { mkdir, mkdtemp, readdir, readFile, rm, truncate, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { levelStoreFactory } from '../../index.js';

const put = (key: string, value: string) =>
  ({ type: 'put', key: Buffer.from(key), value: Buffer.from(value) }) as const;

describe('LevelStore', () => {
  let root: string;
  beforeEach(async () => {
    root = await mkdtemp(join(tmpdir(), 'barnabas-level-'));
  });
  afterEach(() => rm(root, { recursive: true, force: true }));

  it('LevelStore locks the database against other processes', async () => {
    const store = await levelStoreFactory.open(join(root, 'a'));
    const script = `
      const { ClassicLevel } = require(process.argv[1]);
      const db = new ClassicLevel(process.argv[2]);
      db.open().then(() => console.log('opened'), (error) => console.log(error.cause.code));
    `;
    const { stdout } = await promisify(execFile)(process.execPath, [
      '-e',
      script,
      require.resolve('classic-level'),
      join(root, 'a'),
    ]);
    expect(stdout.trim()).toBe('LEVEL_LOCKED');
    await expect(levelStoreFactory.open(join(root, 'a'))).rejects.toMatchObject({
      kind: 'locked',
      message: expect.stringContaining('in use by another process'),
    });
    await store.close();
  });

  it('reports "not a directory" if the store’s path or one of its parents is a file', async () => {
    await writeFile(join(root, 'file'), 'x');
    for (const location of [join(root, 'file'), join(root, 'file', 'below')]) {
      await expect(levelStoreFactory.open(location)).rejects.toMatchObject({ kind: 'not-a-directory' });
      await expect(levelStoreFactory.openReadOnly(location)).rejects.toMatchObject({ kind: 'not-a-directory' });
    }
  });

  it('LevelStore reports a corrupt MANIFEST or CURRENT file', async () => {
    const location = join(root, 'a');
    const store = await levelStoreFactory.open(location);
    await store.write([put('a', '1')], { sync: true });
    await store.close();
    const manifest = (await readdir(location)).find((name) => name.startsWith('MANIFEST')) ?? '';
    await truncate(join(location, manifest), 3);
    await expect(levelStoreFactory.open(location)).rejects.toMatchObject({ kind: 'corrupt' });
    await writeFile(join(location, 'CURRENT'), 'nonsense');
    await expect(levelStoreFactory.open(location)).rejects.toMatchObject({ kind: 'corrupt' });
  });

  it('compaction removes overwritten values from disk despite concurrent writes and close()', async () => {
    const location = join(root, 'a');
    for (let round = 0; round < 10; round++) {
      let store = await levelStoreFactory.open(location);
      await store.write([put('a', `secret ${round}`)], { sync: false });
      await store.compactRange({});
      await store.write([put('a', 'new')], { sync: false });
      // The second write waits for the first, and is batched with the start of the compaction.
      const writes = [store.write([put('b', '1')], { sync: 'this' }), store.write([put('b', '2')], { sync: false })];
      const compaction = store.compactRange({});
      await Promise.all([...writes, store.close(), compaction]);
      const tables = (await readdir(location)).filter((name) => name.endsWith('.ldb'));
      const contents = await Promise.all(tables.map((name) => readFile(join(location, name))));
      expect(contents.some((content) => content.includes('secret'))).toBe(false);
      store = await levelStoreFactory.open(location);
      expect(String(await store.get(Buffer.from('a')))).toBe('new');
      await store.close();
    }
  });

  it('LevelStore treats an empty directory as a new store, or as not found when opened read-only', async () => {
    await mkdir(join(root, 'empty'));
    await expect(levelStoreFactory.openReadOnly(join(root, 'empty'))).rejects.toMatchObject({ kind: 'not-found' });
    const store = await levelStoreFactory.open(join(root, 'empty'));
    await store.close();
  });

  it('LevelStore reads a snapshot of a running store without modifying its files', async () => {
    const location = join(root, 'a');
    const store = await levelStoreFactory.open(location);
    await store.write([put('a', '1')], { sync: true });
    const before = await contents(location);
    const snapshot = await levelStoreFactory.openReadOnly(location);
    expect(String(await snapshot.get(Buffer.from('a')))).toBe('1');
    await snapshot.close();
    expect(await contents(location)).toEqual(before);
    await store.close();
  });

  it('a snapshot does not overwrite a table that the running store has not finished', async () => {
    const location = join(root, 'a');
    const store = await levelStoreFactory.open(location);
    await store.write([put('a', '1')], { sync: true });
    // The snapshot's recovery writes a table, under a number that the running store would also use next.
    for (let number = 4; number < 10; number++) await writeFile(join(location, `00000${number}.ldb`), 'unfinished');
    const before = await contents(location);
    const snapshot = await levelStoreFactory.openReadOnly(location);
    expect(String(await snapshot.get(Buffer.from('a')))).toBe('1');
    await snapshot.close();
    const after = await contents(location);
    await store.close();
    expect(after).toEqual(before);
  });

  it('recovery drops a partially written last write as a whole', async () => {
    const location = join(root, 'a');
    const store = await levelStoreFactory.open(location);
    await store.write([put('a', '1')], { sync: true });
    await store.write([put('b', '2'), put('c', '3')], { sync: true });
    const log = (await readdir(location)).find((name) => name.endsWith('.log')) ?? '';
    const bytes = await readFile(join(location, log));
    await store.close();
    await writeFile(join(location, log), bytes.subarray(0, bytes.length - 2));
    const reopened = await levelStoreFactory.open(location);
    expect(String(await reopened.get(Buffer.from('a')))).toBe('1');
    expect(await reopened.get(Buffer.from('b'))).toBeUndefined();
    expect(await reopened.get(Buffer.from('c'))).toBeUndefined();
    await reopened.close();
  });

  it('a sync makes all earlier writes durable, even if they span several write-ahead files', async () => {
    const store = await levelStoreFactory.open(join(root, 'a'), { writeBufferBytes: 64 * 1024 });
    const value = 'x'.repeat(40_000);
    for (let index = 0; index < 8; index++) await store.write([put(`k${index}`, value)], { sync: false });
    await store.write([put('last', '')], { sync: true });
    // The snapshot holds what a process crash would leave: the files as they are now.
    const snapshot = await levelStoreFactory.openReadOnly(join(root, 'a'));
    const { entries } = await snapshot.readChunk({ keysOnly: true, chunkBytes: 1_000_000 });
    expect(entries).toHaveLength(9);
    await snapshot.close();
    await store.close();
  });
});

async function contents(directory: string): Promise<Map<string, string>> {
  const names = (await readdir(directory)).filter((name) => !name.startsWith('LOG')).sort();
  return new Map(
    await Promise.all(
      names.map(async (name) => [name, (await readFile(join(directory, name))).toString('hex')] as const),
    ),
  );
}
