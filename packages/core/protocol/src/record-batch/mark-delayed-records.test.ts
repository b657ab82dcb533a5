/** Batches as Kafka's clients create them, with a max timestamp that ignores delivery times. */
import { COMPRESSION_TYPES } from '../compression/index.js';
import type { CompressionType } from '../compression/index.js';
import { BatchBuilder, decodeRecords, markCompressed, markWaiting, setMaxTimestamp, validateBatch } from './index.js';
import { DELIVER_AT_HEADER } from './delayed-records.js';

const HOUR = 3_600_000;
const NOW = 1_800_000_000_000;

function batch(compression: CompressionType, ...dueMs: readonly (number | string | undefined)[]): Buffer {
  const builder = new BatchBuilder({ compression, maxBytes: 10_000 });
  for (const due of dueMs) {
    const headers = due === undefined ? [] : [{ key: DELIVER_AT_HEADER, value: Buffer.from(String(due)) }];
    builder.tryAppend({ key: null, value: Buffer.from('v'), headers, timestamp: NOW });
  }
  const built = builder.build();
  setMaxTimestamp(built, 0, NOW);
  return built;
}

const latest = (batches: Buffer) => validateBatch(batches).maxTimestamp - NOW;

test.each(COMPRESSION_TYPES)(
  'a batch’s max timestamp encodes how long its delayed records must be retained (compression %s)',
  (compression) => {
    const sent = batch(compression, undefined, NOW + HOUR, NOW + 2 * HOUR);
    const [before, records] = [Buffer.from(sent), decodeRecords(sent)];
    const marked = markWaiting(sent, { decompresses: true });
    expect([latest(marked), latest(sent)]).toEqual([4 * HOUR, 0]);
    expect(decodeRecords(marked)).toEqual(records);
    expect(sent).toEqual(before);
    expect(markWaiting(marked, { decompresses: true })).toBe(marked);
    expect(markWaiting(sent) === sent).toBe(compression !== 'none');
  },
);

test('extends the max timestamp only of batches that contain a delayed record', () => {
  const [plain, waiting] = [batch('none', undefined), batch('none', NOW + HOUR)];
  const marked = markWaiting(Buffer.concat([plain, waiting, plain]));
  expect(marked.subarray(0, plain.length)).toEqual(plain);
  expect(latest(marked.subarray(plain.length))).toBe(2 * HOUR);
  expect(marked.subarray(plain.length + waiting.length)).toEqual(plain);
  for (const same of [plain, batch('none', NOW - HOUR), batch('none', 'soon')]) expect(markWaiting(same)).toBe(same);
});

test('markCompressed extends the max timestamp of a compressed batch with a delayed record, and skips an uncompressed batch', () => {
  const plainBatch = batch('none', NOW + HOUR);
  expect(markCompressed(plainBatch)).toBe(plainBatch);
  expect(latest(markCompressed(batch('lz4', NOW + HOUR)))).toBe(2 * HOUR);
});

test('extending the max timestamp for delayed records leaves a corrupt batch unchanged', () => {
  const sent = batch('none', NOW + HOUR);
  sent[sent.length - 1] = 7;
  expect(markWaiting(sent)).toBe(sent);
  const cut = batch('gzip', NOW + HOUR).subarray(0, 80);
  expect(markWaiting(cut, { decompresses: true })).toBe(cut);
});
