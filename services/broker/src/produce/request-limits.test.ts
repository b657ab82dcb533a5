/** The limits on the batches of a whole produce request, through the RPCs of one broker. */
import { BatchBuilder, REQUEST_LIMITS, v1 } from '@barnabas/protocol';
import type { CompressionType } from '@barnabas/protocol';
import { produceRequest } from '../test-kit/requests.js';
import { TestBroker } from '../test-kit/test-broker.js';

let broker: TestBroker;

beforeAll(async () => {
  broker = await TestBroker.start();
  await broker.topic('orders', 1);
});
afterAll(() => broker.stop());

function batchesOf(count: number, compression: CompressionType, valueBytes: number): Buffer {
  const builder = new BatchBuilder({ compression, maxBytes: Infinity, maxBatchBytes: Infinity });
  builder.tryAppend({ key: null, value: Buffer.alloc(valueBytes), headers: [], timestamp: Date.now() });
  const batch = builder.build();
  return Buffer.alloc(count * batch.length, batch);
}

async function errorsOf(...batches: Buffer[]): Promise<(v1.ErrorCode | undefined)[]> {
  const entries = batches.map((batch) => ({
    topic: 'orders',
    partition: 0,
    payload: { $case: 'batch' as const, batch },
  }));
  const { results } = await broker.log.produce(produceRequest(entries));
  return results.map(({ error }) => error?.code);
}

test('an entry that decompresses to too many bytes is rejected, and later entries can be retried', async () => {
  const { MESSAGE_TOO_LARGE, THROTTLING_QUOTA_EXCEEDED } = v1.ErrorCode;
  const small = batchesOf(1, 'gzip', 1);
  const large = batchesOf(257, 'gzip', REQUEST_LIMITS.expandedBytes / 256);
  expect(await errorsOf(small, large, small, batchesOf(1, 'none', 1))).toEqual([
    undefined,
    MESSAGE_TOO_LARGE,
    THROTTLING_QUOTA_EXCEEDED,
    undefined,
  ]);
  expect(await errorsOf(small)).toEqual([undefined]);
});
