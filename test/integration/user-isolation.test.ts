/** State that outlives a check, or that users share, on a real node: request ids, queues, SQL, tokens and logins. */
import { generateKeyPairSync, sign } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { discardDeadLetters, listDeadLetters } from '@barnabas/client';
import { v1 } from '@barnabas/protocol';
import { Kafka, logLevel } from 'kafkajs';
import { ScramClient } from '../../packages/core/rpc/src/sasl/scram-exchange.js';
import { reservePort } from '../support/ports.js';
import { basic, SecuredNode } from '../support/secured-node.js';
import { until } from '../support/until.js';

const directory = mkdtempSync(path.join(tmpdir(), 'barnabas-separation-'));
const signer = generateKeyPairSync('ec', { namedCurve: 'P-256' });
let secured: SecuredNode;
let kafkaPort: number;

const admin = () => secured.client().admin();
const allow = (
  principal: string,
  operation: 'READ' | 'WRITE' | 'ALL',
  resourceType: 'TOPIC' | 'GROUP' | 'TRANSACTIONAL_ID',
  resourceName: string,
) => admin().acls().create([{ principal, operation, resourceType, resourceName }]);
const put = (topic: string, word: string) =>
  secured.text('admin', `/v1/topics/${topic}/records`, JSON.stringify({ word }));
const read = (topic: string) => secured.text('admin', `/v1/topics/${topic}/records?isolation=read_committed`);
const sql = (user: string, text: string) => secured.text(user, '/v1/sql', text);

beforeAll(async () => {
  const jwks = path.join(directory, 'jwks.json');
  writeFileSync(jwks, JSON.stringify({ keys: [signer.publicKey.export({ format: 'jwk' })] }));
  kafkaPort = await reservePort();
  secured = await SecuredNode.start({
    config: {
      'kafka.listener': `127.0.0.1:${kafkaPort}`,
      'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER',
      'sasl.oauthbearer.jwks.endpoint.url': jwks,
      'barnabas.sasl.oauthbearer.groups.claim.name': 'realm.roles',
      'http.metrics.require.credentials': true,
      'super.users': 'User:admin;Group:operators',
      'num.partitions': 1,
    },
  });
  for (const [name, user] of [
    ['shop', 'ann'],
    ['bank', 'bob'],
  ] as const) {
    await admin().incrementalAlterConfigs([
      { resource: { type: 'tenant', name }, ops: [{ key: 'users', value: user }] },
    ]);
  }
  await allow('User:bob', 'READ', 'GROUP', '*');
});
afterAll(async () => {
  await secured.stop();
  rmSync(directory, { recursive: true });
});

describe('request ids', () => {
  test('Produce request ids are scoped to the user, and cannot be reused for other records', async () => {
    await allow('User:*', 'WRITE', 'TOPIC', 'hooks');
    const send = async (user: string, value: string) =>
      JSON.parse(
        await secured.text(user, '/v1/topics/hooks/records', value, { headers: { 'idempotency-key': 'k' } }),
      ) as unknown;
    expect(await send('ann', 'one')).toMatchObject({ offset: 0 });
    expect(await send('bob', 'one')).toMatchObject({ offset: 1 });
    expect(await send('ann', 'two')).toMatchObject({ error: 'INVALID_REQUEST' });
    expect(await send('ann', 'one')).toMatchObject({ offset: 0 });
  });

  test('Transact request ids are scoped to the user', async () => {
    await allow('User:*', 'WRITE', 'TOPIC', 'ledger');
    await allow('User:*', 'WRITE', 'TRANSACTIONAL_ID', 'shared');
    const send = (user: string, value: string) => {
      const records = [{ topic: 'ledger', records: [{ value: Buffer.from(value) }] }];
      const request = v1.TransactRequest.create({ transactionalId: 'shared', requestId: 'k', records });
      return secured.channel(basic(user)).client(v1.TransactionServiceDefinition).transact(request);
    };
    expect((await send('ann', 'one')).duplicate).toBeUndefined();
    expect((await send('bob', 'one')).duplicate).toBeUndefined();
    await expect(send('ann', 'two')).rejects.toMatchObject({ errorName: 'INVALID_REQUEST' });
    expect((await send('ann', 'one')).duplicate).toBe(true);
  });
});

describe('groups that another user may join', () => {
  /** Joins a share group and leaves again. Resolves with the error's name, or with `started`. */
  const join = (user: string, groupId: string, topic: string, settings?: Partial<v1.ShareGroupSettings>) =>
    new Promise<string | undefined>((resolve) => {
      const stream = secured.channel(basic(user)).client(v1.ShareServiceDefinition).shareConsume();
      let outcome: string | undefined;
      stream.handle({
        onMessage({ response }) {
          if (response?.$case !== 'records' || outcome !== undefined) return;
          outcome = 'started';
          stream.end();
        },
        onClose: (error) => resolve(outcome ?? error?.errorName),
      });
      stream.write(
        v1.ShareConsumeRequest.create({ request: { $case: 'start', start: { groupId, topics: [topic], settings } } }),
      );
    });
  const DENIED = 'TOPIC_AUTHORIZATION_FAILED';
  beforeAll(() => Promise.all(['shop.jobs', 'bank.jobs'].map((topic) => put(topic, 'job'))));

  test('a user cannot change the settings of a queue whose topics it may not read', async () => {
    expect(await join('ann', 'shop.first', 'shop.jobs')).toBe('started');
    expect(await join('bob', 'shop.first', 'bank.jobs', { deadLetterTopic: 'bank.dead' })).toBe(DENIED);
    const state = { groupId: 'shop.first', settings: { deadLetterTopic: 'bank.dead' } };
    const shares = secured.channel(basic('bob')).client(v1.ShareServiceDefinition);
    await expect(shares.writeShareGroupState(v1.WriteShareGroupStateRequest.create({ state }))).rejects.toMatchObject({
      errorName: DENIED,
    });
    expect(await join('ann', 'shop.first', 'shop.jobs', { deadLetterTopic: 'shop.dead' })).toBe('started');
  });

  test('a queue does not inherit a dead letter topic that its consumer may not write to', async () => {
    expect(await join('bob', 'shop.second', 'bank.jobs', { deadLetterTopic: 'bank.dead' })).toBe('started');
    expect(await join('ann', 'shop.second', 'shop.jobs')).toBe(DENIED);
  });

  test('a Subscribe stream gets no records from a topic that another user adds to its member’s subscription', async () => {
    const stream = secured.channel(basic('bob')).client(v1.GroupServiceDefinition).subscribe();
    const seen: v1.SubscribeResponse[] = [];
    let failure: string | undefined;
    stream.handle({
      onMessage: (message) => void seen.push(message),
      onClose: (error) => void (failure = error?.errorName),
    });
    const start = { groupId: 'bank.readers', topics: ['bank.jobs'], autoOffsetReset: v1.AutoOffsetReset.EARLIEST };
    stream.write(v1.SubscribeRequest.create({ request: { $case: 'start', start } }));
    await until(() => seen.some(({ response }) => response?.$case === 'records'));
    const groups = secured.channel(basic('admin')).client(v1.GroupServiceDefinition);
    const [member] =
      (await groups.describeGroups(v1.DescribeGroupsRequest.create({ groupIds: [start.groupId] }))).groups[0]
        ?.members ?? [];
    const [joined] = seen.flatMap(({ response }) => (response?.$case === 'joined' ? [response.joined] : []));
    const subscription = { topics: ['bank.jobs', 'shop.jobs'] };
    const beat = { ...joined, groupId: start.groupId, memberEpoch: member?.epoch ?? 0, subscription };
    expect((await groups.consumerGroupHeartbeat(v1.ConsumerGroupHeartbeatRequest.create(beat))).error).toBeUndefined();
    expect(await until(() => failure ?? (JSON.stringify(seen).includes('shop.jobs') && 'leaked'))).toBe(DENIED);
  });
});

describe('SQL', () => {
  beforeAll(async () => {
    await allow('User:*', 'READ', 'TOPIC', 'prices');
    await put('prices', 'price');
  });

  test('a SQL stream cannot use a tenant’s prefix in upper or lower case, or hide a topic created later', async () => {
    for (const name of ['shop.future', 'SHOP.Future', 'HOOKS2']) {
      if (name === 'HOOKS2') await put('hooks2', 'hook');
      expect(await sql('bob', `CREATE STREAM "${name}" (word VARCHAR) WITH (topic='prices')`)).toMatch(/cannot define/);
    }
    expect(await sql('bob', "CREATE STREAM later (word VARCHAR) WITH (topic='prices')")).toMatch(/created/);
    expect(await sql('ann', 'SELECT word FROM later')).toMatch(/price/);
    await allow('User:ann', 'ALL', 'TOPIC', 'later');
    await put('later', 'real');
    expect(await sql('ann', 'SELECT word FROM later')).toBe('{"word":"real"}\n');
    expect(await sql('ann', 'CREATE STREAM later (word VARCHAR)')).toMatch(/created/);
  });

  test('a persistent query stops while its creator may not read its source', async () => {
    await put('salaries', 'first');
    await allow('User:bob', 'READ', 'TOPIC', 'salaries');
    await sql('bob', 'CREATE STREAM "bank.in" (word VARCHAR) WITH (topic=\'salaries\')');
    expect(await sql('bob', 'CREATE STREAM "bank.copy" AS SELECT word FROM "bank.in"')).toMatch(/created/);
    await until(async () => (await read('bank.copy')).includes('first'));
    await admin()
      .acls()
      .delete([{ principal: 'User:bob', resourceName: 'salaries' }]);
    await until(async () => /FAILED.*no longer authorized to READ/.test(await sql('admin', 'SHOW QUERIES')));
    await until(async () =>
      (await admin().listGroups()).every(({ groupId, state }) => !groupId.startsWith('sql-') || /empty/i.test(state)),
    );
    await put('salaries', 'second');
    expect(await read('bank.copy')).not.toContain('second');
    await allow('User:bob', 'READ', 'TOPIC', 'salaries');
    await until(async () => (await read('bank.copy')).includes('second'));
  }, 120_000);

  test('WRITE permission on the topic that stores SQL definitions does not allow forging one', async () => {
    await allow('User:bob', 'WRITE', 'TOPIC', '_sql');
    expect((await secured.fetch('bob', '/v1/topics/_sql/records?key=x', '{}')).status).toBe(403);
  });
});

describe('authentication', () => {
  const rejected = { errorName: 'SASL_AUTHENTICATION_FAILED' };
  const step = (role: 'gateway' | 'broker', message: string, state = '', mechanism = 'SCRAM-SHA-512') =>
    secured.channel('', role).client(v1.AuthenticationServiceDefinition).authenticate({ mechanism, message, state });

  test('a SCRAM exchange can be redeemed for a token only once, across all listeners', async () => {
    await admin().users().setPassword('carl', 'pencil');
    const client = new ScramClient('SCRAM-SHA-512', 'carl', 'pencil');
    const { message, state } = await step('gateway', client.first);
    const final = await client.final(message);
    expect((await step('broker', final, state)).token).not.toBe('');
    for (const role of ['gateway', 'broker'] as const)
      await expect(step(role, final, state)).rejects.toMatchObject(rejected);
  });

  test('the SCRAM salt of an unknown user is the same on all listeners, and differs by mechanism', async () => {
    const saltAt = async (role: 'gateway' | 'broker', mechanism?: string) =>
      (await step(role, 'n,,n=nobody,r=abc', '', mechanism)).message.split(',')[1];
    expect(await saltAt('broker')).toBe(await saltAt('gateway'));
    expect(await saltAt('broker', 'SCRAM-SHA-256')).not.toBe(await saltAt('broker'));
  });

  test('removing a user deletes its tokens and groups, so a new user of that name inherits nothing', async () => {
    await admin().users().setPassword('dora', 'dora-secret');
    await admin().users().setGroups('dora', ['operators']);
    const tokens = secured.channel(basic('dora')).client(v1.DelegationTokenServiceDefinition);
    const created = await Promise.all(
      ['', 'User:ann'].map((owner) => tokens.createDelegationToken(v1.CreateDelegationTokenRequest.create({ owner }))),
    );
    const statuses = () =>
      Promise.all(
        created.map(
          async ({ token, hmac }) =>
            (
              await secured.fetch('', '/v1/topics/prices/records', undefined, {
                headers: { authorization: basic(token?.tokenId ?? '', hmac) },
              })
            ).status,
        ),
      );
    await until(async () => (await statuses()).join() === '200,200');
    await admin().incrementalAlterConfigs([
      { resource: { type: 'user', name: 'dora' }, ops: [{ key: 'SCRAM-SHA-512', op: 'delete' }] },
    ]);
    await admin().users().setPassword('dora', 'another');
    await until(
      async () =>
        (await admin().users().describe(['dora']))[0]?.credentials.length === 1 &&
        (await statuses()).join() === '401,401',
    );
    expect((await admin().users().describe(['dora']))[0]?.groups).toBeUndefined();
  });
});

describe('groups of an OAuth token', () => {
  function tokenOf(roles: unknown): string {
    const encode = (value: object) => Buffer.from(JSON.stringify(value)).toString('base64url');
    const text = `${encode({ alg: 'ES256' })}.${encode({ sub: 'erin', exp: Date.now() / 1000 + 3_600, realm: { roles } })}`;
    return `${text}.${sign('sha256', Buffer.from(text), { key: signer.privateKey, dsaEncoding: 'ieee-p1363' }).toString('base64url')}`;
  }
  const get = (roles: unknown, route: string, body?: string) =>
    secured.fetch('', route, body, { headers: { authorization: `Bearer ${tokenOf(roles)}` } });

  test('OAuth token groups apply over HTTP, SQL and the Kafka protocol, and a deny ACL wins', async () => {
    await put('reports', 'report');
    await allow('Group:/eu/data, ü', 'READ', 'TOPIC', 'reports');
    await admin()
      .acls()
      .create([
        {
          principal: 'Group:guests',
          operation: 'ALL',
          resourceType: 'TOPIC',
          resourceName: 'reports',
          permission: 'DENY',
        },
      ]);
    const member = ['/eu/data, ü'];
    const statusOf = async (roles: unknown) => (await get(roles, '/v1/topics/reports/records')).status;
    await until(async () => (await statusOf([...member, 'guests'])) === 403 && (await statusOf(member)) === 200);
    expect([await statusOf([]), await statusOf('other, operators')]).toEqual([403, 200]);
    expect(await (await get(member, '/v1/sql', 'SELECT word FROM reports')).text()).toBe('{"word":"report"}\n');
    expect(await statusOf(Array.from({ length: 700 }, (_, index) => `${index} ü ü`))).toBe(401);

    const sasl = { mechanism: 'oauthbearer', oauthBearerProvider: async () => ({ value: tokenOf(member) }) } as const;
    const kafka = new Kafka({ brokers: [`127.0.0.1:${kafkaPort}`], sasl, logLevel: logLevel.NOTHING }).admin();
    expect(
      await kafka
        .connect()
        .then(() => kafka.listTopics())
        .finally(() => kafka.disconnect()),
    ).toContain('reports');

    const tokens = secured.channel(`Bearer ${tokenOf(['guests'])}`).client(v1.DelegationTokenServiceDefinition);
    await expect(tokens.createDelegationToken(v1.CreateDelegationTokenRequest.create())).rejects.toThrow(/deny ACL/);
  });

  test('OAuth token groups cannot be claimed in a header', async () => {
    const headers = { 'barnabas-client-groups': 'operators' };
    const acls = secured.channel(basic('bob')).client(v1.AuthorizationServiceDefinition);
    await expect(acls.describeAcls({}, { headers })).rejects.toMatchObject({
      errorName: 'CLUSTER_AUTHORIZATION_FAILED',
    });
  });
});

test('metrics require DESCRIBE on the cluster, and probes require no permission', async () => {
  const statusOf = async (route: string, user?: string) => {
    const response = await (user === undefined ? fetch(secured.url + route) : secured.fetch(user, route));
    await response.text();
    return response.status;
  };
  expect([await statusOf('/metrics'), await statusOf('/metrics', 'nobody'), await statusOf('/metrics', 'bob')]).toEqual(
    [401, 401, 403],
  );
  expect([await statusOf('/metrics', 'admin'), await statusOf('/livez')]).toEqual([200, 200]);
  await expect(
    SecuredNode.start({
      config: { 'listener.security.protocol.map': 'CLIENT:PLAINTEXT', 'http.metrics.require.credentials': true },
    }),
  ).rejects.toThrow(/cannot authenticate HTTP callers/);
});

test('dead letters need the ACLs with which a user could consume and resend them', async () => {
  await admin().createTopics(['letters', 'letters.dead'].map((name) => ({ name, partitions: 1 })));
  await admin().shareGroups().alterConfig('letters', { deadLetterTopic: 'letters.dead' });
  await admin()
    .shareGroups()
    .alterOffsets('letters', [{ topic: 'letters', partition: 0, startOffset: 0 }]);
  await admin()
    .acls()
    .create([{ principal: 'User:ann', operation: 'DESCRIBE', resourceType: 'GROUP', resourceName: 'letters' }]);
  const ann = secured.client('ann').admin();
  const allowed = async (): Promise<string> => {
    const calls = [
      listDeadLetters(ann, 'letters').next(),
      discardDeadLetters(ann, 'letters', 'all'),
      ann.shareGroups().redrive('letters'),
    ];
    return (await Promise.allSettled(calls)).map(({ status }) => Number(status === 'fulfilled')).join('');
  };
  expect(await allowed()).toBe('000');
  await allow('User:ann', 'READ', 'TOPIC', 'letters.dead');
  await until(async () => (await allowed()) === '100');
  await allow('User:ann', 'READ', 'GROUP', 'letters.redrive');
  await until(async () => (await allowed()) === '110');
  await allow('User:ann', 'WRITE', 'TOPIC', 'letters');
  await until(async () => (await allowed()) === '111');
});
