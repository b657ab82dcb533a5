/**
 * The audit log of a real node. Each front end's calls are listed from its own table, so a new call fails this test
 * until it is either audited or declared to change nothing.
 */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect } from 'node:net';
import path from 'node:path';
import type { AuditRecord } from '@barnabas/node';
import { ConnectWorker } from '@barnabas/connect';
import { AUDIT_TOPIC } from '@barnabas/metadata';
import { KafkaWriter, v1 } from '@barnabas/protocol';
import type { ServiceDefinition } from '@barnabas/rpc';
import { Kafka, logLevel } from 'kafkajs';
import { Client } from 'pg';
import { ACTIONS } from '../../packages/libraries/connect/src/rest/audit.js';
import { routesOf } from '../../packages/libraries/connect/src/rest/routes.js';
import { CHANGES as CONSOLE_CHANGES } from '../../packages/front-ends/edge-console/src/api.js';
import { ROUTES as REGISTRY_ROUTES } from '../../packages/front-ends/edge-schemas/src/routes.js';
import { ADMIN_HANDLERS } from '../../packages/front-ends/kafka/src/admin/admin-handlers.js';
import { factsOf, isFlexible, writeRequest } from '../../packages/front-ends/kafka/src/messages/codec.js';
import { KEYS } from '../../packages/front-ends/kafka/src/schema/gen/table.js';
import { reservePorts } from '../support/ports.js';
import { basic, passwordOf, SecuredNode } from '../support/secured-node.js';
import { until } from '../support/until.js';

let secured: SecuredNode;
let worker: ConnectWorker;
let kafkaPort = 0;
let nextOffset = 0;
let markers = 0;

beforeAll(async () => {
  const [first = 0, connectPort = 0] = await reservePorts(2);
  kafkaPort = first;
  secured = await SecuredNode.start({
    config: {
      'kafka.listener': `127.0.0.1:${kafkaPort}`,
      'postgres.listener': '127.0.0.1:0',
      'console.connect.url': `http://127.0.0.1:${connectPort}`,
      'console.connect.basic.auth.user.info': 'rest:rest-secret',
    },
  });
  worker = await ConnectWorker.start({
    isDistributed: false,
    modules: ['@barnabas/connectors'],
    config: {
      'bootstrap.servers': secured.node.bootstrap ?? '',
      'security.protocol': 'SASL_PLAINTEXT',
      'sasl.mechanism': 'PLAIN',
      'sasl.username': 'admin',
      'sasl.password': passwordOf('admin'),
      listeners: `http://127.0.0.1:${connectPort}`,
      'rest.basic.auth.users': 'rest:rest-secret',
    },
  });
  await admin().createTopics(['case', 'kept'].map((name) => ({ name, partitions: 1 })));
  await admin().users().setPassword('admin', passwordOf('admin'), { mechanism: 'SCRAM-SHA-256' });
  await recordsOf(() => undefined);
}, 120_000);
afterAll(async () => {
  await worker.close();
  await secured.stop();
});

const admin = () => secured.client().admin();

async function readFrom(offset: number): Promise<AuditRecord[]> {
  const response = await secured.fetch('admin', `/v1/topics/${AUDIT_TOPIC}/records?partition=0&offset=${offset}`);
  const lines = (await response.text()).split('\n').filter((line) => response.ok && line !== '');
  return lines.map((line) => JSON.parse((JSON.parse(line) as { value: string }).value) as AuditRecord);
}

/** The records that `work` causes. A node writes in order, so a later change marks their end. */
async function recordsOf(work: () => unknown, awaited = 0): Promise<AuditRecord[]> {
  await Promise.resolve(work()).catch(() => undefined);
  // Connect workers report in the background.
  if (awaited > 0) await until(async () => (await readFrom(nextOffset)).length >= awaited);
  const marker = `marker-${++markers}`;
  await admin()
    .deleteTopics([marker])
    .catch(() => undefined);
  const records = await until(async () => {
    const read = await readFrom(nextOffset);
    return read.at(-1)?.resources[0] === marker && read;
  }, 'the marker is in the audit log');
  nextOffset += records.length;
  return records.slice(0, -1);
}

type Calls = Readonly<Record<string, readonly [action: string | null, call: () => unknown]>>;

/** Makes each call, and expects exactly one record with its action, or none for null. */
async function expectOneEach(
  calls: Calls,
  principal = 'User:admin',
  isAwaited: (action: string) => boolean = () => false,
): Promise<void> {
  const found: Record<string, unknown> = {};
  const expected: Record<string, unknown> = {};
  for (const [name, [action, call]] of Object.entries(calls)) {
    const records = await recordsOf(call, action !== null && isAwaited(action) ? 1 : 0);
    found[name] = records.map((record) => `${record.action} by ${record.principal} from ${record.address}`);
    expected[name] = action === null ? [] : [`${action} by ${principal} from 127.0.0.1`];
  }
  expect(found).toEqual(expected);
}

const topicPartition = { topic: 'kept', partition: 0 };
const avro = { type: v1.SchemaType.AVRO, text: '"int"' };
const config = (type: v1.ConfigResourceType, name: string, key: string, value: string) => ({
  resources: [{ resource: { type, name }, ops: [{ key, value }] }],
});

/** By method name. Some of them fail, which is recorded too. */
const GRPC_CHANGES: Readonly<Record<string, object>> = {
  CreateTopics: { topics: [{ name: 'made' }] },
  CreatePartitions: { topics: [{ name: 'made', totalCount: 9 }] },
  DeleteTopics: { names: ['made'] },
  DeleteRecords: { entries: [topicPartition] },
  IncrementalAlterConfigs: config(v1.ConfigResourceType.TOPIC, 'kept', 'retention.ms', '999999999'),
  AlterPartitionReassignments: { partitions: [topicPartition] },
  ElectLeaders: { type: v1.ElectionType.PREFERRED },
  AlterReplicaLogDirs: { replicas: [{ ...topicPartition, brokerId: 1 }] },
  AlterMirrors: { link: 'none', action: v1.MirrorAction.PAUSE },
  DecommissionBroker: { brokerId: 99 },
  UnregisterBroker: { brokerId: 99 },
  AddVoter: { id: -1 },
  RemoveVoter: { id: 99 },
  TransferQuorumLeadership: { to: 99 },
  StartScrub: { nodeIds: [99] },
  AlterHealing: { mode: v1.HealingMode.PAUSED },
  UpdateFeatures: { updates: [{ name: 'none', level: 1 }] },
  CommitOffsets: { groupId: 'g', offsets: [{ partition: topicPartition }] },
  DeleteOffsets: { groupId: 'g', partitions: [topicPartition] },
  DeleteGroups: { groupIds: ['g'] },
  AlterShareGroupOffsets: { groupId: 'q', offsets: [topicPartition] },
  AlterShareGroupConfig: { groupId: 'q', config: { deliveryCountLimit: 3 } },
  WriteShareGroupState: { state: { groupId: 'q', partitions: [topicPartition] } },
  PauseShareGroup: { groupId: 'q', paused: true },
  RedriveDeadLetters: { groupId: 'q', selection: { all: true } },
  DiscardDeadLetters: { groupId: 'q', selection: { all: true } },
  DeleteShareGroups: { groupIds: ['q'] },
  AbortTransaction: { transactionalId: 'none' },
  RegisterSchema: { subject: 's', schema: avro },
  AlterSchemaConfig: { subject: 's', compatibility: 'NONE' },
  DeleteSchemas: { subject: 's' },
  CreateDelegationToken: {},
  RenewDelegationToken: { tokenId: 'token-none' },
  ExpireDelegationToken: { tokenId: 'token-none' },
};
/** Brokers do not serve these. */
const GATEWAY_CHANGES: Readonly<Record<string, object>> = {
  PutPushSubscription: { subscription: { name: 'pushed' } },
  DeletePushSubscription: { name: 'pushed' },
  RegisterService: { service: { name: 'shop.Orders' } },
  UnregisterService: { name: 'shop.Orders' },
};
const READS =
  /^(describe|list|get|fetch|find|read|lookup|check|explain|watch|summarize|metadata$|offsetForLeaderEpoch$)|Describe$/i;
/** Producers and group members. Execute and ReportConnectEvent have tests of their own. */
const GRPC_OTHERS = [
  ...['Produce', 'ProduceStream', 'Consume', 'InitProducerId', 'Subscribe', 'ShareConsume', 'PushTelemetry'],
  ...['ConsumerGroupHeartbeat', 'StreamsGroupHeartbeat', 'JoinGroup', 'SyncGroup', 'Heartbeat', 'LeaveGroup'],
  ...['InitTransactions', 'EndTransaction', 'PrepareTransaction', 'CompleteTransaction', 'Transact', 'TransactStream'],
  ...['AddParticipants', 'Authenticate', 'Execute', 'ReportConnectEvent'],
];

test.each(['gateway', 'broker'] as const)(
  'each change over gRPC at the %s writes one audit record',
  async (role) => {
    const channel = secured.channel(basic('admin'), role);
    const calls: Record<string, Calls[string]> = {};
    const methods = Object.entries(v1)
      .filter(([name]) => name.endsWith('ServiceDefinition'))
      .flatMap(([, one]) =>
        Object.entries((one as unknown as ServiceDefinition).methods).map(([key, method]) => ({
          service: one as unknown as ServiceDefinition,
          key,
          method,
        })),
      );
    for (const [name, request] of Object.entries({ ...GRPC_CHANGES, ...GATEWAY_CHANGES })) {
      const { service, key, method } = methods.find(
        (candidate) => candidate.method.name === name,
      ) as (typeof methods)[number];
      const client = channel.client(service) as unknown as Record<string, (message: unknown) => unknown>;
      const message = (method.requestType as unknown as { create(base: object): unknown }).create(request);
      const isServed = role === 'gateway' || !(name in GATEWAY_CHANGES);
      calls[name] = [isServed ? name.replace('Incremental', '') : null, () => client[key]?.(message)];
    }
    const changing = methods
      .map(({ method }) => method.name)
      .filter((name) => !READS.test(name) && !GRPC_OTHERS.includes(name));
    expect(Object.keys(calls).sort()).toEqual(changing.sort());
    await expectOneEach(calls);
  },
  120_000,
);

test('each change in the console writes one audit record', async () => {
  const rule = {
    resourceType: 'TOPIC',
    patternType: 'LITERAL',
    resourceName: 't',
    principal: 'User:x',
    host: '*',
    operation: 'READ',
  };
  await admin()
    .shareGroups()
    .alterOffsets('queue', [{ ...topicPartition, startOffset: 0 }]);
  await recordsOf(() => undefined);
  const bodies: Readonly<Record<string, readonly [string | null, object]>> = {
    'create-topic': ['CreateTopics', { name: 'paged', partitions: 1 }],
    'add-partitions': ['CreatePartitions', { name: 'paged', totalCount: 2 }],
    'topic-configs': ['AlterConfigs', { name: 'paged', set: { 'retention.ms': '1d' } }],
    produce: [null, { topic: 'paged', key: null, value: { text: 'x' } }],
    'delete-records': ['DeleteRecords', { topic: 'paged' }],
    'reset-offsets': ['CommitOffsets', { group: 'paged', topic: 'paged', target: { to: 'earliest' }, execute: true }],
    'delete-offsets': ['DeleteOffsets', { group: 'paged', partitions: [{ topic: 'paged', partition: 0 }] }],
    'delete-group': ['DeleteGroups', { group: 'paged' }],
    'delete-topic': ['DeleteTopics', { name: 'paged' }],
    'broker-configs': ['AlterConfigs', { name: '', set: { 'log.retention.ms': '30d' } }],
    'elect-leaders': ['ElectLeaders', {}],
    mirrors: ['AlterMirrors', { link: 'none', topics: [], action: 'pause' }],
    redrive: ['RedriveDeadLetters', { group: 'queue' }],
    'redrive-letters': ['RedriveDeadLetters', { group: 'queue', selection: 'all' }],
    'discard-letters': ['DiscardDeadLetters', { group: 'queue', selection: 'all' }],
    'pause-queue': ['PauseShareGroup', { group: 'queue', paused: true }],
    'limit-queue': ['AlterShareGroupConfig', { group: 'queue', maxRecordsPerSecond: 5 }],
    'filter-queue': ['AlterShareGroupConfig', { group: 'queue', filter: { keyPrefix: 'eu-' } }],
    'reset-queue': ['AlterShareGroupOffsets', { group: 'queue', to: 'latest' }],
    'delete-queue': ['DeleteShareGroups', { group: 'queue' }],
    sql: ['CreateStream', { sql: "CREATE STREAM paged (a INTEGER) WITH (topic='kept')" }],
    'abort-transaction': ['AbortTransaction', { id: 'none' }],
    'abort-hanging': ['AbortTransaction', { ...topicPartition, producerId: 5 }],
    'set-password': ['AlterUsers', { name: 'carl', password: 'carl-secret' }],
    'group-members': ['AlterUsers', { group: 'staff', add: ['carl', 'dora'] }],
    'delete-user': ['AlterUsers', { name: 'carl' }],
    'add-rule': ['AlterAcls', { rule, allow: true }],
    'delete-rule': ['AlterAcls', { rule }],
    'set-quotas': ['AlterClientQuotas', { entity: { user: 'carl' }, quotas: { producer_byte_rate: 1000 } }],
    'set-connector': ['AlterConnectorConfig', { name: 'paged', config: { 'connector.class': 'None' } }],
    'restart-task': ['RestartTask', { name: 'paged', task: 0 }],
    'change-connector': ['PauseConnector', { name: 'paged', action: 'pause' }],
  };
  expect(Object.keys(bodies).sort()).toEqual([...CONSOLE_CHANGES.keys()].sort());
  const calls = Object.entries(bodies).map(([name, [action, body]]) => [
    name,
    [action, () => secured.text('admin', `/console/api/${name}`, body)],
  ]);
  await expectOneEach(Object.fromEntries(calls) as Calls, 'User:admin', (action) => /Connector|Task/.test(action));
}, 120_000);

test('each change through the schema registry API writes one audit record', async () => {
  const schema = { schema: '"int"' };
  const bodies: Readonly<Record<string, readonly [string | null, object?]>> = {
    'POST /subjects/*/versions': ['RegisterSchema', schema],
    'POST /subjects/*': [null, schema],
    'POST /subjects/*/versions/*/tags': [null, {}],
    'POST /compatibility/subjects/*/versions': [null, schema],
    'POST /compatibility/subjects/*/versions/*': [null, schema],
    'DELETE /contexts/*': [null],
    ...Object.fromEntries(
      ['', '/*'].flatMap((subject) => [
        [`PUT /config${subject}`, ['AlterSchemaConfig', { compatibility: 'FULL' }]],
        [`DELETE /config${subject}`, ['AlterSchemaConfig']],
        [`PUT /mode${subject}`, ['AlterSchemaConfig', { mode: 'READWRITE' }]],
        [`DELETE /mode${subject}`, ['AlterSchemaConfig']],
      ]),
    ),
    'DELETE /subjects/*/versions/*': ['DeleteSchemas'],
    'DELETE /subjects/*': ['DeleteSchemas'],
  };
  const routes = REGISTRY_ROUTES.filter(([method]) => method !== 'GET').map(([method, route]) => `${method} ${route}`);
  expect(Object.keys(bodies).sort()).toEqual(routes.sort());
  const calls = Object.entries(bodies).map(([route, [action, body]]) => {
    const [method = '', pattern = ''] = route.split(' ');
    return [
      route,
      [action, () => secured.text('admin', pattern.replace('*', 'web').replace('*', '1'), body, { method })],
    ];
  });
  await expectOneEach(Object.fromEntries(calls) as Calls);
}, 120_000);

test('each change through the Connect REST API writes one audit record', async () => {
  const sink = { 'connector.class': 'HttpSink', topics: 'kept', 'http.url': `${worker.url}/?token=url-secret` };
  const bodies: Readonly<Record<string, object>> = {
    'POST connectors': { name: 'sink', initial_state: 'STOPPED', config: sink },
    'PUT connectors/*/config': sink,
    'PATCH connectors/*/config': { 'http.authorization': 'header-secret' },
    'PUT admin/loggers/*': { level: 'WARN' },
  };
  const routes = routesOf({
    operations: worker.operations,
    version: '',
    metrics: { contentType: '', expose: async () => '' },
  })
    .filter(([method]) => method !== 'GET')
    .map(([method, route]) => `${method} ${route}`);
  expect(Object.keys(ACTIONS).sort()).toEqual(routes.toSorted());
  const calls = routes.map((route) => {
    const [method = '', pattern = ''] = route.split(' ');
    // Only the creation names the connector that exists: the others must not start it.
    const name = route in bodies ? 'sink' : 'none';
    const headers = { authorization: basic('rest'), 'content-type': 'application/json' };
    const init = { method, headers, body: JSON.stringify(bodies[route] ?? {}) };
    const call = async () =>
      (await fetch(`${worker.url}/${pattern.replace('*', name).replace('*', '0')}`, init)).text();
    return [route, [ACTIONS[route], call]];
  });
  await expectOneEach(Object.fromEntries(calls) as Calls, 'User:rest', () => true);
}, 120_000);

/** Authenticates and sends a request in its newest version. Default: one that Kafka's Java client has made. */
async function sendKafkaRequest(key: number, request?: object): Promise<void> {
  const vectors = readFileSync(
    path.join(__dirname, '../../packages/assembly/node/src/kafka/kafka-requests.vec'),
    'utf8',
  );
  const [, , hex = ''] =
    vectors
      .split('\n')
      .findLast((line) => line.startsWith(`${key} `))
      ?.split(' ') ?? [];
  const header = (api: number, version: number) => new KafkaWriter().int16(api).int16(version).int32(1).string('test');
  const login = Buffer.from(`\0admin\0${passwordOf('admin')}`);
  const version = factsOf(key)?.versions[1] ?? 0;
  const start = isFlexible(key, version) ? header(key, version).int8(0) : header(key, version);
  const frames = [
    header(KEYS.saslHandshake, 1).string('PLAIN').build(),
    header(KEYS.saslAuthenticate, 0).int32(login.length).raw(login).build(),
    request === undefined
      ? Buffer.from(hex, 'hex')
      : writeRequest(key as never, version, start, request as never).build(),
  ];
  const socket = connect(kafkaPort, '127.0.0.1');
  try {
    for (const frame of frames) {
      socket.write(new KafkaWriter().int32(frame.length).raw(frame).build());
      await once(socket, 'data');
    }
  } finally {
    socket.destroy();
  }
}

test('each change over the Kafka protocol writes one audit record', async () => {
  const actions: Readonly<Partial<Record<keyof typeof KEYS, string | null>>> = {
    createTopics: 'CreateTopics',
    createPartitions: 'CreatePartitions',
    deleteRecords: 'DeleteRecords',
    alterConfigs: 'AlterConfigs',
    incrementalAlterConfigs: 'AlterConfigs',
    alterClientQuotas: 'AlterClientQuotas',
    alterUserScramCredentials: 'AlterUsers',
    createAcls: 'AlterAcls',
    deleteAcls: 'AlterAcls',
    createDelegationToken: 'CreateDelegationToken',
    renewDelegationToken: 'RenewDelegationToken',
    expireDelegationToken: 'ExpireDelegationToken',
    electLeaders: 'ElectLeaders',
    alterPartitionReassignments: 'AlterPartitionReassignments',
    alterReplicaLogDirs: 'AlterReplicaLogDirs',
    writeTxnMarkers: 'AbortTransaction',
    updateFeatures: 'UpdateFeatures',
    unregisterBroker: 'UnregisterBroker',
    addRaftVoter: 'AddVoter',
    removeRaftVoter: 'RemoveVoter',
    unregisterController: null,
    offsetCommit: 'CommitOffsets',
    offsetDelete: 'DeleteOffsets',
    deleteGroups: 'DeleteGroups',
    alterShareGroupOffsets: 'AlterShareGroupOffsets',
    deleteShareGroupOffsets: 'AlterShareGroupOffsets',
    initializeShareGroupState: 'WriteShareGroupState',
    writeShareGroupState: 'WriteShareGroupState',
    deleteShareGroupState: 'WriteShareGroupState',
    streamsGroupTopologyDescriptionUpdate: null,
    pushTelemetry: null,
    deleteTopics: 'DeleteTopics',
  };
  const changing = Object.entries(KEYS).filter(
    ([name, key]) => (ADMIN_HANDLERS.has(key) && !READS.test(name)) || name === 'offsetCommit',
  );
  expect(Object.keys(actions).sort()).toEqual(changing.map(([name]) => name).sort());
  // The recorded requests of these kinds name things that do not exist, so they would attempt no change.
  const [topic] = await admin().describeTopics(['kept']);
  const state = (more: object) => ({
    groupId: 'state',
    topics: [{ topicId: topic?.topicId, partitions: [{ partition: 0, ...more }] }],
  });
  const ANY = 1;
  const requests: Readonly<Record<string, object>> = {
    addRaftVoter: { clusterId: null, voterId: -1 },
    removeRaftVoter: { clusterId: null, voterId: 99 },
    alterUserScramCredentials: { deletions: [{ name: 'nobody', mechanism: 1 }] },
    deleteAcls: {
      filters: [
        {
          resourceTypeFilter: ANY,
          resourceNameFilter: 'gone',
          patternTypeFilter: ANY,
          principalFilter: null,
          hostFilter: null,
          operation: ANY,
          permissionType: ANY,
        },
      ],
    },
    deleteGroups: { groupsNames: ['gone'] },
    initializeShareGroupState: state({ startOffset: 0 }),
    writeShareGroupState: state({ startOffset: 1 }),
    deleteShareGroupState: state({}),
  };
  await admin()
    .acls()
    .create([{ principal: 'User:x', operation: 'READ', resourceType: 'TOPIC', resourceName: 'gone' }]);
  await admin().alterGroupOffsets('gone', [{ ...topicPartition, offset: 0 }]);
  await recordsOf(() => undefined);
  const calls = Object.entries(actions).map(([name, action]) => [
    name,
    [action, () => sendKafkaRequest(KEYS[name as keyof typeof KEYS], requests[name])],
  ]);
  await expectOneEach(Object.fromEntries(calls) as Calls);
}, 120_000);

test('SQL definitions and auto-created topics write one audit record each', async () => {
  const postgres = new Client({
    ...secured.node.postgres,
    user: 'admin',
    password: passwordOf('admin'),
    database: 'barnabas',
  });
  await postgres.connect();
  await admin().createTopics([{ name: 'copies', partitions: 1 }]);
  await recordsOf(() => undefined);
  const sql = (text: string) => () => secured.text('admin', '/v1/sql', text);
  await expectOneEach({
    stream: ['CreateStream', () => postgres.query("CREATE STREAM a (n INTEGER) WITH (topic='kept')")],
    target: ['CreateStream', sql('CREATE STREAM copies (n INTEGER)')],
    table: ['CreateTable', sql("CREATE TABLE b (n INTEGER PRIMARY KEY) WITH (topic='kept')")],
    values: [null, sql('INSERT INTO a VALUES (1)')],
    insert: ['CreateInsertQuery', sql("INSERT INTO copies WITH (query_id='copy') SELECT n FROM a")],
    pause: ['PauseQuery', sql('PAUSE copy')],
    resume: ['ResumeQuery', sql('RESUME copy')],
    terminate: ['TerminateQuery', sql('TERMINATE copy')],
    dropTable: ['DropTable', sql('DROP TABLE b')],
    dropStream: ['DropStream', () => postgres.query('DROP STREAM a')],
    produce: [
      'AutoCreateTopics',
      () => Promise.all([1, 2, 3].map(() => secured.text('admin', '/v1/topics/new/records', 'x'))),
    ],
    again: [null, () => secured.text('admin', '/v1/topics/new/records', 'x')],
  }).finally(() => postgres.end());
}, 120_000);

test('an audit record states the outcome, and retries and validate-only requests write no audit record', async () => {
  const service = secured.channel(basic('admin')).client(v1.AdminServiceDefinition);
  const create = (names: string[], more = {}) =>
    service.createTopics(v1.CreateTopicsRequest.create({ topics: names.map((name) => ({ name })), ...more }), {
      headers: { 'barnabas-request-id': names.join() },
    });
  expect(await recordsOf(() => create(['one'], { validateOnly: true }))).toEqual([]);
  expect(await recordsOf(() => create(['one']).then(() => create(['one'])))).toMatchObject([
    { outcome: 'success', error: null, resourceType: 'TOPIC', resources: ['one'], listener: 'CLIENT' },
  ]);
  expect(await recordsOf(() => create(['two', 'one']))).toMatchObject([
    { outcome: 'partial', details: { errors: [null, 'TOPIC_ALREADY_EXISTS'] } },
  ]);
  expect(await recordsOf(() => create(['two']))).toMatchObject([{ outcome: 'failure', error: 'TOPIC_ALREADY_EXISTS' }]);
});

test('audits denials and failed authentications with the client address, and suppresses repeats', async () => {
  const thrice = (call: () => Promise<unknown>) => async () => {
    for (let count = 0; count < 3; count++) await call().catch(() => undefined);
  };
  const failed = (user: string) => [
    { action: 'Authenticate', outcome: 'failure', principal: `User:${user}`, address: '127.0.0.1' },
  ];
  expect(await recordsOf(thrice(() => secured.client('bob').admin().deleteTopics(['kept'])))).toMatchObject([
    { action: 'DeleteTopics', outcome: 'denied', principal: 'User:bob', address: '127.0.0.1', resources: ['kept'] },
  ]);
  const grpc = secured.channel(basic('grpc')).client(v1.MetadataServiceDefinition);
  expect(await recordsOf(thrice(() => grpc.describeCluster(v1.DescribeClusterRequest.create())))).toMatchObject(
    failed('grpc'),
  );
  expect(await recordsOf(thrice(() => secured.text('http', '/v1/topics/kept/records')))).toMatchObject(failed('http'));
  const postgres = () => new Client({ ...secured.node.postgres, user: 'pg', password: 'pg-secret' });
  const loginToPostgres = (client = postgres()) => client.connect().finally(() => client.end());
  expect(await recordsOf(thrice(loginToPostgres))).toMatchObject(failed('pg'));
  const sasl = { mechanism: 'plain', username: 'kafka', password: 'kafka-secret' } as const;
  const kafka = new Kafka({
    brokers: [`127.0.0.1:${kafkaPort}`],
    sasl,
    logLevel: logLevel.NOTHING,
    retry: { retries: 0 },
  }).admin();
  expect(await recordsOf(() => kafka.connect().finally(() => kafka.disconnect()))).toMatchObject(failed('kafka'));
  const rest = async () =>
    (await fetch(`${worker.url}/connectors`, { headers: { authorization: basic('worker') } })).text();
  expect(await recordsOf(rest, 1)).toMatchObject(failed('worker'));
});

test('not even a super user can write to the audit topic or delete its records', async () => {
  const invalid = /internal/i;
  const transact = v1.TransactRequest.create({
    transactionalId: 't',
    records: [{ topic: AUDIT_TOPIC, records: [{}] }],
  });
  expect(await secured.text('admin', `/v1/topics/${AUDIT_TOPIC}/records`, 'forged')).toMatch(invalid);
  for (const role of ['gateway', 'broker'] as const) {
    await expect(
      secured.channel(basic('admin'), role).client(v1.TransactionServiceDefinition).transact(transact),
    ).rejects.toThrow();
  }
  await expect(admin().deleteTopics([AUDIT_TOPIC])).rejects.toThrow(invalid);
  await expect(admin().deleteRecords([{ topic: AUDIT_TOPIC, partition: 0, beforeOffset: 1 }])).rejects.toThrow(invalid);
  expect((await admin().listTopics()).map(({ name }) => name)).not.toContain(AUDIT_TOPIC);
  expect((await recordsOf(() => undefined)).map(({ action, outcome }) => `${action} ${outcome}`)).toEqual([
    'DeleteTopics failure',
    'DeleteRecords failure',
  ]);
});

test('authorized users can query the audit log in SQL, and it contains no secrets', async () => {
  const service = secured.channel(basic('admin')).client(v1.AdminServiceDefinition);
  await admin().users().setPassword('dora', 'dora-secret');
  for (const key of ['sasl.password', 'sasl.pasword']) {
    await service.incrementalAlterConfigs(
      v1.IncrementalAlterConfigsRequest.create(config(v1.ConfigResourceType.MIRROR, 'link', key, 'link-secret')),
    );
  }
  const { hmac } = await secured
    .channel(basic('admin'))
    .client(v1.DelegationTokenServiceDefinition)
    .createDelegationToken(v1.CreateDelegationTokenRequest.create());
  await recordsOf(() => undefined);
  const text = JSON.stringify(await readFrom(0));
  expect(text).not.toMatch(/-secret|stored_key/);
  expect(text).not.toContain(hmac);

  const query = `SELECT principal, resources FROM ${AUDIT_TOPIC} WHERE action = 'AlterClusterLinks' LIMIT 1`;
  expect(await secured.text('ann', '/v1/sql', query)).toMatch(/does not exist/);
  await admin()
    .acls()
    .create([{ principal: 'User:ann', operation: 'READ', resourceType: 'TOPIC', resourceName: AUDIT_TOPIC }]);
  expect(JSON.parse(await secured.text('ann', '/v1/sql', query))).toEqual({
    principal: 'User:admin',
    resources: ['link'],
  });
});
