import {
  BatchBudget,
  BatchBuilder,
  checkJsonLimits,
  checkRecords,
  otlp,
  readBatchHeader,
  REQUEST_LIMITS,
} from './index.js';
import type { Record, RecordHeader } from './index.js';

const { entries, elements, values } = REQUEST_LIMITS;
const withHeaders = (count: number): Record => ({
  key: null,
  value: null,
  timestamp: 1,
  headers: new Array<RecordHeader>(count).fill({ key: '', value: null }),
});

test('a builder ends a batch at the limit on records and headers', () => {
  const builder = new BatchBuilder({ maxBytes: 2 ** 24, maxBatchBytes: 2 ** 24 });
  expect(() => builder.tryAppend(withHeaders(elements))).toThrow('records and headers');
  expect([0, elements - 1, 0].map((count) => builder.tryAppend(withHeaders(count)))).toEqual([true, false, true]);
});

test('a batch with too many headers cannot be produced, but a stored one can be read', () => {
  const builder = new BatchBuilder({ maxBytes: Infinity, maxBatchBytes: Infinity });
  for (let count = 0; count < 1_000; count++) builder.tryAppend(withHeaders(elements / 1_000));
  const batch = builder.build();
  expect(() => checkRecords(batch, 0, () => new BatchBudget().open(batch, 0, readBatchHeader(batch)))).toThrow(
    'records and headers',
  );
  expect(checkRecords(batch).latestMs).toBe(1);
});

test('JSON is limited by its values and containers, and not by the contents of its strings', () => {
  expect(() => checkJsonLimits(`[${'0,'.repeat(values)}0]`)).toThrow(`${values} values`);
  expect(() => checkJsonLimits('['.repeat(elements + 1))).toThrow(`more than ${elements}`);
  expect(() => checkJsonLimits(JSON.stringify([`"${'{,'.repeat(values)}`]))).not.toThrow();
});

test('an OTLP export with too many items is rejected in both encodings', () => {
  expect(() => otlp.requestFromBytes('logs', Buffer.alloc(2 * entries + 2, '0a00', 'hex'))).toThrow(
    'Split the request',
  );
  expect(() => otlp.requestFromJson('logs', `{"resourceLogs":[${'{},'.repeat(elements)}{}]}`)).toThrow(
    'Split the request',
  );
});
