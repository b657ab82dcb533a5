/** The expiry of request ids on a replica that catches up, restarts or truncates its log. */
import {
  FIRST_CONTENT_SEQUENCE,
  FIRST_REQUEST_PRODUCER_ID,
  REQUEST_MEMORY_MS,
  readBatchHeader,
  setProducerState,
} from '@barnabas/protocol';
import type { StoredPartitionLog } from '../partition/stored-partition-log.js';
import { batchOf, permitFor, turn, World } from '../test-support.js';
import { ProducerStates } from '../state/producer-states.js';

test('a new replica tracks only the request ids that its leader tracks, whatever their timestamps', async () => {
  const [idempotent, expired, recent] = [7, FIRST_REQUEST_PRODUCER_ID, FIRST_REQUEST_PRODUCER_ID + 1];
  const leader = new ProducerStates();
  const batches = [idempotent, expired, recent].map((producerId, baseOffset) => {
    const batch = batchOf(['order'], { baseOffset, partitionLeaderEpoch: 0 });
    setProducerState(batch, 0, { producerId, producerEpoch: 0, baseSequence: 0 });
    leader.appended(readBatchHeader(batch), producerId === recent ? 1 : 0);
    return batch;
  });
  expect(leader.expiredRequestsEndOffset(3)).toBe(1);
  leader.expire({ now: REQUEST_MEMORY_MS }, Infinity);
  const follower = await new World().open();
  const expiredRequestsEndOffset = leader.expiredRequestsEndOffset(3);
  await follower.appendAsFollower(Buffer.concat(batches), { expiredRequestsEndOffset }).stable;
  expect(follower.producers().map(({ producerId }) => producerId)).toEqual([idempotent, recent]);
});

function requestBatch(id: number, producerEpoch: number, baseOffset: number): Buffer {
  const batch = batchOf(['order'], { baseOffset, partitionLeaderEpoch: 0 });
  const producerId = FIRST_REQUEST_PRODUCER_ID + id;
  setProducerState(batch, 0, { producerId, producerEpoch, baseSequence: FIRST_CONTENT_SEQUENCE });
  return batch;
}

test.each([
  { oldId: 0, now: 0 },
  { oldId: 1, now: REQUEST_MEMORY_MS },
])(
  'a replica that is elected between two requests of a series recognizes a late copy of the first (at $now ms)',
  async ({ oldId, now }) => {
    const [old, replaced, latest] = [requestBatch(oldId, 0, 0), requestBatch(0, 1, 1), requestBatch(0, 2, 2)];
    const leader = new ProducerStates();
    leader.appended(readBatchHeader(old), 0);
    for (const batch of [replaced, latest]) leader.appended(readBatchHeader(batch), now);
    leader.expire({ now }, Infinity);
    const follower = await new World().open();
    const expiredRequestsEndOffset = leader.expiredRequestsEndOffset(3);
    await follower.appendAsFollower(Buffer.concat([old, replaced]), { expiredRequestsEndOffset }).stable;
    const copy = follower.appendAsLeader(requestBatch(0, 1, 0), {
      leaderEpoch: 1,
      now: readBatchHeader(replaced).maxTimestamp,
    });
    await copy.stable;
    expect(copy).toMatchObject({ duplicate: true, baseOffset: 1 });
  },
);

test('neither a long series nor a restart makes a new replica track expired request ids', () => {
  const leader = new ProducerStates();
  leader.appended(readBatchHeader(requestBatch(0, 0, 0)), 0);
  leader.appended(readBatchHeader(requestBatch(1, 0, 1)), 0);
  leader.appended(readBatchHeader(requestBatch(0, 1, 2)), 1);
  leader.expire({ now: REQUEST_MEMORY_MS }, Infinity);
  const restarted = new ProducerStates(leader.entries());
  for (const states of [leader, restarted]) {
    states.appended(readBatchHeader(requestBatch(0, 2, 3)), REQUEST_MEMORY_MS);
    expect(states.expiredRequestsEndOffset(4)).toBe(2);
  }
});

test.each(['a crash', 'a crash that outdates the checkpoint', 'a truncation'])(
  'expired producers stay expired after %s, and later ones are kept',
  async (event) => {
    const world = new World({ limits: { journalBytes: 1_000_000, producerIdExpirationMs: REQUEST_MEMORY_MS } });
    let log = await world.open();
    const append = (producerId: number, value = 'order') =>
      world.append(log, [value], { producerId, producerEpoch: 0, baseSequence: 0 }).stable;
    for (const producerId of [7, FIRST_REQUEST_PRODUCER_ID]) await append(producerId);
    for (let round = 0; round < 100; round++) {
      world.time.advance(100);
      await turn();
    }
    world.time.advance(REQUEST_MEMORY_MS);
    (log as StoredPartitionLog).expireProducers(world.time.now());
    await append(8, event.includes('outdates') ? 'x'.repeat(300_000) : 'order');
    await world.append(log, ['last']).stable;
    if (event === 'a truncation') await log.truncateTo(3, permitFor(log));
    else {
      world.crash();
      log = await world.open();
    }
    expect(log.producers().map(({ producerId }) => producerId)).toEqual([8]);
  },
);

test.each(['an open segment', 'a closed segment', 'a closed segment and a truncation'])(
  'without a journal, producers that expired in %s stay expired after a crash, while the clock is unverified',
  async (layout) => {
    const world = new World({ limits: { journalBytes: 0, producerIdExpirationMs: 2 * REQUEST_MEMORY_MS } });
    let log = await world.open();
    for (const producerId of [7, FIRST_REQUEST_PRODUCER_ID])
      await world.append(log, ['order'], { producerId, producerEpoch: 0, baseSequence: 0 }).stable;
    if (layout !== 'an open segment') log = await world.reopen();
    // The log does not expire anything itself, as in a broker whose clock has not been verified.
    Object.assign(world.time, { expiryNow: () => 0 });
    world.time.advance(REQUEST_MEMORY_MS);
    const retain = () => log.applyRetention({ now: world.time.now(), highWatermark: 2 });
    if (layout.endsWith('truncation')) {
      await world.append(log, ['last']).stable;
      await retain();
      await log.truncateTo(2, permitFor(log));
    }
    await retain();
    world.crash();
    log = await world.open();
    expect(log.producers().map(({ producerId }) => producerId)).toEqual([7]);
    expect(log.logEndOffset).toBe(2);
  },
);

test('an outdated checkpoint does not expire a producer whose marker only a later segment end has', () => {
  const fenced = { producerId: 7, producerEpoch: 3, lastSeenMs: 5_000, batches: [] };
  const states = new ProducerStates([fenced]);
  states.restoreAges([], 10, { isOpen: () => false });
  expect(states.entry(7)).toEqual(fenced);
});
