/** Offsets behind the end of a log, where another broker may have the rest. */
import { toBarnabasError } from '@barnabas/protocol';
import { checkInLog } from './offset-range.js';

/** A log from 10 to 20. */
const log = (change: { readonly isLeader?: boolean } = {}) => ({
  topic: 't',
  partition: 0,
  logStartOffset: 10,
  logEndOffset: 20,
  highWatermark: 18,
  isLeader: true,
  ...change,
});
const sure = () => undefined;

async function outcome(offset: number, at = log(), whenSure: () => Promise<void> | undefined = sure): Promise<string> {
  return checkInLog(at, offset, whenSure).then(
    () => 'fine',
    (error: unknown) => toBarnabasError(error).errorName,
  );
}

test('a leader that is sure says what is out of range', async () => {
  expect(await outcome(10)).toBe('fine');
  expect(await outcome(20)).toBe('fine');
  expect(await outcome(9)).toBe('OFFSET_OUT_OF_RANGE');
  expect(await outcome(21)).toBe('OFFSET_OUT_OF_RANGE');
});

test('a leader that the controller does not answer may have been replaced: it reports no range', async () => {
  expect(await outcome(21, log(), async () => {})).toBe('NOT_LEADER_OR_FOLLOWER');
  expect(await outcome(20, log(), async () => {})).toBe('fine');
});

test.each([
  [21, {}, 'OFFSET_OUT_OF_RANGE'],
  [21, { logEndOffset: 30 }, 'fine'],
  [31, { isLeader: false }, 'NOT_LEADER_OR_FOLLOWER'],
])('what is true once it is sure counts: %d, %j', async (offset, change, expected) => {
  const at = log();
  let isSure = false;
  const whenSure = () => {
    if (isSure) return undefined;
    isSure = true;
    return Promise.resolve().then(() => void Object.assign(at, change));
  };
  expect(await outcome(offset, at, whenSure)).toBe(expected);
});

test('a follower does not know', async () => {
  expect(await outcome(21, log({ isLeader: false }))).toBe('OFFSET_NOT_AVAILABLE');
});

test('an offset below the log start, or beyond the end of the only replica, needs no controller', async () => {
  const unconfirmed = () => new Promise<void>(() => {});
  expect(await outcome(9, log(), unconfirmed)).toBe('OFFSET_OUT_OF_RANGE');
  expect(await outcome(21, Object.assign(log(), { replicas: [1] }), unconfirmed)).toBe('OFFSET_OUT_OF_RANGE');
});
