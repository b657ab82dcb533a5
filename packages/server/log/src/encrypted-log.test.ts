/** Encrypted logs: no record key or value is on disk in clear text, and corruption is reported as usual. */
import { createHash } from 'node:crypto';
import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { BatchBuilder } from '@barnabas/protocol';
import {
  EncryptedObjects,
  EncryptedStores,
  levelStoreFactory,
  logStoreFactory,
  MasterKeys,
  MemoryObjects,
} from '@barnabas/store';
import type { StoreFactory } from '@barnabas/store';
import { dumpLog } from './index.js';
import type { PartitionLog } from './index.js';
import { readAll, TOPIC_ID, World } from './test-support.js';

const KEYS = new MasterKeys([{ name: '2026', bytes: Buffer.alloc(32, 1) }]);
const KEY = Buffer.from('patient-4711');
const JOURNAL = { journalBytes: 1_000_000 };
const CONFIG = { keyIndexEnable: true, segmentBytes: 1500 };

let root: string;
let world: World;
const objects = new MemoryObjects();
const encrypt = (stores: StoreFactory, keys = KEYS) => new EncryptedStores(stores, keys);
const open = (keys = KEYS, limits = JOURNAL) => {
  world = new World({
    factory: levelStoreFactory,
    encrypt: (stores) => encrypt(stores, keys),
    limits,
    directory: root,
    objects: new EncryptedObjects(objects, keys),
  });
  return world;
};
beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'barnabas-encrypted-'));
});
afterEach(async () => {
  await world.stop();
  await rm(root, { recursive: true, force: true });
});

async function append(log: PartitionLog, ...values: readonly string[]): Promise<void> {
  for (const value of values) {
    const builder = new BatchBuilder({ maxBytes: 10_000, maxBatchBytes: 10_000 });
    builder.tryAppend({ key: KEY, value: Buffer.from(value), headers: [], timestamp: 1 });
    const batch = builder.build({ producerId: -1, producerEpoch: -1, baseSequence: -1 });
    await log.appendAsLeader(batch, { leaderEpoch: 0, now: 1 }).stable;
  }
}

async function onDisk(): Promise<Buffer> {
  const files = await readdir(root, { recursive: true, withFileTypes: true });
  const contents = files.filter((file) => file.isFile()).map((file) => readFile(join(file.parentPath, file.name)));
  return Buffer.concat([...(await Promise.all(contents)), ...objects.objects.values()]);
}

const history = async (log: PartitionLog) => {
  const request = { key: KEY, offset: 0, maxOffset: log.logEndOffset, maxRecords: 100, maxBytes: 10_000 };
  return (await log.readKey({ ...request, committedOnly: true })).records.length;
};
const values = Array.from({ length: 40 }, (_, at) => `diagnosis ${at} `.repeat(5));
const hash = createHash('sha256').update(KEY).digest().subarray(0, 8);

it('an encrypted log leaves no clear text on disk, in the remote store or in the key index', async () => {
  const log = await open().open(CONFIG);
  await append(log, ...values);
  log.noteHighWatermark(40);
  expect(await log.tier?.copy({ maxOffset: 40, pace: async () => undefined })).toBeGreaterThan(0);
  expect(await history(log)).toBe(40);
  expect((await readdir(join(root, 'journal'))).length).toBeGreaterThan(0);
  const whileOpen = await onDisk();
  await world.stop();
  expect(objects.objects.size).toBeGreaterThan(0);
  for (const bytes of [whileOpen, await onDisk()]) {
    expect([KEY, Buffer.from('diagnosis'), hash].map((text) => bytes.includes(text))).toEqual([false, false, false]);
  }
  const again = await open().open(CONFIG);
  expect(await readAll(again)).toEqual(values);
  expect(await history(again)).toBe(40);
});

it('a log stays readable after encryption is enabled, and its key index is rebuilt', async () => {
  world = new World({ factory: levelStoreFactory, directory: root });
  await append(await world.open(CONFIG), ...values);
  await world.stop();
  expect((await onDisk()).includes(hash)).toBe(true);
  const log = await open().open(CONFIG);
  await append(log, 'one more');
  expect(await readAll(log)).toEqual([...values, 'one more']);
  expect(await history(log)).toBe(41);
  await world.stop();
  expect((await onDisk()).includes(hash)).toBe(false);
});

it('an encrypted log replays its journal after a crash, including entries from before encryption', async () => {
  let keys = MasterKeys.none;
  world = new World({ encrypt: (stores) => encrypt(stores, keys), limits: JOURNAL });
  await append(await world.open(), ...values);
  world.crash();
  keys = KEYS;
  const log = await world.open();
  expect(await readAll(log)).toEqual(values);
  await append(log, ...values);
  world.crash();
  expect(await readAll(await world.open())).toEqual([...values, ...values]);
});

it('an encrypted log reports the offsets lost to corruption, and the name of a missing key', async () => {
  // Without a journal each batch is a separate write, so the corruption affects only one.
  await append(await open(KEYS, { journalBytes: 0 }).open({ segmentBytes: 1e6 }), ...values);
  await world.stop();
  const directory = join(root, `orders-3.${TOPIC_ID}`);
  const name = (await readdir(directory)).find((each) => each.endsWith('.log')) ?? '';
  const bytes = await readFile(join(directory, name));
  bytes.writeUInt8(bytes.readUInt8(bytes.length >> 1) ^ 1, bytes.length >> 1);
  await writeFile(join(directory, name), bytes);
  await expect(open().open()).rejects.toThrow(/records from offset \d+ to \d+ are lost/);
  await world.stop();
  const dumped: string[] = [];
  const factory = new EncryptedStores(logStoreFactory, KEYS);
  for await (const entry of dumpLog(directory, { factory })) dumped.push(entry.kind);
  expect(dumped.filter((kind) => kind === 'batch')).toHaveLength(39);
  const other = new MasterKeys([{ name: '2027', bytes: Buffer.alloc(32, 2) }]);
  await expect(open(other).manager()).rejects.toThrow(/encrypted with the key 2026, which was not provided/);
});
