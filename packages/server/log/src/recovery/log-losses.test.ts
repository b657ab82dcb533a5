/** Data loss is reported until it is accepted, affects only the damaged log, and never causes offsets to be reused. */
import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { levelStoreFactory } from '@barnabas/store';
import { DEFAULT_LOG_CONFIG } from '../index.js';
import { decodeKey } from '../format/keys.js';
import { OFFSETS_PER_EPOCH, SKIPPED_OFFSETS } from './log-losses.js';
import { DIRECTORY, ORDERS, ORDERS_LOCATION, permitFor, readAll, TOPIC_ID, World } from '../test-support.js';

const accept = async (world: World, leaderEpoch = 9) =>
  (await world.manager()).openLog(ORDERS, DEFAULT_LOG_CONFIG, { acceptLoss: true, leaderEpoch });

describe('after the journal is lost', () => {
  const ARCHIVE = { ...ORDERS, topic: 'archive', partition: 0 };
  let world: World;
  beforeEach(async () => {
    world = new World({ limits: { journalBytes: 1_000_000 } });
    for (const partition of [ARCHIVE, ORDERS]) await world.append(await world.open({}, partition), ['flushed']).stable;
    await world.stop(1);
    await world.open({}, ARCHIVE);
    const log = await world.open();
    // The ledger forgets the logs of the previous run.
    world.time.advance(5000);
    for (let turn = 0; turn < 20; turn++) await new Promise(setImmediate);
    for (const value of ['a', 'b']) await world.append(log, [value]).stable;
    world.crash();
    const files = world.memory.journalFiles(DIRECTORY);
    for (const name of await files.list()) await files.remove(name);
  });

  test('after the write journal is lost, only the logs that used it are offline, also after a clean restart', async () => {
    for (const epoch of [2, 3]) {
      await expect(world.open()).rejects.toMatchObject({ facts: { corrupt: true, lostFrom: 1 } });
      expect(await readAll(await world.open({}, ARCHIVE))).toEqual(['flushed']);
      await world.stop(epoch);
    }
  });

  test('after a journal loss is accepted, the log skips the offsets that the lost records may have had', async () => {
    await world.append(await accept(world), ['new']).stable;
    const log = await world.reopen();
    expect([await readAll(log), log.logEndOffset]).toEqual([['flushed', 'new'], SKIPPED_OFFSETS + 2]);
  });

  test('after the journal is lost, a follower keeps the records that were already flushed', async () => {
    await expect(world.open()).rejects.toThrow('journal');
    await (await world.manager()).deleteLog(TOPIC_ID, ORDERS.partition, { isDamaged: true });
    expect(await readAll(await world.open())).toEqual(['flushed']);
  });
});

test('a damaged log is moved aside with the records that only the journal had', async () => {
  const world = new World({ limits: { journalBytes: 1_000_000 } });
  await world.append(await world.open(), ['journaled']).stable;
  world.crash();
  await (await world.manager()).deleteLog(TOPIC_ID, ORDERS.partition, { isDamaged: true });
  const copy = await world.memory.open(world.memory.locations().find((name) => name.includes('.damaged-')) ?? '');
  const { entries } = await copy.readChunk({ chunkBytes: 1_000 });
  expect(entries.some(({ value }) => value.includes('journaled'))).toBe(true);
});

test.each(['stop', 'crash'] as const)(
  'after a %s, an intact log need not be opened to rule out lost files',
  async (end) => {
    const world = new World({ limits: { journalBytes: 1_000_000 } });
    const log = await world.open();
    await world.append(log, ['a']).stable;
    log.noteHighWatermark(1);
    await (await world.manager()).checkpoint();
    await world.store(`${DIRECTORY}/checkpoints`).sync();
    await world[end](1);
    const manager = await world.manager();
    expect(await manager.mayHaveLostFiles(ORDERS)).toBe(false);
    expect(await manager.mayHaveLostFiles({ ...ORDERS, partition: 9 })).toBe(false);
  },
);

describe('a log that ends below its high watermark', () => {
  async function shortened(stop: (world: World) => Promise<void> | void): Promise<World> {
    const world = new World();
    const log = await world.open();
    await world.append(log, ['a', 'b']).stable;
    log.noteHighWatermark(2);
    await (await world.manager()).checkpoint();
    await world.store(`${DIRECTORY}/checkpoints`).sync();
    await stop(world);
    await world.memory.destroy(ORDERS_LOCATION);
    expect(await (await world.manager()).mayHaveLostFiles(ORDERS)).toBe(true);
    for (const epoch of [2, 3]) {
      await expect(world.open()).rejects.toMatchObject({ facts: { lostFrom: 0, lostTo: 2 } });
      await world.stop(epoch);
    }
    return world;
  }

  test('once a data loss is accepted, a log resumes at its high watermark, or far beyond it if the broker had crashed', async () => {
    expect((await accept(await shortened((world) => world.stop(1)))).logEndOffset).toBe(2);
    expect((await accept(await shortened((world) => world.crash()))).logEndOffset).toBe(2 + SKIPPED_OFFSETS);
  });

  test('a log that lost records is moved aside when the follower replicates it anew, and deleted only with its topic', async () => {
    const world = await shortened((each) => each.crash());
    const copies = () => world.memory.locations().filter((location) => location.includes('.damaged-'));
    await (await world.manager()).deleteLog(TOPIC_ID, ORDERS.partition, { isDamaged: true });
    expect((await world.reopen()).logEndOffset).toBe(0);
    await (await world.manager()).deleteLog(TOPIC_ID, ORDERS.partition, { permit: permitFor(ORDERS) });
    expect(copies()).toHaveLength(1);
    (await world.manager()).removeCopiesOf(TOPIC_ID);
    await new Promise(setImmediate);
    expect(copies()).toEqual([]);
  });
});

describe('a log that loses its end some time after a crash', () => {
  async function written(): Promise<World> {
    const world = new World();
    const log = await world.open({ flushMessages: 1 });
    for (const value of ['a', 'b', 'c', 'd']) await world.append(log, [value.repeat(40)]).stable;
    await log.flush();
    return world;
  }

  function damage(world: World, damagedOffset: number): void {
    const disk = world.memory.disk(ORDERS_LOCATION);
    for (const { key } of disk?.written.range({ chunkBytes: 1e6 }) ?? []) {
      const { offset, kind } = decodeKey(key) ?? {};
      if (offset === damagedOffset && kind !== 'segmentEnd') disk?.corrupt(key, (value) => value.fill(0, 70));
    }
  }

  test.each([
    [0, true],
    [1, true],
    [2, true],
    [2, false],
  ])('skips offsets after a crash and %d clean restarts (opening was tried: %s)', async (restarts, isTried) => {
    const world = await written();
    world.crash();
    damage(world, 1);
    for (let epoch = 0; epoch < restarts; epoch++) {
      if (isTried) await expect(world.open({ flushMessages: 1 })).rejects.toMatchObject({ facts: { corrupt: true } });
      else await world.manager();
      await world.stop(epoch);
    }
    damage(world, 3);
    expect((await accept(world)).logEndOffset).toBeGreaterThanOrEqual(SKIPPED_OFFSETS);
  });

  test.each([
    [1 << 20, true, 4],
    [1 << 20, false, 4 + SKIPPED_OFFSETS],
    [0, true, 4 + SKIPPED_OFFSETS],
  ])('skips offsets unless its seal matched (journal: %d bytes, checked: %s)', async (journalBytes, isChecked, end) => {
    const world = new World({ limits: { journalBytes } });
    const log = await world.open();
    await world.append(log, ['a', 'b', 'c', 'd']).stable;
    log.noteHighWatermark(4);
    await world.stop(1);
    await world.manager();
    world.crash();
    const manager = await world.manager();
    if (isChecked) expect(await manager.mayHaveLostFiles(ORDERS)).toBe(false);
    await world.stop(2);
    await world.memory.destroy(ORDERS_LOCATION);
    await expect(world.open()).rejects.toMatchObject({ facts: { lostTo: 4 } });
    expect((await accept(world)).logEndOffset).toBe(end);
  });

  test('skips no offsets if it was opened and closed cleanly since the crash', async () => {
    const world = await written();
    world.crash();
    await world.manager();
    await world.stop(1);
    (await world.open({ flushMessages: 1 })).noteHighWatermark(4);
    await world.stop(2);
    await world.memory.destroy(ORDERS_LOCATION);
    await expect(world.open()).rejects.toMatchObject({ facts: { lostTo: 4 } });
    expect((await accept(world)).logEndOffset).toBe(4);
  });
});

test('a restored log skips offsets even if the copy is older than its first checkpoint', async () => {
  const world = new World();
  world.append(await world.open(), ['a']);
  world.crash();
  await (await world.manager()).identity?.replaceId('outdated');
  expect((await accept(world, 3)).logEndOffset).toBe(3 * OFFSETS_PER_EPOCH);
});

test('a log on a replaced disk skips offsets even if the first attempt to accept the loss fails', async () => {
  const world = new World();
  await world.manager();
  const open = world.memory.open.bind(world.memory);
  const spy = jest.spyOn(world.memory, 'open').mockImplementation(async (location, options) => {
    const store = await open(location, options);
    if (location === ORDERS_LOCATION) world.store().failNextWrite();
    return store;
  });
  await expect(accept(world, 2)).rejects.toMatchObject({ errorName: 'KAFKA_STORAGE_ERROR' });
  spy.mockRestore();
  world.crash();
  expect((await accept(world, 3)).logEndOffset).toBe(3 * OFFSETS_PER_EPOCH);
});

test('after its disk is lost or restored, a log continues at an offset derived from its leader epoch', async () => {
  const world = new World();
  const log = await accept(world, 2);
  expect(world.append(log, ['a'], { leaderEpoch: 2 }).baseOffset).toBe(2 * OFFSETS_PER_EPOCH);
  log.noteHighWatermark(log.logEndOffset);
  await world.stop(1);
  await (await world.manager()).identity?.replaceId('outdated');
  const restored = await accept(world, 3);
  expect([await readAll(restored), restored.logEndOffset]).toEqual([['a'], 3 * OFFSETS_PER_EPOCH]);
});

test.each([
  [1, 4],
  [1, 1 << 20],
  [3, 1 << 20],
  [2, 1],
])(
  'recovery repairs a flipped bit in the leader epoch of batch %d (corrupted to %d) without losing records',
  async (index, epoch) => {
    const world = new World();
    const log = await world.open();
    for (const value of ['a', 'b', 'c', 'd']) await world.append(log, [value]).stable;
    world.crash();
    const disk = world.memory.disk(ORDERS_LOCATION);
    const key = disk?.written.range({ chunkBytes: 1e6 })[index]?.key ?? Buffer.alloc(0);
    disk?.corrupt(key, (value) => (value.writeInt32BE(epoch, 12), value));
    const opening = (await world.manager()).openLog(ORDERS, DEFAULT_LOG_CONFIG, { leaderEpoch: 9 });
    await expect(opening).rejects.toMatchObject({ facts: { corrupt: true } });
    const repaired = await accept(world);
    expect([await readAll(repaired), repaired.latestEpoch]).toEqual([['a', 'b', 'c', 'd'], 0]);
  },
);

describe('a damaged checkpoint database', () => {
  const flip = (bytes: Buffer): Buffer =>
    bytes.fill(bytes.readUInt8(bytes.indexOf('log/')) ^ 1, bytes.indexOf('log/'), bytes.indexOf('log/') + 1);
  test.each<[string, RegExp, (bytes: Buffer) => Buffer, number]>([
    ['a flipped bit in a write', /\.log$/, flip, 2],
    ['a flipped bit in a table', /\.ldb$/, flip, 2],
    ['an overwritten write-ahead file', /\.log$/, (bytes) => bytes.fill(7), 0],
    ['an overwritten table', /\.ldb$/, (bytes) => bytes.fill(7), 0],
    ['an overwritten MANIFEST', /^MANIFEST/, (bytes) => bytes.fill(7), 2],
    ['an empty CURRENT', /^CURRENT/, () => Buffer.alloc(0), 2],
  ])('a checkpoint database with %s does not prevent the logs from opening', async (_, file, change, highWatermark) => {
    const root = await mkdtemp(join(tmpdir(), 'barnabas-checkpoints-'));
    const world = new World({ factory: levelStoreFactory, directory: root });
    try {
      const log = await world.open();
      await world.append(log, ['a', 'b']).stable;
      log.noteHighWatermark(2);
      await world.stop(1);
      const location = join(root, 'checkpoints');
      if (file.test('.ldb')) await (await levelStoreFactory.open(location)).close();
      const path = join(location, (await readdir(location)).find((name) => file.test(name)) ?? '');
      await writeFile(path, change(await readFile(path)));
      const reopened = await world.open();
      expect([await readAll(reopened), reopened.highWatermark]).toEqual([['a', 'b'], highWatermark]);
      expect((await world.manager()).identity?.mayHaveLostMark).toBe(true);
    } finally {
      await world.stop();
      await rm(root, { recursive: true, force: true });
    }
  });
});

test('an intact log that other replicas may have continued skips offsets once its loss is accepted', async () => {
  const world = new World();
  world.append(await world.open(), ['a']);
  await world.stop(1);
  const options = { acceptLoss: true, isOutdated: true, leaderEpoch: 3 };
  const log = await (await world.manager()).openLog(ORDERS, DEFAULT_LOG_CONFIG, options);
  expect([await readAll(log), log.logEndOffset]).toEqual([['a'], 3 * OFFSETS_PER_EPOCH]);
});
