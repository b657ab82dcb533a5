import { createHash } from 'node:crypto';
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { present } from '@barnabas/common';
import { BatchBuilder, readBatchHeader } from '@barnabas/protocol';
import { EncryptedStores, levelStoreFactory, MasterKeys, MemoryObjects, StoreError } from '@barnabas/store';
import fc from 'fast-check';
import { KeyMap } from '../index.js';
import type { LogConfig, PartitionLog, RepairPeers } from '../index.js';
import { decodeKey } from '../format/keys.js';
import {
  markerOf,
  ORDERS,
  ORDERS_LOCATION,
  permitFor,
  readAll,
  TOPIC_ID,
  turn,
  valuesOf,
  World,
} from '../test-support.js';
import type { WorldOptions } from '../test-support.js';

const TIMEOUT_MS = 60_000;
const VALUES = Array.from({ length: 12 }, (_, offset) => `value ${offset}`);
const pace = async (): Promise<void> => {};

class Replica {
  readonly world: World;
  log!: PartitionLog;
  isReachable = true;
  isReplaceable = true;
  maySalvage = true;
  copiedBytes = 0;

  constructor(
    all: readonly Replica[],
    readonly config: Partial<LogConfig>,
    options: WorldOptions,
  ) {
    const peers: RepairPeers = {
      nodeId: all.length,
      maySalvage: () => this.maySalvage,
      timeoutMs: TIMEOUT_MS,
      sourcesOf: () => [...all.keys()].filter((id) => all[id] !== this),
      isReplaceable: () => this.isReplaceable,
      offsetsOf: async () => undefined,
      read: async (id, _log, range) => {
        const { isReachable, world } = present(all[id], 'a replica');
        if (!isReachable) throw new Error('connection refused');
        const copy = await (await world.manager()).repairableDisks[0]?.readIntact(ORDERS, range);
        for (const { length } of copy?.batches ?? []) this.copiedBytes += length;
        return copy;
      },
    };
    this.world = new World({ ...options, peers, limits: { tailCacheBytes: 0, ...options.limits } });
  }

  async open(): Promise<PartitionLog> {
    this.log = await this.world.open(this.config);
    return this.log;
  }

  async write(values = VALUES, leaderEpoch = 0): Promise<void> {
    for (const value of values) await this.world.append(this.log, [value], { leaderEpoch }).stable;
  }

  damage(offset: number, { isSegmentEnd = false, from = 20, to = 24, byte = 0x55 } = {}): void {
    const disk = present(this.world.memory.disk(ORDERS_LOCATION), 'the log');
    const entry = disk.written
      .range({ chunkBytes: 1 })
      .find(({ key }) => decodeKey(key)?.offset === offset && (decodeKey(key)?.kind === 'segmentEnd') === isSegmentEnd);
    disk.corrupt(present(entry, 'the entry').key, (value) => value.fill(byte, from, to));
  }

  /** Returns the bytes repaired, and the problems. */
  async scrub(): Promise<[number, ...string[]]> {
    const result: [number, ...string[]] = [0];
    for (let offset = 0; offset < Infinity; ) {
      const step = await this.log.scrub(offset);
      result[0] += step.repairedBytes;
      if (step.problem !== undefined) result.push(step.problem);
      offset = step.nextOffset;
    }
    return result;
  }
}

async function replicas(config: Partial<LogConfig> = {}, options = (_id: number): WorldOptions => ({})) {
  const all: Replica[] = [];
  for (const id of [0, 1, 2]) all.push(new Replica(all, config, options(id)));
  for (const replica of all) await replica.open();
  return all as [Replica, Replica, Replica];
}

async function filled(...args: Parameters<typeof replicas>) {
  const all = await replicas(...args);
  for (const replica of all) await replica.write();
  return all;
}

/** Advances the replicas' clocks until the work ends. */
async function withTime<T>(all: readonly Replica[], work: Promise<T>): Promise<T> {
  let isDone = false;
  void Promise.allSettled([work]).then(() => (isDone = true));
  for (await turn(); !isDone; await turn()) for (const { world } of all) world.time.advance(500);
  return work;
}

const encrypted = (id: number): WorldOptions => ({
  encrypt: (stores) => new EncryptedStores(stores, new MasterKeys([{ name: 'key', bytes: Buffer.alloc(32, id) }])),
});

it.each([
  ['plain', undefined],
  ['encrypted', encrypted],
])('%s replicas with overlapping damage repair each other durably', async (_, options) => {
  const all = await filled({ segmentBytes: 400 }, options);
  for (const [id, replica] of all.entries()) for (const offset of [id, id + 1, 11 - id]) replica.damage(offset);
  expect(await Promise.all(all.map(({ log }) => readAll(log)))).toEqual([VALUES, VALUES, VALUES]);
  for (const replica of all) {
    expect(replica.copiedBytes).toBeLessThan(replica.log.sizeInBytes / 3);
    replica.world.crash();
    expect(await (await replica.open()).verify()).toMatchObject({ records: 12, corruption: undefined });
  }
});

it('a log serves its other batches and takes appends while it waits for a replica', async () => {
  const [a, b, c] = await filled();
  a.damage(5);
  b.isReachable = c.isReachable = false;
  await expect(withTime([a], readAll(a.log, 5))).rejects.toMatchObject({ errorName: 'OFFSET_NOT_AVAILABLE' });
  expect((await a.log.read({ offset: 0, maxOffset: 12, maxBytes: 1e6, minOneBatch: true })).nextOffset).toBe(5);
  await a.write(['more']);
  expect(await readAll(a.log, 6)).toEqual([...VALUES.slice(6), 'more']);
  c.isReachable = true;
  await withTime([a], a.scrub());
  expect(await readAll(a.log)).toEqual([...VALUES, 'more']);
});

it('after the timeout, a scrub takes a log offline only if another replica can replace it', async () => {
  const [a, b, c] = await filled();
  a.damage(5);
  a.isReplaceable = b.isReachable = c.isReachable = false;
  expect(await withTime([a], a.scrub())).toEqual([0, expect.stringContaining('offsets 5 to 5')]);
  expect(a.log.offline).toBeUndefined();
  a.isReplaceable = true;
  await expect(withTime([a], a.scrub())).rejects.toMatchObject({ facts: { corrupt: true, lostFrom: 5 } });
});

it('batches of another leader epoch, or after a loss that is not shared, are rejected', async () => {
  const [a, b, c] = await replicas();
  await Promise.all([a.write(), b.write(VALUES, 1), c.write()]);
  await c.log.setLosses([{ leaderEpoch: 2, offset: 5 }]);
  a.damage(4);
  a.damage(5);
  await expect(readAll(a.log)).rejects.toMatchObject({ facts: { corrupt: true, lostFrom: 5 } });
});

it('replicas that all find damage during recovery repair each other', async () => {
  const all = await filled();
  for (const [id, replica] of all.entries()) {
    replica.world.crash();
    replica.damage(4 * id);
    await replica.world.manager();
  }
  const logs = await withTime(all, Promise.all(all.map((replica) => replica.open())));
  for (const log of logs) expect(await log.verify()).toMatchObject({ records: 12, corruption: undefined });
});

it('recovery does not take the first batch of an epoch from a replica that has diverged there', async () => {
  const [a, b, c] = await filled();
  await Promise.all([a.write(['x', 'y'], 1), b.write(['stale', 'stale']), c.write(['x', 'y'], 1)]);
  a.world.crash();
  a.damage(12);
  expect(await readAll(await a.open(), 12)).toEqual(['x', 'y']);
});

it('nor does it take that batch from a diverged copy that a replica has set aside', async () => {
  const [a, b, c] = await filled();
  await b.write(['stale']);
  await (await b.world.manager()).deleteLog(TOPIC_ID, ORDERS.partition, { isDamaged: true });
  await b.open().then(() => b.write());
  for (const replica of [a, b, c]) await replica.write(['x', 'y'], 1);
  a.world.crash();
  for (const replica of [a, b]) replica.damage(12);
  expect(await readAll(await a.open(), 12)).toEqual(['x', 'y']);
});

it('BRP5: no damage makes a log take a record from a diverged replica or copy', async () => {
  const plans = fc.record({
    shared: fc.nat(4),
    current: fc.integer({ min: 1, max: 5 }),
    segmentBytes: fc.constantFrom(100, 200, 10_000),
    isSetAside: fc.boolean(),
    isStopped: fc.boolean(),
    from: fc.nat(8),
    count: fc.integer({ min: 1, max: 9 }),
    includesEnds: fc.boolean(),
  });
  await fc.assert(
    fc.asyncProperty(plans, async ({ shared, current, segmentBytes, ...plan }) => {
      const [a, b, c] = await replicas({ segmentBytes });
      const values = VALUES.slice(0, shared + current);
      for (const replica of [a, b, c]) await replica.write(values.slice(0, shared));
      await b.write(VALUES.map(() => 'stale'));
      if (plan.isSetAside) await (await b.world.manager()).deleteLog(TOPIC_ID, ORDERS.partition, { isDamaged: true });
      for (const replica of [a, c]) await replica.write(values.slice(shared), 1);
      if (plan.isStopped) await a.world.stop();
      a.world.crash();
      const from = plan.from % values.length;
      const disk = present(a.world.memory.disk(ORDERS_LOCATION), 'the log');
      for (const { key } of disk.written.range({ chunkBytes: 1 })) {
        const { offset = -1, kind } = decodeKey(key) ?? {};
        const last = kind === 'segmentEnd' ? (plan.includesEnds ? offset - 1 : -1) : offset;
        if (from <= last && last < from + plan.count) disk.corrupt(key, (value) => value.fill(0x55, 20, 24));
      }
      const read = a.open().then((log) => readAll(log));
      const found = await withTime([a], read).catch((error: unknown) => {
        expect(error).toMatchObject({ facts: { corrupt: true } });
        return values;
      });
      expect(found).toEqual(values);
    }),
    { numRuns: 500, seed: 1 },
  );
});

it('a log stays online if it is truncated while a read waits for a repair', async () => {
  const [a, b, c] = await filled();
  a.damage(8);
  b.isReachable = c.isReachable = false;
  const read = readAll(a.log, 8);
  for (let turns = 0; turns < 20; turns++) await turn();
  await a.log.truncateTo(6, permitFor(a.log));
  await expect(withTime([a], read)).rejects.toMatchObject({ errorName: 'OFFSET_OUT_OF_RANGE' });
  expect(await readAll(a.log)).toEqual(VALUES.slice(0, 6));
});

it('a log that is reopened for repair rejects a batch of another epoch than it had', async () => {
  const [a] = await filled();
  await a.write(['x', 'y'], 1);
  const failure = new StoreError('corrupt', 'a table is damaged', ORDERS_LOCATION);
  jest.spyOn(a.world.store(), 'read').mockImplementation(() => {
    throw failure;
  });
  jest.spyOn(a.world.store(), 'readChunk').mockRejectedValue(failure);
  await expect(a.scrub()).rejects.toMatchObject({ facts: { kind: 'needs-repair' } });
  await (await a.world.manager()).closeLog(TOPIC_ID, ORDERS.partition);
  a.damage(12, { from: 12, to: 16, byte: 0 });
  await expect(a.open()).rejects.toThrow('undone a truncation');
  a.world.crash();
  await expect(a.open()).rejects.toThrow('unfinished repair');
});

it('repeated requests for a range make one private copy of a log that is set aside', async () => {
  const [{ world }] = await filled();
  const logs = await world.manager();
  await logs.deleteLog(TOPIC_ID, ORDERS.partition, { isDamaged: true });
  const copies = jest.spyOn(world.memory, 'openReadOnly');
  const read = () => logs.repairableDisks[0]?.readIntact(ORDERS, { fromOffset: 2, toOffset: 3 });
  await Promise.all([read(), read()]);
  expect(valuesOf((await read())?.batches ?? [])).toEqual(['value 2']);
  expect(copies).toHaveBeenCalledTimes(1);
});

it('a log whose end is unknown after a crash is not repaired', async () => {
  const [a] = await filled();
  a.world.crash();
  a.damage(11);
  await expect(a.open()).rejects.toMatchObject({ facts: { corrupt: true, lostFrom: 11 } });
});

it.each(['closed', 'set aside'])('a log that is %s supplies its intact batches', async (state) => {
  const [a, b, c] = await filled();
  a.damage(5);
  b.damage(6);
  c.damage(5);
  const logs = await b.world.manager();
  await logs.closeLog(TOPIC_ID, ORDERS.partition);
  if (state === 'set aside') await logs.deleteLog(TOPIC_ID, ORDERS.partition, { isDamaged: true }).then(() => b.open());
  expect(await readAll(a.log)).toEqual(VALUES);
});

it('a replica supplies batches that it has moved to tiered storage, and does not scrub them', async () => {
  const config = { segmentBytes: 300, remoteStorageEnable: true, localRetentionBytes: 0 };
  const [a, b, c] = await filled(config, () => ({ objects: new MemoryObjects() }));
  await b.log.tier?.copy({ maxOffset: 12, pace });
  await b.log.tier?.applyLocalRetention({ now: b.world.time.now(), highWatermark: 12 });
  expect(b.log.tier?.localStartOffset).toBeGreaterThan(1);
  a.damage(1);
  c.damage(1);
  expect(await readAll(a.log)).toEqual(VALUES);
  expect(await b.scrub()).toEqual([0]);
});

it('a scrub restores an abort marker, its segment end and a leader epoch', async () => {
  const all = await replicas({ segmentBytes: 200 });
  const [a] = all;
  for (const replica of all) {
    const options = { leaderEpoch: 0, now: replica.world.time.now(), origin: 'coordinator' } as const;
    replica.log.appendAsLeader(
      keyed('k=aborted', { producerId: 77, producerEpoch: 0, baseSequence: 0, isTransactional: true }),
      options,
    );
    replica.log.appendAsLeader(markerOf({ outcome: 'abort', producerEpoch: 1 }), options);
    expect(replica.log.logEndOffset).toBe(2);
    await replica.write();
  }
  a.damage(1);
  a.damage(2, { isSegmentEnd: true });
  a.damage(3, { from: 12, to: 16 });
  expect((await a.scrub())[0]).toBeGreaterThan(2 * a.copiedBytes);
  expect(await a.scrub()).toEqual([0]);
  a.world.crash();
  const request = { offset: 0, maxOffset: 14, maxBytes: 1e6, minOneBatch: true, committedOnly: true };
  const { batches } = await (await a.open()).read(request);
  expect(valuesOf(batches.filter((batch) => !readBatchHeader(batch).isControl))).toEqual(VALUES);
  expect(batches.every((batch) => readBatchHeader(batch).partitionLeaderEpoch === 0)).toBe(true);
});

/** `KEY=VALUE`, or `KEY` for a tombstone. */
function keyed(pair: string, fields?: Parameters<BatchBuilder['build']>[0]): Buffer {
  const [key = null, value = null] = pair.split('=').map((part) => Buffer.from(part));
  const builder = new BatchBuilder({ maxBytes: 1000 });
  builder.tryAppend({ key, value, headers: [], timestamp: 1_700_000_000_000 });
  return builder.build(fields);
}

describe('compacted logs', () => {
  async function withTombstone() {
    const all = await replicas({ cleanupPolicy: ['compact'], deleteRetentionMs: 1000 });
    for (const replica of all) {
      for (const pair of ['a=old', 'b=old', 'b=new', 'a', 'c=new'])
        replica.log.appendAsLeader(keyed(pair), { leaderEpoch: 0, now: replica.world.time.now() });
      await replica.world.stop();
      await replica.open();
    }
    return all;
  }
  /** The second pass removes the tombstone. */
  async function compact({ log }: Replica, ...passes: number[]): Promise<void> {
    for (const pass of passes)
      await log.compact({ now: 2e12 + pass * 5000, highWatermark: 5, keys: new KeyMap(4096), pace });
  }

  it('records from a less compacted replica are compacted again before their tombstone expires', async () => {
    const [a] = await withTombstone();
    await compact(a, 1);
    a.damage(0);
    expect(await readAll(a.log)).toContain('old');
    await compact(a, 2, 3);
    expect(await readAll(a.log)).toEqual(['new', 'new']);
  });

  it('damage that compaction finds is repaired with part of a merged range', async () => {
    const [a, b] = await withTombstone();
    await compact(b, 1);
    a.damage(1);
    await expect(compact(a, 1)).rejects.toThrow('being repaired');
    expect(await a.log.verify()).toMatchObject({ records: 4, corruption: undefined });
  });

  it('a record does not return after its tombstone has expired', async () => {
    const [a, , c] = await withTombstone();
    await Promise.all([compact(a, 1, 2), compact(c, 1)]);
    a.damage(0);
    expect(await readAll(a.log)).toEqual(['new', 'new']);
  });

  it('a tombstone does not disappear while its record remains', async () => {
    const [a, b] = await withTombstone();
    await compact(b, 1, 2);
    a.damage(3);
    expect(await readAll(a.log)).toEqual(['old', 'old', 'new', 'null', 'new']);
  });
});

describe('real files', () => {
  const MANY = Array.from({ length: 400 }, (_, offset) => `${offset}`.padEnd(500, '.'));
  let root: string;
  beforeEach(() => void (root = mkdtempSync(join(tmpdir(), 'repair-'))));
  afterEach(() => rmSync(root, { recursive: true }));

  /** Overwrites 4 KiB at a fraction of the largest file with this extension, while the first replica is stopped. */
  async function damaged(extension: string, fraction: number) {
    const limits = { journalBytes: 1 << 20, minValueFileBytes: extension === '.values' ? 1 : Infinity };
    const all = await replicas({ segmentBytes: 60_000 }, (id) =>
      id === 0 ? { factory: levelStoreFactory, directory: root, limits } : {},
    );
    const [a] = all;
    for (const { world, log } of all) await Promise.all(MANY.map((value) => world.append(log, [value]).stable));
    a.log.noteHighWatermark(MANY.length);
    await a.world.stop(1);
    if (extension === '.ldb') await (await a.open()).verify().then(() => a.world.stop(1));
    const location = join(root, `orders-3.${TOPIC_ID}`);
    const files = readdirSync(location).flatMap((name) => (name.endsWith(extension) ? [join(location, name)] : []));
    const file = present(files.sort((x, y) => statSync(y).size - statSync(x).size)[0], 'a file');
    const bytes = readFileSync(file);
    createHash('shake128', { outputLength: 4096 })
      .digest()
      .copy(bytes, Math.floor(fraction * (bytes.length - 4096)));
    writeFileSync(file, bytes);
    return all;
  }

  const cases = ['.ldb', '.log', '.values'].flatMap((name) => [0, 0.5, 1].map((at) => [name, at] as const));
  it.each(cases)('a block of a %s file at %d of its length is repaired', async (extension, fraction) => {
    const [a] = await damaged(extension, fraction);
    await a.open();
    await a.scrub().catch(async (error: unknown) => {
      expect(error).toMatchObject({ facts: { kind: 'needs-repair' } });
      await (await a.world.manager()).closeLog(TOPIC_ID, ORDERS.partition);
      await a.open();
      await a.scrub();
    });
    expect(a.copiedBytes).toBeGreaterThan(0);
    await a.world.stop(1);
    expect(await (await a.open()).verify()).toMatchObject({ records: MANY.length, corruption: undefined });
    await a.world.stop();
  });

  /** The first replica has replaced a diverged record. The damage covers the writes from one text to the other. */
  async function damagedAfterTruncation(cleanShutdownEpoch: number | undefined, after: string, upTo: string) {
    const limits = { minValueFileBytes: Infinity };
    const all = await filled({}, (id) => (id === 0 ? { factory: levelStoreFactory, directory: root, limits } : {}));
    const [a] = all;
    await a.write(['diverged']);
    await a.log.truncateTo(12, permitFor(a.log));
    for (const replica of all) await replica.write(['acknowledged', ...MANY.slice(0, 80)], 1);
    a.log.noteHighWatermark(a.log.logEndOffset);
    const location = join(root, `orders-3.${TOPIC_ID}`);
    const file = join(location, readdirSync(location).find((name) => name.endsWith('.log')) ?? '');
    const atCrash = readFileSync(file);
    await a.world.stop(cleanShutdownEpoch);
    const bytes = cleanShutdownEpoch === undefined ? atCrash : readFileSync(file);
    writeFileSync(file, bytes.fill(0x55, bytes.indexOf(after) + after.length + 1, bytes.indexOf(upTo) + 4));
    return a;
  }

  const stops = [
    ['a clean', 1],
    ['an unclean', undefined],
  ] as const;
  it.each(stops)('after %s stop, a truncated record does not return when its deletion is damaged', async (_, epoch) => {
    const a = await damagedAfterTruncation(epoch, 'diverged', 'acknowledged');
    for (let start = 0; start < 2; start++) {
      const values = a.open().then(async (log) => (await readAll(log, 12))[0]);
      await expect(values.finally(() => a.world.stop())).rejects.toMatchObject({ facts: { corrupt: true } });
    }
  });

  it.each(stops)('after %s stop, other damage to a truncated log is repaired', async (_, epoch) => {
    const a = await damagedAfterTruncation(epoch, '20.....', '22.....');
    expect(await readAll(await a.open(), 12, { maxBytes: 1e6 })).toEqual(['acknowledged', ...MANY.slice(0, 80)]);
    await a.world.stop();
  });

  it('a database is not salvaged before metadata.version allows it', async () => {
    const a = await damagedAfterTruncation(1, '20.....', '22.....');
    a.maySalvage = false;
    await expect(a.open().finally(() => a.world.stop())).rejects.toMatchObject({ facts: { corrupt: true } });
    expect(readdirSync(root, { recursive: true }).join()).not.toContain('.damaged');
  });

  it('the logs to scrub include one whose directory is missing', async () => {
    const [a] = await damaged('.values', 0);
    rmSync(join(root, `orders-3.${TOPIC_ID}`), { recursive: true });
    const [disk] = (await a.world.manager()).repairableDisks;
    const listed = await disk?.expectedLogs();
    await expect(a.open().finally(() => a.world.stop())).rejects.toMatchObject({ facts: { corrupt: true } });
    expect(listed).toMatchObject([{ topicId: TOPIC_ID, partition: ORDERS.partition }]);
  });

  it('a repair that stops after its salvage has dropped the first batches continues at the next start', async () => {
    const [a, b, c] = await damaged('.ldb', 0);
    for (const { log } of [b, c]) await log.truncateTo(0, permitFor(log));
    await expect(a.open()).rejects.toMatchObject({ facts: { corrupt: true, lostFrom: 0 } });
    await a.world.stop();
    await b.write(MANY);
    expect(await readAll(await a.open(), 0, { maxBytes: 1e6 })).toEqual(MANY);
    await a.world.stop();
  });
});
