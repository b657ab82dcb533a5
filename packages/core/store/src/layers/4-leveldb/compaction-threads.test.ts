import { execFileSync } from 'node:child_process';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { useOwnCompactionThread } from './compaction-threads.js';
import { Level } from './leveldb-class.js';

const withPipes = process.platform === 'win32' ? test.skip : test;

withPipes('a database compacts while a table of another directory waits for its disk', async () => {
  const root = await mkdtemp(join(tmpdir(), 'barnabas-compaction-'));
  const release = useOwnCompactionThread(join(root, 'working'));
  const hung = new Level(join(root, 'hung'), { writeBufferSize: 65_536 });
  const working = new Level(join(root, 'working'));
  await Promise.all([hung.open(), working.open()]);
  // LevelDB's thread waits in opening its first table until the pipe has a reader.
  const table = join(root, 'hung', '000005.ldb');
  execFileSync('mkfifo', [table]);
  for (const key of ['a', 'b']) await hung.put(key, 'x'.repeat(100_000));

  await working.put('b', 'value');
  await working.compactRange('a', 'c');
  expect(await working.get('b')).toBe('value');
  await expect(Level.destroy(working.location)).rejects.toThrow(/lock/i);

  expect((await readFile(table)).length).toBeGreaterThan(0);
  await Promise.all([hung.close(), working.close()]);
  release();
  await rm(root, { recursive: true });
});
