/** Offsets beyond the end of a log, whose records another broker may have. */
import { toBarnabasError } from '@barnabas/protocol';
import { checkInLog } from './offset-range.js';

/** A log with offsets 10 to 20. */
const log = (change: { readonly isLeader?: boolean } = {}) => ({
  topic: 't',
  partition: 0,
  logStartOffset: 10,
  logEndOffset: 20,
  highWatermark: 18,
  isLeader: true,
  ...change,
});
const confirmed = () => undefined;
const deposed = () => Promise.reject(new Error('deposed'));

async function outcome(
  offset: number,
  partition = log(),
  confirmLeadership: () => Promise<void> | undefined = confirmed,
): Promise<string> {
  return checkInLog(partition, offset, confirmLeadership).then(
    () => 'fine',
    (error: unknown) => toBarnabasError(error).errorName,
  );
}

test('a confirmed leader returns OFFSET_OUT_OF_RANGE for offsets outside its log', async () => {
  expect(await outcome(10)).toBe('fine');
  expect(await outcome(20)).toBe('fine');
  expect(await outcome(9)).toBe('OFFSET_OUT_OF_RANGE');
  expect(await outcome(21)).toBe('OFFSET_OUT_OF_RANGE');
});

test('a leader that is not confirmed returns NOT_LEADER_OR_FOLLOWER beyond its log end', async () => {
  expect(await outcome(21, log(), deposed)).toBe('NOT_LEADER_OR_FOLLOWER');
  expect(await outcome(20, log(), deposed)).toBe('fine');
});

test.each([
  [21, {}, 'OFFSET_OUT_OF_RANGE'],
  [21, { logEndOffset: 30 }, 'fine'],
])(
  'a fetch at offset %d is checked against the log state as it is after leadership is confirmed: %j',
  async (offset, change, expected) => {
    const partition = log();
    let isConfirmed = false;
    const confirmLeadership = () => {
      if (isConfirmed) return undefined;
      isConfirmed = true;
      return Promise.resolve().then(() => void Object.assign(partition, change));
    };
    expect(await outcome(offset, partition, confirmLeadership)).toBe(expected);
  },
);

test('a follower returns OFFSET_NOT_AVAILABLE for an offset beyond its log end', async () => {
  expect(await outcome(21, log({ isLeader: false }))).toBe('OFFSET_NOT_AVAILABLE');
});

test('rejects a fetch offset below the log start without a confirmation', async () => {
  const unconfirmed = () => new Promise<void>(() => {});
  expect(await outcome(9, log(), unconfirmed)).toBe('OFFSET_OUT_OF_RANGE');
});
