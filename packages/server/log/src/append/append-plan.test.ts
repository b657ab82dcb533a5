/** Validation of leader and follower appends, and the results that producers receive. */
import { decodeRecords, readBatchHeader } from '@barnabas/protocol';
import type { PartitionLog } from '../index.js';
import { batchOf, markerOf, permitFor, readAll, turn, valuesOf, World, worldWithoutMemory } from '../test-support.js';

let world: World;
beforeEach(() => {
  world = new World();
});

describe('appending as leader', () => {
  it('a leader append assigns offsets immediately, and sets the base offset and leader epoch outside the CRC', async () => {
    const log = await world.open();
    const first = world.append(log, ['a', 'b'], { leaderEpoch: 7 });
    const second = log.appendAsLeader(Buffer.concat([batchOf(['c']), batchOf(['d', 'e'])]), {
      leaderEpoch: 7,
      now: world.time.now(),
    });
    expect([first.baseOffset, first.lastOffset, second.baseOffset, second.lastOffset]).toEqual([0, 1, 2, 4]);
    expect(first).toMatchObject({ duplicate: false, logAppendTime: -1 });
    expect([log.logEndOffset, log.stableEndOffset, log.latestEpoch]).toEqual([5, 0, 7]);
    await second.stable;
    expect([log.stableEndOffset, log.recoveryPoint]).toEqual([5, 5]);
    const { batches, nextOffset } = await log.read({ offset: 0, maxBytes: 1e6, maxOffset: 5, minOneBatch: false });
    expect(valuesOf(batches)).toEqual(['a', 'b', 'c', 'd', 'e']);
    expect(nextOffset).toBe(5);
    expect(readBatchHeader(batches[2] ?? Buffer.alloc(0))).toMatchObject({ baseOffset: 3, partitionLeaderEpoch: 7 });
  });

  it('a leader append copies the batch, so that the caller can reuse its buffer', async () => {
    const log = await world.open();
    const batch = batchOf(['precious']);
    await log.appendAsLeader(batch, { leaderEpoch: 0, now: world.time.now() }).stable;
    batch.fill(0);
    expect(await readAll(log)).toEqual(['precious']);
  });

  it('a leader append stores the caller’s buffer without copying it when ownsBuffer is set', async () => {
    const log = await world.open();
    const follower = await world.open({}, { topic: 'copy', topicId: 'B'.repeat(22), partition: 0 });
    const read = { offset: 0, maxBytes: 1e6, maxOffset: 1, minOneBatch: true };
    const value = 'precious'.repeat(2_000);
    const batch = batchOf([value]);
    await log.appendAsLeader(batch, { leaderEpoch: 3, now: world.time.now(), ownsBuffer: true }).stable;
    const { batches } = await log.read(read);
    expect(batches[0]?.buffer).toBe(batch.buffer);
    expect(readBatchHeader(batch)).toMatchObject({ partitionLeaderEpoch: 3 });
    await follower.appendAsFollower(batch, { ownsBuffer: true }).stable;
    expect(await readAll(follower)).toEqual([value]);
  });

  it.each([[['small']], [['x'.repeat(10_000), 'small']]])(
    'a small cached batch does not keep its request alive (%#)',
    async (values) => {
      const log = await world.open();
      const batches = Buffer.concat(values.map((value) => batchOf([value])));
      const request = Buffer.alloc(100_000, batches).subarray(0, batches.length);
      await log.appendAsLeader(request, { leaderEpoch: 0, now: world.time.now(), ownsBuffer: true }).stable;
      const read = await log.read({ offset: 0, maxBytes: 1e6, maxOffset: values.length, minOneBatch: true });
      expect(valuesOf(read.batches)).toEqual(values);
      expect(read.batches.at(-1)?.buffer === request.buffer).toBe(false);
    },
  );

  it('a leader append leaves the buffer unmodified when it rejects an append with ownsBuffer', async () => {
    const log = await world.open({ maxMessageBytes: 1000 });
    const batches = Buffer.concat([batchOf(['a']), batchOf(['x'.repeat(2000)])]);
    const before = Buffer.from(batches);
    const options = { leaderEpoch: 7, now: world.time.now(), ownsBuffer: true };
    expect(() => log.appendAsLeader(batches, options)).toThrow(
      expect.objectContaining({ errorName: 'MESSAGE_TOO_LARGE' }),
    );
    expect(batches.equals(before)).toBe(true);
  });

  it('a leader append sets the log append time and recomputes the CRC in a LogAppendTime topic', async () => {
    world = worldWithoutMemory();
    const log = await world.open({ messageTimestampType: 'LogAppendTime' });
    const result = world.append(log, ['a', 'b'], { timestamps: [5, 6] });
    expect(result.logAppendTime).toBe(world.time.now());
    await log.whenStable();
    const { batches } = await log.read({ offset: 0, maxBytes: 1e6, maxOffset: 2, minOneBatch: true });
    expect(decodeRecords(batches[0] ?? Buffer.alloc(0)).map((record) => record.timestamp)).toEqual([
      world.time.now(),
      world.time.now(),
    ]);
  });

  it.each([
    ['a batch with a flipped bit', () => flip(batchOf(['abc']), 63), 'CORRUPT_MESSAGE'],
    ['half a batch', () => batchOf(['abc']).subarray(0, 40), 'CORRUPT_MESSAGE'],
    ['an empty append', () => Buffer.alloc(0), 'INVALID_REQUEST'],
    ['an oversized batch', () => batchOf(['x'.repeat(2000)]), 'MESSAGE_TOO_LARGE'],
    ['a control batch from a client', () => markerOf(), 'INVALID_RECORD'],
    ['a timestamp far in the future', () => batchOf(['a'], { timestamps: [2e12] }), 'INVALID_TIMESTAMP'],
    ['a timestamp far in the past', () => batchOf(['a'], { timestamps: [1e12] }), 'INVALID_TIMESTAMP'],
    ['a late second timestamp', () => batchOf(['a', 'b'], { timestamps: [17e11, 2e12] }), 'INVALID_TIMESTAMP'],
    [
      'an old timestamp between others',
      () => batchOf(['a', 'b', 'c'], { timestamps: [17e11, 1e12, 17e11], compression: 'gzip' }),
      'INVALID_TIMESTAMP',
    ],
    [
      'a transactional batch outside of any transaction',
      () => batchOf(['a'], { producerId: 5, producerEpoch: 0, baseSequence: 0, isTransactional: true }),
      'INVALID_TXN_STATE',
    ],
    [
      'a good batch before a bad one',
      () => Buffer.concat([batchOf(['a']), flip(batchOf(['b']), 63)]),
      'CORRUPT_MESSAGE',
    ],
  ])('a leader append rejects %s and leaves the log unchanged', async (_what, make, errorName) => {
    const log = await world.open({ maxMessageBytes: 1000, messageTimestampBeforeMaxMs: 1e10 });
    expect(() => log.appendAsLeader(make(), { leaderEpoch: 0, now: world.time.now() })).toThrow(
      expect.objectContaining({ errorName }),
    );
    expect([log.logEndOffset, log.sizeInBytes, log.unstableBytes]).toEqual([0, 0, 0]);
    world.append(log, ['fine']);
    expect(await readAll(log)).toEqual(['fine']);
  });

  it('a leader append accepts records without timestamps, and control batches from a coordinator', async () => {
    const log = await world.open({ messageTimestampBeforeMaxMs: 1000 });
    world.append(log, ['a'], { timestamps: [-1] });
    log.appendAsLeader(markerOf(), { leaderEpoch: 0, now: world.time.now(), origin: 'coordinator' });
    expect(log.logEndOffset).toBe(2);
  });

  it('a leader append recompresses a batch only if compression.type requires another codec', async () => {
    world = worldWithoutMemory();
    const log = await world.open({ compressionType: 'gzip' });
    const values = ['one', 'two', 'three'];
    world.append(log, values, { compression: 'lz4', producerId: 9, producerEpoch: 0, baseSequence: 0 });
    world.append(log, values, { compression: 'gzip' });
    log.configure({ ...log.config, compressionType: 'uncompressed' });
    world.append(log, values, { compression: 'zstd' });
    log.configure({ ...log.config, compressionType: 'producer' });
    world.append(log, values, { compression: 'snappy' });
    await log.whenStable();
    const { batches } = await log.read({ offset: 0, maxBytes: 1e6, maxOffset: 12, minOneBatch: true });
    expect(batches.map((batch) => readBatchHeader(batch).compression)).toEqual(['gzip', 'gzip', 'none', 'snappy']);
    expect(valuesOf(batches)).toEqual([...values, ...values, ...values, ...values]);
    expect(readBatchHeader(batches[0] ?? Buffer.alloc(0))).toMatchObject({ producerId: 9, baseSequence: 0 });
  });

  it('treats an append with an older leader epoch as an internal error, not a client error', async () => {
    const log = await world.open();
    world.append(log, ['a'], { leaderEpoch: 3 });
    expect(() => world.append(log, ['b'], { leaderEpoch: 2 })).toThrow('latest leader epoch');
  });
});

describe('idempotent producers', () => {
  const produce = (log: PartitionLog, baseSequence: number, values = ['x', 'y'], producerEpoch = 0) =>
    world.append(log, values, { producerId: 42, producerEpoch, baseSequence });

  it('the log stores a duplicate batch once and returns its original offsets', async () => {
    const log = await world.open();
    produce(log, 0);
    world.append(log, ['other']);
    produce(log, 2);
    const again = produce(log, 0);
    expect(again).toMatchObject({ baseOffset: 0, lastOffset: 1, duplicate: true });
    expect(log.logEndOffset).toBe(5);
    await again.stable;
    expect(log.stableEndOffset).toBe(5);
  });

  it('the log does not report a duplicate batch as durable before the original is', async () => {
    const log = await world.open();
    await produce(log, 0).stable;
    const release = world.store().stallWrites();
    produce(log, 2);
    let stable = false;
    const again = produce(log, 2).stable.then(() => {
      stable = true;
    });
    await turn();
    expect(stable).toBe(false);
    release();
    await again;
    expect(log.stableEndOffset).toBe(4);
  });

  it('the log rejects a sequence gap, an old producer epoch, and a new epoch that does not start at sequence 0', async () => {
    const log = await world.open();
    produce(log, 0);
    expect(() => produce(log, 3)).toThrow(expect.objectContaining({ errorName: 'OUT_OF_ORDER_SEQUENCE_NUMBER' }));
    expect(() => produce(log, 5, ['x'], 1)).toThrow(
      expect.objectContaining({ errorName: 'OUT_OF_ORDER_SEQUENCE_NUMBER' }),
    );
    produce(log, 0, ['x'], 1);
    expect(() => produce(log, 2)).toThrow(expect.objectContaining({ errorName: 'INVALID_PRODUCER_EPOCH' }));
    expect(log.logEndOffset).toBe(3);
  });

  it.each(['a clean stop', 'a crash'])('the log restores producer state after %s', async (how) => {
    let log = await world.open();
    for (let sequence = 0; sequence < 12; sequence += 2) await produce(log, sequence).stable;
    if (how === 'a crash') world.crash();
    log = await world.reopen();
    expect(produce(log, 10)).toMatchObject({ baseOffset: 10, duplicate: true });
    expect(() => produce(log, 14)).toThrow(expect.objectContaining({ errorName: 'OUT_OF_ORDER_SEQUENCE_NUMBER' }));
    // Only the last five batches are cached, and this one is older.
    expect(() => produce(log, 0)).toThrow(expect.objectContaining({ errorName: 'OUT_OF_ORDER_SEQUENCE_NUMBER' }));
    expect(produce(log, 12)).toMatchObject({ baseOffset: 12, duplicate: false });
  });

  it('a batch that was truncated from the log no longer counts as a duplicate when it is resent', async () => {
    const log = await world.open();
    produce(log, 0);
    produce(log, 2);
    await log.whenStable();
    await log.truncateTo(2, permitFor(log));
    expect(() => produce(log, 4)).toThrow(expect.objectContaining({ errorName: 'OUT_OF_ORDER_SEQUENCE_NUMBER' }));
    expect(produce(log, 2)).toMatchObject({ baseOffset: 2, duplicate: false });
    expect(await readAll(log)).toEqual(['x', 'y', 'x', 'y']);
  });

  it('the log expires a producer that was idle for producer.id.expiration.ms', async () => {
    world = new World({ limits: { producerIdExpirationMs: 1000 } });
    const log = await world.open();
    produce(log, 0);
    world.time.advance(999);
    await log.applyRetention({ now: world.time.now(), highWatermark: 2 });
    expect(() => produce(log, 7)).toThrow(expect.objectContaining({ errorName: 'OUT_OF_ORDER_SEQUENCE_NUMBER' }));
    world.time.advance(1);
    await log.applyRetention({ now: world.time.now(), highWatermark: 2 });
    expect(() => produce(log, 2)).toThrow(expect.objectContaining({ errorName: 'UNKNOWN_PRODUCER_ID' }));
    expect(produce(log, 0, ['x'], 1)).toMatchObject({ duplicate: false });
  });

  it('the log rejects a new producer’s batches until sequence 0 arrives, so that its first batch can be retried', async () => {
    const log = await world.open();
    expect(() => produce(log, 2)).toThrow(expect.objectContaining({ errorName: 'UNKNOWN_PRODUCER_ID' }));
    produce(log, 0);
    produce(log, 2);
    expect(await readAll(log)).toEqual(['x', 'y', 'x', 'y']);
  });

  it('the log handles sequence numbers that wrap around at 2^31', async () => {
    const log = await world.open();
    const baseSequence = 2 ** 31 - 3;
    log.appendAsFollower(
      batchOf(['x', 'y'], { baseOffset: 0, partitionLeaderEpoch: 0, producerId: 42, producerEpoch: 0, baseSequence }),
    );
    produce(log, 2 ** 31 - 1);
    expect(produce(log, 1)).toMatchObject({ baseOffset: 4, duplicate: false });
    expect(produce(log, 2 ** 31 - 1)).toMatchObject({ baseOffset: 2, duplicate: true });
  });

  it('the log rejects an append in which only some batches are duplicates', async () => {
    const log = await world.open();
    produce(log, 0);
    const batches = Buffer.concat(
      [0, 2].map((baseSequence) => batchOf(['x', 'y'], { producerId: 42, producerEpoch: 0, baseSequence })),
    );
    expect(() => log.appendAsLeader(batches, { leaderEpoch: 0, now: world.time.now() })).toThrow(
      expect.objectContaining({ errorName: 'INVALID_REQUEST' }),
    );
  });
});

describe('appending as follower', () => {
  it('a follower append stores the leader’s batches unmodified', async () => {
    const leader = await world.open();
    world.append(leader, ['a', 'b'], { leaderEpoch: 1, producerId: 4, producerEpoch: 0, baseSequence: 0 });
    world.append(leader, ['c'], { leaderEpoch: 2 });
    const { batches } = await leader.read({ offset: 0, maxBytes: 1e6, maxOffset: 3, minOneBatch: true });
    const follower = await world.open({ maxMessageBytes: 1 }, { topic: 'copy', topicId: 'B'.repeat(22), partition: 0 });
    await follower.appendAsFollower(Buffer.concat(batches)).stable;
    expect(await readAll(follower)).toEqual(['a', 'b', 'c']);
    expect(follower.endOffsetForEpoch(1)).toEqual({ leaderEpoch: 1, endOffset: 2 });
  });

  it('a follower append rejects offset gaps, overlaps, a decreasing leader epoch and corrupt batches', async () => {
    const log = await world.open();
    const at = (baseOffset: number, partitionLeaderEpoch = 1) => batchOf(['v'], { baseOffset, partitionLeaderEpoch });
    log.appendAsFollower(at(0));
    expect(() => log.appendAsFollower(at(2))).toThrow(expect.objectContaining({ errorName: 'OFFSET_OUT_OF_RANGE' }));
    expect(() => log.appendAsFollower(at(0))).toThrow(expect.objectContaining({ errorName: 'OFFSET_OUT_OF_RANGE' }));
    expect(() => log.appendAsFollower(at(1, 0))).toThrow(expect.objectContaining({ errorName: 'CORRUPT_MESSAGE' }));
    expect(() => log.appendAsFollower(flip(at(1), 63))).toThrow(
      expect.objectContaining({ errorName: 'CORRUPT_MESSAGE' }),
    );
    expect(log.logEndOffset).toBe(1);
  });
});

function flip(batch: Buffer, at: number): Buffer {
  const flipped = Buffer.from(batch);
  flipped.writeUInt8(flipped.readUInt8(at) ^ 0x10, at);
  return flipped;
}
