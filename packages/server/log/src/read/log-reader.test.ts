/** Reads by offset, from memory and from disk, and lookups by timestamp, offset and leader epoch. */
import type { PartitionLog } from '../index.js';
import { batchOf, markerOf, permitFor, readAll, valuesOf, World, worldWithoutMemory } from '../test-support.js';

let world: World;
beforeEach(() => {
  world = new World();
});

describe('reading a log', () => {
  const open = async () => {
    const log = await world.open();
    for (const values of [['a', 'b', 'c'], ['d'], ['e', 'f'], ['g']]) world.append(log, values);
    await log.whenStable();
    return log;
  };
  const read = async (log: PartitionLog, request: Partial<Parameters<PartitionLog['read']>[0]>) => {
    const result = await log.read({
      offset: 0,
      maxBytes: 1e6,
      maxOffset: log.logEndOffset,
      minOneBatch: true,
      ...request,
    });
    return [valuesOf(result.batches).join(''), result.nextOffset];
  };

  describe.each(['memory', 'disk'])('from %s', (from) => {
    const log = () => {
      if (from === 'disk') world = worldWithoutMemory();
      return open();
    };

    it('a log read starts with the batch that contains the requested offset', async () => {
      const opened = await log();
      expect(await read(opened, { offset: 1 })).toEqual(['abcdefg', 7]);
      expect(await read(opened, { offset: 3 })).toEqual(['defg', 7]);
      expect(await read(opened, { offset: 5 })).toEqual(['efg', 7]);
      expect(await read(opened, { offset: 7 })).toEqual(['', 7]);
    });

    it('a log read stops before the batch that contains maxOffset', async () => {
      const opened = await log();
      expect(await read(opened, { maxOffset: 5 })).toEqual(['abcd', 4]);
      expect(await read(opened, { offset: 4, maxOffset: 5 })).toEqual(['', 4]);
      expect(await read(opened, { offset: 5, maxOffset: 2 })).toEqual(['', 5]);
      expect(await read(opened, { maxOffset: 1e9 })).toEqual(['abcdefg', 7]);
    });

    it('a log read respects maxBytes, except for the first batch if minOneBatch is set', async () => {
      const opened = await log();
      const size = batchOf(['a', 'b', 'c']).length;
      expect(await read(opened, { maxBytes: size })).toEqual(['abc', 3]);
      expect(await read(opened, { maxBytes: size - 1 })).toEqual(['abc', 3]);
      expect(await read(opened, { maxBytes: size - 1, minOneBatch: false })).toEqual(['', 0]);
      expect(await read(opened, { maxBytes: 0 })).toEqual(['abc', 3]);
      expect(await read(opened, { offset: 1, maxBytes: size + batchOf(['d']).length })).toEqual(['abcd', 4]);
    });

    it('a log read rejects an offset outside the log with OFFSET_OUT_OF_RANGE', async () => {
      const opened = await log();
      for (const offset of [-1, 8]) {
        await expect(read(opened, { offset })).rejects.toMatchObject({
          errorName: 'OFFSET_OUT_OF_RANGE',
          facts: { logStartOffset: 0, logEndOffset: 7 },
        });
      }
    });
  });

  it('a log read returns records that are not yet written to disk', async () => {
    const log = await open();
    const release = world.store().stallWrites();
    world.append(log, ['new']);
    expect(await read(log, { offset: 6 })).toEqual(['gnew', 8]);
    release();
  });

  it('a log read serves recent batches from the tail cache, which stays within its size limit', async () => {
    world = new World({ limits: { tailCacheBytes: 1000 } });
    const log = await world.open();
    for (let index = 0; index < 100; index++) await world.append(log, [`value ${index}`]).stable;
    expect((await world.manager()).stats().tailCacheBytes).toBeLessThanOrEqual(1000);
    const get = jest.spyOn(world.store(), 'readChunk');
    expect(await read(log, { offset: 99 })).toEqual(['value 99', 100]);
    expect(get).not.toHaveBeenCalled();
    expect(await readAll(log)).toHaveLength(100);
  });
});

describe('offset lookups', () => {
  const T = 1_700_000_000_000;

  describe.each([100_000_000, 400])('with segments of %d bytes', (segmentBytes) => {
    it('finds the first record at or after a timestamp', async () => {
      world = worldWithoutMemory();
      const log = await world.open({ segmentBytes });
      world.append(log, ['0', '1', '2'], { timestamps: [T + 10, T + 30, T + 20], leaderEpoch: 4 });
      world.append(log, ['3'], { timestamps: [T + 5], leaderEpoch: 5 });
      log.appendAsLeader(markerOf({ timestamp: T + 35 }), { leaderEpoch: 5, now: T, origin: 'coordinator' });
      for (let offset = 5; offset < 30; offset++) {
        world.append(log, [String(offset)], { timestamps: [T + offset * 10], leaderEpoch: 6 });
      }
      await log.whenStable();
      await log.whenStable();
      const find = async (timestamp: number, maxOffset = 1e9) =>
        (await log.offsetForTimestamp(timestamp, { maxOffset }))?.offset;
      expect(await find(0)).toBe(0);
      expect(await find(T + 10)).toBe(0);
      expect(await find(T + 11)).toBe(1);
      expect(await find(T + 21)).toBe(1);
      expect(await find(T + 31)).toBe(5);
      for (let offset = 5; offset < 30; offset++) expect(await find(T + offset * 10 - 9)).toBe(offset);
      expect(await find(T + 291)).toBeUndefined();
      expect(await find(T + 200, 20)).toBeUndefined();
      expect(await find(T + 190, 20)).toBe(19);
      expect(await log.offsetForTimestamp(T + 11, { maxOffset: 9 })).toEqual({
        timestamp: T + 30,
        offset: 1,
        leaderEpoch: 4,
      });
    });

    it('finds the first record at or after an offset', async () => {
      world = worldWithoutMemory();
      const log = await world.open({ segmentBytes });
      const find = (offset: number, maxOffset = 1e9) => log.recordAtOrAfter(offset, { maxOffset });
      expect(await find(0)).toBeUndefined();
      world.append(log, ['0', '1', '2'], { timestamps: [T + 10, -1, T + 20], leaderEpoch: 4 });
      log.appendAsLeader(markerOf({ timestamp: T + 35 }), { leaderEpoch: 5, now: T, origin: 'coordinator' });
      for (let offset = 4; offset < 30; offset++) {
        world.append(log, [String(offset)], { timestamps: [T + offset], leaderEpoch: 6 });
      }
      await log.whenStable();
      expect(await find(0)).toEqual({ offset: 0, timestamp: T + 10, leaderEpoch: 4 });
      expect(await find(1)).toEqual({ offset: 1, timestamp: -1, leaderEpoch: 4 });
      expect(await find(2)).toEqual({ offset: 2, timestamp: T + 20, leaderEpoch: 4 });
      // Transaction markers are skipped.
      expect(await find(3)).toEqual({ offset: 4, timestamp: T + 4, leaderEpoch: 6 });
      for (let offset = 4; offset < 30; offset++) expect((await find(offset))?.timestamp).toBe(T + offset);
      expect(await find(30)).toBeUndefined();
      expect(await find(29, 29)).toBeUndefined();
      await log.deleteRecordsBefore(7, permitFor(log));
      expect((await find(0))?.offset).toBe(7);
    });

    it('finds the first record with the largest timestamp', async () => {
      const log = await world.open({ segmentBytes });
      expect(await log.offsetOfMaxTimestamp()).toBeUndefined();
      world.append(log, ['0'], { timestamps: [T] });
      world.append(log, ['1', '2', '3'], { timestamps: [T + 7, T + 9, T + 9] });
      for (let offset = 4; offset < 12; offset++) world.append(log, [String(offset)], { timestamps: [T + 5] });
      world.append(log, ['12'], { timestamps: [T + 9] });
      await log.whenStable();
      expect(await log.offsetOfMaxTimestamp()).toEqual({ timestamp: T + 9, offset: 2, leaderEpoch: 0 });
      await log.deleteRecordsBefore(3, permitFor(log));
      expect((await log.offsetOfMaxTimestamp())?.offset).toBe(3);
      await log.deleteRecordsBefore(5, permitFor(log));
      expect((await log.offsetOfMaxTimestamp())?.offset).toBe(12);
      expect((await log.offsetForTimestamp(0, { maxOffset: 1e9 }))?.offset).toBe(5);
    });
  });

  it('a log returns the end offset of each leader epoch, also after a restart', async () => {
    let log = await world.open();
    expect(log.endOffsetForEpoch(0)).toBeUndefined();
    for (const [leaderEpoch, value] of [
      [1, 'a'],
      [1, 'b'],
      [4, 'c'],
      [9, 'd'],
    ] as const) {
      world.append(log, [value], { leaderEpoch });
    }
    for (const clean of [true, false]) {
      await log.whenStable();
      if (!clean) world.crash();
      log = await world.reopen();
      expect(log.endOffsetForEpoch(0)).toBeUndefined();
      expect(log.endOffsetForEpoch(1)).toEqual({ leaderEpoch: 1, endOffset: 2 });
      expect(log.endOffsetForEpoch(3)).toEqual({ leaderEpoch: 1, endOffset: 2 });
      expect(log.endOffsetForEpoch(4)).toEqual({ leaderEpoch: 4, endOffset: 3 });
      expect(log.endOffsetForEpoch(9)).toEqual({ leaderEpoch: 9, endOffset: log.logEndOffset });
      expect(log.latestEpoch).toBe(9);
      world.append(log, ['more'], { leaderEpoch: 9 });
    }
  });
});
