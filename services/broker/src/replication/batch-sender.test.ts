import { batchOf } from '../test-kit/requests.js';
import { BatchSender } from './batch-sender.js';
import type { BatchSenderOptions } from './batch-sender.js';
import { SendGate } from './send-gate.js';
import type { ServedPartition } from './served-partition.js';

test('the appends of a request reach a follower in one pass, with one part for each partition', async () => {
  const batch = batchOf(['value']);
  const events: unknown[] = [];
  const gate = new SendGate(({ part }) => events.push(part?.$case === 'batches' && part.batches.batches.length) > 0);
  const throttle = { admits: () => true, sent() {} };
  const options = { metrics: { replicatedOut() {} }, throttle, maxMessageBytes: 1e6, overdraftBytes: 0 };
  const sender = new BatchSender(options as unknown as BatchSenderOptions, 2, gate, () => events.push('pass'));
  sender.grant(1e6, 0);
  const log = {
    logStartOffset: 0,
    expiredRequestsEndOffset: () => 0,
    readCached: ({ maxOffset }: { maxOffset: number }) => ({
      batches: Array(maxOffset).fill(batch),
      nextOffset: maxOffset,
    }),
  };
  for (let handle = 0; handle < 100; handle++) {
    const partition = { logEndOffset: 0, leading: { isr: { maximal: [1, 2] } } };
    const served = { handle, state: 'waiting', position: 0, log, partition, mark: partition };
    while (partition.logEndOffset++ < 2) sender.enqueueIfReady(served as unknown as ServedPartition);
    partition.logEndOffset = 2;
  }
  await Promise.resolve();
  expect(events).toEqual([...Array(100).fill(2 * batch.length), 'pass']);
});
