import { runs } from '../../../../../test/support/run-count.js';
import { fuzz } from './fuzz.js';

test('corrupted batches are decoded safely or rejected with an expected error', () => {
  const { outcomes } = fuzz({ inputs: runs(20_000), seed: 20_261_123 });
  // The mutations must trigger every kind of error, and leave some inputs valid.
  for (const outcome of [
    'accepted',
    'CORRUPT_MESSAGE',
    'INVALID_RECORD',
    'MESSAGE_TOO_LARGE',
    'UNSUPPORTED_COMPRESSION_TYPE',
  ] as const) {
    expect(outcomes.get(outcome)).toBeGreaterThan(runs(100, 0));
  }
});

test('the fuzzer is deterministic for a given seed', () => {
  expect([...fuzz({ inputs: 500, seed: 7 }).outcomes]).toEqual([...fuzz({ inputs: 500, seed: 7 }).outcomes]);
});
