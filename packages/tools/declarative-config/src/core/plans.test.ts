import {
  planSchema,
  planSqlRemoval,
  planSqlStatement,
  planTopic,
  planTopicRemoval,
  planUser,
  planUserRemoval,
} from './index.js';
import type { TopicState, UserState } from './index.js';
import { inOrder } from './creation-order.js';

const changesOf = ({ steps }: { readonly steps: readonly { readonly change: string }[] }) =>
  steps.map(({ change }) => change);

describe('topic plan', () => {
  const state: TopicState = {
    replicas: [[1], [2], [1]],
    isInternal: false,
    config: { 'retention.ms': '1000', 'leader.replication.throttled.replicas': '*' },
  };

  test('applying a topic declaration creates a missing topic with the declared settings', () => {
    const planned = planTopic('t', { partitions: 2, config: { 'cleanup.policy': ['compact', 'delete'] } }, undefined);
    expect(planned).toMatchObject({ exists: false, blockers: [] });
    expect(planned.steps).toMatchObject([
      { do: 'createTopic', topic: { name: 't', partitions: 2, configs: { 'cleanup.policy': 'compact,delete' } } },
    ]);
  });

  test('applying a topic declaration adds partitions and sets exactly the declared configs, except reassignment throttles', () => {
    const planned = planTopic('t', { partitions: 4, config: { 'flush.ms': 7 } }, state);
    expect(changesOf(planned)).toEqual(['partitions 3 → 4', 'flush.ms default → 7, retention.ms 1000 → default']);
  });

  test('a key index is configured before partitions are added, because it may forbid that', () => {
    const { steps } = planTopic('t', { partitions: 4, config: { 'key.index.enable': 'true' } }, state);
    expect(steps.map((step) => step.do)).toEqual(['alterConfigs', 'addPartitions']);
  });

  test('applying a topic declaration leaves undeclared topic fields unchanged', () => {
    expect(planTopic('t', {}, state).steps).toEqual([]);
    expect(changesOf(planTopic('t', { config: {} }, state))).toEqual(['retention.ms 1000 → default']);
  });

  test('applying a topic declaration never reduces the partition count', () => {
    const { blockers } = planTopic('t', { partitions: 2 }, state);
    expect(blockers).toEqual([expect.stringContaining('Partitions cannot be removed, so declare 3 or more')]);
  });

  test('applying a topic declaration changes the replication factor before it adds partitions', () => {
    const brokers = [1, 2].map((id) => ({ id, rack: '' }));
    const planned = planTopic('t', { partitions: 4, replicationFactor: 2 }, { ...state, brokers });
    expect(changesOf(planned)).toEqual(['replication factor 1 → 2', 'partitions 3 → 4']);
    const [first] = planned.steps;
    if (first?.do !== 'moveReplicas') throw new Error('replicas come first');
    expect(first.partitions.map(({ partition, replicas }) => [partition, [...replicas].sort()])).toEqual([
      ...[
        [0, [1, 2]],
        [1, [1, 2]],
        [2, [1, 2]],
      ],
    ]);
    expect(planTopic('t', { replicationFactor: 3 }, { ...state, brokers }).blockers).toEqual([
      'spec.replicationFactor is 3, which requires that many brokers, but there are 2',
    ]);
    expect(planTopic('t', { replicationFactor: 1 }, state).steps).toEqual([]);
  });

  test('deleting a declared topic needs consent if the topic has records, and an internal topic is never deleted', () => {
    const removal = (more: Partial<TopicState>, consent: boolean) =>
      planTopicRemoval('t', { ...state, ...more }, consent).steps.length;
    expect([removal({ hasRecords: true }, false), removal({}, false), removal({ hasRecords: true }, true)]).toEqual([
      ...[0, 0, 1],
    ]);
    expect([removal({ hasRecords: false }, false), removal({ isInternal: true }, true)]).toEqual([1, 0]);
    expect(planTopicRemoval('t', undefined, false)).toMatchObject({ exists: false, steps: [], blockers: [] });
  });
});

describe('user plan', () => {
  const emptyState: UserState = { mechanisms: [], passwordMatches: undefined, quotas: {}, rules: [] };
  const password = { mechanism: 'SCRAM-SHA-512', value: 'secret' } as const;
  const rule = {
    ...({ resourceType: 'TOPIC', patternType: 'LITERAL', resourceName: 'a', principal: 'User:ann' } as const),
    ...({ host: '*', operation: 'READ', allow: true } as const),
  };

  test.each([
    ['has no password', [], undefined, 1, 0],
    ['has a different password', ['SCRAM-SHA-512'], false, 1, 0],
    ['has the declared password', ['SCRAM-SHA-512'], true, 0, 0],
    ['has a password that cannot be compared', ['SCRAM-SHA-512'], undefined, 0, 1],
    ['has a password for another mechanism', ['SCRAM-SHA-256'], undefined, 1, 0],
  ] as const)(
    'applying a user declaration decides whether to set the password of a user that %s',
    (_, mechanisms, passwordMatches, steps, notes) => {
      const planned = planUser('ann', { password }, { ...emptyState, mechanisms, passwordMatches });
      expect([planned.steps.length, planned.notes.length]).toEqual([steps, notes]);
      expect(JSON.stringify(changesOf(planned))).not.toContain('secret');
    },
  );

  test('applying a user declaration sets exactly the declared ACLs and quotas', () => {
    const state = { ...emptyState, quotas: { consumer_byte_rate: '5' }, rules: [rule, { ...rule, resourceName: 'b' }] };
    expect(planUser('ann', {}, state)).toMatchObject({ exists: true, steps: [] });
    const acls = [
      { topic: 'a', operation: 'Read' },
      { topic: 'c', operation: 'write, describe-configs', prefixed: true, deny: true },
    ];
    const planned = planUser('ann', { quotas: { producer_byte_rate: 7 }, acls }, state);
    expect(changesOf(planned)).toEqual([
      'producer_byte_rate default → 7, consumer_byte_rate 5 → default',
      'may not WRITE TOPIC c…, may not DESCRIBE_CONFIGS TOPIC c…, revoked: may READ TOPIC b',
    ]);
    // An ACL that changes from allow to deny is one change, not two ACLs.
    const denied = planUser(
      'ann',
      { acls: [{ topic: 'a', operation: 'read', deny: true }] },
      { ...state, rules: [rule] },
    );
    expect(denied.steps).toMatchObject([{ ops: [{ value: 'DENY' }] }]);
  });

  test('deleting a declared user removes it together with its credentials, ACLs and quotas', () => {
    const state = {
      ...emptyState,
      mechanisms: ['SCRAM-SHA-256'],
      quotas: { producer_byte_rate: '5' },
      rules: [rule],
    } as const;
    expect(planUserRemoval('ann', state).steps).toMatchObject([
      { resource: { type: 'user', name: 'ann' }, ops: [{ key: 'SCRAM-SHA-256', op: 'delete' }] },
      { resource: { type: 'quota', name: 'users/ann' }, ops: [{ op: 'delete' }] },
      { resource: { type: 'acl' }, ops: [{ op: 'delete' }] },
    ]);
    expect(planUserRemoval('ann', emptyState)).toMatchObject({ exists: false, steps: [] });
  });
});

test('a declared schema is registered unless its subject already has it in any version', () => {
  const spec = { type: 'AVRO', schema: '"int"', compatibility: 'NONE' } as const;
  const state = { version: undefined, latestVersion: 2, compatibility: 'BACKWARD' };
  expect(changesOf(planSchema('s', spec, state))).toEqual(['compatibility BACKWARD → NONE', 'a new version, AVRO']);
  expect(planSchema('s', spec, { ...state, version: 1, compatibility: 'NONE' }).steps).toEqual([]);
});

test('declared objects are applied in order: topics first, schemas after their references, and users last', () => {
  const uses = (...subjects: readonly string[]) => ({
    references: subjects.map((subject) => ({ name: subject, subject })),
  });
  const all = [
    { kind: 'User', name: 'u', spec: {} },
    { kind: 'Schema', name: 'c', spec: uses('b', 'elsewhere') },
    { kind: 'Schema', name: 'b', spec: uses('a', 'c') },
    { kind: 'Schema', name: 'a', spec: {} },
    { kind: 'Topic', name: 't', spec: {} },
  ] as const;
  expect(inOrder(all).map(({ name }) => name)).toEqual(['t', 'a', 'b', 'c', 'u']);
});

describe('SQL statement plan', () => {
  const totals = 'CREATE TABLE totals AS\n  SELECT user, count(*) AS n FROM clicks GROUP BY user;\n';
  const state = { kind: 'TABLE', statement: `create or replace table ${totals.slice(13, -2)}` } as const;
  const sqlOf = ({ steps }: ReturnType<typeof planSqlStatement>) =>
    steps.map((step) => step.do === 'runSql' && step.sql);

  test('a declared SQL statement is applied once, regardless of its formatting', () => {
    expect(sqlOf(planSqlStatement('totals', { statement: totals }, undefined))).toEqual([totals.slice(0, -2)]);
    expect(planSqlStatement('totals', { statement: totals }, state)).toMatchObject({ exists: true, steps: [] });
  });

  test('a changed SQL statement is reported, and replaces the existing definition', () => {
    const planned = planSqlStatement('totals', { statement: totals.replace('count(*)', 'sum(ms)') }, state);
    expect(changesOf(planned)).toEqual(['count(*) → sum(ms)']);
    expect(sqlOf(planned)).toEqual([expect.stringMatching(/^CREATE OR REPLACE TABLE totals AS/)]);
    expect(planned.notes).toEqual([expect.stringContaining('recomputed')]);
  });

  test('a declared SQL statement may be a query that inserts into a stream', () => {
    const spec = { statement: "INSERT INTO visits (user) WITH (from='latest') SELECT user FROM old" };
    const insertStatement =
      "INSERT INTO visits (user) WITH (query_id='old-visits', from='latest') SELECT user FROM old";
    expect(sqlOf(planSqlStatement('old-visits', spec, undefined))).toEqual([insertStatement]);
    const query = { kind: 'QUERY', statement: insertStatement } as const;
    expect(planSqlStatement('old-visits', spec, query).steps).toEqual([]);
    const other = { ...query, statement: insertStatement.replace('FROM old', 'FROM older') };
    expect(sqlOf(planSqlStatement('old-visits', spec, other))).toEqual([`TERMINATE "old-visits"; ${insertStatement}`]);
    expect(sqlOf(planSqlRemoval('old-visits', query))).toEqual(['TERMINATE "old-visits"']);
  });

  test.each([
    ['CREATE STREAM other (a BIGINT)', 'creates other, but the object is named totals'],
    ['CREATE TABLE totals (a BIGINT KEY); DROP STREAM x', 'several statements'],
    ['INSERT INTO totals (a) VALUES (1)', 'INSERT INTO … SELECT'],
    ['DROP TABLE totals', 'must be CREATE STREAM'],
  ])('rejects the declared SQL statement %s', (statement, why) => {
    expect(planSqlStatement('totals', { statement }, undefined).blockers).toEqual([expect.stringContaining(why)]);
  });

  test('a declared SQL statement is applied after the statements that define its sources', () => {
    const declared = Object.entries({ b: 'CREATE STREAM b AS SELECT * FROM "A"', a: 'CREATE STREAM a (x BIGINT)' });
    const names = inOrder(declared.map(([name, statement]) => ({ kind: 'SqlStatement', name, spec: { statement } })));
    expect(names.map(({ name }) => name)).toEqual(['a', 'b']);
  });
});
