import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { noMetrics, SeededRandom, silentLogger, VirtualTime } from '@barnabas/common';
import type { v1 } from '@barnabas/protocol';
import { formatStore, readIdentity } from '@barnabas/raft';
import { checkDatabaseFiles, levelStoreFactory } from '@barnabas/store';
import type { KeyValueStore } from '@barnabas/store';
import { MetadataScrubber } from './metadata-scrubber.js';

let directory: string;
let store: KeyValueStore;

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), 'scrub-'));
  store = await levelStoreFactory.open(directory);
  await formatStore(store, { nodeId: 1, clusterId: 'cluster', random: new SeededRandom(1), initialVoters: [] });
});
afterEach(async () => {
  await store.close();
  rmSync(directory, { recursive: true });
});

async function scrub(): Promise<v1.DiskScrub | undefined> {
  const time = new VirtualTime();
  const environment = { clock: time, timers: time, logger: silentLogger, metrics: noMetrics };
  const scrubber = new MetadataScrubber({
    directory,
    intervalMs: 0,
    bytesPerSecond: 1e6,
    checkFiles: checkDatabaseFiles,
    environment,
  });
  scrubber.begin(store);
  for (let start = true; ; start = false) {
    const [status] = scrubber.handle({ start }).disks;
    if (status?.isRunning !== true) return status;
    await new Promise(setImmediate);
  }
}

function damage(part: string): void {
  const file = join(directory, readdirSync(directory).find((name) => name.includes(part)) ?? '');
  writeFileSync(file, readFileSync(file).fill(0x55, 30, 40), { flag: 'r+' });
}

async function reopen(): Promise<void> {
  await store.close();
  store = await levelStoreFactory.open(directory);
}

it('a damaged write-ahead file is rewritten from memory', async () => {
  expect(await scrub()).toMatchObject({ problems: [], repairedBytes: 0 });
  damage('.log');
  const status = await scrub();
  expect(status?.problems).toEqual([]);
  expect(status?.repairedBytes).toBeGreaterThan(0);
  await reopen();
  expect(await readIdentity(store)).toMatchObject({ nodeId: 1 });
});

it.each(['.ldb', 'MANIFEST'])('a damaged %s file is reported', async (part) => {
  await reopen();
  damage(part);
  expect((await scrub())?.problems).toEqual([expect.stringContaining(part)]);
});

it('a damaged entry in an intact file is reported', async () => {
  await store.write([{ type: 'put', key: Buffer.from('e\0\0\0\0\0\0\0\x01'), value: Buffer.alloc(40) }], {
    sync: true,
  });
  expect((await scrub())?.problems).toEqual([expect.stringContaining('entry 1: the entry fails its checksum')]);
});
