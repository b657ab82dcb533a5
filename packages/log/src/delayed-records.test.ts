/** Records that wait for their time, and what retention leaves of the log around them. */
import { BatchBuilder, DELIVER_AT_HEADER, setMaxTimestamp } from '@barnabas/protocol';
import type { CompressionType } from '@barnabas/protocol';
import { KeyMap } from './compaction/key-map.js';
import type { LogConfig, PartitionLog } from './index.js';
import { readAll, World } from './test-support.js';

const HOUR = 3_600_000;
const DAY = 24 * HOUR;

let world: World;
let config: Partial<LogConfig>;

beforeEach(() => {
  world = new World();
  // Each append closes the segment before it.
  config = { retentionMs: 7 * DAY, segmentBytes: 1 };
});

function append(
  log: PartitionLog,
  value: string,
  { delayMs, compression = 'none' }: { readonly delayMs?: number; readonly compression?: CompressionType } = {},
): void {
  const now = world.time.now();
  const headers = delayMs === undefined ? [] : [{ key: DELIVER_AT_HEADER, value: Buffer.from(String(now + delayMs)) }];
  const builder = new BatchBuilder({ compression, maxBytes: 10_000 });
  builder.tryAppend({ key: Buffer.from(value), value: Buffer.from(value), headers, timestamp: now });
  log.appendAsLeader(builder.build(), { leaderEpoch: 0, now });
}

async function retention(log: PartitionLog): Promise<string[]> {
  await log.applyRetention({ now: world.time.now(), highWatermark: log.logEndOffset });
  return readAll(log);
}

test.each(['none', 'gzip'] as const)('outlive the others by time; compression %s', async (compression) => {
  const log = await world.open(config);
  append(log, 'a');
  append(log, 'reminder', { delayMs: 8 * DAY, compression });
  append(log, 'b');
  append(log, 'c');
  world.time.advance(7 * DAY + HOUR);
  append(log, 'd');
  expect(await retention(log)).toEqual(['reminder', 'd']);
  expect(log.logStartOffset).toBe(1);
  // It is due, and there is time to work on it.
  world.time.advance(DAY);
  expect(await retention(log)).toEqual(['reminder', 'd']);
  world.time.advance(DAY);
  expect(await retention(log)).toEqual(['d']);
  expect(log.logStartOffset).toBe(4);
});

test('outlive the others also where their client has not counted them in the batch, as Kafka’s do not', async () => {
  const log = await world.open(config);
  const now = world.time.now();
  const builder = new BatchBuilder({ compression: 'none', maxBytes: 10_000 });
  const headers = [{ key: DELIVER_AT_HEADER, value: Buffer.from(String(now + 8 * DAY)) }];
  for (const some of [headers, []])
    builder.tryAppend({ key: null, value: Buffer.from('reminder'), headers: some, timestamp: now });
  const batch = builder.build();
  setMaxTimestamp(batch, 0, now);
  log.appendAsLeader(batch, { leaderEpoch: 0, now });
  for (const value of ['a', 'b']) append(log, value);
  world.time.advance(7 * DAY + HOUR);
  append(log, 'c');
  expect(await retention(log)).toEqual(['reminder', 'c']);
});

test('outlive the others by size, and a restart in between', async () => {
  config = { ...config, retentionMs: -1, retentionBytes: 1 };
  let log = await world.open(config);
  append(log, 'reminder', { delayMs: HOUR });
  for (const value of ['a', 'b', 'c']) append(log, value);
  expect(await retention(log)).toEqual(['reminder', 'c']);
  log = await world.reopen(config);
  append(log, 'd');
  append(log, 'e');
  expect(await retention(log)).toEqual(['reminder', 'e']);
  world.time.advance(2 * HOUR + 1);
  append(log, 'f');
  expect(await retention(log)).toEqual(['f']);
  expect(log.logStartOffset).toBe(6);
});

test('are kept in a topic of LogAppendTime, which gives them its own time', async () => {
  const log = await world.open({ ...config, messageTimestampType: 'LogAppendTime' });
  append(log, 'reminder', { delayMs: 8 * DAY });
  append(log, 'a');
  const appended = world.time.now();
  world.time.advance(7 * DAY + HOUR);
  append(log, 'b');
  expect(await retention(log)).toEqual(['reminder', 'b']);
  expect(await log.offsetForTimestamp(appended, { maxOffset: 1 })).toMatchObject({ offset: 0, timestamp: appended });
  expect(await log.offsetForTimestamp(appended + 1, { maxOffset: 2 })).toBeUndefined();
});

test('compaction leaves them, and a topic that is compacted takes none that wait for longer than a week', async () => {
  const log = await world.open({ ...config, cleanupPolicy: ['compact'], minCleanableDirtyRatio: 0 });
  append(log, 'k');
  append(log, 'k', { delayMs: DAY });
  append(log, 'k');
  append(log, 'end');
  const compact = async (): Promise<string[]> => {
    const input = { now: world.time.now(), highWatermark: log.logEndOffset };
    await log.compact({ ...input, keys: new KeyMap(1024), pace: () => Promise.resolve() });
    return readAll(log);
  };
  expect(await compact()).toEqual(['k', 'k', 'end']);
  world.time.advance(2 * DAY + 1);
  expect(await compact()).toEqual(['k', 'end']);
  expect(() => append(log, 'k', { delayMs: 8 * DAY })).toThrow(/7 days.*cleanup.policy=delete/);
});

test('those that a deletion takes away before their time are counted', async () => {
  const log = await world.open(config);
  append(log, 'soon', { delayMs: HOUR });
  append(log, 'later', { delayMs: DAY });
  append(log, 'a');
  append(log, 'reminder', { delayMs: DAY });
  world.time.advance(2 * HOUR);
  expect(await log.delayedRecordsBelow(3, world.time.now())).toBe(1);
  expect(await log.delayedRecordsBelow(4, world.time.now())).toBe(2);
  await log.deleteRecordsBefore(2);
  expect(await log.delayedRecordsBelow(4, world.time.now())).toBe(1);
});

test('a clock that is ahead keeps nothing', async () => {
  const log = await world.open({ ...config, retentionMs: -1, retentionBytes: 1 });
  world.time.advance(1000);
  const builder = new BatchBuilder({ maxBytes: 10_000 });
  builder.tryAppend({ key: null, value: Buffer.from('early'), headers: [], timestamp: world.time.now() + HOUR });
  log.appendAsLeader(builder.build(), { leaderEpoch: 0, now: world.time.now() });
  append(log, 'a');
  append(log, 'b');
  expect(await retention(log)).toEqual(['b']);
});

test('a time ahead that no record waits for is refused', async () => {
  const log = await world.open(config);
  const builder = new BatchBuilder({ maxBytes: 10_000 });
  builder.tryAppend({ key: null, value: null, headers: [], timestamp: world.time.now() + 2 * HOUR });
  const batch = builder.build();
  expect(() => log.appendAsLeader(batch, { leaderEpoch: 0, now: world.time.now() })).toThrow('is too far after');
});

test('the last record by time is found beside one that waits', async () => {
  const log = await world.open(config);
  append(log, 'reminder', { delayMs: HOUR });
  world.time.advance(10);
  append(log, 'a');
  expect(await log.offsetOfMaxTimestamp()).toMatchObject({ offset: 1 });
  world.time.advance(10);
  append(log, 'other', { delayMs: HOUR });
  expect(await log.offsetOfMaxTimestamp()).toMatchObject({ offset: 2, timestamp: world.time.now() });
});
