/** Every kind of time-based deletion in a log asks the clock for the expiry time of its own lifetime. */
import { DAY_MS, HOUR_MS } from '@barnabas/common';
import { BatchBuilder, DELIVER_AT_HEADER } from '@barnabas/protocol';
import { KeyMap } from '../api/key-map.js';
import type { LogConfig, PartitionLog } from '../index.js';
import { readAll, World } from '../test-support.js';
import { localRetainedFrom } from './retention.js';

const JUMP_MS = 30 * DAY_MS;

let world: World;
let jumpedAtMs: number;

beforeEach(() => {
  world = new World();
  jumpedAtMs = -Infinity;
});

/** Like a broker's clock, this one trusts the jump for data whose lifetime has elapsed since. */
const expiry = {
  expiryNow: (lifetimeMs = Infinity) => world.time.now() - (world.time.now() - jumpedAtMs < lifetimeMs ? JUMP_MS : 0),
};

function jump(): void {
  world.time.advance(JUMP_MS);
  jumpedAtMs = world.time.now();
}

function append(log: PartitionLog, key: string, value: string | null, delayMs?: number): void {
  const now = world.time.now();
  const headers = delayMs === undefined ? [] : [{ key: DELIVER_AT_HEADER, value: Buffer.from(String(now + delayMs)) }];
  const builder = new BatchBuilder({ compression: 'none', maxBytes: 10_000 });
  builder.tryAppend({
    key: Buffer.from(key),
    value: value === null ? null : Buffer.from(value),
    headers,
    timestamp: now,
  });
  log.appendAsLeader(builder.build(), { leaderEpoch: 0, now });
}

async function cleanAfter(ms: number, log: PartitionLog): Promise<string[]> {
  world.time.advance(ms);
  const input = { now: world.time.now(), expiry, highWatermark: log.logEndOffset };
  await log.applyRetention(input);
  await log.compact({ ...input, keys: new KeyMap(4096), pace: () => Promise.resolve() });
  return readAll(log);
}

const COMPACTED: Partial<LogConfig> = { cleanupPolicy: ['compact'], segmentMs: 1, minCleanableDirtyRatio: 0 };

test('retention.ms counts measured time, for records from before a jump and after it', async () => {
  const log = await world.open({ retentionMs: HOUR_MS, segmentBytes: 1 });
  append(log, 'a', 'before');
  jump();
  append(log, 'b', 'after');
  expect(await cleanAfter(HOUR_MS - 1, log)).toEqual(['before', 'after']);
  expect(await cleanAfter(2, log)).toEqual([]);
});

test("a delayed record's lifetime includes its delay", async () => {
  const log = await world.open({ retentionMs: 1000, segmentBytes: 1 });
  append(log, 'a', 'plain');
  append(log, 'b', 'delayed', 5 * HOUR_MS);
  append(log, 'c', 'plain');
  jump();
  expect(await cleanAfter(5 * HOUR_MS, log)).toEqual(['delayed']);
  expect(await cleanAfter(DAY_MS, log)).toEqual([]);
});

test('compaction keeps a replaced record for min.compaction.lag.ms of measured time', async () => {
  const log = await world.open({ ...COMPACTED, minCompactionLagMs: HOUR_MS });
  append(log, 'a', 'old');
  append(log, 'a', 'new');
  jump();
  expect(await cleanAfter(HOUR_MS - 1, log)).toEqual(['old', 'new']);
  expect(await cleanAfter(2, log)).toEqual(['new']);
});

test('compaction keeps a replaced delayed record for its delay in measured time', async () => {
  const log = await world.open(COMPACTED);
  append(log, 'a', 'delayed', 5 * HOUR_MS);
  append(log, 'a', 'new');
  jump();
  expect(await cleanAfter(5 * HOUR_MS, log)).toEqual(['delayed', 'new']);
  expect(await cleanAfter(DAY_MS, log)).toEqual(['new']);
});

test('compaction keeps a tombstone for delete.retention.ms of measured time', async () => {
  const log = await world.open({ ...COMPACTED, deleteRetentionMs: HOUR_MS });
  append(log, 'a', null);
  append(log, 'b', 'kept');
  expect(await cleanAfter(10, log)).toHaveLength(2);
  jump();
  expect(await cleanAfter(HOUR_MS - 20, log)).toHaveLength(2);
  expect(await cleanAfter(20, log)).toEqual(['kept']);
});

test('local.retention.ms counts measured time', async () => {
  const log = await world.open({ localRetentionMs: HOUR_MS });
  const timestamps = { firstTimestamp: world.time.now(), maxTimestamp: world.time.now(), maxTimestampBatch: 0 };
  const closed = [{ baseOffset: 0, endOffset: 1, sizeInBytes: 70, ...timestamps }];
  const start = () => localRetainedFrom(closed, 70, 0, log.config, { now: world.time.now(), expiry, highWatermark: 1 });
  jump();
  expect(start()).toBe(0);
  world.time.advance(HOUR_MS + 1);
  expect(start()).toBe(1);
});
