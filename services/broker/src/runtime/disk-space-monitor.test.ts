/** When a disk counts as full, and which writes it then rejects. */
import { silentLogger } from '@barnabas/common';
import type { DiskSpace } from '@barnabas/store';
import { DiskSpaceMonitor, reserveOf } from './disk-space-monitor.js';

const MIB = 1024 * 1024;
const disks = new Map<string, DiskSpace>();
let lines: string[];
let now: number;
let room: DiskSpaceMonitor;

beforeEach(() => {
  [lines, now] = [[], 0];
  disks.clear();
  const note = (message: string) => void lines.push(message);
  room = new DiskSpaceMonitor({
    nodeId: 7,
    minFreeBytes: -1,
    logs: () => ({
      directoryOf: (_topicId, partition) => `/disk${partition}`,
      diskNow: (directory) => disks.get(directory),
      logs: () => [],
    }),
    clock: { monotonic: () => now },
    logger: { ...silentLogger, error: note, info: note },
  });
});

const at = (partition: number, topic = 't') => ({ topic, topicId: topic, partition });
/** Sets the free space of a 100 MiB disk. */
function usable(partition: number, mib: number): void {
  disks.set(`/disk${partition}`, { totalBytes: 100 * MIB, usableBytes: mib * MIB });
  now += 1_000;
}

test.each([
  ['20 MiB', 20 * MIB, 4 * MIB],
  ['100 MiB', 100 * MIB, 20 * MIB],
  ['400 MiB', 400 * MIB, 32 * MIB],
  ['10 GiB', 10_240 * MIB, 512 * MIB],
  ['4 TiB', 4 * 1024 * 1024 * MIB, 1024 * MIB],
])('computes the reserved free space for a disk of %s', (_size, totalBytes, expected) => {
  expect(reserveOf(totalBytes)).toBe(expected);
});

test('rejects client writes before the disk is full, and accepts coordinator writes for longer', () => {
  usable(0, 21);
  usable(1, 90);
  expect(room.refusal(at(0), MIB)).toBeUndefined();
  // The next check finds only the reserve left.
  usable(0, 20);
  const refused = room.refusal(at(0), 1);
  expect(refused?.errorName).toBe('KAFKA_STORAGE_ERROR');
  expect(refused?.message).toMatch(/Cannot write to t-0: the disk of \/disk0 on broker 7 is full.*delete records/);
  expect([room.isFull('/disk0'), room.isFull('/disk1')]).toEqual([true, false]);
  expect(room.refusal(at(1), MIB)).toBeUndefined();
  expect(room.refusal(at(0, '__consumer_offsets'), MIB)).toBeUndefined();
  expect(room.refusal(at(0), 100, 'coordinator')).toBeUndefined();
  usable(0, 10);
  expect(room.refusal(at(0, '__consumer_offsets'), MIB)?.errorName).toBe('KAFKA_STORAGE_ERROR');
});

test('accepts writes again once a full disk has free space well above the reserve', () => {
  usable(0, 20);
  expect(room.refusal(at(0), 1)).toBeDefined();
  usable(0, 22);
  expect(room.refusal(at(0), 1)).toBeDefined();
  usable(0, 40);
  expect(room.refusal(at(0), 1)).toBeUndefined();
  expect(lines).toEqual([
    'Disk is full; its partitions reject writes until space is freed',
    'Partition is offline',
    'Disk has free space again; its partitions accept writes',
  ]);
});

test('reports the replicas on full disks whose leadership should move', () => {
  const on = (partition: number, topic = 't') => ({ ...at(partition, topic), replicas: [7, 8] });
  const all = [on(0), on(1), on(2), on(0, '__consumer_offsets'), { ...at(0, 'alone'), replicas: [7] }];
  for (const partition of [0, 1, 2]) usable(partition, partition === 1 ? 90 : 15);
  expect(room.fullReplicas(all)).toEqual([{ topicId: 't', partitions: [0, 2] }]);
  usable(0, 5);
  expect(room.fullReplicas(all)).toEqual([
    { topicId: 't', partitions: [0, 2] },
    { topicId: '__consumer_offsets', partitions: [0] },
  ]);
  // Slightly more than the reserve is not enough.
  for (const partition of [0, 2]) usable(partition, 21);
  expect(room.fullReplicas(all)).toEqual([{ topicId: 't', partitions: [0, 2] }]);
  for (const partition of [0, 2]) usable(partition, 30);
  expect(room.fullReplicas(all)).toEqual([]);
});

test('a log directory without disk statistics is never full', () => {
  expect(room.refusal(at(5), 1_000_000 * MIB)).toBeUndefined();
  expect(room.mayOpen(at(5))).toBe(true);
});

test('allows reopening a log only once its disk has free space', () => {
  usable(0, 2);
  expect(room.mayOpen(at(0))).toBe(false);
  usable(0, 8);
  expect(room.mayOpen(at(0))).toBe(true);
});
