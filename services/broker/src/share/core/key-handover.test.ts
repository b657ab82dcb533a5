import { KeyHandover } from './key-handover.js';
import { SharePartition } from './share-partition.js';
import type { Holder } from './share-partition.js';

const GROWN_MS = 1_000;

function rig() {
  const partitions = [0, 1].map((partition) => new SharePartition({ groupId: 'g', topicId: 't', partition }));
  const moveStart = (number: number, startOffset: number) =>
    partitions[number]?.replay({ type: 'partition', value: { startOffset } } as never, GROWN_MS);
  for (const [number, partition] of partitions.entries()) {
    moveStart(number, 0);
    partition.begin();
  }
  const handover = new KeyHandover();
  handover.begin(partitions, GROWN_MS);
  const read = (number: number, keyHash: number, timestampMs: number) => {
    const partition = partitions[number] as SharePartition;
    const offset = partition.readOffset;
    partition.offer([{ offset, keyHash, timestampMs, deliverAtMs: 0, expiresAtMs: Infinity }], offset + 1, GROWN_MS);
  };
  /** Takes all ready records, given the partitions' end offsets. */
  const take = (ends: number[], nowMs = GROWN_MS) => {
    for (const lookup of handover.advance(nowMs)) lookup.endOffset = ends[lookup.partition.sharePartition.partition];
    handover.advance(nowMs);
    const holder = { held: new Set() } as Holder;
    for (const partition of partitions) while (partition.take(holder, 0) !== undefined);
    return [...holder.held].map(({ partition, offset }) => `${partition.sharePartition.partition}/${offset}`);
  };
  return { partitions, read, take, moveStart };
}

test("a moved key's record waits until its earlier record has been read and finished, and other keys do not", () => {
  const { read, take, moveStart } = rig();
  read(1, 7, 1_100);
  read(1, 8, 1_100);
  read(1, -1, 1_100);
  expect(take([1, 3])).toEqual(['1/2']);
  read(0, 7, 900);
  expect(take([1, 3])).toEqual(['0/0', '1/1']);
  expect(take([1, 3])).toEqual([]);
  moveStart(0, 1);
  expect(take([1, 3])).toEqual(['1/0']);
});

test('a record waits for one that a producer with the old count wrote after the change', () => {
  const { read, take } = rig();
  read(1, 8, 1_100);
  expect(take([0, 1])).toEqual(['1/0']);
  read(1, 7, 1_300);
  expect(take([1, 2])).toEqual([]);
  read(0, 7, 1_200);
  expect(take([1, 2])).toEqual(['0/0']);
});

test('the handover ends when no record from before the change is left', () => {
  const { partitions, read, take } = rig();
  read(1, 7, 400_000);
  expect(take([0, 1], 400_000)).toEqual(['1/0']);
  expect(partitions.map(({ gate }) => gate)).toEqual([undefined, undefined]);
});
