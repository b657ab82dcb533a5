/** Tiered segments stay readable across crashes, truncation, retention and leader changes. */
import { SeededRandom } from '@barnabas/common';
import { readBatchHeader } from '@barnabas/protocol';
import { MemoryObjects } from '@barnabas/store';
import type { LogTier, PartitionLog } from '../index.js';
import { permitFor, readAll, World } from '../test-support.js';

const CONFIG = { segmentBytes: 300, remoteStorageEnable: true, localRetentionBytes: 0 };
const unthrottled = () => Promise.resolve();

let objects: MemoryObjects;
let world: World;
beforeEach(() => {
  objects = new MemoryObjects();
  world = new World({ objects, limits: { tailCacheBytes: 0 } });
});

const tierOf = (log: PartitionLog) => log.tier as LogTier;
const copy = (log: PartitionLog, maxOffset = log.logEndOffset) => tierOf(log).copy({ maxOffset, pace: unthrottled });
const release = (log: PartitionLog) =>
  tierOf(log).applyLocalRetention({ now: world.time.now(), highWatermark: log.logEndOffset });

async function fill(log: PartitionLog, count: number, leaderEpoch = 0): Promise<string[]> {
  const values = Array.from({ length: count }, (_, n) => `${leaderEpoch}-${n}-${'x'.repeat(20)}`);
  for (let at = 0; at < count; at += 2) world.append(log, values.slice(at, at + 2), { leaderEpoch });
  await log.whenStable();
  return values;
}

it('a tiered log reads tiered records from any offset, also after a restart or a crash', async () => {
  let log = await world.open(CONFIG);
  const values = await fill(log, 40);
  expect(await copy(log)).toBeGreaterThan(0);
  const { droppedSegments, localStartOffset } = await release(log);
  expect(droppedSegments).toBeGreaterThan(5);
  expect(tierOf(log).localSizeInBytes).toBeLessThan(log.sizeInBytes / 3);
  for (const phase of ['open', 'reopened', 'crashed']) {
    if (phase === 'crashed') world.crash();
    if (phase !== 'open') log = await world.open(CONFIG);
    expect([log.logStartOffset, tierOf(log).localStartOffset]).toEqual([0, localStartOffset]);
    for (const from of [0, 1, 7, localStartOffset - 1, localStartOffset]) {
      expect(await readAll(log, from)).toEqual(values.slice(from));
    }
    if (phase === 'open') await world.stop();
  }
  expect((await log.verify()).corruption).toBeUndefined();
});

it('a tiered log keeps segments on local disk until they are copied to the remote store', async () => {
  const log = await world.open(CONFIG);
  await fill(log, 40);
  await copy(log, 20);
  const { localStartOffset } = await release(log);
  expect(localStartOffset).toBeGreaterThan(0);
  expect(localStartOffset).toBeLessThanOrEqual(20);
  objects.objects.clear();
  await expect(readAll(log, 0)).rejects.toMatchObject({ errorName: 'KAFKA_STORAGE_ERROR' });
  expect(log.offline).toBeUndefined();
  expect((await readAll(log, localStartOffset)).length).toBe(40 - localStartOffset);
});

it('a tiered log keeps the local copy of a truncated object, and uploads it again', async () => {
  const log = await world.open(CONFIG);
  const values = await fill(log, 40);
  await copy(log);
  const [name = ''] = objects.objects.keys();
  await objects.put(name, Buffer.alloc(10));
  expect((await release(log)).droppedSegments).toBe(0);
  await copy(log);
  expect((await release(log)).droppedSegments).toBeGreaterThan(5);
  expect(await readAll(log)).toEqual(values);
});

it('finds tiered records by timestamp and by offset', async () => {
  const log = await world.open(CONFIG);
  for (let n = 0; n < 30; n++) world.append(log, [`v${n}`, 'y'.repeat(50)], { timestamps: [1000 + n] });
  await log.whenStable();
  await copy(log);
  await release(log);
  expect(await log.offsetForTimestamp(1007, { maxOffset: log.logEndOffset })).toMatchObject({ offset: 14 });
  expect(await log.recordAtOrAfter(9, { maxOffset: log.logEndOffset })).toMatchObject({ offset: 9 });
});

it('a tiered log counts tiered segments toward retention.bytes, and deletes objects below the log start offset', async () => {
  const log = await world.open({ ...CONFIG, retentionBytes: 1000 });
  const values = await fill(log, 60);
  await copy(log);
  await release(log);
  const before = objects.objects.size;
  const { logStartOffset } = await log.applyRetention({ now: world.time.now(), highWatermark: log.logEndOffset });
  expect(logStartOffset).toBeGreaterThan(30);
  expect(log.sizeInBytes).toBeLessThan(1500);
  expect(await tierOf(log).deleteExpired()).toBeGreaterThan(0);
  expect(objects.objects.size).toBeLessThan(before / 2);
  expect(await readAll(log)).toEqual(values.slice(logStartOffset));
  world.crash();
  expect(await readAll(await world.open(CONFIG))).toEqual(values.slice(logStartOffset));
});

it('a tiered log truncates into the tiered range at a segment boundary, and resumes appends from there', async () => {
  const log = await world.open(CONFIG);
  const values = await fill(log, 40);
  await copy(log);
  await release(log);
  await log.truncateTo(11, permitFor(log));
  const end = log.logEndOffset;
  expect(end).toBeLessThanOrEqual(11);
  expect(end).toBeGreaterThan(0);
  const later = await fill(log, 30, 5);
  expect(await readAll(log)).toEqual([...values.slice(0, end), ...later]);
  // Objects of the truncated records still exist, but they belong to another leader epoch.
  await copy(log);
  await release(log);
  expect(await readAll(log)).toEqual([...values.slice(0, end), ...later]);
});

it('a tiered log shares tiered objects with a replica whose segment boundaries differ', async () => {
  const leader = await world.open(CONFIG);
  const values = await fill(leader, 50);
  const other = new World({ objects, limits: { tailCacheBytes: 0 } });
  const follower = await other.open({ ...CONFIG, segmentBytes: 470 });
  const { batches } = await leader.read({ offset: 0, maxBytes: 1e6, maxOffset: 50, minOneBatch: true });
  for (const batch of batches) follower.appendAsFollower(batch);
  await follower.whenStable();
  expect((await release(follower)).droppedSegments).toBe(0);
  await copy(leader, 33);
  expect((await release(follower)).droppedSegments).toBeGreaterThan(0);
  expect(await readAll(follower)).toEqual(values);
  // The follower becomes leader, and continues copying where the old leader stopped.
  tierOf(follower).leadershipMoved();
  const more = await fill(follower, 20, 1);
  await copy(follower);
  await release(follower);
  expect(await readAll(follower)).toEqual([...values, ...more]);
  const ranges = [...objects.objects.keys()].map((name) => /(\d{16})-(\d{16})/.exec(name)?.slice(1).map(Number) ?? []);
  expect(ranges.slice(1).map(([base]) => base)).toEqual(ranges.slice(0, -1).map(([, end]) => end));
});

it('reading tiered records without a remote store fails with an error that names the missing setting', async () => {
  const log = await world.open(CONFIG);
  await fill(log, 40);
  await copy(log);
  await release(log);
  await world.stop();
  const withoutRemoteStore = new World({ factory: world.memory });
  await expect(readAll(await withoutRemoteStore.open(CONFIG))).rejects.toThrow('Set remote.log.storage.location');
});

it('fails a read of a corrupt remote object without taking the log offline', async () => {
  const log = await world.open(CONFIG);
  await fill(log, 40);
  await copy(log);
  await release(log);
  for (const body of objects.objects.values())
    body.writeUInt8(body.readUInt8(readBatchHeader(body).sizeInBytes - 1) ^ 1, readBatchHeader(body).sizeInBytes - 1);
  await expect(readAll(log)).rejects.toThrow('Cannot read');
  expect(log.offline).toBeUndefined();
});

it('a tiered log keeps every record through random appends, uploads, crashes, network failures and truncations', async () => {
  for (let seed = 1; seed <= 12; seed++) {
    const random = new SeededRandom(seed);
    objects = new MemoryObjects();
    world = new World({ objects, limits: { tailCacheBytes: random.below(2) * 1000 } });
    let log = await world.open(CONFIG);
    let model: string[] = [];
    let start = 0;
    let epoch = 0;
    for (let step = 0; step < 40; step++) {
      const action = random.below(9);
      if (action <= 2) model.push(...(await fill(log, 2 * (1 + random.below(8)), epoch)));
      else if (action === 3) await copy(log, random.below(log.logEndOffset + 1));
      else if (action === 4) await release(log);
      else if (action === 5) {
        world.crash({ random });
        log = await world.open(CONFIG);
      } else if (action === 6) {
        objects.failure = 'the network is down';
        await copy(log).catch(() => undefined);
        await release(log).catch(() => undefined);
        objects.failure = undefined;
      } else if (action === 7 && log.logEndOffset > start) {
        await log.truncateTo(start + random.below(log.logEndOffset - start), permitFor(log));
        model = model.slice(0, log.logEndOffset);
        epoch += 1;
      } else if (action === 8 && log.logEndOffset > start) {
        start += random.below(Math.ceil((log.logEndOffset - start) / 4));
        await log.deleteRecordsBefore(start, permitFor(log));
        await tierOf(log).deleteExpired();
      }
      start = Math.max(start, log.logStartOffset);
      expect([seed, step, await readAll(log)]).toEqual([seed, step, model.slice(start)]);
    }
  }
});
