/**
 * Compares the audit log with the effect of every RPC in the public service definitions. A call that changes the
 * observed state must leave exactly one event, a success, and any other call must leave none that claims success. A new
 * RPC fails this test until it is in CHANGES or NOT_CHANGES.
 */
import path from 'node:path';
import { readAuditEvents } from '@barnabas/client/internals';
import { present } from '@barnabas/common';
import { AUDIT_TOPIC } from '@barnabas/metadata';
import { v1 } from '@barnabas/protocol';
import type { AuditRecord } from '@barnabas/protocol';
import type { Channel, MessageStream } from '@barnabas/rpc';
import { RPCS, SERVICES, TOPIC } from '../../packages/assembly/node/src/test-kit/rpc-table.js';
import { addressOf, Nodes, until } from '../support/nodes.js';
import { reservePort } from '../support/ports.js';
import { basic, SecuredNode } from '../support/secured-node.js';

const METHODS = SERVICES.filter(({ fullName }) => !fullName.includes('.internal.')).flatMap((service) =>
  Object.entries(service.methods).map(([key, method]) => ({ service, key, method })),
);
const nodes = new Nodes();
const disks = ['a', 'b'].map((name) => path.join(nodes.root, name));
const channels = new Map<string, Channel>();
let secured: SecuredNode;
let [seenOffset, seenMs, markers, tokenId] = [-1, 0, 0, ''];
const admin = () => secured.client().admin();

/** Nothing listens there, and nothing is delivered: the subscription's topic stays empty. */
let pushPort = 0;
const subscriptions = async () =>
  ((await call('ListPushSubscriptions')) as v1.ListPushSubscriptionsResponse).subscriptions.length;

beforeAll(async () => {
  pushPort = await reservePort();
  const settings = { 'audit.log.connect.topics': 'pipelines', 'push.allowed.destinations': `127.0.0.1:${pushPort}` };
  secured = await SecuredNode.start({ config: { 'log.dirs': disks.join(), ...settings } });
  const names = ['kept', 'moved', 'hooks', 'hooks.dead', 'connect-configs', 'connect-offsets', 'pipelines'];
  await admin().createTopics(names.map((name) => ({ name, partitions: 1 })));
  await secured.client().producer().send({ topic: 'kept', value: '{}' });
}, 120_000);
afterAll(async () => {
  await nodes.stop('controller', 0);
  await secured.stop();
  await nodes.close();
});

/** Returns the first response, or the error. Every call has the same request id. */
async function call(name: string, fields: object = {}, user = 'admin'): Promise<unknown> {
  const { service, key, method } = present(
    METHODS.find((one) => one.method.name === name),
    name,
  );
  const channel = channels.get(user) ?? secured.channel(basic(user));
  channels.set(user, channel);
  const client = channel.client(service) as Record<string, (...args: unknown[]) => unknown>;
  const open = present(client[key], name);
  const request = (method.requestType as unknown as { create(base: object): unknown }).create(fields);
  const options = { timeoutMs: 30_000, headers: { 'barnabas-request-id': 'same' } };
  if (!method.responseStream) return (open(request, options) as Promise<unknown>).catch((error: unknown) => error);
  const stream = (method.requestStream ? open(options) : open(request, options)) as MessageStream<unknown, unknown>;
  return new Promise((resolve) => {
    stream.handle({ onMessage: resolve, onClose: resolve });
    if (!method.requestStream) return;
    stream.write(request);
    stream.end();
  }).finally(() => stream.cancel());
}

/** The callers' events since the last call. A node writes in order, so a later event marks their end. */
async function newEvents(): Promise<AuditRecord[]> {
  const marker = `marker-${++markers}`;
  await call('DeleteTopics', { names: [marker] });
  const [last, ...events] = await until(async () => {
    const page = await readAuditEvents(secured.client(), { principal: 'User:', sinceMs: seenMs });
    const fresh = page.events.filter(({ offset, outcome }) => offset > seenOffset && outcome !== 'omitted');
    return fresh[0]?.resources[0] === marker && fresh;
  });
  seenOffset = present(last, 'the marker').offset;
  seenMs = Date.parse(present(last, 'the marker').time);
  return events.reverse();
}

async function eventsOf(work: () => Promise<unknown>): Promise<AuditRecord[]> {
  await newEvents();
  await work();
  return newEvents();
}

const claimsSuccess = ({ outcome }: AuditRecord): boolean => outcome === 'success' || outcome === 'partial';

interface Change {
  /** A request that takes effect after the rows before it. */
  readonly request: object | (() => Promise<object>);
  /** The state that it changes, observed without the audit log. */
  readonly state: () => Promise<unknown>;
  /** Default: the name of the RPC. */
  readonly action?: string;
  /** The actions of the other changes that the call makes with the caller's rights, which are recorded first. */
  readonly preceding?: readonly string[];
  /** A variant without effect, for calls that take effect each time. Default: the same request again. */
  readonly futile?: object;
  /** The error of a precondition that no call can observe. The call is repeated until it holds. */
  readonly transientError?: RegExp;
}

const kept = { topic: 'kept', partition: 0 };
const records = [{ value: Buffer.from('{}') }];
const produce = (topic: string, partition = 0) => ({
  entries: [{ topic, partition, payload: { $case: 'records', records: { records } } }],
});
const transact = (requestId: string) => ({
  transactionalId: 't',
  requestId,
  records: [{ topic: 'pipelines', records }],
  commit: true,
});
const config = (type: v1.ConfigResourceType, name: string, key: string, value: string) => ({
  resources: [{ resource: { type, name }, ops: [{ key, value }] }],
});
const read = (name: string, request?: object) => () => call(name, request);
const after = (prepare: () => Promise<unknown>, request: object) => () => prepare().then(() => request);
const contents = (topic: string) => () => secured.text('admin', `/v1/topics/${topic}/records?partition=0&offset=0`);
const partitionsOf = (topic: string) => async () =>
  (await admin().listTopics()).find(({ name }) => name === topic)?.partitions;
const made = async () => (await partitionsOf('made')())?.length;
const moved = async () => (await partitionsOf('moved')())?.[0];
const offsets = read('FetchOffsets', { groupId: 'g' });
const queue = read('ReadShareGroupState', { groupId: 'q' });
const ALL_DEAD_LETTERS = { groupId: 'q', selection: { all: true } };
async function writeDeadLetter(): Promise<void> {
  await call('CreateTopics', { topics: [{ name: 'q.dead', numPartitions: 1, replicationFactor: 1 }] });
  await call('AlterShareGroupConfig', { groupId: 'q', config: { deadLetterTopic: 'q.dead' } });
  const origin = Object.entries({ topic: 'kept', partition: '0', offset: '0', group: 'q' });
  const headers = origin.map(([name, value]) => ({ key: `__dlq.errors.${name}`, value }));
  await secured.client().producer().send({ topic: 'q.dead', value: '', headers });
  await newEvents();
}
const tokens = read('DescribeDelegationTokens');
const voters = async () => (await admin().describeQuorum()).voters.length;
const diskOfKept = async () =>
  (await admin().describeLogDirs({ topics: ['kept'] }))[0]?.logDirs.find(({ replicas }) =>
    replicas.some(({ isFuture }) => !isFuture),
  )?.path;
const join = (role: 'broker' | 'controller', id: number) => {
  const listeners = 'CLIENT://127.0.0.1:0,INTERNAL://127.0.0.1:0';
  const config = {
    'node.id': id,
    'cluster.id': secured.node.clusterId,
    listeners,
    'controller.quorum.bootstrap.servers': addressOf(secured.node, 'controller'),
  };
  return nodes.start({ name: role, roles: [role], config });
};

const CHANGES: Readonly<Record<string, Change>> = {
  AlterHealing: { request: { mode: v1.HealingMode.PAUSED }, state: async () => (await admin().describeHealing()).mode },
  PutPushSubscription: {
    request: async () => ({ subscription: { name: 'hooks', target: { url: `http://127.0.0.1:${pushPort}/` } } }),
    state: subscriptions,
  },
  DeletePushSubscription: { request: { name: 'hooks' }, state: subscriptions },
  CreateTopics: { request: { topics: [{ name: 'made', partitions: 1 }] }, state: made },
  CreatePartitions: { request: { topics: [{ name: 'made', totalCount: 2 }] }, state: made },
  DeleteTopics: { request: { names: ['made'] }, state: made },
  GetMetadata: { action: 'AutoCreateTopics', request: { topics: ['made'], allowAutoTopicCreation: true }, state: made },
  IncrementalAlterConfigs: {
    action: 'AlterConfigs',
    request: config(v1.ConfigResourceType.TOPIC, 'kept', 'retention.ms', '999999999'),
    state: () => admin().describeConfigs([{ type: 'topic', name: 'kept' }]),
  },
  Produce: { request: { ...produce('connect-configs'), requestId: 'once' }, state: contents('connect-configs') },
  ProduceStream: {
    action: 'Produce',
    request: { correlationId: 1, request: produce('connect-offsets') },
    futile: { request: { ...produce('connect-offsets'), transactionalId: 'unbatched' } },
    state: contents('connect-offsets'),
  },
  Transact: { action: 'Produce', request: transact('unary'), state: contents('pipelines') },
  TransactStream: { action: 'Produce', request: transact('stream'), state: contents('pipelines') },
  AbortTransaction: {
    request: after(
      async () => {
        const producer = await call('InitTransactions', {
          transactionalId: 'open',
          transactionTimeoutMs: 600_000,
          keepsEpoch: true,
        });
        await call('AddParticipants', { ...(producer as object), transactionalId: 'open', partitions: [kept] });
      },
      { transactionalId: 'open' },
    ),
    state: async () => {
      const response = await call('DescribeTransactions', { transactionalIds: ['open'] });
      return (response as v1.DescribeTransactionsResponse).transactions[0]?.state === v1.TransactionState.ONGOING;
    },
  },
  CommitOffsets: {
    request: { groupId: 'g', offsets: [{ partition: kept }, { partition: { topic: 'moved' } }] },
    futile: { offsets: [{ partition: { topic: 'missing' } }] },
    state: offsets,
  },
  DeleteOffsets: { request: { groupId: 'g', partitions: [kept] }, state: offsets },
  DeleteGroups: { request: { groupIds: ['g'] }, state: offsets },
  AlterShareGroupOffsets: {
    request: { groupId: 'q', offsets: [kept] },
    futile: { offsets: [{ topic: 'missing' }] },
    state: queue,
  },
  AlterShareGroupConfig: {
    request: { groupId: 'q', config: { deliveryCountLimit: 3 } },
    futile: { groupId: '' },
    state: queue,
  },
  WriteShareGroupState: {
    request: { state: { groupId: 'q', partitions: [{ ...kept, startOffset: 1 }] } },
    futile: { state: {} },
    state: queue,
  },
  PauseShareGroup: { request: { groupId: 'q', paused: true }, futile: { groupId: 'missing' }, state: queue },
  RedriveDeadLetters: { request: after(writeDeadLetter, ALL_DEAD_LETTERS), state: queue },
  DiscardDeadLetters: { request: after(writeDeadLetter, ALL_DEAD_LETTERS), state: queue },
  DeleteShareGroups: { request: { groupIds: ['q'] }, state: queue },
  DeleteRecords: {
    request: { entries: [{ ...kept, beforeOffset: 1 }] },
    state: () => admin().listOffsets([{ ...kept, spec: 'earliest' }]),
  },
  RegisterSchema: {
    request: { subject: 's', schema: { type: v1.SchemaType.AVRO, text: '"int"' } },
    state: read('ListSubjects'),
  },
  AlterSchemaConfig: {
    request: { subject: 's', compatibility: 'NONE' },
    state: read('GetSchemaConfig', { subject: 's' }),
  },
  DeleteSchemas: { request: { subject: 's' }, state: read('ListSubjects') },
  RegisterService: {
    request: {
      files: [{ path: 's.proto', text: 'syntax = "proto3"; message M {} service S { rpc Call(M) returns (M); }' }],
    },
    preceding: ['CreateTopics', 'RegisterSchema', 'RegisterSchema'],
    state: read('ListRegisteredServices'),
  },
  UnregisterService: { request: { name: 'S' }, state: read('ListRegisteredServices') },
  Execute: {
    action: 'CreateStream',
    request: { sql: "CREATE STREAM IF NOT EXISTS s (n INTEGER) WITH (topic='kept')" },
    state: () => secured.text('admin', '/v1/sql', 'SHOW STREAMS'),
  },
  CreateDelegationToken: { request: { owner: 'User:admin' }, futile: { renewers: ['invalid'] }, state: tokens },
  RenewDelegationToken: {
    request: async () => {
      tokenId = ((await tokens()) as v1.DescribeDelegationTokensResponse).tokens[0]?.tokenId ?? '';
      return { tokenId, renewPeriodMs: 3_600_000 };
    },
    futile: { tokenId: 'token-missing' },
    state: tokens,
  },
  ExpireDelegationToken: { request: async () => ({ tokenId }), state: tokens },
  AlterReplicaLogDirs: {
    request: async () => ({
      replicas: [{ ...kept, brokerId: 1, logDir: disks[(await diskOfKept()) === disks[0] ? 1 : 0] }],
    }),
    futile: { replicas: [{ ...kept, brokerId: 1, logDir: 'missing' }] },
    state: diskOfKept,
  },
  StartScrub: {
    request: {},
    futile: { nodeIds: [99] },
    state: async () =>
      ((await call('DescribeScrub')) as v1.DescribeScrubResponse).nodes.some(({ disks }) =>
        disks.some(({ lastVerifiedMs }) => lastVerifiedMs > 0),
      ),
  },
  AlterMirrors: {
    request: after(
      async () => {
        await call(
          'IncrementalAlterConfigs',
          config(v1.ConfigResourceType.MIRROR, 'link', 'bootstrap.servers', addressOf(secured.node, 'gateway')),
        );
        await call('CreateTopics', {
          topics: [{ name: 'copy', partitions: 1, mirror: { link: 'link', topic: 'kept' } }],
        });
      },
      { link: 'link', action: v1.MirrorAction.PAUSE },
    ),
    state: async () => (await admin().describeMirrors()).topics.map(({ state }) => state),
  },
  AlterPartitionReassignments: {
    request: after(() => join('broker', 2), { partitions: [{ topic: 'moved', replicas: [2, 1] }] }),
    state: async () => (await moved())?.isr.length,
  },
  ElectLeaders: { request: { type: v1.ElectionType.PREFERRED }, state: async () => (await moved())?.leader },
  DecommissionBroker: {
    // Its partition is stuck, because no third broker exists.
    request: { brokerId: 2 },
    state: async () => (await admin().describeCluster()).brokers,
  },
  UnregisterBroker: {
    // The session of a stopped broker ends a little later.
    transientError: /still running/,
    request: after(
      async () => {
        await admin().deleteTopics(['moved']);
        await nodes.stop('broker');
      },
      { brokerId: 2 },
    ),
    state: async () => (await admin().describeCluster()).brokers.length,
  },
  AddVoter: {
    request: after(
      async () => {
        await join('controller', 3);
        await until(async () => (await admin().describeQuorum()).observers.length > 0);
      },
      { id: 3 },
    ),
    state: voters,
  },
  TransferQuorumLeadership: { request: { to: 3 }, state: async () => (await admin().describeQuorum()).leaderId },
  RemoveVoter: { request: after(() => admin().transferQuorumLeadership(1), { id: 3 }), state: voters },
  UpdateFeatures: {
    request: async () => {
      const { name, level } = present((await admin().describeFeatures())[0], 'a feature');
      return { updates: [{ name, level: level - 1, allowDowngrade: true }] };
    },
    state: () => admin().describeFeatures(),
  },
};

/** Reads, and the work of producers and group members. */
const NOT_CHANGES = `
  Fetch Consume ListOffsets ReadKey InitProducerId WatchMetadata DescribeCluster DescribeHistory
  Subscribe ConsumerGroupHeartbeat StreamsGroupHeartbeat JoinGroup SyncGroup Heartbeat LeaveGroup FindCoordinator
  FetchOffsets ListGroups DescribeGroups DescribeStreamsGroups
  ShareConsume ListShareGroups DescribeShareGroups ReadShareGroupState ListDeadLetters
  ListPushSubscriptions ListRegisteredServices
  InitTransactions AddParticipants EndTransaction PrepareTransaction CompleteTransaction
  ListTransactions DescribeTransactions DescribeProducers
  DescribeConfigs DescribeClientQuotas DescribeTenants ListPartitionReassignments DescribeReplicas DescribeHealing
  DescribeQuorum DescribeNodes DescribeFeatures DescribeMirrors DescribeLogDirs DescribeMemory DescribeScrub
  LookupSchema GetSchema GetSchemaVersion ListSubjects CheckCompatibility GetSchemaConfig
  Authenticate DescribeUsers DescribeAcls ExplainAccess DescribeSecurity DescribeDelegationTokens
  PushTelemetry ListClientMetricsResources Export IsActive StreamIsActive GetMetricSpec GetMetrics`
  .trim()
  .split(/\s+/);

test('every public RPC is classified', () => {
  const names = new Set(METHODS.map(({ method }) => method.name));
  expect([...Object.keys(CHANGES), ...NOT_CHANGES, 'ReportConnectEvent'].sort()).toEqual([...names].sort());
});

test.each(Object.entries(CHANGES))(
  '%s is recorded as a success exactly when it takes effect',
  async (name, { state, action = name, preceding = [], futile, ...row }) => {
    const request = typeof row.request === 'function' ? ((await row.request()) as object) : row.request;
    const observe = async (): Promise<string> => JSON.stringify([await state()]);
    const before = await observe();
    const unauthorized = await eventsOf(() => call(name, request, 'bob'));
    expect(unauthorized).not.toEqual([]);
    expect([await observe(), unauthorized.filter(claimsSuccess)]).toEqual([before, []]);

    const { response, events } = await until(
      async () => {
        const attempt = { response: await call(name, request), events: await newEvents() };
        const isEarly =
          attempt.response instanceof Error && row.transientError?.test(attempt.response.message) === true;
        return (!isEarly || attempt.events.some(claimsSuccess)) && attempt;
      },
      { intervalMs: 200 },
    );
    expect({ response, events }).toEqual({
      response,
      events: [...preceding, action].map(
        (one) => expect.objectContaining({ action: one, outcome: 'success', principal: 'User:admin' }) as unknown,
      ),
    });
    await until(async () => (await observe()) !== before, 'the call has taken effect');

    const changed = await observe();
    await call(name, { ...request, ...futile });
    expect([await observe(), (await newEvents()).filter(claimsSuccess)]).toEqual([changed, []]);
  },
  120_000,
);

test('the other RPCs and dry runs claim no change', async () => {
  await admin().createTopics([{ name: TOPIC, partitions: 1 }]);
  const events = await eventsOf(async () => {
    for (const { service, key, method } of METHODS.filter((one) => NOT_CHANGES.includes(one.method.name)))
      await call(method.name, method.name === 'Export' ? {} : RPCS.get(`${service.fullName}/${key}`)?.request);
    await call('ElectLeaders', { type: v1.ElectionType.UNCLEAN_DRY_RUN });
    await call('ElectLeaders', { type: v1.ElectionType.UNCLEAN });
    await call('AlterReplicaLogDirs', { replicas: [{ ...kept, brokerId: 1, logDir: await diskOfKept() }] });
    await call('Produce', produce('kept'));
  });
  expect(events.filter(claimsSuccess)).toEqual([]);
}, 120_000);

test('ReportConnectEvent records the outcome of each request once', async () => {
  const events = await eventsOf(async () => {
    for (const status of [202, 202, 404])
      await call('ReportConnectEvent', { action: 'PauseConnector', name: 'c', principal: 'User:rest', status });
  });
  expect(events.map(({ outcome }) => outcome)).toEqual(['success', 'failure']);
});

test('a denial names every denied resource, and no allowed one', async () => {
  await admin()
    .acls()
    .create([{ principal: 'User:ann', operation: 'ALL', resourceType: 'TOPIC', resourceName: 'own' }]);
  const topics = ['own', 'x', 'y'];
  const events = await eventsOf(async () => {
    await call('DeleteTopics', { names: topics }, 'ann');
    await call('GetMetadata', { topics }, 'ann');
    await call('WatchMetadata', { topics }, 'ann');
    await call('ConsumerGroupHeartbeat', { groupId: 'g', subscription: { topics } }, 'ann');
    await call('GetSchema', { id: 1 }, 'ann');
    await call('GetMetadata', {}, 'ann');
  });
  expect(events.map(({ action, outcome, resources }) => `${action} ${outcome} ${resources.join()}`)).toEqual([
    'DeleteTopics denied x,y',
    'GetMetadata denied x,y',
    'WatchMetadata denied x,y',
    'ConsumerGroupHeartbeat denied g',
    'ConsumerGroupHeartbeat denied x,y',
    'GetSchema denied s',
  ]);
});

test('a direct write to the registry topic names its author, and a drop is recorded even if its topic remains', async () => {
  await admin()
    .acls()
    .create([{ principal: 'User:ann', operation: 'WRITE', resourceType: 'TOPIC', resourceName: '*' }]);
  const events = await eventsOf(async () => {
    await secured.text('ann', '/v1/topics/_schemas/records?key=k', 'value-secret');
    await secured.client('ann').producer().send({ topic: '_schemas', key: 'key-secret', value: null });
    await call('Execute', { sql: 'DROP STREAM s DELETE TOPIC' }, 'ann');
  });
  const write = { action: 'Produce', outcome: 'success', principal: 'User:ann', resources: ['_schemas'] };
  expect(events).toMatchObject([write, write, { outcome: 'denied' }, { action: 'DropStream', outcome: 'success' }]);
  expect(JSON.stringify(events)).not.toContain('-secret');
});

test('Connect’s topics are recognized as a set of three', async () => {
  const names = ['etl-configs', 'etl-offsets', 'etl-status', 'order-status'];
  await admin().createTopics(names.map((name) => ({ name, partitions: 1 })));
  const events = await eventsOf(async () => {
    for (const name of names) await call('Produce', produce(name), 'ann');
  });
  expect(events.flatMap(({ resources }) => resources)).toEqual(names.slice(0, 3));
});

test.each(['admin', 'bob'])('the events of %s contain no secrets of schema rules and URLs', async (user) => {
  const rule = { name: 'encrypt', kind: 'TRANSFORM', type: 'ENCRYPT', mode: 'WRITEREAD', params: { name: 'a-secret' } };
  const options = JSON.stringify({
    defaultRuleSet: { domainRules: [rule] },
    defaultMetadata: { properties: { key: 'b-secret' } },
  });
  const [key, url] = [
    'sasl.oauthbearer.token.endpoint.url',
    `${secured.url.replace('//', '//id:c-secret@')}/?k=d-secret`,
  ];
  const events = await eventsOf(async () => {
    await call('AlterSchemaConfig', { subject: 'valid', options }, user);
    await call('AlterSchemaConfig', { subject: 'invalid', options: options.slice(1) }, user);
    await call('IncrementalAlterConfigs', config(v1.ConfigResourceType.MIRROR, 'other', key, url), user);
  });
  expect(events).toHaveLength(3);
  expect(JSON.stringify(events)).toContain('ENCRYPT');
  expect(JSON.stringify(events)).not.toContain('-secret');
});

test('the reader filters, pages and requires READ', async () => {
  const query = { principal: 'ANN', action: 'produce', resource: '_schemas', outcome: 'success', limit: 1 } as const;
  const first = await readAuditEvents(secured.client(), query);
  const second = await readAuditEvents(secured.client(), { ...query, before: first.next, limit: 5, sinceMs: 1 });
  expect([first, second]).toMatchObject([{ events: [{}] }, { events: [{ clientId: 'http' }], next: undefined }]);
  expect((await readAuditEvents(secured.client(), { untilMs: 1 })).events).toEqual([]);
  for (const user of ['ann', 'bob'])
    await expect(readAuditEvents(secured.client(user))).rejects.toMatchObject({
      errorName: 'TOPIC_AUTHORIZATION_FAILED',
    });
});

test.each([
  ['value.schema.validation', 'log.value.schema.validation', 'registered'],
  ['key.schema.validation', 'log.key.schema.validation', 'registered'],
  ['cleanup.policy', 'log.cleanup.policy', 'compact'],
  ['max.message.bytes', 'message.max.bytes', '1'],
  ['message.timestamp.before.max.ms', 'log.message.timestamp.before.max.ms', '0'],
])('%s does not stop the audit log', async (key, brokerKey, value) => {
  await admin().incrementalAlterConfigs([
    { resource: { type: 'topic', name: AUDIT_TOPIC }, ops: [{ key, op: 'delete' }] },
  ]);
  const events = await eventsOf(async () => {
    await call('IncrementalAlterConfigs', config(v1.ConfigResourceType.BROKER, '', brokerKey, value));
    await call('IncrementalAlterConfigs', config(v1.ConfigResourceType.TOPIC, AUDIT_TOPIC, key, value));
  });
  expect(events).toMatchObject([{ outcome: 'success' }, { error: 'INVALID_CONFIG' }]);
});
