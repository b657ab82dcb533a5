import { Merge } from './partition-merge.js';
import type { Cursor, Order } from './partition-merge.js';
import type { ShownRecord } from './record-json.js';

/** Creates a cursor whose records have `times` in search order, with offsets counting down from 100. */
function cursor(
  partition: number,
  times: readonly number[],
  left = 0,
  edgeMs: number | undefined = times.at(-1),
): Cursor {
  const found = times.map((timestamp, index): ShownRecord => {
    return { partition, offset: 100 - index, timestamp, key: null, value: null, headers: [] };
  });
  return { partition, from: 0, to: left, found, edgeMs, turns: 0, ties: 0 };
}

const merged = (order: Order, cursors: readonly Cursor[], count = 10) => {
  const merge = new Merge(cursors, order);
  const taken = merge.take(count).map(({ partition, timestamp }) => `${partition}@${timestamp}`);
  return { taken, unread: merge.unread.map(({ partition }) => partition), nextOffsets: merge.nextOffsets };
};

test('merges the records of partitions newest-first, and alternates between partitions on equal timestamps', () => {
  const cursors = [cursor(0, [9, 9, 9, 4]), cursor(1, [9, 9, 5]), cursor(2, [9, 6])];
  expect(merged('newest', cursors, 8).taken).toEqual(['0@9', '1@9', '0@9', '2@9', '1@9', '0@9', '2@6', '1@5']);
});

test('merging partitions holds back a record until no other partition can have one that sorts before it', () => {
  // Partition 1 was read down to 8 and had no match.
  const behind = [cursor(0, [9, 7, 3], 50), cursor(1, [], 40, 8)];
  expect(merged('newest', behind)).toEqual({
    taken: ['0@9'],
    unread: [1],
    nextOffsets: [
      [0, 100],
      [1, 40],
    ],
  });
  expect(new Merge(behind, 'newest').take(10, false).length).toBe(2);
  const done = [cursor(0, [9, 7]), cursor(1, [], 0, 8)];
  expect(merged('newest', done)).toEqual({ taken: ['0@9', '0@7'], unread: [], nextOffsets: [] });
});

test('merges the records of several partitions oldest-first', () => {
  const cursors = [cursor(0, [1, 5]), cursor(1, [2], 0), cursor(2, [], 9, 4)];
  expect(merged('oldest', cursors)).toMatchObject({ taken: ['0@1', '1@2'], unread: [2] });
});
