/** Exporting a share group's state, and resuming the group from it on another cluster. */
import { v1 } from '@barnabas/protocol';
import { TestMetadata } from '../../coordinator/core/test-kit/metadata.js';
import { DEFAULT_SHARE_SETTINGS } from './settings.js';
import { ShareShard } from './share-shard.js';
import type { ShareDecision } from './share-shard.js';
import { clipped } from './share-state.js';
import type { GroupState } from './share-state.js';

const NOW = { monotonicMs: 0, wallMs: 1_000 };
const { ACCEPT, RELEASE, REJECT } = v1.AcknowledgeType;
const SETTINGS = v1.ShareGroupSettings.create({ deadLetterTopic: 'dead', retryBackoffMs: 500 });
const JOIN = { groupId: 'g', memberId: 'm', clientId: '', topics: ['jobs'], maxRecords: 1_000, settings: SETTINGS };

let metadata: TestMetadata;
let topicId: string;
beforeEach(() => {
  metadata = new TestMetadata();
  metadata.addTopic('jobs', 1);
  topicId = metadata.topicId('jobs');
});

/** A share coordinator for a partition with 600 records. */
class Cluster {
  readonly core = new ShareShard(DEFAULT_SHARE_SETTINGS);

  take<T>({ records, response }: ShareDecision<T>): T {
    for (const record of records) this.core.replay(record, NOW);
    return response;
  }

  /** Joins a consumer, and returns the records that it gets as offset/deliveryCount. */
  work(nowMs = NOW.wallMs): string[] {
    this.take(this.core.join(JOIN, metadata.image));
    this.core.admit(JOIN, metadata.image);
    this.take(this.core.start([{ groupId: 'g', topicId, partition: 0, startOffset: 0 }]));
    const partition = this.core.group('g')?.partition(topicId, 0);
    partition?.begin();
    const records = Array.from({ length: 600 }, (_, offset) => ({
      offset,
      timestampMs: 0,
      keyHash: -1,
      expiresAtMs: Infinity,
      deliverAtMs: offset === 1 ? 9_000 : 0,
    }));
    partition?.offer(records, 600, nowMs);
    const deliveries = this.take(this.core.dispatch('g', { ...NOW, wallMs: nowMs }));
    return deliveries.flatMap(({ entries }) => entries.map(({ offset, deliveries: count }) => `${offset}/${count}`));
  }

  acknowledge(type: v1.AcknowledgeType, offsets: readonly number[]): void {
    const request = { topicId, partition: 0, offsets, type, reason: 'no' };
    expect(this.take(this.core.acknowledge('g', 'm', request, NOW))).toEqual([]);
  }

  leave(): void {
    this.take(this.core.leave('g', 'm', false, NOW));
    this.core.group('g')?.partition(topicId, 0)?.stop();
  }

  get state(): GroupState {
    return this.core.readState('g').response;
  }
}

const range = (from: number, to: number) => Array.from({ length: to - from }, (_, index) => from + index);

test('a share group resumes from copied state with its delayed records and delivery counts', () => {
  const [first, second] = [new Cluster(), new Cluster()];
  first.work();
  first.acknowledge(ACCEPT, [0, ...range(4, 590)]);
  first.acknowledge(RELEASE, [2]);
  first.acknowledge(REJECT, [3]);
  first.leave();
  metadata.mirror('jobs', 'mirroring');
  const { state } = first;
  expect(state.partitions).toMatchObject([{ startOffset: 1, pages: [{ page: 0 }, { page: 1 }, { page: 2 }] }]);
  second.take(second.core.writeState({ ...state, isMirrored: true }, metadata.image));
  expect(second.state).toEqual({ ...state, isMirrored: true });
  expect(second.core.writeState({ ...state, isMirrored: true }, metadata.image).records).toEqual([]);

  // Dead letters are written only once the topic is promoted.
  expect(second.core.deadLetters(10, metadata.image)).toEqual([]);
  metadata.mirror('jobs', 'promoted');
  expect(second.core.deadLetters(10, metadata.image)).toMatchObject([{ offset: 3, deadReason: 'no' }]);
  const rest = range(590, 600).map((offset) => `${offset}/1`);
  expect(second.work()).toEqual(rest);
  second.leave();
  expect(second.state.isMirrored).toBe(false);
  // The second delivery of offset 2 is due at 1500, and the first delivery of offset 1 at 9000.
  expect(second.work(1_500)).toEqual(['2/2', ...rest]);
  second.leave();
  expect(second.work(9_000)).toEqual(['1/1', '2/2', ...rest]);
});

test('writing an older share group state completely replaces a newer one', () => {
  const cluster = new Cluster();
  cluster.work();
  cluster.acknowledge(ACCEPT, range(2, 300));
  cluster.leave();
  const before = cluster.state;
  cluster.work();
  cluster.acknowledge(ACCEPT, [0, ...range(300, 600)]);
  cluster.leave();
  cluster.take(cluster.core.writeState(before, metadata.image));
  expect(cluster.state).toEqual(before);
  const empty = { ...before, partitions: [{ groupId: 'g', topicId, partition: 0, startOffset: 0, pages: [] }] };
  cluster.take(cluster.core.writeState(empty, metadata.image));
  expect(cluster.state).toEqual(empty);
});

test('copied share group state omits records beyond the end of the mirror', () => {
  const pages = [
    { page: 0, finished: Buffer.from([0b1111_0000]), tries: [{ index: 9, deliveries: 1, dueMs: 0, deadReason: '' }] },
    { page: 1, finished: Buffer.from([1]), tries: [] },
  ];
  const state = v1.ShareGroupPartitionState.create({ startOffset: 4, pages });
  expect(clipped(state, 6)).toMatchObject({
    startOffset: 4,
    pages: [{ page: 0, finished: Buffer.from([0b0011_0000]), tries: [] }],
  });
  expect(clipped(state, 3)).toMatchObject({ startOffset: 3, pages: [] });
});

test('rejects writing share state to a group with active consumers, or mirrored share state to a regular topic', () => {
  const cluster = new Cluster();
  cluster.work();
  const { state } = cluster;
  const write = (change: Partial<GroupState>) => () => cluster.core.writeState({ ...state, ...change }, metadata.image);
  expect(write({})).toThrow('active consumers (1)');
  expect(write({ groupId: 'other', isMirrored: true })).toThrow('is not currently a mirror');
  expect(write({ groupId: 'other' })).not.toThrow();
});
