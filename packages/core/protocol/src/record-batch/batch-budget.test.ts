import { KEEP_TURN, runToEnd } from '@barnabas/common';
import { BatchBudget } from './batch-budget.js';
import { BatchBuilder } from './builder.js';
import { checkRecords } from './check-records.js';
import { DELIVER_AT_HEADER } from './delayed-records.js';
import { readBatchHeader } from './header.js';
import { RecordReader } from './records.js';
import { REQUEST_LIMITS } from '../request-limits.js';

/** The first record is delayed, and is the only one without a key. */
function batchOf(count: number): Buffer {
  const builder = new BatchBuilder({ compression: 'gzip', maxBytes: 1 << 24, maxBatchBytes: 1 << 24 });
  const headers = [
    { key: 'other', value: null },
    { key: DELIVER_AT_HEADER, value: Buffer.from('9000') },
  ];
  builder.tryAppend({ key: null, value: null, headers, timestamp: 1 });
  for (let index = 0; index < count; index++)
    builder.tryAppend({ key: Buffer.alloc(100_000), value: null, headers: [], timestamp: 2 + index });
  return builder.build();
}

test.each([
  [3, []],
  [50, [undefined, ...new Array(24).fill(KEEP_TURN)]],
])('checks %i large records in steps, with the result of a single pass', (count, yields) => {
  const [batch, budget] = [batchOf(count), new BatchBudget()];
  expect([...budget.checkInSteps(batch)]).toEqual(yields);
  const open = jest.spyOn(budget, 'open');
  expect(budget.check(batch, 0, readBatchHeader(batch))).toEqual(checkRecords(batch, 0, () => new RecordReader(batch)));
  expect(open).not.toHaveBeenCalled();
});

test('keeps an error for the batch that caused it', () => {
  const [valid, budget] = [batchOf(1), new BatchBudget()];
  const batches = Buffer.concat([valid, Buffer.from(valid).fill(0, valid.length - 20)]);
  const error = runToEnd(budget.checkInSteps(batches));
  expect(error).toMatchObject({ errorName: 'INVALID_RECORD' });
  expect(budget.check(batches, 0, readBatchHeader(valid)).hasNullKey).toBe(true);
  expect(() => budget.check(batches, valid.length, readBatchHeader(valid))).toThrow(error);
});

test('limits the batches of an entry', () => {
  const builder = new BatchBuilder({ maxBytes: 100 });
  builder.tryAppend({ key: null, value: null, headers: [], timestamp: 1 });
  const batch = builder.build();
  const check = (count: number) => runToEnd(new BatchBudget().checkInSteps(Buffer.alloc(count * batch.length, batch)));
  expect(check(REQUEST_LIMITS.entryBatches)).toBeUndefined();
  expect(check(REQUEST_LIMITS.entryBatches + 1)).toMatchObject({ errorName: 'RECORD_LIST_TOO_LARGE' });
});
