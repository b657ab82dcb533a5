import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { noMetrics, SeededRandom, silentLogger, VirtualTime } from '@barnabas/common';
import type { v1 } from '@barnabas/protocol';
import { formatStore, readIdentity } from '@barnabas/raft';
import { checkDatabaseFiles, levelStoreFactory } from '@barnabas/store';
import type { KeyValueStore } from '@barnabas/store';
import { MetadataScrubber } from './metadata-scrubber.js';
import { scrubProgressFile } from './scrub-progress.js';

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

async function begin(time: VirtualTime, intervalMs = 0): Promise<MetadataScrubber> {
  const environment = { clock: time, timers: time, logger: silentLogger, metrics: noMetrics };
  const scrubber = new MetadataScrubber({
    directory,
    intervalMs,
    progress: scrubProgressFile(directory),
    bytesPerSecond: 1e6,
    checkFiles: checkDatabaseFiles,
    environment,
  });
  await scrubber.load();
  scrubber.begin(store);
  return scrubber;
}

async function stopWhen(
  scrubber: MetadataScrubber,
  isDone = (status: v1.DiskScrub): boolean => !status.isRunning,
): Promise<v1.DiskScrub> {
  for (;;) {
    const [status] = scrubber.handle({ start: false }).disks;
    if (status !== undefined && isDone(status)) return scrubber.stop().then(() => status);
    await new Promise(setImmediate);
  }
}

async function scrub(time = new VirtualTime()): Promise<v1.DiskScrub | undefined> {
  const scrubber = await begin(time);
  scrubber.handle({ start: true });
  return stopWhen(scrubber);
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

it('a scrub resumes after a restart, and does not read a verified table again', async () => {
  const [time, bytes] = [new VirtualTime(), 300_000];
  await store.write([{ type: 'put', key: Buffer.from('z'), value: Buffer.alloc(bytes) }], { sync: true });
  await reopen();
  const first = await begin(time);
  first.handle({ start: true });
  expect(await stopWhen(first, ({ verifiedBytes }) => verifiedBytes > bytes)).toMatchObject({ isRunning: true });
  const status = await stopWhen(
    await begin(time),
    ({ isRunning, verifiedBytes }) => !isRunning || verifiedBytes > 2 * bytes,
  );
  expect(status).toMatchObject({ isRunning: false, lastVerifiedMs: time.now(), problems: [] });
  expect(Math.round(status.verifiedBytes / bytes)).toBe(1);
});

it('a controller that restarts daily scrubs weekly, and sooner if its progress is damaged', async () => {
  const [time, dayMs] = [new VirtualTime(), 86_400_000];
  await scrub(time);
  const days: number[] = [];
  for (let day = 1; day <= 10; day++) {
    if (day === 9) damage('scrub-progress');
    const scrubber = await begin(time, 7 * dayMs);
    time.advance(dayMs);
    if ((await stopWhen(scrubber)).lastVerifiedMs === time.now()) days.push(day);
  }
  expect(days).toEqual([7, 9]);
});

it('reported damage is verified again after a restart, because it may have been repaired', async () => {
  const key = Buffer.from('e\0\0\0\0\0\0\0\x01');
  await store.write([{ type: 'put', key, value: Buffer.alloc(40) }], { sync: true });
  await scrub();
  expect((await stopWhen(await begin(new VirtualTime()))).problems).toHaveLength(1);
  await store.write([{ type: 'del', key }], { sync: true });
  expect((await stopWhen(await begin(new VirtualTime()))).problems).toEqual([]);
});
