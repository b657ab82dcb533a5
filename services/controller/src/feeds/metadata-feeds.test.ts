import { TimeSlicer } from '@barnabas/common';
import { MetadataDelta, SnapshotLoader, emptyImage } from '@barnabas/metadata';
import type { MetadataImage } from '@barnabas/metadata';
import { internal } from '@barnabas/protocol';
import { Timeline } from '../core/index.js';
import { FakeStream } from '../test-kit/fake-stream.js';
import { plainImage } from '../test-kit/plain-image.js';
import { MetadataFeeds } from './metadata-feeds.js';

type Response = internal.FollowMetadataResponse;

let timeline: Timeline;
let feeds: MetadataFeeds;
let leaderId: number;
let voters: internal.QuorumVoter[];
const BATCH_BYTES = 100;

beforeEach(() => {
  timeline = new Timeline();
  leaderId = 1;
  voters = [voter(1)];
  // The tail holds four batches, and is trimmed to two.
  feeds = new MetadataFeeds({
    image: () => timeline.committed,
    quorum: () => ({ leaderId, voters }),
    tailBytes: 4 * BATCH_BYTES,
    snapshotChunkBytes: 1,
  });
  commit({ record: { $case: 'clusterId', clusterId: { clusterId: 'cluster' } } });
});

function voter(id: number): internal.QuorumVoter {
  return { id, host: `c${id}`, port: 7800, logEndOffset: -1, lastContactMs: -1 };
}

function commit(...records: internal.MetadataRecord[]): void {
  timeline.stage(records, 1);
  feeds.append(timeline.commitStaged().batch, BATCH_BYTES);
}

function commitTopics(from: number, to: number): void {
  for (let n = from; n < to; n++) commit({ record: { $case: 'topic', topic: { name: `t${n}`, topicId: `id-${n}` } } });
}

function follow(fromOffset: number, capacity?: number, clusterId = ''): FakeStream<Response> {
  const stream = new FakeStream<Response>(capacity);
  feeds.add({ nodeId: 1, fromOffset, clusterId }, stream);
  return stream;
}

/** Returns the image that a follower builds from these messages. */
function applyMessages(messages: readonly Response[], base: MetadataImage = emptyImage): MetadataImage {
  let image = base;
  let loader = new SnapshotLoader();
  for (const { part } of messages) {
    if (part?.$case === 'snapshot') {
      const loaded = loader.add(part.snapshot);
      if (loaded === undefined) continue;
      image = loaded;
      loader = new SnapshotLoader();
    } else if (part?.$case === 'records') {
      expect(part.records.baseOffset).toBe(image.offset);
      const delta = new MetadataDelta(image);
      for (const record of part.records.records) delta.replay(record);
      image = delta.apply({ offset: part.records.endOffset, term: part.records.term });
    }
  }
  return image;
}

const kinds = (messages: readonly Response[]) => messages.map(({ part }) => part?.$case ?? 'leader');

test('a new metadata follower gets a chunked snapshot, then every batch', () => {
  commitTopics(0, 3);
  const stream = follow(0);
  const first = stream.take();
  expect(kinds(first)).toEqual(['leader', 'snapshot', 'snapshot', 'snapshot', 'snapshot']);
  expect(first.every((message) => message.clusterId === 'cluster' && message.leaderId === 1)).toBe(true);
  commitTopics(3, 5);
  const more = stream.take();
  expect(kinds(more)).toEqual(['records', 'records']);
  expect(plainImage(applyMessages(more, applyMessages(first)))).toEqual(plainImage(timeline.committed));
});

test('a reconnecting metadata follower gets only the batches that it missed', () => {
  commitTopics(0, 3);
  const stream = follow(3);
  expect(stream.take().map(({ part }) => part)).toEqual([
    undefined,
    { $case: 'records', records: expect.objectContaining({ baseOffset: 3, endOffset: 4 }) },
  ]);
});

test('a reconnecting metadata follower gets a snapshot if its offset is no longer in memory', () => {
  const stream = follow(1);
  stream.close();
  expect(feeds.size).toBe(0);
  commitTopics(0, 8);
  const reconnected = follow(1);
  const messages = reconnected.take();
  expect(kinds(messages).slice(0, 2)).toEqual(['leader', 'snapshot']);
  expect(plainImage(applyMessages(messages))).toEqual(plainImage(timeline.committed));
});

test('the metadata feed applies backpressure for a slow follower, which then catches up from a snapshot', () => {
  const stream = follow(1, 2);
  const received = stream.take();
  commitTopics(0, 20);
  received.push(...stream.take());
  expect(kinds(received)).toEqual(['leader', 'records']);
  stream.drain(3);
  received.push(...stream.take());
  expect(received).toHaveLength(5);
  // More records are committed while the snapshot is in flight.
  commitTopics(20, 40);
  expect(stream.take()).toEqual([]);
  stream.drain(1000);
  received.push(...stream.take());
  expect(kinds(received).filter((kind) => kind === 'snapshot').length).toBeGreaterThan(20);
  expect(applyMessages(received.slice(2)).offset).toBe(timeline.committed.offset);
  expect(plainImage(applyMessages(received.slice(2)))).toEqual(plainImage(timeline.committed));
});

test('a metadata follower that is ahead of the controller gets nothing until the controller catches up', () => {
  const stream = follow(3);
  expect(kinds(stream.take())).toEqual(['leader']);
  commitTopics(0, 2);
  expect(stream.take()).toEqual([]);
  commitTopics(2, 3);
  expect(stream.take().map(({ part }) => part)).toMatchObject([{ records: { baseOffset: 3 } }]);
});

test('the metadata feed sends followers a snapshot after the controller installs one from the Raft leader', () => {
  const stream = follow(1);
  stream.take();
  const { image } = new Timeline().commit({
    baseOffset: 0,
    endOffset: 2,
    term: 2,
    records: [
      { record: { $case: 'clusterId', clusterId: { clusterId: 'cluster' } } },
      { record: { $case: 'topic', topic: { name: 'x', topicId: 'X' } } },
    ],
  });
  timeline.restore(image);
  feeds.restart();
  expect(plainImage(applyMessages(stream.take()))).toEqual(plainImage(image));
});

test('the metadata feed announces a new Raft leader once', () => {
  const stream = follow(1);
  stream.take();
  feeds.announceQuorum();
  expect(stream.take()).toEqual([]);
  leaderId = 2;
  feeds.announceQuorum();
  feeds.announceQuorum();
  expect(stream.take()).toMatchObject([{ leaderId: 2, part: undefined }]);
});

test('the metadata feed sends the list of voters at the start, and again only when it changes', () => {
  const stream = follow(1);
  expect(stream.take().map((message) => message.voters)).toEqual([[voter(1)]]);
  commitTopics(0, 1);
  voters = [{ ...voter(1), logEndOffset: 7, lastContactMs: 3 }];
  feeds.announceQuorum();
  expect(stream.take().map((message) => message.voters)).toEqual([[]]);
  voters = [voter(1), voter(2)];
  feeds.announceQuorum();
  feeds.announceQuorum();
  expect(stream.take()).toMatchObject([{ leaderId: 1, voters: [{ id: 1 }, { id: 2 }], part: undefined }]);
});

test('the metadata feed rejects another cluster’s id or a negative offset, and ends streams cleanly on stop', () => {
  expect(() => follow(1, 1, 'other')).toThrow(expect.objectContaining({ errorName: 'INCONSISTENT_CLUSTER_ID' }));
  expect(() => follow(-1)).toThrow(expect.objectContaining({ errorName: 'INVALID_REQUEST' }));
  const stream = follow(1, 1, 'cluster');
  feeds.stop();
  expect(stream.ended).toEqual({ error: undefined });
  // A follower that reconnected to a stopping controller would delay its shutdown.
  expect(() => follow(1, 1, 'cluster')).toThrow(expect.objectContaining({ errorName: 'NOT_CONTROLLER' }));
});

test('all followers get one encoding of a batch, and of the topics of a snapshot', () => {
  commitTopics(0, 3);
  const streams = [follow(0, 2), follow(0, 2)];
  const encode = jest.spyOn(internal.TopicRecord, 'encode');
  for (const stream of streams) stream.drain(1000);
  expect(encode.mock.calls.length).toBeLessThanOrEqual(3);
  encode.mockRestore();
  for (const stream of streams)
    expect(plainImage(applyMessages(stream.take()))).toEqual(plainImage(timeline.committed));
  commitTopics(3, 4);
  const [[one], [other]] = streams.map((stream) => stream.take()) as [Response[], Response[]];
  expect(one).toBe(other);
});

test('many followers are served over several turns, each in order', async () => {
  const turns: (() => void)[] = [];
  let nowMs = 0;
  const slicer = new TimeSlicer(
    () => (nowMs += 1_000),
    (callback) => turns.push(callback),
  );
  timeline = new Timeline();
  feeds = new MetadataFeeds({ image: () => timeline.committed, quorum: () => ({ leaderId, voters }), slicer });
  const streams = Array.from({ length: 300 }, () => follow(0));
  commitTopics(0, 2);
  expect(kinds(streams.at(-1)?.written ?? [])).toEqual(['leader']);
  while (turns.length > 0) {
    turns.shift()?.();
    await Promise.resolve();
  }
  for (const stream of streams) expect(applyMessages(stream.take()).offset).toBe(2);
});
