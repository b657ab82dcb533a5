/** A log that has lost records fails to open. Once the loss is accepted, it continues with its offsets unchanged. */
import { mkdtemp, readdir, readFile, rm, truncate, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { levelStoreFactory } from '@barnabas/store';
import { DEFAULT_LOG_CONFIG } from '../index.js';
import type { PartitionLog } from '../index.js';
import { DIRECTORY, ORDERS, ORDERS_LOCATION, permitFor, readAll, TOPIC_ID, turn, World } from '../test-support.js';

const openAcceptingLoss = async (world: World): Promise<PartitionLog> =>
  (await world.manager()).openLog(ORDERS, DEFAULT_LOG_CONFIG, { acceptLoss: true });

describe('a log stored in LevelDB', () => {
  let root: string;
  let world: World;
  beforeEach(async () => {
    root = await mkdtemp(join(tmpdir(), 'barnabas-damaged-'));
    world = new World({ factory: levelStoreFactory, directory: root });
    const log = await world.open();
    for (const value of ['a-end', 'b-end', 'c-end', 'd-end']) await world.append(log, [value]).stable;
    log.noteHighWatermark(4);
    await world.stop();
  });
  afterEach(async () => {
    await world.stop();
    await rm(root, { recursive: true, force: true });
  });

  async function flip(text: string): Promise<void> {
    const directory = join(root, `orders-3.${TOPIC_ID}`);
    const name = (await readdir(directory)).find((each) => each.endsWith('.log')) ?? '';
    const bytes = await readFile(join(directory, name));
    bytes.writeUInt8(bytes.readUInt8(bytes.indexOf(text)) ^ 1, bytes.indexOf(text));
    await writeFile(join(directory, name), bytes);
  }

  it('a log with a flipped bit reports the lost offsets on every attempt to open it', async () => {
    await flip('b-end');
    for (let time = 0; time < 2; time++) {
      await expect(world.open()).rejects.toMatchObject({
        errorName: 'KAFKA_STORAGE_ERROR',
        message: expect.stringContaining('orders-3 is damaged: records from offset 1 to 2 are lost'),
        facts: { corrupt: true, lostFrom: 1, lostTo: 2 },
      });
    }
  });

  it('a corrupt log keeps its intact records and resumes appends once an operator accepts the data loss', async () => {
    await flip('b-end');
    let log = await openAcceptingLoss(world);
    expect(await readAll(log)).toEqual(['a-end', 'c-end', 'd-end']);
    expect(world.append(log, ['e-end']).baseOffset).toBe(4);
    await world.stop();
    log = await world.open();
    expect(await readAll(log)).toEqual(['a-end', 'c-end', 'd-end', 'e-end']);
    expect(await log.verify()).toMatchObject({ corruption: undefined });
  });

  it('a log does not reuse offsets after losing its last records or all of them', async () => {
    await flip('d-end');
    expect(world.append(await openAcceptingLoss(world), ['e']).baseOffset).toBe(4);
    await world.stop();
    await rm(join(root, `orders-3.${TOPIC_ID}`), { recursive: true });
    const log = await openAcceptingLoss(world);
    expect(log).toMatchObject({ logStartOffset: 0, logEndOffset: 4 });
    expect(await readAll(log)).toEqual([]);
  });
});

it('keeps the records around corrupt batches in a LevelDB table once the data loss is accepted', async () => {
  const world = new World();
  const log = await world.open({ segmentBytes: 150 });
  for (const value of ['a', 'b', 'c', 'd', 'e']) await world.append(log, [value]).stable;
  await world.stop();
  const disk = world.memory.disk(ORDERS_LOCATION);
  const keys = disk?.written.range({ chunkBytes: 1e6 }).map(({ key }) => key) ?? [];
  for (const key of keys.filter((each) => each.readUInt8(8) !== 0).slice(1, 3))
    disk?.corrupt(key, (value) => value.fill(0, 30));
  const repaired = await openAcceptingLoss(world);
  expect(await readAll(repaired)).toEqual(['a', 'd', 'e']);
  expect(await repaired.verify()).toMatchObject({ corruption: undefined, records: 3 });
});

it('a log with a relaxed flush policy may be shorter after a crash, but not after a clean shutdown', async () => {
  const world = new World();
  const relaxed = { flushMessages: 1000 };
  const appendCommitted = async (): Promise<void> => {
    const log = await world.open(relaxed);
    await world.append(log, ['a', 'b']).stable;
    log.noteHighWatermark(2);
  };
  await appendCommitted();
  await (await world.manager()).checkpoint();
  await world.store(`${DIRECTORY}/checkpoints`).sync();
  world.crash();
  expect(await world.open(relaxed)).toMatchObject({ logEndOffset: 0, checkpointedHighWatermark: 2 });
  await appendCommitted();
  await world.stop(7);
  await world.memory.destroy(ORDERS_LOCATION);
  await expect(world.open(relaxed)).rejects.toMatchObject({ facts: { corrupt: true, lostFrom: 0 } });
});

describe('a deleted log that is kept for a grace period', () => {
  const HOUR_MS = 3_600_000;
  const setUp = async () => {
    const world = new World();
    const log = await world.open();
    for (const value of ['a', 'b', 'c']) await world.append(log, [value]).stable;
    await log.deleteRecordsBefore(1, permitFor(log));
    await (await world.manager()).deleteLog(TOPIC_ID, 3, { keepMs: 50 * HOUR_MS });
    expect(await (await world.manager()).storedLogs()).toEqual([]);
    return world;
  };
  const names = (world: World) =>
    world.memory.locations().filter((location) => location !== `${DIRECTORY}/checkpoints`);
  const flushEventLoop = async () => {
    for (let count = 0; count < 10; count++) await turn();
  };

  it.each([
    ['removed after a minute if another copy is confirmed', [{ holder: 'broker 2', id: `${TOPIC_ID}/3` }], 0],
    ['kept if no other copy is confirmed', [], 1],
  ])('a stray log is %s', async (_, copies, expected) => {
    const world = await setUp();
    await world.open();
    const laterReason = () => ({ kind: 'held-elsewhere' as const, copies });
    await (await world.manager()).deleteLog(TOPIC_ID, 3, { keepMs: HOUR_MS, laterReason });
    world.time.advance(60_000);
    await flushEventLoop();
    expect(names(world)).toHaveLength(expected);
    await world.stop();
  });

  it('a deleted log is restored if its partition returns within the grace period, also after a restart', async () => {
    for (const restarts of [0, 1]) {
      const world = await setUp();
      world.time.advance(30 * HOUR_MS);
      if (restarts > 0) await world.stop();
      const log = await world.open();
      expect(log.logStartOffset).toBe(1);
      expect(await readAll(log)).toEqual(['b', 'c']);
      world.time.advance(60 * HOUR_MS);
      await flushEventLoop();
      expect(names(world)).toEqual([ORDERS_LOCATION]);
    }
  });

  it('a deleted log is removed from disk when its grace period ends, and not before', async () => {
    const world = await setUp();
    for (let hour = 0; hour < 49; hour++) world.time.advance(HOUR_MS);
    await flushEventLoop();
    expect(names(world)).toHaveLength(1);
    for (let hour = 0; hour < 3; hour++) world.time.advance(HOUR_MS);
    await flushEventLoop();
    expect(names(world)).toEqual([]);
    expect(await world.open()).toMatchObject({ logStartOffset: 0, logEndOffset: 0 });
  });
});

describe('a log with batches in value files', () => {
  let root: string;
  let world: World;
  const filesOf = async (): Promise<string[]> => {
    const directory = join(root, `orders-3.${TOPIC_ID}`);
    return (await readdir(directory)).filter((name) => name.endsWith('.values')).map((name) => join(directory, name));
  };
  beforeEach(async () => {
    root = await mkdtemp(join(tmpdir(), 'barnabas-damaged-'));
    world = new World({
      factory: levelStoreFactory,
      directory: root,
      limits: { minValueFileBytes: 1, tailCacheBytes: 0 },
    });
    const log = await world.open();
    for (const value of ['a-end', 'b-end', 'c-end', 'd-end']) await world.append(log, [value]).stable;
    log.noteHighWatermark(4);
    await world.stop();
  });
  afterEach(async () => {
    await world.stop();
    await rm(root, { recursive: true, force: true });
  });

  it('a log detects a flipped bit on read, and continues without that record once the loss is accepted', async () => {
    const [file = ''] = await filesOf();
    const bytes = await readFile(file);
    bytes.writeUInt8(bytes.readUInt8(bytes.indexOf('b-end')) ^ 1, bytes.indexOf('b-end'));
    await writeFile(file, bytes);
    await expect(readAll(await world.open())).rejects.toMatchObject({ errorName: 'KAFKA_STORAGE_ERROR' });
    await world.stop();
    const log = await openAcceptingLoss(world);
    expect(await readAll(log)).toEqual(['a-end', 'c-end', 'd-end']);
    expect(await log.verify()).toMatchObject({ corruption: undefined });
  });

  it.each([0, 150])(
    'a log does not open with its last value file truncated to %d bytes, until the loss is accepted',
    async (size) => {
      const [file = ''] = await filesOf();
      await truncate(file, size);
      const lostFrom = size === 0 ? 0 : 1;
      for (let time = 0; time < 2; time++) await expect(world.open()).rejects.toMatchObject({ facts: { lostFrom } });
      await openAcceptingLoss(world);
      const log = await world.reopen();
      expect(await readAll(log)).toEqual(['a-end'].slice(0, lostFrom));
      expect(log.logEndOffset).toBe(4);
    },
  );

  it('a log reports a missing value file, and keeps its offsets once the loss is accepted', async () => {
    const [file = ''] = await filesOf();
    await rm(file);
    await expect(world.open().then(readAll)).rejects.toThrow(/orders-3 is damaged: .*value file 1 is missing/);
    await world.stop();
    const log = await openAcceptingLoss(world);
    expect(await readAll(log)).toEqual([]);
    expect(world.append(log, ['e-end']).baseOffset).toBe(4);
  });
});
