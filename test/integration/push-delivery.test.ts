/** Push delivery on real nodes, to servers that the test starts on loopback. */
import { createHmac } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import type { ServerResponse } from 'node:http';
import path from 'node:path';
import type { BarnabasClient, PushTarget } from '@barnabas/client';
import { MiB } from '@barnabas/common';
import * as grpc from '@grpc/grpc-js';
import { Writer } from 'protobufjs';
import { certify } from '../support/certificates.js';
import { link } from '../support/mirrors.js';
import { addressOf, metric, Nodes, readAll, reservePort, until } from '../support/nodes.js';
import { HttpReceiver, startGrpcReceiver } from '../support/push-targets.js';
import { SecuredNode } from '../support/secured-node.js';
import type { RunningNode } from '../support/test-node.js';

const nodes = new Nodes();
const cleanups: (() => unknown)[] = [];
let node: RunningNode;
let client: BarnabasClient;

beforeAll(async () => {
  node = await nodes.start({ name: 'main', config: { 'num.partitions': 1 } });
  client = nodes.client(node);
});
afterEach(async () => {
  const calls = client.admin().calls();
  for (const { name } of await calls.listSubscriptions()) await calls.deleteSubscription(name);
  for (const cleanup of cleanups.splice(0).toReversed()) await cleanup();
});
afterAll(() => nodes.close());

async function receiver(respond?: Parameters<typeof HttpReceiver.create>[0]): Promise<HttpReceiver> {
  const created = await HttpReceiver.create(respond);
  cleanups.push(() => created.stop());
  return created.start();
}

async function subscribe(name: string, target: PushTarget, config = {}) {
  await client
    .admin()
    .shareGroups()
    .alterConfig(name, { deliveryCountLimit: 3, retryBackoffMs: 1, ...config });
  return client.admin().calls().putSubscription({ name, target });
}

const send = (topic: string, ...values: string[]) =>
  Promise.all(values.map((value) => client.queue(topic).send({ value })));
const idsOf = ({ received }: HttpReceiver) => new Set(received.map(({ headers }) => headers['webhook-id']));
const numbered = (count: number) => Array.from({ length: count }, (_, index) => `r${index}`);
const deadLetters = async (topic: string) => (await readAll(client, `${topic}.dead`, 1)).map(({ value }) => value);
const statusOf = async (name: string, from = client) =>
  (await from.admin().calls().listSubscriptions()).find((one) => one.name === name);
const untilState = (name: string, state: string, from = client) =>
  until(async () => (await statusOf(name, from))?.state === state, `${name} is ${state}`);
const untilEmpty = (name: string, from = client) =>
  until(async () => {
    const [group] = await from.admin().shareGroups().describe([name]);
    return group?.partitions.length !== 0 && group?.partitions.every(({ depth }) => depth === 0);
  }, `${name} is empty`);

test('the status accepts, retries or rejects a record, and a redirect is not followed', async () => {
  const elsewhere = await receiver();
  const target = await receiver(({ body, headers }, response) => {
    if (body === 'later' && headers['barnabas-attempt'] === '1') response.writeHead(429, { 'retry-after': '1' });
    else response.writeHead(Number(body) || 204, { location: elsewhere.url });
    response.end(body === '404' ? 'no such order' : undefined);
  });
  const { signingSecret = '' } = await subscribe('statuses', { url: target.url });
  await send('statuses', '200', '307', '404', '500', '503', 'later');
  await untilEmpty('statuses');
  expect(target.attempts.toSorted().join(' ')).toBe(
    '200#1 307#1 404#1 500#1 500#2 500#3 503#1 503#2 503#3 later#1 later#2',
  );
  expect([(await deadLetters('statuses')).toSorted(), elsewhere.received]).toEqual([['307', '404', '500', '503'], []]);

  const [first, second] = target.received.filter(({ body }) => body === 'later');
  expect((second?.atMs ?? 0) - (first?.atMs ?? 0)).toBeGreaterThan(900);
  const { 'webhook-id': id, 'webhook-timestamp': time, 'webhook-signature': signature } = second?.headers ?? {};
  const hmac = createHmac('sha256', Buffer.from(signingSecret.slice(6), 'base64'));
  expect([id, signature]).toEqual([
    first?.headers['ce-id'],
    `v1,${hmac.update(`${String(id)}.${String(time)}.later`).digest('base64')}`,
  ]);
  expect(await metric(node, 'barnabas_push_deliveries_total{subscription="statuses",outcome="rejected"}')).toBe(2);
});

test.each(['stopped', 'behind a proxy'])('a target that is down (%s) uses up no attempts', async (how) => {
  const name = `down-${how.length}`;
  const target = await receiver();
  await subscribe(name, { url: target.url }, { deliveryCountLimit: 1 });
  await untilState(name, 'RUNNING');
  if (how === 'stopped') target.stop();
  else target.proxyStatus = 502;
  await Promise.all(numbered(50).map((value) => client.queue(name).send({ key: 'k', value })));
  await untilState(name, 'TARGET_DOWN');
  expect(await metric(node, `barnabas_push_circuit_open{subscription="${name}"}`)).toBe(1);
  await until(async () => (await client.admin().shareGroups().describe([name]))[0]?.partitions[0]?.inFlight === 0);
  if (how === 'stopped') await target.start();
  else target.proxyStatus = undefined;
  await untilEmpty(name);
  expect(target.attempts).toEqual(numbered(50).map((value) => `${value}#1`));
});

test('a frozen HTTP target, which still accepts connections, uses up no attempts', async () => {
  const target = await receiver();
  await subscribe('frozen', { url: target.url, timeoutMs: 500 }, { deliveryCountLimit: 1 });
  await untilState('frozen', 'RUNNING');
  target.isFrozen = true;
  await send('frozen', 'a');
  await untilState('frozen', 'TARGET_DOWN');
  target.isFrozen = false;
  target.stop();
  await target.start();
  await untilEmpty('frozen');
  expect(target.attempts).toEqual(['a#1']);
});

test('a record that crashes the target becomes a dead letter, and no other does', async () => {
  const done = new Set<string>();
  const target = await receiver(({ body }, response) => {
    if (body === 'poison') target.stop();
    else setImmediate(() => response.end(() => done.add(body)));
  });
  await subscribe('crash', { url: target.url }, { deliveryCountLimit: 2 });
  await send('crash', 'a', 'poison', ...numbered(20));
  let restarts = 0;
  await until(async () => {
    const crashes = target.received.filter(({ body }) => body === 'poison').length;
    if (crashes > restarts && (await statusOf('crash'))?.state === 'TARGET_DOWN') {
      restarts = crashes;
      await target.start();
    }
    return done.size === 21 && (await deadLetters('crash')).length > 0;
  });
  expect(await deadLetters('crash')).toEqual(['poison']);
});

test('a slow delivery keeps its lock, and one that is too slow is retried', async () => {
  const target = await receiver(({ body }, response) => body === 'slow' && setTimeout(() => response.end(), 1_600));
  await subscribe(
    'slow',
    { url: target.url, timeoutMs: 20_000 },
    { recordLockDurationMs: 1_000, deliveryCountLimit: 1 },
  );
  await subscribe('hung', { url: target.url, timeoutMs: 200 });
  await Promise.all([send('slow', 'slow'), send('hung', 'hung')]);
  await Promise.all([untilEmpty('slow'), untilEmpty('hung')]);
  expect(target.attempts.toSorted()).toEqual(['hung#1', 'hung#2', 'hung#3', 'slow#1']);
  expect(await deadLetters('slow')).toEqual([]);
});

test('a gRPC target replies to requests, and a reply that is too large does not repeat the call', async () => {
  const port = await reservePort();
  const calls: string[] = [];
  const handler: grpc.handleUnaryCall<Buffer, Buffer> = (call, respond) => {
    const [text, attempt] = [call.request.toString(), String(call.metadata.get('barnabas-attempt'))];
    calls.push(`${text}#${attempt}`);
    if (text === 'missing') respond({ code: grpc.status.NOT_FOUND, details: 'no such ordér' });
    else if (text === 'busy' && attempt === '1') respond({ code: grpc.status.UNAVAILABLE });
    else if (text === 'huge') respond(null, Buffer.alloc(2_000_000));
    else respond(null, Buffer.from(`${text} ${Number(call.getDeadline()) - Date.now() <= 20_000}`));
  };
  await subscribe('echo', { url: `grpc://127.0.0.1:${port}/test.Echo/Call` });
  await untilState('echo', 'TARGET_DOWN');
  const server = await startGrpcReceiver(port, handler);
  cleanups.push(() => server.forceShutdown());
  // A client's estimate of the cluster's clock is ahead by at most the duration of the call that fetched it. A new client
  // makes that call within its 20 s, so the target never gets more than those.
  const request = async (value: string) =>
    (await nodes.client(node).queue('echo').request({ value }, { timeoutMs: 20_000 })).value?.toString();
  expect([await request('hello'), await request('busy')]).toEqual(['hello true', 'busy true']);
  await expect(request('missing')).rejects.toThrow('no such ordér');
  await expect(request('huge')).rejects.toThrow('The target succeeded');
  await client.admin().createTopics([{ name: 'victim' }]);
  await client.producer().send({ topic: 'echo', value: 'forged', headers: { 'barnabas.reply.to': 'victim' } });
  await untilEmpty('echo');
  expect(calls).toEqual(['hello#1', 'busy#1', 'busy#2', 'missing#1', 'huge#1', 'forged#1']);
  expect([await deadLetters('echo'), await readAll(client, 'victim', 1)]).toEqual([[], []]);
});

test("a registered service gets its calls with the caller's metadata, and no other service's", async () => {
  const port = await reservePort();
  const server = await startGrpcReceiver(port, ({ request, metadata }, respond) => {
    if (request.length > 0) return respond(null, request);
    const trailers = new grpc.Metadata();
    trailers.set('seen', `${String(metadata.get('tenant'))} ${String(metadata.get('barnabas-principal'))}`);
    respond({ code: grpc.status.NOT_FOUND, details: 'empty', metadata: trailers });
  });
  const caller = new grpc.Client(node.bootstrap ?? '', grpc.credentials.createInsecure());
  const calls = client.admin().calls();
  const text = 'syntax = "proto3"; package test; message M { string a = 1; } service Echo { rpc Call(M) returns (M); }';
  const registration = { files: [{ path: 'echo.proto', text }], target: { url: `grpc://127.0.0.1:${port}` } };
  const { service } = await calls.registerService(registration);
  try {
    expect([service.topic, await calls.listServices()]).toEqual(['test.Echo', [service]]);
    const call = (request: Buffer) =>
      new Promise((resolve) => {
        const same = (bytes: Buffer) => bytes;
        const metadata = grpc.Metadata.fromHttp2Headers({ tenant: 'blue' });
        caller.makeUnaryRequest('/test.Echo/Call', same, same, request, metadata, (error, response) =>
          resolve(error === null ? response : [error.code, error.details, error.metadata.get('seen')]),
        );
      });
    expect(await call(Buffer.from([10, 1, 97]))).toEqual(Buffer.from([10, 1, 97]));
    // gRPC's default limit, which is above that of other topics.
    const large = Buffer.from(
      Writer.create()
        .uint32(10)
        .string('a'.repeat(4 * MiB - 5))
        .finish(),
    );
    expect(large.equals((await call(large)) as Buffer)).toBe(true);
    expect(await call(Buffer.alloc(0))).toEqual([grpc.status.NOT_FOUND, 'empty', ['blue User:ANONYMOUS']]);
    for (const method of ['test.Admin/Call', 'test.Echo/../test.Admin/Call'])
      await client.producer().send({ topic: 'test.Echo', value: 'a', headers: { 'barnabas.call.method': method } });
    await untilEmpty('test.Echo');
    const sent = await metric(node, 'barnabas_push_delivery_seconds_count{subscription="test.Echo"}');
    expect([sent, await deadLetters('test.Echo')]).toEqual([3, ['a', 'a']]);
    await expect(calls.deleteSubscription('test.Echo')).rejects.toThrow('belongs to service test.Echo');
  } finally {
    await calls.unregisterService('test.Echo');
    caller.close();
    server.forceShutdown();
  }
});

test('a client that is connected to a broker is told to use a gateway', async () => {
  const calls = nodes
    .client({ bootstrap: addressOf(node, 'broker') })
    .admin()
    .calls();
  await expect(calls.listSubscriptions()).rejects.toThrow('Use a gateway');
});

test('a redriven record keeps its id', async () => {
  const target = await receiver((_, response) => response.writeHead(400).end());
  await subscribe('redriven', { url: target.url });
  await send('redriven', 'a');
  for (let round = 1; round <= 2; round++) {
    await until(async () => (await client.admin().shareGroups().redrive('redriven')) === 1);
    await until(() => target.received.length === round + 1);
  }
  expect(idsOf(target).size).toBe(1);
});

test('a gRPC target that requires a client certificate gets the configured one', async () => {
  const ca = certify({ name: 'ca', isCa: true });
  const [own, gateway] = [
    certify({ name: 'target', issuer: ca, names: ['IP:127.0.0.1'] }),
    certify({ name: 'gateway', issuer: ca }),
  ];
  const [truststore, keystore] = [path.join(nodes.root, 'ca.pem'), path.join(nodes.root, 'gateway.pem')];
  writeFileSync(truststore, ca.cert);
  writeFileSync(keystore, `${gateway.key}\n${gateway.cert}`);
  const pair = { private_key: Buffer.from(own.key), cert_chain: Buffer.from(own.cert) };
  const port = await reservePort();
  const credentials = grpc.ServerCredentials.createSsl(Buffer.from(ca.cert), [pair], true);
  const server = await startGrpcReceiver(port, ({ request }, respond) => respond(null, request), credentials);
  const config = { 'push.ssl.truststore.location': truststore, 'push.ssl.keystore.location': keystore };
  const trusting = nodes.client(await nodes.start({ name: 'tls', config }));
  cleanups.push(
    () => server.forceShutdown(),
    () => trusting.close(0).then(() => nodes.stop('tls')),
  );
  const put = (from: BarnabasClient, name: string, host: string) =>
    from
      .admin()
      .calls()
      .putSubscription({ name, target: { url: `grpcs://${host}:${port}/test.Echo/Call` } });
  await Promise.all([
    put(client, 'tls', '127.0.0.1'),
    put(trusting, 'tls', '127.0.0.1'),
    put(trusting, 'name', 'localhost'),
  ]);
  expect((await trusting.queue('tls').request({ value: 'a' })).value?.toString()).toBe('a');
  await until(async () => (await statusOf('tls'))?.problem.includes('certificate'));
  await until(async () => (await statusOf('name', trusting))?.problem.includes('does not match'));
});

test('a deleted topic is reported, and its successor is delivered', async () => {
  const target = await receiver();
  await subscribe('again', { url: target.url });
  await send('again', 'a');
  await untilEmpty('again');
  await client.admin().deleteTopics(['again']);
  await until(async () => (await statusOf('again'))?.problem.includes('Topic again does not exist'));
  await client.admin().createTopics([{ name: 'again' }]);
  await send('again', 'a');
  await until(() => target.received.length === 2);
  expect(target.attempts).toEqual(['a#1', 'a#1']);
  expect(idsOf(target).size).toBe(2);
});

test('a standby delivers nothing until it is promoted, and then uses the same ids', async () => {
  let status = 500;
  const target = await receiver((_, response) => response.writeHead(status).end());
  await subscribe('failover', { url: target.url }, { retryBackoffMs: 60_000 });
  await send('failover', 'a');
  await until(() => target.received.length === 1);
  const standby = nodes.client(await nodes.start({ name: 'standby' }));
  cleanups.push(() => standby.close(0).then(() => nodes.stop('standby')));
  await link(standby, 'main', node.bootstrap ?? '', { topics: '_barnabas_calls|failover.*', 'groups.exclude': '.*' });
  await untilState('failover', 'STANDBY', standby);
  await until(async () => (await readAll(standby, 'failover', 1).catch(() => [])).length === 1);
  expect(target.received.length).toBe(1);
  status = 200;
  await standby.admin().alterMirrors('main', 'promote');
  await until(() => target.received.length === 2);
  expect(idsOf(target).size).toBe(1);
});

test('a gateway that stops finishes its deliveries in time, and returns the others unattempted', async () => {
  const open = new Map<string, ServerResponse>();
  let isHolding = true;
  const target = await receiver(({ body }, response) => (isHolding ? open.set(body, response) : response.end()));
  const core = await nodes.start({ name: 'core', roles: ['controller', 'broker'], config: { 'num.partitions': 1 } });
  const config = { 'controller.quorum.bootstrap.servers': addressOf(core, 'controller') };
  const startGateway = async (name: string) => nodes.client(await nodes.start({ name, roles: ['gateway'], config }));
  const first = await startGateway('first');
  await first
    .admin()
    .calls()
    .putSubscription({ name: 'drain', target: { url: target.url } });
  await Promise.all(['quick', 'stuck'].map((value) => first.queue('drain').send({ value })));
  await until(() => open.size === 2);
  await first.close(0);
  const stopped = nodes.stop('first', 3_000);
  setTimeout(() => open.get('quick')?.end(), 200);
  await stopped;
  isHolding = false;
  await untilEmpty('drain', await startGateway('second'));
  expect(target.attempts).toEqual(['quick#1', 'stuck#1', 'stuck#1']);
});

test("a subscription runs with its owner's rights, and only to listed destinations", async () => {
  const [target, unlisted] = [await receiver(), await receiver()];
  const secured = await SecuredNode.start({ config: { 'push.allowed.destinations': `127.0.0.1:${target.port}` } });
  cleanups.push(() => secured.stop());
  const root = secured.client();
  const admin = root.admin();
  const put = (user: string, url = target.url) =>
    secured.client(user).admin().calls().putSubscription({ name: 'own', target: { url } });
  const rules = (user: string) =>
    (['READ GROUP own', 'READ TOPIC *', 'WRITE TOPIC own.dead'] as const).map((text) => {
      const [operation, resourceType, resourceName] = text.split(' ') as ['READ', 'TOPIC', string];
      return { principal: `User:${user}`, operation, resourceType, resourceName };
    });
  await admin.createTopics(['own', 'own.dead'].map((name) => ({ name, partitions: 1 })));
  await admin.users().setPassword('ann', 'ann-secret');
  await admin.acls().create([...rules('ann').slice(0, 2), ...rules('bob')]);
  await expect(put('ann')).rejects.toMatchObject({ errorName: 'TOPIC_AUTHORIZATION_FAILED' });
  await admin.acls().create(rules('ann').slice(2));
  await expect(put('ann', unlisted.url)).rejects.toThrow('push.allowed.destinations');
  expect([await put('ann'), await put('ann')]).toEqual([
    { changed: true, signingSecret: expect.stringMatching(/^whsec_/) },
    { changed: false, signingSecret: undefined },
  ]);

  const bob = secured.client('bob').admin().calls();
  await expect(put('bob')).rejects.toMatchObject({ errorName: 'GROUP_AUTHORIZATION_FAILED' });
  await expect(bob.deleteSubscription('own')).rejects.toMatchObject({ errorName: 'GROUP_AUTHORIZATION_FAILED' });
  expect((await bob.listSubscriptions())[0]?.target.url).toMatch(/\/\[hidden\]$/);
  await admin.createTopics([{ name: 'west._barnabas_calls' }]);
  await admin.acls().create([{ principal: 'User:bob', operation: 'WRITE', resourceType: 'TOPIC', resourceName: '*' }]);
  for (const [topic, body] of [['_barnabas_calls'], ['west._barnabas_calls'], ['_barnabas_calls', '{}']])
    expect((await secured.fetch('bob', `/v1/topics/${topic}/records?key=a`, body)).status).toBe(403);
  expect(await secured.text('bob', '/v1/sql', 'SELECT * FROM "_barnabas_calls"')).toContain('not authorized');

  const interruptions = [
    [() => admin.acls().delete(rules('ann').slice(1, 2)), 'READ topic own', () => admin.acls().create(rules('ann'))],
    [() => admin.users().delete('ann'), 'does not exist', () => admin.users().setPassword('ann', 'other-secret')],
  ] as const;
  for (const [index, [revoke, problem, restore]] of interruptions.entries()) {
    await revoke();
    await until(async () => (await statusOf('own', root))?.problem.includes(problem), problem);
    await root.queue('own').send({ value: 'a' });
    await until(async () => (await admin.shareGroups().describe(['own']))[0]?.members.length === 0);
    expect(target.received.length).toBe(index);
    await restore();
    await until(() => target.received.length === index + 1);
    await untilEmpty('own', root);
  }
});

test('a secured node calls nothing by default, not even loopback', async () => {
  const secured = await SecuredNode.start();
  cleanups.push(() => secured.stop());
  const subscription = { name: 'a', target: { url: (await receiver()).url } };
  await expect(secured.client().admin().calls().putSubscription(subscription)).rejects.toThrow('is not allowed');
});
