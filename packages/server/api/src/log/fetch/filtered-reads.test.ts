/** Flow control of filtered reads, on a log that delivers whenever it has credit and is not blocked. */
import { VirtualTime } from '@barnabas/common';
import { BatchBuilder, patchBatch, v1 } from '@barnabas/protocol';
import { UNMETERED } from '@barnabas/rpc';
import { ManualSlicer } from '../../../../../../test/support/manual-slicer.js';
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
    UNMETERED,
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

test.each([
  [false, [3, 4]],
  [true, []],
])('filters a large message in slices, and keeps later ones in order (closed: %s)', async (isClosed, offsets) => {
  const timers = Object.assign(new VirtualTime(), { slicer: new ManualSlicer() });
  const builder = new BatchBuilder({ compression: 'gzip', maxBytes: 1 << 22, maxBatchBytes: 1 << 22 });
  builder.tryAppend({ key: null, value: Buffer.alloc(3_000_000), headers: [], timestamp: 1 });
  const batch = builder.build();
  const [release, drained, received] = [jest.fn(), jest.fn(), [] as number[]];
  const open = jest.fn((_sink: ReadSink) => ({ read: () => ({ close() {} }), grant() {}, drained }));
  const sink: ReadSink = ({ nextOffset }, done) => {
    done?.();
    return received.push(nextOffset) > 0;
  };
  const reads = new FilteredReads({ open, timers } as unknown as LogReads, sink, undefined, UNMETERED);
  const read = reads.read(v1.FetchSubscribe.create({ filter: { key: Buffer.from('absent') } }));
  const deliver = open.mock.calls[0]?.[0];
  expect(
    deliver?.(v1.FetchResponse.create({ batches: Buffer.concat([batch, batch, batch]), nextOffset: 3 }), release),
  ).toBe(false);
  deliver?.(v1.FetchResponse.create({ nextOffset: 4, ended: true }), release);
  expect(received).toEqual([]);
  if (isClosed) read.close();
  timers.slicer.finish();
  await Promise.resolve();
  timers.advance(1);
  expect(received).toEqual(offsets);
  expect(release).toHaveBeenCalledTimes(2);
  expect(drained).toHaveBeenCalled();
});
