/** Event sequences that the randomized runs reach too rarely. */
import { v1 } from '@barnabas/protocol';
import { ModelClient } from './test-kit/model-client.js';
import type { NamedPartition } from './types.js';

const P = { topic: 't', partition: 0 };
const Q = { topic: 't', partition: 1 };

function positionAt(partition: NamedPartition, offset: number): v1.SubscribePosition {
  return v1.SubscribePosition.create({ ...partition, offset });
}

function seek(client: ModelClient, offset: number, correlationId = 1): void {
  const positions = [positionAt(P, offset)];
  client.send({ $case: 'seek', seek: { correlationId, positions } });
}

function atMostOnce(): ModelClient {
  const client = new ModelClient({ delivery: 'at-most-once', autoCommitIntervalMs: undefined });
  client.join();
  client.committed.set('t-0', 20);
  client.assign([P]);
  return client;
}

describe('seeks and concurrent commits', () => {
  test('a backward seek lowers the committed offset, and a concurrent commit does not lower it again', () => {
    const client = atMostOnce();
    seek(client, 40);
    client.deliverTo(P, 2);
    expect(client.commits).toMatchObject([{ offsets: [{ offset: 42, rewinds: 1 }] }]);
    // The client's position is 40, since nothing has been pushed yet.
    client.send({ $case: 'commit', commit: { correlationId: 1, positions: [] } });
    client.completeCommit();
    expect(client.commits).toMatchObject([{ offsets: [{ offset: 40, rewinds: 1 }] }]);
    client.completeCommit();
    expect(client.committed.get('t-0')).toBe(42);
  });

  test('with at-most-once delivery, a commit from before a seek does not cover records read after it', () => {
    const client = atMostOnce();
    client.deliverTo(P, 4);
    expect(client.commits).toMatchObject([{ offsets: [{ offset: 24, rewinds: 0 }] }]);
    seek(client, 10);
    client.deliverTo(P, 4);
    client.completeCommit();
    // Offset 24 is committed, but that does not allow pushing offsets 10 to 13.
    expect(client.pushes).toEqual([]);
    expect(client.commits).toMatchObject([{ offsets: [{ offset: 14, rewinds: 1 }] }]);
    client.completeCommit();
    expect(client.pushes.map(({ chunk }) => chunk.nextOffset)).toEqual([14]);
    expect(client.committed.get('t-0')).toBe(14);
  });

  test('while a seek’s offset lookup is pending, records acknowledged before the seek are committed without a rewind', () => {
    const client = new ModelClient({ autoCommitIntervalMs: 1_000 });
    client.join();
    client.committed.set('t-0', 20);
    client.assign([P]);
    client.deliverTo(P, 4);
    client.acknowledge(P, 22);
    seek(client, -2);
    client.send({ $case: 'commit', commit: { correlationId: 2, positions: [] } });
    expect(client.commits).toMatchObject([{ offsets: [{ offset: 22, rewinds: 0 }] }]);
    client.locate();
    client.completeCommit();
    client.advance(1_000);
    expect(client.commits).toMatchObject([{ offsets: [{ offset: 20, rewinds: 1 }] }]);
  });

  test('a delayed commit of a lower offset does not overwrite a newer commit', () => {
    const client = new ModelClient({ autoCommitIntervalMs: 1_000 });
    client.join();
    client.committed.set('t-0', 20);
    client.assign([P]);
    seek(client, 5);
    client.advance(1_000);
    expect(client.commits).toMatchObject([{ offsets: [{ offset: 5, rewinds: 1 }] }]);
    client.completeCommit('failed');
    client.deliverTo(P, 4);
    client.acknowledge(P, 9);
    client.advance(1_000);
    expect(client.commits).toMatchObject([{ offsets: [{ offset: 9, rewinds: 1 }] }]);
    client.completeCommit();
    client.arriveLate(true);
    expect(client.committed.get('t-0')).toBe(9);
  });

  test('a commit below the last commit rewinds the committed offset, without a seek', () => {
    const client = new ModelClient({ autoCommitIntervalMs: undefined });
    client.join();
    client.committed.set('t-0', 20);
    client.assign([P]);
    const commit = (offset: number) =>
      client.send({ $case: 'commit', commit: { correlationId: offset, positions: [positionAt(P, offset)] } });
    commit(30);
    // Two more commits while that one is in flight. The later of the two wins.
    commit(28);
    commit(25);
    client.completeCommit('failed');
    expect(client.commits).toMatchObject([{ offsets: [{ offset: 25, rewinds: 2 }] }]);
    client.completeCommit();
    client.arriveLate(true);
    expect(client.committed.get('t-0')).toBe(25);
    commit(27);
    expect(client.commits).toMatchObject([{ offsets: [{ offset: 27, rewinds: 2 }] }]);
    client.completeCommit();
    // This also works below the offset that the group committed before the client joined.
    commit(10);
    client.completeCommit();
    expect(client.committed.get('t-0')).toBe(10);
    expect(client.takeMessages('committed')).toHaveLength(5);
  });

  test('with at-most-once delivery, a client commit does not undo a higher automatic commit', () => {
    const client = atMostOnce();
    client.deliverTo(P, 4);
    client.completeCommit();
    client.acknowledge(P, 22);
    client.send({ $case: 'commit', commit: { correlationId: 1, positions: [positionAt(P, 22)] } });
    client.completeCommit();
    expect(client.committed.get('t-0')).toBe(24);
  });

  test('a subscription lowers the committed offset if the client resumes from a position below the committed offset', () => {
    const resumed = [{ ...P, topicId: 'id of t', offset: 5, leaderEpoch: -1, metadata: '' }];
    const client = new ModelClient({ autoCommitIntervalMs: 1_000, resumed });
    client.join();
    client.committed.set('t-0', 20);
    client.assign([P]);
    client.deliverTo(P, 4);
    client.acknowledge(P, 8);
    client.close();
    expect(client.commits).toMatchObject([{ offsets: [{ offset: 8, rewinds: 1 }] }]);
    client.completeCommit();
    expect(client.committed.get('t-0')).toBe(8);
  });

  test('a subscription applies a seek of several partitions atomically', () => {
    const client = new ModelClient({ autoCommitIntervalMs: undefined });
    client.join();
    for (const key of ['t-0', 't-1']) client.committed.set(key, 20);
    client.assign([P, Q]);
    client.deliverTo(P, 4);
    client.acknowledge(P, 22);
    const positions = [positionAt(P, 5), positionAt(Q, -1)];
    client.send({ $case: 'seek', seek: { correlationId: 1, positions } });
    client.send({ $case: 'commit', commit: { correlationId: 2, positions: [] } });
    expect(client.commits).toMatchObject([{ offsets: [{ offset: 22, rewinds: 0 }] }]);
    client.completeCommit();
    client.locate();
    const [sought] = client.takeMessages('sought');
    expect(sought).toMatchObject({ sought: { positions: [{ offset: 5 }, { offset: 80 }] } });
  });
});

test('with at-most-once delivery, a revocation rewinds the commit for records that were not pushed', () => {
  const client = atMostOnce();
  client.deliverTo(P, 3);
  expect(client.commits).toMatchObject([{ offsets: [{ offset: 23 }] }]);
  client.revoke([P]);
  expect(client.takeMessages('revoked')).toHaveLength(1);
  client.send({ $case: 'released', released: { partitions: [{ ...P, topicId: '' }] } });
  expect(client.released).toEqual([]);
  client.completeCommit();
  expect(client.commits).toMatchObject([{ offsets: [{ offset: 20, rewinds: 1 }] }]);
  client.completeCommit();
  expect(client.released).toEqual(['t-0']);
  expect(client.committed.get('t-0')).toBe(20);
  expect(client.pushes).toEqual([]);
});

test('a subscription rereads from the committed offset a partition that is reassigned while its commit is in flight', () => {
  const client = new ModelClient({ autoCommitIntervalMs: 1_000 });
  client.join();
  client.committed.set('t-0', 20);
  client.assign([P]);
  client.deliverTo(P, 4);
  client.acknowledge(P, 22);
  client.revoke([P]);
  client.send({ $case: 'released', released: { partitions: [{ ...P, topicId: '' }] } });
  expect(client.commits).toMatchObject([{ offsets: [{ offset: 22 }] }]);
  // The commit outlasts the grace period, so the partition was released without it. No other member got it.
  client.releaseOverdue(P);
  client.assign([P]);
  expect(client.fetchOf(P)?.next).toBe(20);
  client.completeCommit();
  expect(client.released).toEqual([]);
  client.deliverTo(P, 4);
  expect(client.takeMessages('assigned')).toHaveLength(2);
});

test('a subscription identifies a partition by topic id, not by a topic with the same name', () => {
  const client = new ModelClient({ autoCommitIntervalMs: undefined });
  client.join();
  client.committed.set('t-0', 20);
  client.assign([P]);
  const paused = (topic: string, topicId: string) => {
    client.send({ $case: 'pause', pause: { paused: [{ topic, topicId, partition: 0 }], resumed: [] } });
    return client.subscription.partitions.some((partition) => 'isPaused' in partition && partition.isPaused === true);
  };
  expect(paused('t', 'another')).toBe(false);
  expect(paused('', 'another')).toBe(false);
  expect(paused('', 'id of t')).toBe(true);
});

test('a subscription backs off before retrying a commit for a topic that the coordinator does not know', () => {
  const client = atMostOnce();
  client.deliverTo(P, 3);
  client.completeCommit('unknown');
  expect(client.commits).toEqual([]);
  client.advance(1_000);
  expect(client.commits).toMatchObject([{ offsets: [{ offset: 23 }] }]);
  client.completeCommit();
  expect(client.pushes.map(({ chunk }) => chunk.nextOffset)).toEqual([23]);
});

test('losing group membership ends a seek that is waiting for another partition', () => {
  const client = new ModelClient();
  client.join();
  for (const key of ['t-0', 't-1']) client.committed.set(key, 20);
  client.assign([P, Q]);
  client.send({ $case: 'seek', seek: { correlationId: 1, positions: [positionAt(P, 30), positionAt(Q, -1)] } });
  expect(client.fetches.size).toBe(0);
  client.lose();
  expect(client.takeMessages('sought')).toEqual([]);
  expect(client.fetches.size).toBe(0);
});

test('a subscription delivers records from partitions in round-robin order', () => {
  const client = new ModelClient({ creditMode: 'explicit', credit: { records: 0, bytes: 0 } });
  client.join();
  for (const key of ['t-0', 't-1']) client.committed.set(key, 0);
  client.assign([P, Q]);
  client.deliverTo(P, 8);
  client.deliverTo(Q, 8);
  client.send({ $case: 'credit', credit: { records: 16, bytes: 10_000 } });
  expect(client.pushes.map(({ partition }) => partition.partition)).toEqual([0, 1, 0, 1]);
});

test('a client does not exceed the max poll interval while the server has paused its stream for pending commits', () => {
  const client = new ModelClient({ autoCommitIntervalMs: undefined, maxPollIntervalMs: 2_000 });
  client.join();
  client.committed.set('t-0', 20);
  client.assign([P]);
  client.deliverTo(P, 4);
  for (let correlationId = 1; !client.subscription.isBusy; correlationId += 1) {
    client.send({ $case: 'commit', commit: { correlationId, positions: [positionAt(P, 20)] } });
  }
  client.advance(10_000);
  client.completeCommit();
  client.completeCommit();
  client.advance(1_999);
  expect(client.left).toBeUndefined();
  client.advance(1);
  expect(client.left?.error?.errorName).toBe('UNKNOWN_MEMBER_ID');
});

test('an offset commit with one invalid position is rejected only for that position, and commits the others', () => {
  const client = new ModelClient({ autoCommitIntervalMs: 1_000, autoOffsetReset: 'none' });
  client.join();
  client.committed.set('t-1', 20);
  client.assign([P, Q]);
  // P was assigned at -1: it has no committed offset and no position yet.
  client.send({ $case: 'commit', commit: { correlationId: 1, positions: [positionAt(P, -1), positionAt(Q, 21)] } });
  client.completeCommit();
  expect(client.takeMessages('committed')).toMatchObject([
    { committed: { results: [{ error: { code: 42 } }, { error: undefined }] } },
  ]);
  expect(client.committed.get('t-1')).toBe(21);
  client.advance(2_000);
  expect(client.commits).toEqual([]);
});

test('a leaving client gets responses to its commits even if the coordinator does not respond', () => {
  const client = new ModelClient({ autoCommitIntervalMs: undefined });
  client.join();
  client.committed.set('t-0', 20);
  client.assign([P]);
  for (const correlationId of [1, 2]) {
    client.send({ $case: 'commit', commit: { correlationId, positions: [positionAt(P, 20 + correlationId)] } });
  }
  client.close();
  client.advance(4_999);
  expect(client.takeMessages('committed')).toEqual([]);
  client.advance(1);
  expect(client.takeMessages('committed')).toMatchObject([
    { committed: { correlationId: 1, results: [{ error: { code: 7 } }] } },
    { committed: { correlationId: 2, results: [{ error: { code: 7 } }] } },
  ]);
  expect(client.left).toMatchObject({ error: undefined });
});

test('an offset commit gets one response, with a result for each position, even if the membership is lost', () => {
  const client = new ModelClient({ autoCommitIntervalMs: undefined });
  client.join();
  client.committed.set('t-0', 20);
  client.assign([P]);
  const position = positionAt(P, 21);
  client.send({ $case: 'commit', commit: { correlationId: 1, positions: [position] } });
  client.send({ $case: 'commit', commit: { correlationId: 2, positions: [position, { ...position, partition: 7 }] } });
  client.lose();
  const responses = client
    .takeMessages('committed')
    .map((message) => (message?.$case === 'committed' ? message.committed : undefined));
  expect(
    responses.map((response) => [response?.correlationId, response?.results.map(({ error }) => error?.code)]),
  ).toEqual([
    [1, [110]],
    [2, [110, 113]],
  ]);
  expect(client.subscription.isBusy).toBe(false);
});
