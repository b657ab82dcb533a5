import type { ReadRequest } from '@barnabas/log';
import { recordLag } from './record-lag.js';

type Kind = 'plain' | 'committed' | 'aborted' | 'marker';

/** Only the header fields that the count reads are set. Each batch covers one offset. */
function batchOf(kind: Kind, offset: number): Buffer {
  const batch = Buffer.alloc(kind === 'aborted' ? 61 : 1_024);
  batch.writeBigInt64BE(BigInt(offset), 0);
  batch.writeInt32BE(batch.length - 12, 8);
  batch.writeInt8(2, 16);
  batch.writeInt16BE({ plain: 0, committed: 0x10, aborted: 0x10, marker: 0x30 }[kind], 21);
  batch.writeInt32BE(kind === 'aborted' ? 0 : 1, 57);
  return batch;
}

function logOf(kinds: readonly Kind[], logStartOffset = 0) {
  const read = jest.fn(async ({ offset, maxOffset, maxBytes }: ReadRequest) => {
    const nextOffset = Math.min(maxOffset, offset + maxBytes / 1_024);
    return {
      batches: kinds.slice(offset, nextOffset).map((kind, position) => batchOf(kind, offset + position)),
      nextOffset,
    };
  });
  const log = { read, logStartOffset, latestEpoch: 0 };
  return { read, lagFrom: (offset: number) => recordLag(log, offset, kinds.length, kinds.length) };
}

const repeatKinds = (kinds: readonly Kind[], times: number) => Array.from({ length: times }, () => kinds).flat();

test('transaction markers, aborted records and deleted records do not count as lag', async () => {
  const kinds: Kind[] = ['committed', 'marker', 'committed', 'committed', 'marker', 'aborted', 'marker'];
  expect(await Promise.all([0, 1, 3, 4, 7, 9].map(logOf(kinds).lagFrom))).toEqual([3, 2, 1, 0, 0, 0]);
  expect(await logOf(kinds, 3).lagFrom(0)).toBe(1);
});

test('measuring the lag of a long backlog takes a bounded number of reads, and none the second time', async () => {
  const plain = logOf(repeatKinds(['plain'], 50_000));
  expect([await plain.lagFrom(0), await plain.lagFrom(0), plain.read.mock.calls.length]).toEqual([50_000, 50_000, 1]);
  const marked = logOf(repeatKinds(['committed', 'marker'], 25_000));
  expect([await marked.lagFrom(0), marked.read.mock.calls.length]).toEqual([25_000, 5]);
});
