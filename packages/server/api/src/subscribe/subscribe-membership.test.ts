/** Group membership over a Subscribe stream: silent clients, broken and resumed streams, revocations, static members. */
import { errorNameOf, v1 } from '@barnabas/protocol';
import { FAKE_SESSION_MS } from '@barnabas/client/testing';
import { Nodes, positionOf } from './test-kit/test-member.js';

let nodes: Nodes;
beforeEach(() => {
  nodes = new Nodes();
});
afterEach(() => nodes.close());

function numbers(from: number, count: number): string[] {
  return Array.from({ length: count }, (_, index) => String(from + index));
}

describe('a silent client with an open connection', () => {
  test('a node stops sending group heartbeats for a client that does not respond to pings, until the client responds again', async () => {
    let isSilent = false;
    const waiting: (() => void)[] = [];
    nodes.onPing = () => (isSilent ? new Promise((resolve) => waiting.push(resolve)) : Promise.resolve());
    let heartbeats = 0;
    nodes.harness.cluster.intercept(({ method }) => {
      if (method === 'ConsumerGroupHeartbeat') heartbeats += 1;
      return undefined;
    });
    const member = nodes.open();
    await nodes.joined(member);
    await nodes.pass(FAKE_SESSION_MS);
    expect(heartbeats).toBeGreaterThan(5);
    isSilent = true;
    // Lets the heartbeat complete that is in flight when the client falls silent.
    await nodes.pass(6_000);
    const before = heartbeats;
    await nodes.pass(FAKE_SESSION_MS);
    expect(heartbeats).toBe(before);
    expect(nodes.memberCount()).toBe(1);
    isSilent = false;
    for (const resolve of waiting.splice(0)) resolve();
    await nodes.pass(10_000);
    expect(heartbeats).toBeGreaterThan(before);
    expect([member.of('lost').length, member.isEnded]).toEqual([0, false]);
    await nodes.leave(member);
    expect(nodes.memberCount()).toBe(0);
  });

  test('a node does not ping a client that keeps sending messages', async () => {
    let pings = 0;
    nodes.onPing = () => {
      pings += 1;
      return Promise.resolve();
    };
    const member = nodes.open();
    await nodes.joined(member);
    for (let passedMs = 0; passedMs < FAKE_SESSION_MS; passedMs += 900) {
      member.send({ $case: 'alive', alive: {} });
      await nodes.pass(900);
    }
    expect(pings).toBe(0);
    await nodes.leave(member);
  });
});

describe('a broken stream', () => {
  test('a member resumes its broken Subscribe stream on another node without a rebalance', async () => {
    const [one, two] = [nodes.open(), nodes.open({}, 2)];
    await nodes.until(() => one.positions.size === 2 && two.positions.size === 2);
    const before = nodes.owners();
    const receivedCount = two.received.length;
    const [partition = -1] = [...one.positions.keys()];
    nodes.produce(partition, numbers(0, 5));
    await nodes.until(() => one.values.length === 5);
    // Three of the records are processed, but not committed.
    one.positions.set(partition, positionOf(partition, 3));
    one.stream.cancel();
    await nodes.pass(FAKE_SESSION_MS / 2);
    const resumed = nodes.open({ resume: one.resumption() }, 2);
    await nodes.until(() => resumed.values.length === 2);
    expect(resumed.values).toEqual(['3', '4']);
    expect(resumed.joined).toMatchObject({ memberId: one.joined?.memberId, incarnation: 2 });
    expect([...resumed.positions.keys()].sort()).toEqual([...one.positions.keys()].sort());
    expect(nodes.owners()).toEqual(before);
    expect(two.received).toHaveLength(receivedCount);
    await nodes.leave(resumed, two);
  });

  test('a resumed stream reads a topic that was recreated in the meantime from its start', async () => {
    nodes.produce(0, numbers(0, 5));
    const member = nodes.open({ autoCommitIntervalMs: 1_000 });
    member.acknowledges = true;
    await nodes.until(() => nodes.committed(0) === 5);
    member.stream.cancel();
    nodes.harness.cluster.deleteTopic('t');
    nodes.harness.cluster.createTopic('t', 4);
    nodes.produce(0, numbers(10, 7));
    const resumed = nodes.open({ resume: member.resumption(), autoCommitIntervalMs: 1_000 });
    await nodes.until(() => resumed.values.length === 7);
    expect(resumed.values).toEqual(numbers(10, 7));
    expect(resumed.of('revoked')[0]?.revoked.partitions).toHaveLength(4);
    // A late message does not apply to the new topic.
    const old = member.positions.get(0);
    const positions = old === undefined ? [] : [old];
    resumed.send({ $case: 'ack', ack: { positions } });
    resumed.send({ $case: 'commit', commit: { correlationId: 1, positions } });
    await nodes.until(() => resumed.of('committed').length === 1);
    const { results } = resumed.of('committed')[0]?.committed ?? {};
    expect(results?.map(({ error }) => errorNameOf(error?.code ?? 0))).toEqual(['STALE_MEMBER_EPOCH']);
    expect(nodes.committed(0) ?? 0).toBe(0);
    await nodes.leave(resumed);
  });

  test('a stream that breaks before the join is confirmed is replaced by the next stream with the same member id', async () => {
    const member = nodes.open({ memberId: 'chosen' });
    await nodes.joined(member);
    member.stream.cancel();
    const resumed = nodes.open({ memberId: 'chosen', incarnation: 2 }, 2);
    expect(await nodes.until(() => resumed.positions.size === 4)).toBeLessThan(1_000);
    expect([resumed.joined?.memberId, nodes.memberCount()]).toEqual(['chosen', 1]);
    await nodes.leave(resumed);
  });

  test('a member that resumes on a new stream fences its old, still open stream, and keeps all its partitions', async () => {
    const member = nodes.open();
    await nodes.joined(member);
    const resumed = nodes.open({ resume: member.resumption() }, 2);
    await nodes.pass(20_000);
    expect([member.error?.errorName, member.of('joined').length]).toEqual(['FENCED_MEMBER_EPOCH', 1]);
    expect([resumed.positions.size, resumed.of('revoked'), nodes.memberCount()]).toEqual([4, [], 1]);
    await nodes.leave(resumed);
  });

  test('a member stays in its group when its Subscribe stream breaks', async () => {
    const member = nodes.open();
    await nodes.joined(member);
    member.stream.cancel();
    await nodes.pass(20_000);
    expect(nodes.memberCount()).toBe(1);
  });

  test('rejects a member that resumes its stream with a reconnect counter (incarnation) that it has already used', async () => {
    const firstMember = nodes.open();
    await nodes.joined(firstMember);
    firstMember.stream.cancel();
    const secondMember = nodes.open({ resume: firstMember.resumption() });
    await nodes.joined(secondMember);
    const late = nodes.open({ resume: { ...firstMember.resumption(), incarnation: 1 } }, 2);
    await nodes.until(() => late.isEnded);
    expect(late.error?.errorName).toBe('INVALID_REQUEST');
    expect(secondMember.of('lost')).toEqual([]);
    await nodes.leave(secondMember);
  });

  test('a member can resume with the positions that the server reported, including partitions without a position', async () => {
    nodes.produce(0, numbers(0, 2));
    const start = { autoOffsetReset: v1.AutoOffsetReset.NONE };
    const firstMember = nodes.open(start);
    await nodes.joined(firstMember);
    expect(firstMember.positions.get(0)?.offset).toBe(-1);
    firstMember.stream.cancel();
    const secondMember = nodes.open({ ...start, resume: firstMember.resumption() });
    await nodes.joined(secondMember);
    expect(secondMember.joined?.memberId).toBe(firstMember.joined?.memberId);
    expect(secondMember.of('partitionError')).toHaveLength(4);
    secondMember.seek(1, 0, -2);
    await nodes.until(() => secondMember.values.length === 2);
    await nodes.leave(secondMember);
  });

  test('a stream that resumes after its member expired loses its partitions and rejoins', async () => {
    const member = nodes.open();
    await nodes.joined(member);
    member.stream.cancel();
    nodes.harness.cluster.groups.remove('g', member.joined?.memberId ?? '');
    const resumed = nodes.open({ resume: member.resumption() });
    await nodes.joined(resumed);
    expect(resumed.of('assigned').flatMap(({ assigned }) => assigned.positions)).toHaveLength(4);
    const [lost] = resumed.of('lost');
    expect(lost?.lost.partitions).toHaveLength(4);
    expect(errorNameOf(lost?.lost.error?.code ?? 0)).toBe('UNKNOWN_MEMBER_ID');
    expect(resumed.joined?.memberId).not.toBe(member.joined?.memberId);
    await nodes.leave(resumed);
  });
});

describe('partition revocation', () => {
  test('a revocation waits for the client, commits its acknowledged offsets, and then reassigns the partition', async () => {
    const firstMember = nodes.open({ autoCommitIntervalMs: 60_000 });
    firstMember.releases = false;
    await nodes.joined(firstMember);
    for (const partition of [0, 1, 2, 3]) nodes.produce(partition, numbers(partition * 10, 3));
    await nodes.until(() => firstMember.values.length === 12);
    const secondMember = nodes.open({}, 2);
    await nodes.until(() => firstMember.of('revoked').length === 1);
    const revoked = firstMember.of('revoked')[0]?.revoked;
    const revokedPartitions = revoked?.partitions.map(({ partition }) => partition) ?? [];
    expect(revokedPartitions).toHaveLength(2);
    expect(revoked?.graceMs).toBeGreaterThan(200_000);
    for (const partition of revokedPartitions) nodes.produce(partition, ['late']);
    await nodes.pass(30_000);
    // Records produced from now on go to the other member.
    expect(firstMember.values).not.toContain('late');
    expect(secondMember.positions.size).toBe(0);
    for (const partition of revokedPartitions) firstMember.ack(partition, 2);
    firstMember.release(...revokedPartitions);
    await nodes.until(() => secondMember.values.length === 4);
    expect(secondMember.values.sort()).toEqual(
      [...revokedPartitions.map((partition) => String(partition * 10 + 2)), 'late', 'late'].sort(),
    );
    await nodes.leave(firstMember, secondMember);
  });

  test('revokes a fully acknowledged partition without waiting for the client', async () => {
    const firstMember = nodes.open();
    firstMember.releases = false;
    firstMember.acknowledges = true;
    await nodes.joined(firstMember);
    nodes.produce(0, numbers(0, 3));
    await nodes.until(() => firstMember.values.length === 3);
    const secondMember = nodes.open({}, 2);
    expect(await nodes.until(() => secondMember.positions.size === 2)).toBeLessThan(12_000);
    await nodes.leave(firstMember, secondMember);
  });

  test('a revocation times out if the client does not respond', async () => {
    const firstMember = nodes.open({ maxPollIntervalMs: 20_000, autoCommitIntervalMs: -1 });
    firstMember.releases = false;
    await nodes.joined(firstMember);
    const secondMember = nodes.open({}, 2);
    expect(await nodes.until(() => secondMember.positions.size === 2)).toBeLessThan(25_000);
    expect(firstMember.isEnded).toBe(false);
    await nodes.leave(firstMember, secondMember);
  });
});

test('a stopping node ends its streams immediately, and their members stay in the group', async () => {
  const member = nodes.open();
  await nodes.joined(member);
  nodes.stop(1);
  await nodes.until(() => member.isEnded, 100);
  expect(member.error?.errorName).toBe('BROKER_NOT_AVAILABLE');
  expect(nodes.memberCount()).toBe(1);
  const rejected = nodes.open();
  await nodes.until(() => rejected.isEnded, 100);
  expect(rejected.error?.errorName).toBe('BROKER_NOT_AVAILABLE');
  const resumed = nodes.open({ resume: member.resumption() }, 2);
  await nodes.joined(resumed);
  expect(resumed.joined?.memberId).toBe(member.joined?.memberId);
  await nodes.leave(resumed);
});

test('reports a missing subscribed topic once, also after a subscription change', async () => {
  const member = nodes.open({ topics: ['t', 'typo'] });
  await nodes.pass(20_000);
  member.send({ $case: 'change', change: { topics: ['t', 'typo', 'later'], pattern: '' } });
  await nodes.pass(20_000);
  const reported = member.of('partitionError').map(({ partitionError }) => partitionError);
  expect(reported.map(({ topic, error }) => [topic, errorNameOf(error?.code ?? 0), error?.retriable])).toEqual([
    ['typo', 'UNKNOWN_TOPIC_OR_PARTITION', true],
    ['later', 'UNKNOWN_TOPIC_OR_PARTITION', true],
  ]);
  expect([member.positions.size, member.isEnded]).toEqual([4, false]);
  await nodes.leave(member);
});

test('a static member that leaves stays in its group, and a new member with its instance id replaces it', async () => {
  const firstMember = nodes.open({ instanceId: 'i' });
  await nodes.joined(firstMember);
  await nodes.leave(firstMember);
  expect(nodes.memberCount()).toBe(1);
  const secondMember = nodes.open({ instanceId: 'i' });
  await nodes.joined(secondMember);
  expect(secondMember.joined?.memberId).not.toBe(firstMember.joined?.memberId);
  expect(nodes.memberCount()).toBe(1);
  await nodes.leave(secondMember);
});

test('a static member with a duplicate instance id is told why its join is waiting', async () => {
  const firstMember = nodes.open({ instanceId: 'i' });
  await nodes.joined(firstMember);
  const secondMember = nodes.open({ instanceId: 'i' });
  await nodes.until(() => secondMember.received.length > 0, 1_000);
  const [reported] = secondMember.of('partitionError');
  expect(errorNameOf(reported?.partitionError.error?.code ?? 0)).toBe('UNRELEASED_INSTANCE_ID');
  expect(reported?.partitionError).toMatchObject({ partition: undefined });
  await nodes.pass(5_000);
  expect(secondMember.received).toHaveLength(1);
  await nodes.leave(firstMember);
  await nodes.joined(secondMember);
  await nodes.leave(secondMember);
});

test('removes a client that makes no progress from the group, and reports the reason', async () => {
  nodes.produce(0, numbers(0, 2));
  const member = nodes.open({ maxPollIntervalMs: 10_000 });
  await nodes.until(() => member.values.length === 2);
  await nodes.pass(8_000);
  member.send({ $case: 'alive', alive: {} });
  await nodes.pass(8_000);
  expect(member.isEnded).toBe(false);
  await nodes.until(() => member.isEnded, 3_000);
  expect(member.error).toMatchObject({ errorName: 'UNKNOWN_MEMBER_ID' });
  expect(member.error?.message).toContain('max_poll_interval_ms');
  expect(nodes.memberCount()).toBe(0);
});

test('a client without outstanding records may stay idle indefinitely', async () => {
  const member = nodes.open({ maxPollIntervalMs: 10_000 });
  await nodes.joined(member);
  await nodes.pass(60_000);
  expect(member.isEnded).toBe(false);
  await nodes.leave(member);
});
