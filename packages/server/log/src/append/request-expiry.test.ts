/** The expiry of request ids on a replica that catches up. */
import { FIRST_REQUEST_PRODUCER_ID, REQUEST_MEMORY_MS, readBatchHeader, setProducerState } from '@barnabas/protocol';
import { batchOf, World } from '../test-support.js';
import { ProducerStates } from './producer-states.js';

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
  leader.expire(REQUEST_MEMORY_MS, Infinity);
  const follower = await new World().open();
  const expiredRequestsEndOffset = leader.expiredRequestsEndOffset(3);
  await follower.appendAsFollower(Buffer.concat(batches), { expiredRequestsEndOffset }).stable;
  expect(follower.producers().map(({ producerId }) => producerId)).toEqual([idempotent, recent]);
});
