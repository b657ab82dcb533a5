/** Conditional appends and key histories, checked against a scan of the log. */
import { VirtualTime } from '@barnabas/common';
import { BatchBuilder, buildTransactionMarker, decodeRecords } from '@barnabas/protocol';
import type { ProducerState } from '@barnabas/protocol';
import { MemoryStoreFactory, StoreError } from '@barnabas/store';
import { KeyMap } from '../index.js';
import type { AppendCondition, LogConfig, PartitionLog } from '../index.js';
import { permitFor, World } from '../test-support.js';
import { KeyIndex } from './key-index.js';

const INDEXED = { keyIndexEnable: true } as const;
const bytes = (text: string): Buffer => Buffer.from(text);

function batch(records: readonly (readonly [string, string | null])[], state?: ProducerState, flags = {}): Buffer {
  const builder = new BatchBuilder({ maxBytes: 1_000_000, maxBatchBytes: 1_000_000 });
  for (const [key, value] of records) {
    builder.tryAppend({ key: bytes(key), value: value === null ? null : bytes(value), headers: [], timestamp: 1 });
  }
  return builder.build({ producerId: -1, producerEpoch: -1, baseSequence: -1, ...state, ...flags });
}

const expectKey = (key: string, lastOffset: number): AppendCondition => ({ keys: [{ key: bytes(key), lastOffset }] });

describe('a log with a key index', () => {
  let world: World;
  beforeEach(() => {
    world = new World();
  });
  afterEach(() => world.stop());

  const append = (
    log: PartitionLog,
    records: readonly (readonly [string, string | null])[],
    condition?: AppendCondition,
    state?: ProducerState,
  ) => log.appendAsLeader(batch(records, state), { leaderEpoch: Math.max(0, log.latestEpoch), now: 1, condition });

  const lookUpAndAppend = async (
    log: PartitionLog,
    records: readonly (readonly [string, string | null])[],
    condition: AppendCondition,
    state?: ProducerState,
  ) => {
    await log.learnKeys(condition.keys.map(({ key }) => key));
    return append(log, records, condition, state);
  };

  const conflict = (actualOffset: number, keyIndex?: number) =>
    expect.objectContaining({
      errorName: 'APPEND_CONFLICT',
      facts: expect.objectContaining({ actualOffset, ...(keyIndex === undefined ? {} : { keyIndex }) }),
    });

  /** Page by page, as `key=value@offset`. */
  async function history(log: PartitionLog, key: string, maxRecords = 2): Promise<string[]> {
    const found: string[] = [];
    for (let offset = 0; offset < log.logEndOffset; ) {
      const request = { key: bytes(key), offset, maxOffset: log.logEndOffset, maxRecords, maxBytes: 1000 };
      const page = await log.readKey({ ...request, committedOnly: true });
      for (const record of page.records) found.push(`${String(record.value)}@${record.offset}`);
      expect(page.nextOffset).toBeGreaterThan(offset);
      offset = page.nextOffset;
    }
    return found;
  }

  async function scan(log: PartitionLog, key: string): Promise<string[]> {
    const found: string[] = [];
    for (let offset = log.logStartOffset; offset < log.logEndOffset; ) {
      const request = { offset, maxBytes: 1, maxOffset: log.logEndOffset, minOneBatch: true, committedOnly: true };
      const { batches, nextOffset } = await log.read(request);
      for (const record of batches.flatMap((one) => decodeRecords(one))) {
        if (String(record.key) === key && record.offset >= offset)
          found.push(`${String(record.value)}@${record.offset}`);
      }
      offset = nextOffset;
    }
    return found;
  }

  it('rejects a conditional append whose expected end offset does not match, even without an index', async () => {
    const log = await world.open();
    append(log, [['a', '1']], { endOffset: 0, keys: [] });
    expect(() => append(log, [['a', '2']], { endOffset: 0, keys: [] })).toThrow(conflict(1));
    expect(log.logEndOffset).toBe(1);
    expect(append(log, [['a', '2']], { endOffset: 1, keys: [] }).baseOffset).toBe(1);
  });

  it('a conditional append checks the expected last offset of each key, including keys written unconditionally', async () => {
    const log = await world.open(INDEXED);
    append(log, [
      ['a', '1'],
      ['b', '1'],
    ]);
    await expect(lookUpAndAppend(log, [['a', 'x']], expectKey('a', -1))).rejects.toEqual(conflict(0, 0));
    expect((await lookUpAndAppend(log, [['a', '2']], expectKey('a', 0))).baseOffset).toBe(2);
    append(log, [['a', '3']]);
    await expect(lookUpAndAppend(log, [['a', 'x']], expectKey('a', 2))).rejects.toEqual(conflict(3, 0));
    const both = { keys: [...expectKey('a', 3).keys, ...expectKey('b', 0).keys] };
    await expect(lookUpAndAppend(log, [['a', 'x']], both)).rejects.toEqual(conflict(1, 1));
    expect((await lookUpAndAppend(log, [['c', '1']], expectKey('c', -1))).baseOffset).toBe(4);
  });

  it('deduplicates a retried conditional append, and rejects the same append from another producer', async () => {
    const log = await world.open(INDEXED);
    const state = { producerId: 7, producerEpoch: 0, baseSequence: 0 };
    const first = await lookUpAndAppend(log, [['a', '1']], expectKey('a', -1), state);
    const again = await lookUpAndAppend(log, [['a', '1']], expectKey('a', -1), state);
    expect([again.duplicate, again.baseOffset]).toEqual([true, first.baseOffset]);
    const other = lookUpAndAppend(log, [['a', '1']], expectKey('a', -1), { ...state, producerId: 8 });
    await expect(other).rejects.toEqual(conflict(0, 0));
    // The rejected batch did not consume a sequence number.
    await lookUpAndAppend(log, [['a', '2']], expectKey('a', 0), { ...state, producerId: 8 });
  });

  it('a large append restarts a key lookup, which the next large append can wait for', async () => {
    const log = await world.open(INDEXED);
    const builder = new BatchBuilder({ compression: 'gzip', maxBytes: 1 << 25, maxBatchBytes: 1 << 25 });
    builder.tryAppend({ key: bytes('a'), value: Buffer.alloc(9_000_000), headers: [], timestamp: 1 });
    append(log, [['a', '1']]);
    const waits: (Promise<void> | undefined)[] = [];
    const caughtUp = jest.spyOn(KeyIndex.prototype, 'caughtUp');
    const lookup = log.learnKeys([bytes('a')]);
    caughtUp.mockImplementationOnce(async function (this: KeyIndex, offset: number) {
      await this.caughtUp(offset);
      waits.push(log.restartedKeyLookups());
    });
    expect(log.restartedKeyLookups()).toBeUndefined();
    log.appendAsLeader(builder.build(), { leaderEpoch: 0, now: 1 });
    await lookup;
    caughtUp.mockRestore();
    expect([waits, log.restartedKeyLookups()]).toEqual([[expect.any(Promise)], undefined]);
    expect(append(log, [['a', '2']], expectKey('a', 1)).baseOffset).toBe(2);
  });

  it('an append with a condition on keys requires key.index.enable and a prior key lookup', async () => {
    const plain = await world.open();
    await expect(plain.learnKeys([bytes('a')])).rejects.toMatchObject({ errorName: 'INVALID_REQUEST' });
    expect(() => append(plain, [['a', '1']], expectKey('a', -1))).toThrow(/key\.index\.enable/);
    plain.configure({ ...plain.config, ...INDEXED });
    expect(() => append(plain, [['a', '1']], expectKey('a', -1))).toThrow(/key lookup/);
  });

  it('the key index covers existing records once it is enabled, and is deleted when it is disabled', async () => {
    const log = await world.open();
    for (let index = 0; index < 40; index++) append(log, [[`key-${index % 3}`, `v${index}`]]);
    log.configure({ ...log.config, ...INDEXED });
    expect(await history(log, 'key-1')).toEqual(await scan(log, 'key-1'));
    expect(world.memory.locations().filter((name) => name.endsWith('.keys'))).toHaveLength(1);
    const off = await world.reopen();
    expect(world.memory.locations().filter((name) => name.endsWith('.keys'))).toEqual([]);
    await expect(history(off, 'key-1')).rejects.toMatchObject({ errorName: 'INVALID_REQUEST' });
  });

  it('a conditional append on a key counts records of open transactions, but not those of aborted ones', async () => {
    const log = await world.open(INDEXED);
    append(log, [['a', '1']]);
    const state = { producerId: 5, producerEpoch: 0, baseSequence: 0 };
    const options = { leaderEpoch: 0, now: 1 } as const;
    const inTransaction = { producerId: 5, producerEpoch: 0 };
    log.appendAsLeader(batch([['a', 'undecided']], state, { isTransactional: true }), { ...options, inTransaction });
    await expect(lookUpAndAppend(log, [['a', 'x']], expectKey('a', 0))).rejects.toEqual(conflict(1, 0));
    log.appendAsLeader(abortMarker(5, 1), { ...options, origin: 'coordinator' });
    expect((await lookUpAndAppend(log, [['a', '2']], expectKey('a', 0))).baseOffset).toBe(3);
    log.noteHighWatermark(log.logEndOffset);
    expect(await history(log, 'a')).toEqual(['1@0', '2@3']);
  });

  it('the key index treats a key as absent after compaction removes its tombstone', async () => {
    const log = await world.open({ ...INDEXED, cleanupPolicy: ['compact'], deleteRetentionMs: 0, segmentMs: 1 });
    const compactAll = async (): Promise<void> => {
      // Rolls the segment.
      world.time.advance(10_000);
      const at = { now: world.time.now(), highWatermark: log.logEndOffset };
      await log.applyRetention(at);
      await log.compact({ ...at, keys: new KeyMap(100_000), pace: async () => undefined });
    };
    for (const value of ['1', null]) {
      append(log, [['a', value]]);
      append(log, [['b', value]]);
    }
    await log.learnKeys([bytes('a'), bytes('b')]);
    expect(() => append(log, [['a', 'x']], expectKey('a', -1))).toThrow(conflict(2, 0));
    for (const key of ['c', 'd']) {
      append(log, [[key, '1']]);
      await compactAll();
    }
    expect([await scan(log, 'a'), await scan(log, 'b')]).toEqual([[], []]);
    // A client that reads now finds no record; one that read earlier saw the tombstone. Both may append.
    expect((await lookUpAndAppend(log, [['a', '2']], expectKey('a', -1))).baseOffset).toBe(6);
    expect((await lookUpAndAppend(log, [['b', '2']], expectKey('b', 3))).baseOffset).toBe(7);
  });

  it('keeps the index correct after a crash that loses the end of the log but not of the index', async () => {
    const config = { ...INDEXED, flushMessages: 1_000, flushMs: 1_000_000 };
    let log = await world.open(config);
    append(log, [['a', '0']]);
    await log.flush();
    for (let index = 1; index < 6; index++) append(log, [['lost', `${index}`]]);
    await log.whenStable();
    expect(await history(log, 'a')).toEqual(['0@0']);
    const [index = ''] = world.memory.locations().filter((name) => name.endsWith('.keys'));
    await world.store(index).sync();
    world.crash();
    log = await world.open(config);
    expect(log.logEndOffset).toBe(1);
    for (let value = 1; value < 9; value++) append(log, [['a', `${value}`]]);
    await log.flush();
    world.crash();
    log = await world.open(config);
    expect(await history(log, 'a')).toEqual(await scan(log, 'a'));
    expect(await history(log, 'lost')).toEqual([]);
  });

  // Any step may follow any other. A scan of the log is the oracle.
  it.each([1, 2, 3, 4])(
    'the key index matches a scan of the log after random appends, truncations and crashes (seed %i)',
    async (seed) => {
      let state = seed * 7919;
      const below = (count: number): number => {
        state = (Math.imul(state, 1_103_515_245) + 12_345) & 0x7fff_ffff;
        return (state >>> 8) % count;
      };
      const config: Partial<LogConfig> = { ...INDEXED, cleanupPolicy: ['compact'], deleteRetentionMs: 0, segmentMs: 1 };
      const keys = ['a', 'b', 'c', 'd'];
      let log = await world.open(config);
      for (let step = 0; step < 60; step++) {
        const action = below(12);
        if (action < 7) {
          const key = keys[below(4)] ?? 'a';
          const last = (await scan(log, key)).at(-1);
          const lastOffset = last === undefined ? -1 : Number(last.split('@')[1]);
          await log.learnKeys([bytes(key)]);
          if (lastOffset >= 0)
            expect(() => append(log, [[key, 'x']], expectKey(key, -1))).toThrow(conflict(lastOffset, 0));
          append(log, [[key, below(6) === 0 ? null : `v${step}`]], expectKey(key, lastOffset));
        } else if (action === 7 && log.logEndOffset > log.logStartOffset) {
          await log.truncateTo(
            log.logEndOffset - 1 - below(Math.min(4, log.logEndOffset - log.logStartOffset)),
            permitFor(log),
          );
        } else if (action === 8 && log.logEndOffset > 3) {
          await log.deleteRecordsBefore(Math.min(log.logEndOffset, log.logStartOffset + below(4)), permitFor(log));
        } else if (action === 9) {
          log = await world.reopen(config);
          const options = { keys: new KeyMap(100_000), now: world.time.now() + step, highWatermark: log.logEndOffset };
          await log.compact({ ...options, pace: async () => undefined });
        } else if (action === 10) {
          await log.flush();
          world.crash();
          log = await world.open(config);
        } else {
          append(log, [
            [keys[below(4)] ?? 'a', `v${step}`],
            [keys[below(4)] ?? 'a', `w${step}`],
          ]);
        }
        const key = keys[below(4)] ?? 'a';
        expect(await history(log, key)).toEqual(await scan(log, key));
      }
    },
  );
});

test.each([
  ['io', 1],
  ['corrupt', 2],
] as const)('a lookup that fails with %s is retriable, and only damage rebuilds the index', async (kind, builds) => {
  const database = await new MemoryStoreFactory().open('/keys');
  let failure: StoreError | undefined;
  const destroy = jest.fn(async () => undefined);
  const index = new KeyIndex({
    store: { use: (work) => (failure === undefined ? work(database) : Promise.reject(failure)), destroy },
    timers: new VirtualTime(),
    log: () => ({ logStartOffset: 0, logEndOffset: 1 }),
    read: async () => ({ batches: [batch([['a', '1']])], nextOffset: 1 }) as never,
    onFailure: () => (failure = undefined),
  });
  await index.begin();
  await index.caughtUp(1);
  failure = new StoreError(kind, 'it failed', '/keys');
  await expect(index.offsetsFrom(bytes('a'), 0, 1)).rejects.toMatchObject({ errorName: 'KAFKA_STORAGE_ERROR' });
  failure = undefined;
  await index.caughtUp(1);
  expect([await index.offsetsFrom(bytes('a'), 0, 1), destroy.mock.calls.length]).toEqual([[0], builds]);
});

function abortMarker(producerId: number, producerEpoch: number): Buffer {
  return buildTransactionMarker({ outcome: 'abort', producerId, producerEpoch, coordinatorEpoch: 0, timestamp: 0 });
}
