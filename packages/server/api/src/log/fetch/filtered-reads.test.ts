/** Flow control of filtered reads, on a log that delivers whenever it has credit and is not blocked. */
import { VirtualTime } from '@barnabas/common';
import { BatchBuilder, patchBatch, v1 } from '@barnabas/protocol';
import { FilteredReads } from './filtered-reads.js';
import type { LogReads, ReadSink } from './port.js';

function start(valueBytes: number, batches: number) {
  const timers = new VirtualTime();
  const state = { credit: 0, delivered: 0, isBlocked: false };
  const received: v1.FetchResponse[] = [];
  const builder = new BatchBuilder({ compression: 'none', maxBytes: 1_000_000 });
  builder.tryAppend({ key: null, value: Buffer.alloc(valueBytes), headers: [], timestamp: 1 });
  const batch = builder.build();
  const open = (sink: ReadSink) => {
    const pump = (): void => {
      while (state.credit > 0 && !state.isBlocked && state.delivered < batches) {
        patchBatch(batch, 0, { baseOffset: state.delivered++, partitionLeaderEpoch: 0 });
        state.credit -= batch.length;
        state.isBlocked = !sink(v1.FetchResponse.create({ batches: batch, nextOffset: state.delivered }));
      }
    };
    const grant = (bytes: number): void => {
      state.credit += bytes;
      pump();
    };
    const drained = (): void => {
      state.isBlocked = false;
      pump();
    };
    return { read: () => ({ close() {} }), grant, drained, close() {} };
  };
  const reads = new FilteredReads(
    { open, timers } as unknown as LogReads,
    (response) => received.push(response) > 0,
    undefined,
  );
  reads.read(v1.FetchSubscribe.create({ filter: { key: Buffer.from('absent') } }));
  return { timers, state, received, reads };
}

test('a fetch filter that matches nothing yields to the event loop, and uses flow-control credit only for sent data', () => {
  const { timers, state, received, reads } = start(100_000, 50);
  reads.grant(50_000_000);
  expect(state.delivered).toBe(3);
  timers.advance(1_000);
  expect(received.at(-1)).toMatchObject({ nextOffset: 50, filtered: true });
  expect(state.credit).toBe(50_000_000 - received.reduce((sum, { batches }) => sum + batches.length, 0));
});

test('sends one offset update, not many, when a fetch filter skips many small batches', () => {
  const { timers, received, reads } = start(10, 100);
  reads.grant(1_000_000);
  expect(received).toEqual([]);
  timers.advance(500);
  expect(received.map(({ nextOffset }) => nextOffset)).toEqual([100]);
});
