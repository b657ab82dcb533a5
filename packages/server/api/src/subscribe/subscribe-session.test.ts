/** Reads, pushes and commits of a Subscribe stream on an in-memory cluster, with real fetches and virtual time. */
import type { ErrorName } from '@barnabas/protocol';
import { errorNameOf, v1 } from '@barnabas/protocol';
import { FAKE_SESSION_MS } from '@barnabas/client/testing';
import { Nodes, positionOf } from './test-kit/test-member.js';
import type { TestMember } from './test-kit/test-member.js';

let nodes: Nodes;
beforeEach(() => {
  nodes = new Nodes();
});
afterEach(() => nodes.close());

function numbers(from: number, count: number): string[] {
  return Array.from({ length: count }, (_, index) => String(from + index));
}

test('a member joins, reads, acknowledges, and leaves with all records committed', async () => {
  nodes.produce(0, numbers(0, 3));
  nodes.produce(1, numbers(10, 2));
  const member = nodes.open();
  await nodes.until(() => member.values.length === 5);
  expect(member.joined).toMatchObject({ incarnation: 1, sessionTimeoutMs: FAKE_SESSION_MS });
  const [records] = member.of('records').filter(({ records: { partition } }) => partition === 0);
  expect(records?.records).toMatchObject({
    topic: 't',
    position: { topic: 't', partition: 0, offset: 3, leaderEpoch: 0 },
    highWatermark: 3,
    logStartOffset: 0,
  });
  expect(records?.records.records.map(({ offset, timestampMs }) => [offset, timestampMs])).toEqual([
    [0, 1_000],
    [1, 1_000],
    [2, 1_000],
  ]);
  member.ack(0, 2, 'so far');
  member.ack(1, 2);
  await nodes.leave(member);
  expect(member.error).toBeUndefined();
  expect([nodes.committed(0), nodes.committed(1)]).toEqual([2, 2]);
  expect(nodes.memberCount()).toBe(0);
});

test('Subscribe reports a leaderless partition once, keeps reading the others, and resumes it when it has a leader', async () => {
  const { cluster } = nodes.harness;
  nodes.produce(0, ['first']);
  nodes.produce(1, ['later']);
  cluster.moveLeader('t', 1, -1);
  const member = nodes.open();
  await nodes.until(() => member.values.length === 1 && member.of('partitionError').length > 0);
  await nodes.pass(60_000);
  const errors = member
    .of('partitionError')
    .map(({ partitionError: { partition, error } }) => [partition, error?.code]);
  expect(errors).toEqual([[expect.objectContaining({ topic: 't', partition: 1 }), 5]]);
  cluster.moveLeader('t', 1, 1);
  await nodes.until(() => member.values.length === 2);
  expect(member.values).toEqual(['first', 'later']);
  await nodes.leave(member);
});

test('Subscribe periodically commits the offsets of records that the client has acknowledged', async () => {
  const member = nodes.open({ autoCommitIntervalMs: 1_000 });
  await nodes.joined(member);
  nodes.produce(2, numbers(0, 4));
  await nodes.until(() => member.values.length === 4);
  member.ack(2, 4);
  const ms = await nodes.until(() => nodes.committed(2) === 4);
  expect(ms).toBeLessThanOrEqual(1_500);
});

test('a group that starts at the log end skips no records if its first member fails immediately', async () => {
  const start = { autoOffsetReset: v1.AutoOffsetReset.LATEST };
  nodes.produce(0, numbers(0, 2));
  const firstMember = nodes.open(start);
  await nodes.joined(firstMember);
  nodes.produce(0, numbers(2, 3));
  await nodes.until(() => firstMember.values.length === 3);
  firstMember.stream.cancel();
  nodes.harness.cluster.groups.remove('g', firstMember.joined?.memberId ?? '');
  const secondMember = nodes.open(start);
  await nodes.until(() => secondMember.values.length === 3);
  expect(secondMember.values).toEqual(numbers(2, 3));
  await nodes.leave(secondMember);
});

test('Subscribe responds to manual commits, and does not auto-commit in manual mode', async () => {
  nodes.produce(0, numbers(0, 4));
  const member = nodes.open({ autoCommitIntervalMs: -1 });
  await nodes.until(() => member.values.length === 4);
  member.ack(0, 3);
  await nodes.pass(20_000);
  expect(nodes.committed(0)).toBeUndefined();
  member.send({ $case: 'commit', commit: { correlationId: 7, positions: [] } });
  const positions = [positionOf(0, 4), { ...positionOf(0, 1), topic: 'other' }];
  member.send({ $case: 'commit', commit: { correlationId: 8, positions } });
  await nodes.until(() => member.of('committed').length === 2);
  const outcomes = member
    .of('committed')
    .map(({ committed: { correlationId, results } }) => [
      correlationId,
      results.map(({ partition, error }) => [partition?.topic, partition?.partition, error && errorNameOf(error.code)]),
    ]);
  expect(outcomes).toEqual([
    // Partitions with no consumed records are committed at their start position.
    [7, [0, 1, 2, 3].map((partition) => ['t', partition, undefined])],
    [
      8,
      [
        ['t', 0, undefined],
        ['other', 0, 'STALE_MEMBER_EPOCH'],
      ],
    ],
  ]);
  expect(nodes.committed(0)).toBe(4);
  await nodes.leave(member);
});

test('with at-most-once delivery, Subscribe commits records before pushing them and never redelivers them', async () => {
  nodes.produce(0, numbers(0, 3));
  const member = nodes.open({ delivery: v1.DeliveryMode.AT_MOST_ONCE });
  let committedFirst = true;
  const check = nodes.harness.cluster.intercept(() => undefined);
  await nodes.until(() => {
    if (member.values.length > 0 && (nodes.committed(0) ?? 0) < member.values.length) committedFirst = false;
    return member.values.length === 3;
  });
  check();
  expect(committedFirst).toBe(true);
  expect(nodes.committed(0)).toBe(3);
  // The client crashes without acknowledging the records.
  member.stream.cancel();
  nodes.harness.cluster.groups.remove('g', member.joined?.memberId ?? '');
  const next = nodes.open({ delivery: v1.DeliveryMode.AT_MOST_ONCE });
  await nodes.joined(next);
  nodes.produce(0, ['new']);
  await nodes.until(() => next.values.length > 0);
  expect(next.values).toEqual(['new']);
  await nodes.leave(next);
});

describe('credit', () => {
  test('acknowledgements replenish flow-control credit, like a sliding window', async () => {
    nodes.produce(0, numbers(0, 10));
    const member = nodes.open({ credit: { records: 3, bytes: 1_000 } });
    await nodes.until(() => member.values.length === 3);
    await nodes.pass(1_000);
    expect(member.values).toHaveLength(3);
    member.ack(0, 2);
    await nodes.until(() => member.values.length === 5);
    await nodes.pass(1_000);
    expect(member.values).toEqual(numbers(0, 5));
    await nodes.leave(member);
  });

  test('Subscribe accepts repeated large grants of flow-control credit', async () => {
    nodes.produce(0, numbers(0, 4));
    const member = nodes.open({ creditMode: v1.CreditMode.EXPLICIT });
    for (let given = 1; given <= 3; given += 1) {
      member.send({ $case: 'credit', credit: { records: 1, bytes: 2 ** 31 - 1 } });
      await nodes.until(() => member.values.length === given);
    }
    await nodes.pass(1_000);
    expect(member.values).toEqual(numbers(0, 3));
    await nodes.leave(member);
  });

  test('in explicit credit mode, acknowledgements do not add flow-control credit', async () => {
    nodes.produce(0, numbers(0, 10));
    const member = nodes.open({ creditMode: v1.CreditMode.EXPLICIT });
    await nodes.joined(member);
    await nodes.pass(1_000);
    expect(member.values).toEqual([]);
    member.send({ $case: 'credit', credit: { records: 4, bytes: 1_000_000 } });
    await nodes.until(() => member.values.length === 4);
    member.ack(0, 4);
    await nodes.pass(1_000);
    expect(member.values).toHaveLength(4);
    await nodes.leave(member);
  });
});

test('after a seek is confirmed, Subscribe pushes only records from the new position', async () => {
  nodes.produce(0, numbers(0, 5));
  const member = nodes.open();
  await nodes.until(() => member.values.length === 5);
  member.ack(0, 5);
  member.send({ $case: 'commit', commit: { correlationId: 1, positions: [] } });
  await nodes.until(() => nodes.committed(0) === 5);
  member.seek(9, 0, 1);
  await nodes.until(() => member.values.length === 9);
  const messageIndexes = member.received.flatMap((message, index) => (message.$case === 'sought' ? [index] : []));
  expect(member.of('sought')[0]?.sought).toMatchObject({ correlationId: 9, positions: [{ partition: 0, offset: 1 }] });
  const after = member.received.slice(messageIndexes[0]).filter((message) => message.$case === 'records');
  expect(after.flatMap(({ records }) => records.records.map(({ offset }) => offset))).toEqual([1, 2, 3, 4]);
  member.ack(0, 2);
  await nodes.until(() => nodes.committed(0) === 2);
  member.seek(10, 0, -1);
  member.seek(11, 0, -2);
  await nodes.until(() => member.of('sought').length === 3);
  expect(
    member
      .of('sought')
      .slice(1)
      .map(({ sought }) => sought.positions.map(({ offset }) => offset)),
  ).toEqual([[], [0]]);
  await nodes.leave(member);
});

test('pausing a partition does not stop the other partitions', async () => {
  const member = nodes.open();
  await nodes.joined(member);
  const paused = [{ topic: 't', topicId: '', partition: 0 }];
  member.send({ $case: 'pause', pause: { paused, resumed: [] } });
  await nodes.pass(100);
  nodes.produce(0, ['held']);
  nodes.produce(1, ['free']);
  await nodes.until(() => member.values.length === 1);
  await nodes.pass(2_000);
  expect(member.values).toEqual(['free']);
  member.send({ $case: 'pause', pause: { paused: [], resumed: paused } });
  await nodes.until(() => member.values.length === 2);
  expect(member.values).toEqual(['free', 'held']);
  await nodes.leave(member);
});

test('a member can subscribe by pattern, and change its subscription later', async () => {
  nodes.harness.cluster.createTopic('u1', 1);
  nodes.harness.cluster.createTopic('v', 1);
  const member = nodes.open({ topics: [], pattern: 'u.*' });
  await nodes.until(() => member.positions.size === 1);
  nodes.produce(0, ['a'], 'u1');
  await nodes.until(() => member.values.length === 1);
  member.send({ $case: 'change', change: { topics: ['v'], pattern: '' } });
  nodes.produce(0, ['b'], 'v');
  await nodes.until(() => member.values.length === 2, 60_000);
  expect(member.values).toEqual(['a', 'b']);
  await nodes.leave(member);
});

test('a subscription change that the group rejects has no effect', async () => {
  const member = nodes.open();
  await nodes.joined(member);
  member.send({ $case: 'change', change: { topics: [], pattern: '(' } });
  await nodes.until(() => member.of('partitionError').length === 1);
  const [{ partition, error } = {}] = member.of('partitionError').map(({ partitionError }) => partitionError);
  expect([partition, errorNameOf(error?.code ?? 0)]).toEqual([undefined, 'INVALID_REGULAR_EXPRESSION']);
  expect(error?.message).toContain('subscription is unchanged');
  nodes.produce(0, ['a']);
  await nodes.until(() => member.values.length === 1);
  expect(member.of('joined')).toHaveLength(1);
  await nodes.leave(member);
});

describe('a client that does not read', () => {
  /** A client whose transport buffer is full, with at least ten records of partition 0. */
  async function openBlockedClient(start: Partial<v1.SubscribeStart> = {}): Promise<TestMember> {
    const value = Buffer.alloc(100_000, 1);
    const credit = { records: 1_000_000, bytes: 1_000_000_000 };
    const member = nodes.open({ creditMode: v1.CreditMode.EXPLICIT, credit, ...start });
    await nodes.joined(member);
    member.stream.pause();
    for (let batch = 0; batch < 30; batch += 1) nodes.produce(0, [value, value, value]);
    await nodes.pass(1_000);
    return member;
  }

  test('Subscribe pushes no more than the transport can buffer to a client that does not read', async () => {
    const member = await openBlockedClient();
    const pushed = nodes.counted('pushed_bytes_total');
    // The transport's buffer, and a message.
    expect(pushed).toBeGreaterThanOrEqual(1024 * 1024);
    expect(pushed).toBeLessThan(1024 * 1024 + 400_000);
    // The client's host still responds, so the member stays in the group.
    await nodes.pass(FAKE_SESSION_MS * 2);
    expect(nodes.memberCount()).toBe(1);
    expect(nodes.counted('pushed_bytes_total')).toBe(pushed);
    member.stream.resume();
    await nodes.until(() => member.values.length === 90);
    await nodes.leave(member);
  });

  test('Subscribe processes acknowledgements from a client that does not read', async () => {
    const member = await openBlockedClient({ maxPollIntervalMs: 2_000, autoCommitIntervalMs: 1_000 });
    for (let done = 1; done <= 10; done += 1) {
      member.ack(0, done);
      await nodes.pass(1_000);
    }
    expect(nodes.memberCount()).toBe(1);
    expect(nodes.committed(0)).toBeGreaterThanOrEqual(9);
    member.stream.resume();
    await nodes.until(() => member.values.length === 90);
    await nodes.leave(member);
  });

  test('Subscribe pauses requests from a client that does not read its responses, until it reads them', async () => {
    const member = await openBlockedClient({ autoCommitIntervalMs: -1 });
    const requested = 5_000;
    for (let correlationId = 1; correlationId <= requested; correlationId += 1) {
      member.send({ $case: 'commit', commit: { correlationId, positions: [positionOf(0, correlationId)] } });
    }
    await nodes.pass(5_000);
    expect(nodes.committed(0)).toBeLessThan(requested / 2);
    member.stream.resume();
    await nodes.until(() => member.of('committed').length === requested);
    expect(nodes.committed(0)).toBe(requested);
    await nodes.leave(member);
  });
});

test('an unavailable leader blocks only its own partitions', async () => {
  for (const partition of [0, 1, 2, 3]) nodes.produce(partition, [String(partition)]);
  const { cluster } = nodes.harness;
  const stopIntercepting = cluster.intercept(({ nodeId, method }) =>
    nodeId === 2 && method === 'ListOffsets' ? { kind: 'error', error: 'LEADER_NOT_AVAILABLE' } : undefined,
  );
  const member = nodes.open();
  const isLedByTheOther = (partition: number): boolean => cluster.partition('t', partition).leader === 1;
  expect(await nodes.until(() => member.values.length === 2)).toBeLessThan(1_000);
  expect([...member.positions.keys()].every(isLedByTheOther)).toBe(true);
  stopIntercepting();
  await nodes.joined(member);
  await nodes.until(() => member.values.length === 4);
  await nodes.leave(member);
});

describe('log changes', () => {
  test('applies the offset reset policy if the committed offset was deleted', async () => {
    nodes.produce(0, numbers(0, 5));
    const firstMember = nodes.open();
    await nodes.until(() => firstMember.values.length === 5);
    firstMember.ack(0, 1);
    await nodes.leave(firstMember);
    nodes.harness.cluster.partition('t', 0).deleteRecordsBefore(3);
    const secondMember = nodes.open();
    await nodes.until(() => secondMember.values.length === 2);
    expect(secondMember.values).toEqual(['3', '4']);
    expect(secondMember.of('sought')[0]?.sought).toMatchObject({
      correlationId: 0,
      positions: [{ partition: 0, offset: 3 }],
    });
    await nodes.leave(secondMember);
    const thirdMember = nodes.open({ groupId: 'h', autoOffsetReset: v1.AutoOffsetReset.NONE });
    await nodes.until(() => thirdMember.of('partitionError').length === 4);
    expect(errorNameOf(thirdMember.of('partitionError')[0]?.partitionError.error?.code ?? 0)).toBe(
      'OFFSET_OUT_OF_RANGE',
    );
    thirdMember.seek(1, 0, -2);
    await nodes.until(() => thirdMember.values.length === 2);
    await nodes.leave(thirdMember);
  });

  test.each([
    ['UNSPECIFIED', 'the log start', ['3', '4']],
    ['LATEST', 'the log end', ['5']],
  ] as const)('if the committed offset was deleted, reset policy %s starts at %s', async (reset, _start, expected) => {
    nodes.produce(0, numbers(0, 5));
    const firstMember = nodes.open();
    await nodes.until(() => firstMember.values.length === 5);
    firstMember.ack(0, 1);
    await nodes.leave(firstMember);
    nodes.harness.cluster.partition('t', 0).deleteRecordsBefore(3);
    const secondMember = nodes.open({ autoOffsetReset: v1.AutoOffsetReset[reset] });
    await nodes.until(() => secondMember.of('sought').length === 1);
    if (reset === 'LATEST') nodes.produce(0, ['5']);
    await nodes.until(() => secondMember.values.length === expected.length);
    expect(secondMember.values).toEqual(expected);
    await nodes.leave(secondMember);
  });

  test('a group that consumed a deleted topic reads the recreated topic from its first record', async () => {
    nodes.produce(0, numbers(0, 5));
    const firstMember = nodes.open({ autoOffsetReset: v1.AutoOffsetReset.EARLIEST });
    await nodes.until(() => firstMember.values.length === 5);
    firstMember.ack(0, 5);
    await nodes.leave(firstMember);
    nodes.harness.cluster.deleteTopic('t');
    nodes.harness.cluster.createTopic('t', 4);
    nodes.produce(0, numbers(10, 2));
    const secondMember = nodes.open();
    await nodes.until(() => secondMember.values.length === 2);
    expect(secondMember.values).toEqual(numbers(10, 2));
    await nodes.leave(secondMember);
  });

  test('Subscribe keeps reading a partition after a leader change', async () => {
    nodes.produce(0, numbers(0, 2));
    const member = nodes.open();
    await nodes.until(() => member.values.length === 2);
    nodes.harness.cluster.moveLeader('t', 0, 2);
    nodes.produce(0, numbers(2, 2));
    await nodes.until(() => member.values.length === 4);
    expect(member.values).toEqual(numbers(0, 4));
    await nodes.leave(member);
  });
});

describe('invalid input', () => {
  const start = (fields: Partial<v1.SubscribeStart>): Partial<v1.SubscribeStart> => fields;
  const longText = 'x'.repeat(256);
  const resume = { memberId: 'm', memberEpoch: 1, incarnation: 2, owned: [] };
  test.each<[string, Partial<v1.SubscribeStart>, ErrorName, string]>([
    ['no group', start({ groupId: '' }), 'INVALID_GROUP_ID', 'group_id'],
    ['an overlong group id', start({ groupId: longText }), 'INVALID_GROUP_ID', '255'],
    ['no topics', start({ topics: [] }), 'INVALID_REQUEST', 'topic'],
    ['a bad topic name', start({ topics: ['a b'] }), 'INVALID_TOPIC_EXCEPTION', 'a b'],
    [
      'too many topics',
      start({ topics: Array.from({ length: 10_001 }, (_, i) => `t${i}`) }),
      'INVALID_REQUEST',
      'pattern',
    ],
    ['an overlong pattern', start({ pattern: 'x'.repeat(1_001) }), 'INVALID_REQUEST', 'pattern'],
    ['an overlong instance id', start({ instanceId: longText }), 'INVALID_REQUEST', 'instance_id'],
    ['an overlong rack id', start({ rackId: longText }), 'INVALID_REQUEST', 'rack_id'],
    ['a negative interval', start({ maxPollIntervalMs: -1 }), 'INVALID_REQUEST', 'max_poll_interval_ms'],
    ['a commit interval of -2', start({ autoCommitIntervalMs: -2 }), 'INVALID_REQUEST', 'auto_commit_interval_ms'],
    ['negative credit', start({ credit: { records: -1, bytes: 1 } }), 'INVALID_REQUEST', 'Credit'],
    ['an empty credit window', start({ credit: { records: 0, bytes: 1 } }), 'INVALID_REQUEST', 'window'],
    ['an unknown delivery mode', start({ delivery: 9 as v1.DeliveryMode }), 'INVALID_REQUEST', 'AT_MOST_ONCE'],
    ['an unknown credit mode', start({ creditMode: 9 as v1.CreditMode }), 'INVALID_REQUEST', 'credit_mode 9'],
    [
      'an unknown isolation level',
      start({ isolationLevel: 5 as v1.IsolationLevel }),
      'INVALID_REQUEST',
      'isolation_level',
    ],
    [
      'an unknown offset reset policy',
      start({ autoOffsetReset: 7 as v1.AutoOffsetReset }),
      'INVALID_REQUEST',
      'auto_offset_reset',
    ],
    ['a resume without a member id', start({ resume: { ...resume, memberId: '' } }), 'INVALID_REQUEST', 'member_id'],
    ['a resume at epoch 0', start({ resume: { ...resume, memberEpoch: 0 } }), 'INVALID_REQUEST', 'member_epoch'],
    [
      'a resume at an invalid offset',
      start({ resume: { ...resume, owned: [positionOf(0, -2)] } }),
      'INVALID_REQUEST',
      't-0 at offset -2',
    ],
    ['a resume with incarnation 1', start({ resume: { ...resume, incarnation: 1 } }), 'INVALID_REQUEST', 'incarnation'],
  ])('rejects a Subscribe start message with %s', async (_name, fields, errorName, text) => {
    const member = nodes.open(fields);
    await nodes.until(() => member.isEnded, 1_000);
    expect(member.error?.errorName).toBe(errorName);
    expect(member.error?.message).toContain(text);
    expect(nodes.memberCount()).toBe(0);
  });

  test.each<[string, v1.SubscribeRequest['request'], string]>([
    ['a second start message', { $case: 'start', start: v1.SubscribeStart.create() }, 'start'],
    ['an empty message', undefined, 'empty'],
    ['a negative credit grant', { $case: 'credit', credit: { records: -1, bytes: 0 } }, 'Credit'],
    ['a change to an empty subscription', { $case: 'change', change: { topics: [], pattern: '' } }, 'topic'],
    [
      'a seek to an invalid offset',
      { $case: 'seek', seek: { correlationId: 1, positions: [positionOf(0, -3)] } },
      '-2',
    ],
    [
      'a seek with the reserved correlation id 0',
      { $case: 'seek', seek: { correlationId: 0, positions: [] } },
      'correlation_id',
    ],
  ])('Subscribe ends the stream on %s', async (_name, request, text) => {
    const member = nodes.open();
    await nodes.joined(member);
    member.send(request);
    await nodes.until(() => member.isEnded, 1_000);
    expect(member.error?.errorName).toBe('INVALID_REQUEST');
    expect(member.error?.message).toContain(text);
  });

  test('Subscribe rejects a position beyond the delivered records, and keeps the stream open', async () => {
    nodes.produce(0, numbers(0, 2));
    const member = nodes.open();
    await nodes.until(() => member.values.length === 2);
    member.ack(0, 3);
    await nodes.until(() => member.of('partitionError').length === 1);
    const [rejected] = member.of('partitionError');
    expect(rejected?.partitionError.partition).toMatchObject({ topic: 't', partition: 0 });
    expect(rejected?.partitionError.error?.message).toContain('below offset 2');
    member.ack(0, 2);
    await nodes.leave(member);
    expect(nodes.committed(0)).toBe(2);
  });
});
