/** Calls registered services with plain grpc-js, on a node with authentication and ACLs. */
import { BarnabasClient } from '@barnabas/client';
import type { ConsumerRecord } from '@barnabas/client';
import { ruleKey } from '@barnabas/metadata/acls';
import { v1 } from '@barnabas/protocol';
import { HealthDefinition } from '@barnabas/rpc';
import { framedValue, SchemaSerde } from '@barnabas/schemas';
import { Client, credentials, Metadata, status as Status } from '@grpc/grpc-js';
import { Writer } from 'protobufjs';
import { startTestNode } from '../support/test-node.js';
import type { RunningNode } from '../support/test-node.js';
import { until } from '../support/until.js';

const COMMON = 'syntax = "proto3"; package common; message Order { string customer = 1; int32 total = 2; }';
const filesOf = (name: string, common = COMMON) => [
  {
    path: 'orders.proto',
    text: `syntax = "proto3"; package shop;
      import "common.proto"; import "google/protobuf/empty.proto"; import "google/api/annotations.proto";
      message Question { int32 count = 2; string customer = 3; }
      service ${name} {
        rpc Place(common.Order) returns (google.protobuf.Empty) { option (google.api.http) = { post: "/o" body: "*" }; }
        rpc Ask(Question) returns (common.Order);
        rpc Chat(stream Question) returns (stream Question);
      }`,
  },
  { path: 'common.proto', text: common },
];
const order = (customer: string, total = 1) =>
  Buffer.from(Writer.create().uint32(10).string(customer).uint32(16).int32(total).finish());
const QUESTION = Buffer.from('10021a0161', 'hex');
const basic = (user: string) => `Basic ${Buffer.from(`${user}:secret`).toString('base64')}`;
const same = (bytes: Buffer) => bytes;

let node: RunningNode;
let grpc: Client;
const clients = new Map<string, BarnabasClient>();

function as(user: string): BarnabasClient {
  const security = { 'security.protocol': 'SASL_PLAINTEXT', 'sasl.username': user, 'sasl.password': 'secret' } as const;
  if (!clients.has(user))
    clients.set(user, new BarnabasClient({ bootstrap: node.bootstrap ?? '', route: 'bootstrap', security }));
  return clients.get(user) as BarnabasClient;
}

const stub = <S extends Parameters<ReturnType<BarnabasClient['router']['channel']>['client']>[0]>(
  definition: S,
  user = 'admin',
) =>
  as(user)
    .router.channel(node.bootstrap ?? '')
    .client(definition);

function register(
  name: string,
  {
    user = 'admin',
    files = filesOf(name),
    validateOnly = false,
    ...service
  }: { user?: string; files?: v1.ProtoFile[]; validateOnly?: boolean } & Partial<v1.RegisteredService> = {},
) {
  const request = { service: { keyField: 'customer', ...service }, files, validateOnly, partitions: 4 };
  return stub(v1.CallServiceDefinition, user).registerService(v1.RegisterServiceRequest.create(request));
}

function metadataOf(user: string, entries: [string, string | Buffer][] = []): Metadata {
  const metadata = new Metadata();
  if (user !== '') metadata.set('authorization', basic(user));
  for (const [name, value] of entries) metadata.add(name, value);
  return metadata;
}

function call(
  method: string,
  request: Buffer,
  { user = 'caller', metadata = [] as [string, string | Buffer][], timeoutMs = 30_000 } = {},
) {
  return new Promise<{ status: string; details?: string; response?: Buffer; trailers?: Metadata }>((resolve) => {
    grpc.makeUnaryRequest(
      `/shop.${method}`,
      same,
      same,
      request,
      metadataOf(user, metadata),
      { deadline: Date.now() + timeoutMs },
      (error, response) =>
        resolve(
          error
            ? { status: Status[error.code], details: error.details, trailers: error.metadata }
            : { status: 'OK', response: response as Buffer },
        ),
    );
  });
}

async function recordsOf(topic: string): Promise<ConsumerRecord[]> {
  const partitions = [0, 1, 2, 3].map((partition) => ({ topic, partition }));
  const consumer = as('admin').consumer();
  const count = (await consumer.endOffsets(partitions)).reduce((sum, { offset }) => sum + offset, 0);
  await consumer.assign(partitions.map((one) => ({ ...one, position: 'earliest' as const })));
  const records: ConsumerRecord[] = [];
  for await (const record of count === 0 ? [] : consumer) if (records.push(record) === count) break;
  await consumer.close();
  return records;
}

const headerOf = ({ headers }: ConsumerRecord, name: string) =>
  headers.find(({ key }) => key === name)?.value?.toString();

beforeAll(async () => {
  node = await startTestNode({
    config: {
      'gateway.listeners': 'GATE://127.0.0.1:0',
      'listener.security.protocol.map': 'GATE:SASL_PLAINTEXT',
      'barnabas.sasl.plain.users': ['admin', 'caller', 'reader', 'mourner', 'team']
        .map((user) => `${user}:secret`)
        .join(),
      'authorizer.class.name': 'StandardAuthorizer',
      'super.users': 'User:admin',
      'log.key.schema.validation': 'subject',
      'log.value.schema.validation': 'subject',
    },
  });
  grpc = new Client(node.bootstrap ?? '', credentials.createInsecure());
  const allow = (
    user: string,
    operation: 'WRITE' | 'READ' | 'ALL',
    resourceName: string,
    patternType: 'LITERAL' | 'PREFIXED' = 'LITERAL',
  ) => ({
    key: ruleKey({ resourceType: 'TOPIC', patternType, resourceName, host: '*', principal: `User:${user}`, operation }),
    value: 'ALLOW',
  });
  const ops = [
    ...['Orders', 'Once', 'Asked'].map((name) => allow('caller', 'WRITE', `shop.${name}`)),
    allow('reader', 'READ', 'shop.Orders'),
    allow('reader', 'READ', 'shop.Queried'),
    allow('mourner', 'READ', 'shop.Orders.dead'),
    allow('team', 'ALL', 'team.', 'PREFIXED'),
  ];
  await as('admin')
    .admin()
    .incrementalAlterConfigs([{ resource: { type: 'acl', name: '' }, ops }]);
  for (const name of ['Orders', 'Once', 'Asked']) await register(name);
});
afterAll(async () => {
  grpc.close();
  for (const client of clients.values()) await client.close(1_000);
  await node.stop(2_000);
});

describe('registration', () => {
  it('is idempotent, and validation changes nothing', async () => {
    expect(await register('Orders')).toMatchObject({
      changed: false,
      service: {
        owner: 'User:admin',
        methods: [{ name: 'Place', oneWay: true, keyField: 'customer' }, { oneWay: false }, { streaming: true }],
      },
    });
    expect(await register('Orders', { validateOnly: true })).toMatchObject({ changed: false });
    expect(await register('Trial', { validateOnly: true })).toMatchObject({ changed: true });
    expect(await as('admin').admin().schemas().list({ prefix: 'shop.Trial' })).toEqual([]);
    expect(await call('Trial/Place', order('a'))).toMatchObject({ status: 'UNIMPLEMENTED' });
  });

  it.each([
    ['Orders', { keyField: 'total' }, /key of method Place changed/],
    ['Orders', { topic: 'other' }, /stored in topic shop.Orders/],
    ['Orders', { files: filesOf('Orders', COMMON.replace('int32', 'string')) }, /common.Order.total is string/],
    ['Orders', { user: 'caller' }, /not authorized/],
    ['Orders', { user: 'team', topic: 'team.orders' }, /not authorized/],
    ['New', { user: 'team' }, /not authorized/],
    ['New', { topic: 'shop.Orders.dead' }, /belongs to another service/],
    ['New', { keyField: 'nothing' }, /no request has the key field/],
    ['New', { files: filesOf('New').slice(0, 1) }, /common.proto, which is missing/],
    ['New', { files: [{ path: 'a', text: 'message M {} service S { rpc A(stream M) returns (M); }' }] }, /no unary/],
    [
      'New',
      { files: [{ path: 'a', text: 'package grpc.a; message M {} service S { rpc A(M) returns (M); }' }] },
      /reserved/,
    ],
  ])('of %s is rejected (%#)', async (name, options, reason) => {
    await expect(register(name, options)).rejects.toThrow(reason);
  });

  it('needs rights only on the topics, and takes effect at once', async () => {
    const [service, health] = [stub(v1.CallServiceDefinition, 'team'), stub(HealthDefinition)];
    await register('Team', { user: 'team', topic: 'team.calls' });
    expect(await call('Team/Place', order('a'), { user: 'team' })).toMatchObject({ status: 'OK' });
    expect(await health.check({ service: 'shop.Team' })).toEqual({ status: 1 });
    expect((await service.listRegisteredServices({})).services).toMatchObject([{ service: { name: 'shop.Team' } }]);
    const files = filesOf('Team', COMMON.replace('}', 'bool gift = 3; }'));
    expect(await register('Team', { user: 'team', topic: 'team.calls', files })).toMatchObject({ changed: true });
    await expect(stub(v1.CallServiceDefinition, 'caller').unregisterService({ name: 'shop.Team' })).rejects.toThrow(
      'not authorized',
    );
    await service.unregisterService({ name: 'shop.Team' });
    expect(await call('Team/Place', order('a'), { user: 'team' })).toMatchObject({ status: 'UNIMPLEMENTED' });
  });
});

describe('a one-way call', () => {
  it.each([
    ['Orders/Place', order('a'), '', 'UNAUTHENTICATED', /./],
    ['Orders/Place', order('a'), 'reader', 'PERMISSION_DENIED', /WRITE TOPIC shop.Orders/],
    ['Orders/Place', Buffer.from('0a05', 'hex'), 'caller', 'INVALID_ARGUMENT', /not a valid common.Order/],
    ['Orders/Place', order('a'.repeat(5_000_000)), 'caller', 'RESOURCE_EXHAUSTED', /raise max.message.bytes/],
    ['Orders/Nothing', order('a'), '', 'UNAUTHENTICATED', /./],
    ['Orders/Chat', order('a'), '', 'UNAUTHENTICATED', /./],
    ['Nothing/Place', order('a'), '', 'UNAUTHENTICATED', /./],
    ['Orders/Nothing', order('a'), 'caller', 'UNIMPLEMENTED', /no method Nothing/],
  ])('of %s fails (%#)', async (method, request, user, status, details) => {
    expect(await call(method, request, { user })).toMatchObject({ status, details: expect.stringMatching(details) });
  });

  it('is stored without credentials, and readers can decode it', async () => {
    const metadata: [string, string | Buffer][] = [
      ...['cookie', 'x-api-key', 'x-auth-token', 'barnabas.call.principal'].map((name): [string, string] => [
        name,
        'x',
      ]),
      ['tag', 'a'],
      ['tag', 'b'],
      ['data-bin', Buffer.of(255)],
      ['traceparent', 'trace'],
    ];
    const request = Buffer.concat([order('ann', 7), Buffer.from('7801', 'hex')]);
    expect(await call('Orders/Place', request, { metadata })).toEqual({ status: 'OK', response: Buffer.alloc(0) });
    const [record, ...others] = await recordsOf('shop.Orders');
    expect(others).toEqual([]);
    expect(record).toMatchObject({ key: Buffer.from('ann'), value: request });
    expect(record?.headers.map(({ key, value }) => `${key}=${Buffer.from(value ?? '').toString('latin1')}`)).toEqual([
      'barnabas.call.method=shop.Orders/Place',
      'barnabas.call.principal=User:caller',
      expect.stringMatching(/^barnabas.call.schema=\d+ common.Order /),
      'barnabas.metadata.tag=a',
      'barnabas.metadata.tag=b',
      'barnabas.metadata.data-bin=ÿ',
      'traceparent=trace',
    ]);
    const framed = framedValue(request, record?.headers ?? []);
    for (const user of ['reader', 'mourner'])
      expect(await new SchemaSerde(as(user)).decode(framed)).toEqual({ customer: 'ann', total: 7 });
    const page = await fetch(
      `http://127.0.0.1:${node.http?.port}/console/api/messages?topic=shop.Orders&where=total%3D7`,
      {
        headers: { authorization: basic('reader'), connection: 'close' },
      },
    );
    const json = '{"customer":"ann","total":7}';
    expect(await page.text()).toContain(JSON.stringify({ schema: 'shop.Orders-value 1', json }));
    await expect(new SchemaSerde(as('team')).decode(framed)).rejects.toThrow();
  });

  it('appears in SQL with the columns of all methods', async () => {
    await register('Empty');
    const query = (sql: string, user: string) =>
      new Promise<string[]>((resolve, reject) => {
        const lines: string[] = [];
        stub(v1.SqlServiceDefinition, user)
          .execute(v1.ExecuteRequest.create({ sql }))
          .handle({
            onMessage: ({ columns, rows }) =>
              lines.push(...columns.map(({ name }) => name), ...rows.map((row) => JSON.stringify(row))),
            onClose: (error) => (error ? reject(error) : resolve(lines)),
          });
      });
    const columns = ['rpc_method', 'customer', 'total', 'count'];
    expect(await query('SELECT * FROM "shop.Empty"', 'admin')).toEqual(columns);
    await register('Queried');
    await call('Queried/Place', order('ann', 7), { user: 'admin' });
    expect(await query('SELECT * FROM "shop.Queried"', 'reader')).toEqual([
      'key',
      ...columns,
      expect.stringMatching(/Place.*ann.*7/),
    ]);
  });

  it('is stored once for an idempotency key', async () => {
    const attempt = (request: Buffer, id: string, user = 'caller') =>
      call('Once/Place', request, {
        user,
        metadata: [
          ['idempotency-key', 'k'],
          ['attempt', id],
        ],
      });
    const results = await Promise.all(['1', '2', '3'].map((id) => attempt(order('a'), id)));
    expect(results.map(({ status }) => status)).toEqual(['OK', 'OK', 'OK']);
    for (const customer of ['b', 'c', 'd'])
      expect(await attempt(order(customer), '4')).toMatchObject({ status: 'INVALID_ARGUMENT' });
    expect(await attempt(order('b'), '5', 'admin')).toMatchObject({ status: 'OK' });
    // New keys and a used one share an append.
    const keys = ['l', 'm', 'k', 'n', 'm'];
    const mixed = keys.map((key) => call('Once/Place', order('a'), { metadata: [['idempotency-key', key]] }));
    expect((await Promise.all(mixed)).map(({ status }) => status)).toEqual(keys.map(() => 'OK'));
    expect(await recordsOf('shop.Once')).toHaveLength(5);
  });
});

it('does not reveal its services through health checks, which need no credentials', async () => {
  const health = stub(HealthDefinition);
  expect(await health.check({ service: 'shop.Nothing' })).toEqual(await health.check({ service: 'shop.Orders' }));
  const listed = await new Promise<Buffer | undefined>((resolve) =>
    grpc.makeUnaryRequest('/grpc.health.v1.Health/List', same, same, Buffer.alloc(0), (_, bytes) => resolve(bytes)),
  );
  expect([listed?.includes('barnabas.v1.LogService'), listed?.includes('shop.')]).toEqual([true, false]);
});

it('is not registered on a compacted topic', async () => {
  await as('admin')
    .admin()
    .createTopics([{ name: 'compacted', configs: { 'cleanup.policy': 'compact' } }]);
  await until(() =>
    register('Compacted', { topic: 'compacted', validateOnly: true }).then(
      () => false,
      (error: Error) => error.message.includes('is compacted'),
    ),
  );
});

it('rejects a streaming call that has sent nothing', async () => {
  const stream = grpc.makeBidiStreamRequest('/shop.Orders/Chat', same, same, metadataOf('caller'));
  const error = await new Promise((resolve) => stream.on('error', resolve).resume());
  expect(error).toMatchObject({ code: Status.UNIMPLEMENTED, details: expect.stringContaining('streaming') });
});

it('gives a retry the reply to the first attempt, unless that has expired', async () => {
  const producer = as('admin').producer();
  const stored = async (count: number) => {
    let records: ConsumerRecord[] = [];
    await until(async () => (records = await recordsOf('shop.Asked')).length >= count, `${count} calls`);
    expect(records).toHaveLength(count);
    return records.at(-1) as ConsumerRecord;
  };
  const reply = (request: ConsumerRecord, headers: Record<string, string | Buffer>, value: Buffer | null = null) =>
    producer.send({
      topic: 'shop.Asked.replies',
      value,
      headers: { ...headers, 'barnabas.correlation.id': headerOf(request, 'barnabas.correlation.id') ?? '' },
    });
  const ask = (key: string) => call('Asked/Ask', QUESTION, { metadata: [['idempotency-key', key]] });

  const attempts = [ask('1'), ask('1')];
  const first = await stored(1);
  expect(Number(headerOf(first, 'barnabas.expires.at.ms'))).toBeGreaterThan(first.timestamp);
  await reply(first, {}, order('a'));
  expect(await Promise.all(attempts)).toEqual([1, 2].map(() => ({ status: 'OK', response: order('a') })));
  expect(await ask('1')).toEqual({ status: 'OK', response: order('a') });

  const expiring = ask('2');
  await reply(await stored(2), { 'barnabas.failure.code': 'EXPIRED' });
  expect(await expiring).toMatchObject({ status: 'DEADLINE_EXCEEDED' });
  const retry = ask('2');
  const details = { 'barnabas.metadata.grpc-status-details-bin': Buffer.of(8, 5), 'barnabas.metadata.connection': 'x' };
  await reply(await stored(3), { 'barnabas.failure.code': 'NOT_FOUND', 'barnabas.failure.message': 'né', ...details });
  for (const failed of [await retry, await ask('2')]) {
    expect(failed).toMatchObject({ status: 'NOT_FOUND', details: 'né' });
    expect(failed.trailers?.get('grpc-status-details-bin')).toEqual([Buffer.of(8, 5)]);
  }
  await stored(3);
});

it('applies the quota of the caller', async () => {
  await as('admin')
    .admin()
    .alterClientQuotas([{ entity: { user: 'team' }, quotas: { producer_byte_rate: 1_000 } }]);
  await register('Limited', { topic: 'team.limited' });
  const large = () => call('Limited/Place', order('a'.repeat(500_000)), { user: 'team', timeoutMs: 1_000 });
  await large();
  expect(await large()).toMatchObject({ status: 'RESOURCE_EXHAUSTED', details: expect.stringContaining('quota') });
});

it('serves a service again once its deleted topics are registered again', async () => {
  await register('Deleted');
  await as('admin').admin().deleteTopics(['shop.Deleted']);
  const place = () => call('Deleted/Place', order('a'), { user: 'admin' });
  expect(await place()).toMatchObject({ status: 'FAILED_PRECONDITION', details: expect.stringContaining('Register') });
  expect(await register('Deleted')).toMatchObject({ changed: true });
  expect(await place()).toMatchObject({ status: 'OK' });
});

it('lets a worker of the library reply', async () => {
  await register('Worked');
  const queue = as('admin').queue('shop.Worked');
  queue.process(({ key }) => order(String(key)));
  expect(await call('Worked/Ask', QUESTION, { user: 'admin' })).toEqual({ status: 'OK', response: order('a') });
  await queue.close();
});
