/** Logs whose directories or shared files are absent: nothing of them is destroyed, and each loss is reported. */

import { sharedName, shareValues } from '../../../../../test/support/shared-files.js';
import type { LossReport } from '../api/repair.js';
import { DIRECTORY, ORDERS, ORDERS_LOCATION, permitFor, readAll, turn, World } from '../test-support.js';

const OTHER = { ...ORDERS, partition: 4 };
const VALUES = Array.from({ length: 20 }, (_, index) => String(index).padEnd(300, '.'));
const SHARED = `${DIRECTORY}/shared`;

async function withSharedFiles(mayUseUnclaimedFiles = () => true): Promise<World> {
  const limits = { minValueFileBytes: 1, tailCacheBytes: 0, journalBytes: 1e6 };
  const world = new World({ limits, mayUseUnclaimedFiles });
  for (const partition of [ORDERS, OTHER]) {
    const log = await world.open({}, partition);
    for (const value of VALUES) world.append(log, [value]);
    await log.whenStable();
    log.noteHighWatermark(log.logEndOffset);
  }
  await world.stop(1);
  await shareValues(world.memory, DIRECTORY);
  return world;
}

async function runFor(world: World, seconds: number): Promise<void> {
  for (let second = 0; second < seconds; second++) {
    world.time.advance(1000);
    await turn();
  }
}

async function lossesOf(world: World): Promise<LossReport[]> {
  const losses: LossReport[] = [];
  (await world.manager()).repairableDisks[0]?.watchLosses((loss) => losses.push(loss));
  return losses;
}

const sharedFiles = (world: World) => world.memory.valueFiles(SHARED).list();

test('a log whose directory is absent for two runs keeps its batches, although a failed open creates an empty one', async () => {
  const world = await withSharedFiles();
  await world.memory.rename(ORDERS_LOCATION, '/away');
  for (let run = 0; run < 2; run++) {
    await expect(world.open()).rejects.toMatchObject({ facts: { corrupt: true } });
    await world.open({}, OTHER);
    await runFor(world, 60);
    await world.stop(1);
  }
  await world.memory.destroy(ORDERS_LOCATION);
  await world.memory.rename('/away', ORDERS_LOCATION);
  expect(await readAll(await world.open())).toEqual(VALUES);
  await world.open({}, OTHER);
  await runFor(world, 10);
  expect([await sharedFiles(world), await readAll(await world.open())]).toEqual([[], VALUES]);
  await world.stop();
});

test('below the feature level, shared files stay as release 0.4 reads them while a log is absent, and that is reported', async () => {
  let isLevelRaised = false;
  const world = await withSharedFiles(() => isLevelRaised);
  const before = await sharedFiles(world);
  await world.memory.rename(ORDERS_LOCATION, '/away');
  await world.open({}, OTHER);
  await runFor(world, 300);
  expect(await sharedFiles(world)).toEqual(before);
  expect(world.warnings.filter((message) => message.startsWith('Shared files are kept'))).toHaveLength(1);
  isLevelRaised = true;
  await runFor(world, 10);
  expect((await sharedFiles(world)).some((name) => name.endsWith('.unclaimed'))).toBe(true);
  await world.stop();
});

test('below the feature level, shared files are dissolved after a crash, although a log keeps being written', async () => {
  const world = await withSharedFiles(() => false);
  const write = async (log: Awaited<ReturnType<World['open']>>) => {
    world.append(log, VALUES.slice(0, 1));
    await log.whenStable();
  };
  await write(await world.open());
  world.crash();
  const log = await world.open();
  await world.open({}, OTHER);
  for (let second = 0; second < 30; second++) {
    await write(log);
    await runFor(world, 1);
  }
  expect(await sharedFiles(world)).toEqual([]);
  await world.stop();
});

test('the remains of a deleted log do not stand for an absent log of the same partition', async () => {
  const world = await withSharedFiles();
  await world.memory.rename(ORDERS_LOCATION, '/away');
  await world.open({}, OTHER);
  await (await world.memory.open(`${ORDERS_LOCATION}.deleted`, { createIfMissing: true })).close();
  await runFor(world, 60);
  await world.stop(1);
  await world.memory.rename('/away', ORDERS_LOCATION);
  expect(await readAll(await world.open())).toEqual(VALUES);
  await world.stop();
});

test('an absent stray log keeps its batches', async () => {
  const world = await withSharedFiles();
  await (await world.manager()).deleteLog(ORDERS.topicId, ORDERS.partition, { keepMs: 1e9 });
  await world.stop(1);
  const stray = world.memory.locations().find((location) => location.includes('.stray-')) ?? '';
  await world.memory.rename(stray, '/away');
  await world.open({}, OTHER);
  await runFor(world, 60);
  await world.stop(1);
  await world.memory.rename('/away', stray);
  expect(await readAll(await world.open())).toEqual(VALUES);
  await world.stop();
});

test('the batches of a log that was deleted in an earlier run are removed once every other log is found', async () => {
  const world = await withSharedFiles();
  await (await world.manager()).deleteLog(ORDERS.topicId, ORDERS.partition, { permit: permitFor(ORDERS) });
  await world.stop(1);
  await world.memory.destroy(`${ORDERS_LOCATION}.deleted`);
  const other = await world.open({}, OTHER);
  await runFor(world, 10);
  expect([await sharedFiles(world), await readAll(other)]).toEqual([[], VALUES]);
  await world.stop();
});

test('a missing shared file is reported for each of its logs, open or not', async () => {
  const world = await withSharedFiles();
  await world.memory.valueFiles(SHARED).remove(sharedName(0));
  const losses = await lossesOf(world);
  await runFor(world, 10);
  expect(losses).toMatchObject([ORDERS, OTHER]);
  await world.stop();
});

test('the journal keeps the latest records of a log whose directory is absent', async () => {
  const world = await withSharedFiles();
  const log = await world.open();
  await log.whenStable();
  for (const value of ['direct', 'journaled']) {
    world.append(log, [value]);
    await log.whenStable();
  }
  world.crash();
  await world.memory.rename(ORDERS_LOCATION, '/away');
  await expect(world.open()).rejects.toThrow(/its directory is missing/);
  await runFor(world, 60);
  await world.stop(1);
  await world.memory.rename('/away', ORDERS_LOCATION);
  expect(await readAll(await world.open())).toEqual([...VALUES, 'direct', 'journaled']);
  await world.stop();
});

test('the only replica reports committed records that a power cut has taken from a relaxed log', async () => {
  const world = new World();
  const config = { flushMessages: 1000 };
  const log = await world.open(config);
  for (const value of VALUES) world.append(log, [value]);
  await log.whenStable();
  log.noteHighWatermark(log.logEndOffset);
  await (await world.manager()).checkpoint();
  await world.store(`${DIRECTORY}/checkpoints`).sync();
  world.crash();
  await world.open(config);
  expect(await lossesOf(world)).toMatchObject([{ problem: expect.stringContaining('has lost offsets 0 to 19') }]);
  await world.stop();
});
