/** How many of the batches that a leader pushes together a Kafka client gets in one fetch. */
import { VirtualTime } from '@barnabas/common';
import { BatchBuilder, forEachBatch, NO_PRODUCER, v1 } from '@barnabas/protocol';
import type { Channel } from '@barnabas/rpc';
import { FetchStreams } from './fetch-streams.js';
import { PartitionReader } from './partition-reader.js';

function batchOf(baseOffset: number, bytes: number): Buffer {
  const builder = new BatchBuilder({ maxBytes: Infinity, maxBatchBytes: Infinity });
  builder.tryAppend({ key: null, value: Buffer.alloc(bytes), headers: [], timestamp: 1 });
  return builder.build({ ...NO_PRODUCER, baseOffset });
}

function readerOf(...sizes: readonly number[]): PartitionReader {
  let push: (message: v1.FetchResponse) => void = () => undefined;
  const stream = {
    handle: ({ onMessage }: { readonly onMessage: typeof push }) => (push = onMessage),
    write: () => true,
  };
  const channel = { client: () => ({ fetch: () => stream }) } as unknown as Channel;
  const place = { topic: 'clicks', topicId: '', partition: 0, offset: 0, leaderEpoch: -1, lastFetchedEpoch: -1 };
  const terms = { ...place, checksEpoch: false, isCommitted: false, windowBytes: 1_000_000, rack: '' };
  const streams = new FetchStreams(channel);
  const reader = new PartitionReader(terms, {
    streams,
    clock: new VirtualTime(),
    open: { count: 0 },
    onChange: () => undefined,
  });
  const batches = Buffer.concat(sizes.map((size, offset) => batchOf(offset, size)));
  push(v1.FetchResponse.create({ subscriptionId: 1, batches, nextOffset: sizes.length }));
  return reader;
}

function offsetsIn({ pieces }: ReturnType<PartitionReader['take']>): readonly number[] {
  const results: number[] = [];
  forEachBatch(Buffer.concat(pieces), ({ baseOffset }) => results.push(baseOffset));
  return results;
}

test('a partition reader returns the batches that fit the byte limit, but always at least one', () => {
  const reader = readerOf(10, 50_000, 50, 50);
  const taken = Array.from({ length: 4 }, () => offsetsIn(reader.take(4_000, true)));
  expect(taken).toEqual([[0], [1], [2, 3], []]);
  expect(reader.bytes).toBe(0);
});

test('a partition reader is reused only for a fetch at the offset after its last batch', () => {
  const reader = readerOf(10, 50_000, 50);
  const place = { topic: 'clicks', topicId: '', partition: 0, leaderEpoch: -1, lastFetchedEpoch: -1, maxBytes: 1 };
  reader.take(4_000, true);
  expect([1, 3].map((offset) => reader.isAt({ ...place, offset }, false))).toEqual([true, false]);
  reader.take(1_000_000, true);
  expect(reader.isAt({ ...place, offset: 3 }, false)).toBe(true);
});
