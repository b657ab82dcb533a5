/** After an accepted loss, a log serves the records that only tiered storage still has. */
import { deferred, present } from '@barnabas/common';
import { MemoryObjects } from '@barnabas/store';
import fc from 'fast-check';
import { DEFAULT_LOG_CONFIG } from '../index.js';
import type { PartitionLog } from '../index.js';
import { OFFSETS_PER_EPOCH } from '../recovery/log-losses.js';
import { decodeKey } from '../format/keys.js';
import {
  batchOf,
  markerOf,
  ORDERS,
  ORDERS_LOCATION,
  permitFor,
  readAll,
  turn,
  valuesOf,
  World,
} from '../test-support.js';

const CONFIG = { ...DEFAULT_LOG_CONFIG, segmentBytes: 300, remoteStorageEnable: true, localRetentionBytes: 0 };
const EPOCH = 9;

let objects: MemoryObjects;
let lost: World;
let world: World;
beforeEach(() => {
  objects = new MemoryObjects();
  lost = new World({ objects });
  world = new World({ objects, limits: { tailCacheBytes: 0 } });
});

async function fill(log: PartitionLog, count: number, leaderEpoch: number): Promise<string[]> {
  const values = Array.from({ length: count }, (_, n) => `${leaderEpoch}-${n}-${'x'.repeat(20)}`);
  for (const value of values) world.append(log, [value], { leaderEpoch });
  await log.whenStable();
  return values;
}

/** Returns the end of the uploaded records. */
async function upload({ tier, logEndOffset }: PartitionLog): Promise<number> {
  await tier?.copy({ maxOffset: logEndOffset, pace: () => Promise.resolve() });
  await tier?.applyLocalRetention({ now: world.time.now(), highWatermark: logEndOffset });
  await tier?.deleteExpired();
  return (await tier?.copiedEndOffset()) ?? 0;
}

async function acceptLoss(): Promise<PartitionLog> {
  await world.stop();
  return (await world.manager()).openLog(ORDERS, CONFIG, { acceptLoss: true, isOutdated: true, leaderEpoch: EPOCH });
}

test.each([0, 7])('a disk with %i records recovers all tiered ones, and changes no object', async (kept) => {
  const old = await lost.open(CONFIG);
  const values = [...(await fill(old, 10, 1)), ...(await fill(old, 10, 2))].slice(0, await upload(old));
  const before = [...objects.objects];
  if (kept > 0) await fill(await world.open(CONFIG), kept, 1);
  const log = await acceptLoss();
  expect(await readAll(log)).toEqual(values);
  expect(log).toMatchObject({ logEndOffset: EPOCH * OFFSETS_PER_EPOCH, losses: [{ offset: 18 }] });
  values.push(...(await fill(log, 10, EPOCH)));
  await upload(log);
  world.crash();
  expect(await readAll(await world.open(CONFIG))).toEqual(values);
  expect([...objects.objects]).toEqual(expect.arrayContaining(before));
});

test('recovery starts at the oldest object, and ignores a history that an election replaced', async () => {
  const old = await lost.open(CONFIG);
  await fill(old, 30, 1);
  await old.deleteRecordsBefore(6, permitFor(old));
  await upload(old);
  await old.truncateTo(12, permitFor(old));
  await fill(old, 7, 2);
  const values = await readAll(old, 6, { maxOffset: await upload(old) });
  const log = await acceptLoss();
  expect([log.logStartOffset, await readAll(log)]).toEqual([6, values]);
});

test('recovery keeps local records that differ from the objects', async () => {
  const old = await lost.open(CONFIG);
  await fill(old, 20, 1);
  await upload(old);
  const values = await fill(await world.open(CONFIG), 5, 2);
  expect(await readAll(await acceptLoss())).toEqual(values);
});

/** Returns the values of a tiered log whose second epoch starts at offset 4. */
async function damageBatches(offsets: readonly number[]): Promise<string[]> {
  const log = await world.open({ ...CONFIG, localRetentionBytes: -1 });
  const values = [...(await fill(log, 4, 1)), ...(await fill(log, 10, 2))];
  expect(await upload(log)).toBeGreaterThan(8);
  await world.stop();
  const disk = present(world.memory.disk(ORDERS_LOCATION), 'the log');
  for (const { key } of disk.written.range({ chunkBytes: 1 })) {
    const { offset = -1, kind } = decodeKey(key) ?? {};
    if (offsets.includes(offset) && kind !== 'segmentEnd') disk.corrupt(key, (value) => value.fill(0, 70));
  }
  return values;
}

/** Returns the gaps, and their parts that are in tiered storage. */
async function inspect(config = CONFIG) {
  const { gaps, tieredGaps = [] } = await (await world.manager()).inspectLog(ORDERS, config, EPOCH);
  return [gaps, tieredGaps].map((ranges) => ranges.map((one) => `${one.fromOffset}-${one.toOffset}`).join());
}

test('an inspection reports which gaps tiered storage can fill', async () => {
  const values = await damageBatches([1, 7, 12]);
  expect(await inspect()).toEqual(['1-2,7-8,12-13', '1-2,7-8']);
  expect(await readAll(await acceptLoss())).toEqual(values.toSpliced(12, 1));
});

test('an inspection relies on no object if the topic is no longer tiered, or the store fails or hangs', async () => {
  await damageBatches([1, 7]);
  expect(await inspect({ ...CONFIG, remoteStorageEnable: false })).toEqual(['1-2,7-8', '']);
  await world.stop();
  objects.failure = 'the network is down';
  expect(await inspect()).toEqual(['1-2,7-8', '']);
  await world.stop();
  jest.spyOn(objects, 'list').mockImplementation(() => {
    world.time.advance(3_000);
    return new Promise(() => undefined);
  });
  expect(await inspect()).toEqual(['1-2,7-8', '']);
});

test.each([0, 7])('an inspection of a disk with %i records reports the end that tiered storage has', async (kept) => {
  const old = await lost.open(CONFIG);
  await fill(old, 10, 1);
  await fill(old, 10, 2);
  const endOffset = await upload(old);
  if (kept > 0) await fill(await world.open(CONFIG), kept, 1);
  await world.stop();
  const summary = await (await world.manager()).inspectLog(ORDERS, CONFIG, EPOCH);
  const gaps = [{ fromOffset: kept, toOffset: endOffset }];
  expect(summary).toMatchObject({ logEndOffset: endOffset, gaps, tieredGaps: gaps, isEndKnown: false });
  expect(summary.epochs.at(-1)?.leaderEpoch).toBe(2);
});

describe('the inspections of many partitions', () => {
  let requests: (() => void)[];
  let inspections: Promise<unknown>;
  beforeEach(async () => {
    requests = [];
    jest.spyOn(objects, 'list').mockImplementation(() => {
      const { promise, resolve } = deferred<[]>();
      requests.push(() => resolve([]));
      return promise;
    });
    const logs = await world.manager();
    const partitions = Array.from({ length: 40 }, (_, partition) => ({ ...ORDERS, partition }));
    inspections = Promise.all(partitions.map((partition) => logs.inspectLog(partition, CONFIG, EPOCH)));
    for (let turns = 0; turns < 20; turns++) await turn();
  });

  test('take turns at a slow store, and all finish', async () => {
    for (let round = 0; round < 5; round++) {
      expect(requests).toHaveLength(8);
      world.time.advance(2_000);
      for (const respond of requests.splice(0)) respond();
      await turn();
    }
    await inspections;
    expect(world.warnings).toEqual([]);
  });

  test('give up on a hung store together, and send it no further request', async () => {
    world.time.advance(6_000);
    await inspections;
    for (const respond of requests) respond();
    await turn();
    expect([requests.length, world.warnings.length]).toEqual([8, 40]);
  });
});

test('damaged local batches are restored from their objects', async () => {
  const values = await damageBatches([2, 3, 4, 7]);
  const recovered = await acceptLoss();
  expect([recovered.tier?.localStartOffset, await readAll(recovered)]).toEqual([0, values]);
});

test('a recovered transaction stays aborted', async () => {
  const old = await lost.open(CONFIG);
  const producer = { producerId: 77, producerEpoch: 0, baseSequence: 0, isTransactional: true };
  old.appendAsFollower(batchOf(['aborted'], { ...producer, partitionLeaderEpoch: 0 }));
  old.appendAsFollower(markerOf({ outcome: 'abort', baseOffset: 1, partitionLeaderEpoch: 0 }));
  await fill(old, 10, 0);
  await upload(old);
  const log = await acceptLoss();
  const request = { offset: 0, maxOffset: 1, maxBytes: 1000, minOneBatch: true };
  expect(valuesOf((await log.read(request)).batches)).toEqual(['aborted']);
  expect(valuesOf((await log.read({ ...request, committedOnly: true })).batches)).toEqual([]);
});

test('the aborted transactions of a damaged segment end are found in tiered storage', async () => {
  const log = await world.open(CONFIG);
  const producer = { producerId: 77, producerEpoch: 0, baseSequence: 0, isTransactional: true };
  log.appendAsFollower(batchOf(['aborted'], { ...producer, partitionLeaderEpoch: 0 }));
  log.appendAsFollower(markerOf({ outcome: 'abort', baseOffset: 1, partitionLeaderEpoch: 0 }));
  await fill(log, 10, 0);
  await upload(log);
  await world.stop();
  const reopened = await world.open(CONFIG);
  const disk = present(world.memory.disk(ORDERS_LOCATION), 'the log');
  // The first one only marks the log start.
  const [, first] = disk.written.range({ chunkBytes: 1 });
  disk.corrupt(present(first, 'a segment end').key, (value) => value.fill(7, value.length - 2));
  const request = { offset: 0, maxOffset: 1, maxBytes: 1000, minOneBatch: true, committedOnly: true };
  expect(await reopened.read(request).then(({ batches, nextOffset }) => [valuesOf(batches), nextOffset])).toEqual([
    [],
    1,
  ]);
});

/** Stops the broker, and damages or removes the segment ends at these offsets. */
async function damageEnds(damaged: readonly number[], missing: readonly number[] = []): Promise<void> {
  await world.stop();
  const store = await world.memory.open(ORDERS_LOCATION);
  for (const { key, value } of (await store.readChunk({ chunkBytes: 1_000_000 })).entries) {
    const { offset = -1, kind } = decodeKey(key) ?? {};
    if (kind !== 'segmentEnd') continue;
    if (missing.includes(offset)) await store.write([{ type: 'del', key }], { sync: true });
    if (damaged.includes(offset))
      await store.write([{ type: 'put', key, value: Buffer.from(value).fill(7, value.length - 2) }], { sync: true });
  }
  await store.close();
}

test.each([
  { damaged: [9, 10], missing: [] },
  { damaged: [], missing: [9, 10] },
  { damaged: [3, 6, 9, 10], missing: [] },
  { damaged: [9, 10], missing: [3] },
  { damaged: [3], missing: [] },
  { damaged: [], missing: [0, 9, 10] },
  { damaged: [], missing: [0, 3, 6, 9, 10] },
])('damage to the ends of tiered segments costs no record, and reveals no aborted one: %j', async (ends) => {
  const log = await world.open(CONFIG);
  const producer = { producerId: 77, producerEpoch: 0, baseSequence: 0, isTransactional: true };
  log.appendAsFollower(batchOf(['aborted'], { ...producer, partitionLeaderEpoch: 0 }));
  log.appendAsFollower(markerOf({ outcome: 'abort', baseOffset: 1, partitionLeaderEpoch: 0 }));
  const values = [...(await fill(log, 3, 0)), ...(await fill(log, 5, 1))];
  expect([await upload(log), log.tier?.localStartOffset]).toEqual([9, 9]);
  await damageEnds(ends.damaged, ends.missing);
  const recovered = await acceptLoss();
  expect(await readAll(recovered, 2)).toEqual(values);
  const request = { offset: 0, maxOffset: 1, maxBytes: 1000, minOneBatch: true };
  expect(valuesOf((await recovered.read(request)).batches)).toEqual(['aborted']);
  expect(valuesOf((await recovered.read({ ...request, committedOnly: true })).batches)).toEqual([]);
});

test('a damaged segment end is restored only from a complete set of the log’s own objects', async () => {
  const log = await world.open(CONFIG);
  const values = await fill(log, 10, 0);
  const tieredTo = await upload(log);
  const own = new Map(objects.objects);
  const other = await lost.open(CONFIG);
  await fill(other, 10, 2);
  await upload(other);
  await damageEnds([tieredTo, 10]);
  await expect(acceptLoss()).rejects.toThrow('is corrupt');
  for (const name of own.keys()) objects.objects.delete(name);
  await expect(acceptLoss()).rejects.toThrow('is corrupt');
  objects.objects.clear();
  for (const [name, body] of [...own].slice(1)) objects.objects.set(name, body);
  await expect(acceptLoss()).rejects.toThrow('is corrupt');
  for (const [name, body] of own) objects.objects.set(name, body);
  expect(await readAll(await acceptLoss())).toEqual(values);
});

describe('a damaged segment end whose object was deleted, while a replaced object ends at the same offset', () => {
  async function replaceHistory(leader: World): Promise<{ values: string[]; own: Map<string, Buffer> }> {
    const old = await leader.open({ ...CONFIG, localRetentionBytes: -1 });
    const values = (await fill(old, 10, 1)).slice(0, 6);
    await upload(old);
    if (leader === world) await old.truncateTo(6, permitFor(old));
    else await fill(await world.open(CONFIG), 6, 1);
    const log = await world.reopen(CONFIG);
    await log.setLosses([{ leaderEpoch: 2, offset: 6 }]);
    values.push(...(await fill(log, 4, 2)));
    const replaced = new Set(objects.objects.keys());
    expect([await upload(log), log.tier?.localStartOffset]).toEqual([9, 9]);
    const own = new Map([...objects.objects].filter(([name]) => !replaced.has(name)));
    expect(own.size).toBe(1);
    for (const name of own.keys()) objects.objects.delete(name);
    await damageEnds([9, 10]);
    return { values, own };
  }

  test('is not restored from records that the log has truncated', async () => {
    const { values, own } = await replaceHistory(world);
    for (let attempt = 0; attempt < 2; attempt++) await expect(acceptLoss()).rejects.toThrow('is corrupt');
    for (const [name, body] of own) objects.objects.set(name, body);
    expect(await readAll(await acceptLoss())).toEqual(values);
  });

  test('is restored from the replaced object if the log never had its records, a documented limit of BRP5', async () => {
    await replaceHistory(lost);
    expect((await readAll(await acceptLoss())).map((value) => value[0]).join('')).toBe('1111111112');
  });
});

describe.each(['written', 'adopted'])('a damaged link in the chain of %s tiered segments', (origin) => {
  async function damageLinks(how: 'damaged' | 'missing'): Promise<string[]> {
    const config = { ...CONFIG, segmentBytes: 1 };
    const leader = await (origin === 'written' ? world : lost).open(config);
    const values = await fill(leader, 300, 1);
    const tieredTo = await upload(leader);
    if (origin === 'adopted') {
      const follower = await world.open(config);
      const remotePart = (await leader.tier?.describeRemotePart())?.bytes;
      await follower.truncateFullyAndStartAt(tieredTo, permitFor(follower), { compactedTo: 0, remotePart });
    }
    const links = origin === 'written' ? [172, 44] : [256, 128];
    await (how === 'damaged' ? damageEnds(links) : damageEnds([], links));
    return origin === 'written' ? values : values.slice(0, tieredTo);
  }

  test.each(['damaged', 'missing'] as const)('does not keep the log offline if it is %s', async (how) => {
    const values = await damageLinks(how);
    // A log that has written its own segment ends opens without tiered storage.
    if (origin === 'written') objects.failure = 'the network is down';
    const log = await world.open(CONFIG);
    objects.failure = undefined;
    expect(await readAll(log)).toEqual(values);
    await log.truncateTo(290, permitFor(log));
    expect(await readAll(log)).toEqual(values.slice(0, 290));
  });
});

/** Corrupts the batches and segment ends in the range, as a bad sector does. */
function damageRange(from: number, to: number, includesEnds: boolean): void {
  const disk = present(world.memory.disk(ORDERS_LOCATION), 'the log');
  for (const { key } of disk.written.range({ chunkBytes: 1 })) {
    const { offset = -1, kind } = decodeKey(key) ?? {};
    const isHit = kind === 'segmentEnd' ? includesEnds && from < offset && offset <= to : from <= offset && offset < to;
    if (isHit) disk.corrupt(key, (value) => value.fill(7, value.length - 6));
  }
}

const segmentBytes = fc.constantFrom(100, 200, 300, 500, 10_000);
const elections = fc.record({
  shared: fc.integer({ min: 0, max: 6 }),
  replaced: fc.integer({ min: 1, max: 8 }),
  current: fc.integer({ min: 1, max: 8 }),
  oldSegmentBytes: segmentBytes,
  newSegmentBytes: segmentBytes,
  uploads: fc.constantFrom('nothing', 'closed segments', 'everything'),
  damagedFrom: fc.nat(13),
  damaged: fc.integer({ min: 1, max: 14 }),
  includesEnds: fc.boolean(),
});

test('BRP5: neither a repair nor a later read returns a record that an unclean election has replaced', async () => {
  await fc.assert(
    fc.asyncProperty(elections, async ({ shared, replaced, current, damagedFrom, damaged, ...plan }) => {
      objects = new MemoryObjects();
      lost = new World({ objects });
      world = new World({ objects, limits: { tailCacheBytes: 0 } });
      const config = { ...CONFIG, segmentBytes: plan.oldSegmentBytes, localRetentionBytes: -1 };
      await fill(await lost.open(config), shared + replaced, 1);
      await upload(await lost.reopen(config));
      const elected = await world.open({ ...config, segmentBytes: plan.newSegmentBytes });
      const values = await fill(elected, shared, 1);
      await elected.setLosses([{ leaderEpoch: 2, offset: shared }]);
      values.push(...(await fill(elected, current, 2)));
      if (plan.uploads === 'closed segments') await upload(elected);
      if (plan.uploads === 'everything') await upload(await world.reopen(config));
      world.crash();
      const from = damagedFrom % values.length;
      damageRange(from, from + damaged, plan.includesEnds);

      const log = await acceptLoss();
      const found = await readAll(log);
      // Without a later segment end, a tiered batch may be impossible to tell from a replaced one.
      const isRestored = plan.uploads === 'everything' && !plan.includesEnds;
      const kept = values.filter((_, offset) => isRestored || offset < from || offset >= from + damaged);
      expect(found).toEqual(values.filter((value) => found.includes(value)));
      expect(found).toEqual(expect.arrayContaining(kept));
      found.push(...(await fill(log, 4, EPOCH)));
      await upload(log);
      expect(log.tier?.localStartOffset).toBeGreaterThan(values.length);
      expect(await readAll(await world.reopen(CONFIG))).toEqual(found);
    }),
    { numRuns: 400, seed: 1 },
  );
});

test('a lost disk recovers the latest history, however its objects overlap those of a replaced one', async () => {
  await fc.assert(
    fc.asyncProperty(elections, async ({ shared, replaced, current, oldSegmentBytes, newSegmentBytes }) => {
      objects = new MemoryObjects();
      world = new World({ objects });
      const lead = async (bytes: number, ...counts: number[]): Promise<string[]> => {
        const [leader, values] = [new World({ objects }), [] as string[]];
        const log = await leader.open({ ...CONFIG, segmentBytes: bytes });
        for (const [at, count] of counts.entries()) values.push(...(await fill(log, count, at + 1)));
        await upload(await leader.reopen(CONFIG));
        return values;
      };
      await lead(oldSegmentBytes, shared + replaced);
      const values = await lead(newSegmentBytes, shared, current);
      expect(await readAll(await acceptLoss())).toEqual(values);
    }),
    { numRuns: 300, seed: 1 },
  );
});

test('an object whose last batch is in a gap is used once a later object proves its epoch', async () => {
  const old = await lost.open(CONFIG);
  const log = await world.open({ ...CONFIG, segmentBytes: 10_000 });
  for (const one of [old, log]) await fill(one, 4, 1).then(() => fill(one, 6, 2));
  const values = await readAll(log);
  await upload(old);
  world.crash();
  damageRange(2, 6, false);
  expect(await readAll(await acceptLoss())).toEqual(values);
});

test('records after a missing object are reported, and do not reappear later', async () => {
  const old = await lost.open(CONFIG);
  const values = (await fill(old, 20, 0)).slice(0, 3);
  await upload(old);
  const [, [name, body] = ['', Buffer.alloc(0)]] = objects.objects;
  objects.objects.delete(name);
  const log = await acceptLoss();
  expect(world.warnings).toContain('Ignoring tiered objects that do not continue the recovered log');
  objects.objects.set(name, body);
  values.push(...(await fill(log, 10, EPOCH)));
  await upload(log);
  expect(await readAll(log)).toEqual(values);
});

test('the log stays closed while tiered storage is unreachable', async () => {
  const old = await lost.open(CONFIG);
  const values = (await fill(old, 20, 1)).slice(0, await upload(old));
  objects.failure = 'the network is down';
  await expect(acceptLoss()).rejects.toThrow('Cannot recover orders-3 from tiered storage');
  objects.failure = undefined;
  expect(await readAll(await acceptLoss())).toEqual(values);
});
