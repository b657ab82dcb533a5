/**
 * `npm run suite -- k8s:operator`: runs the operator with the chart's permissions, between a real Kubernetes API server
 * and a real node that requires authentication. Each step waits for a stated condition.
 */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { startNode } from '@barnabas/node';
import type { RunningNode } from '@barnabas/node';
import { silentLogger } from '@barnabas/common';
import { makeAuthority, makeCertificate } from '@barnabas/auth';
import { command } from '../../support/command.js';
import { NodeProcess } from '../../support/node-process.js';
import { reservePorts } from '../../support/ports.js';
import { endWith } from '../../support/suite-helpers.js';
import { isMetInTime } from '../../support/until.js';
import { ApiServer } from './api-server.js';
import { Cluster, render } from './chart.js';

const NAMESPACE = 'operated';
const API = `/apis/barnabas.internal/v1/namespaces/${NAMESPACE}`;
const LEASE = 'barnabas-operator';
/** The Secret with the CA for user certificates. */
const CLIENTS_CA = 'clients-ca';
const TIMEOUT_MS = 60_000;
const NODE = {
  'http.port': 0,
  'inter.broker.listener.name': 'INTERNAL',
  'controller.listeners': 'CONTROLLER://127.0.0.1:0',
  'listener.security.protocol.map': 'SECURED:SASL_SSL',
  'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-512',
  'barnabas.sasl.plain.users': 'admin:a',
  'authorizer.class.name': 'StandardAuthorizer',
  'super.users': 'User:admin',
  'listener.name.secured.ssl.client.auth': 'requested',
  'listener.name.secured.barnabas.ssl.login.enable': true,
};

interface Resource {
  readonly message?: string;
  readonly metadata: { readonly finalizers?: readonly string[] };
  readonly status?: {
    readonly observedGeneration?: number;
    readonly secret?: string;
    readonly conditions?: readonly { readonly status: string; readonly reason: string; readonly message: string }[];
  };
  readonly data?: Readonly<Record<string, string>>;
  readonly spec?: { readonly holderIdentity?: string };
  readonly columnDefinitions?: readonly { readonly name: string }[];
  readonly rows?: readonly { readonly cells: readonly unknown[] }[];
}

class OperatorSuite {
  readonly #operators: NodeProcess[] = [];
  failures = 0;

  constructor(
    private readonly server: ApiServer,
    private readonly directory: string,
    /** Restarts the node with its data, at the same address. */
    private readonly startNode: () => Promise<RunningNode>,
    private node: RunningNode,
    /** The probe port of the first operator. */
    readonly probes: string,
  ) {}

  async stopNode(): Promise<void> {
    await this.node.stop(5_000);
  }

  async restartNode(): Promise<void> {
    this.node = await this.startNode();
  }

  file(name: string, text?: string): string {
    const file = path.join(this.directory, name);
    if (text !== undefined) fs.writeFileSync(file, text);
    return file;
  }

  barnabas(...argv: string[]) {
    return command([...argv, '--profile', this.file('admin.properties')], { bootstrap: this.node.bootstrap ?? '' });
  }

  /** Applies like `kubectl apply`, which rejects unknown fields. */
  apply(plural: string, kind: string, name: string, spec: object) {
    const body = JSON.stringify({ apiVersion: 'barnabas.internal/v1', kind, metadata: { name }, spec });
    const url = `${API}/${plural}/${name}?fieldManager=kubectl&force=true&fieldValidation=Strict`;
    return this.server.request<Resource>('PATCH', url, body, 'application/apply-patch+yaml');
  }

  async get(url: string): Promise<Resource | undefined> {
    const { status, body } = await this.server.request<Resource>('GET', url);
    return status === 200 ? body : undefined;
  }

  async startOperator(...more: string[]): Promise<NodeProcess> {
    const args = [
      ...['operator', '--json', '--namespace', NAMESPACE, '--lease', LEASE, '--interval-ms', '2000'],
      ...['--clients-ca', CLIENTS_CA],
      ...['--profile', this.file('admin.properties'), '--kubernetes-url', this.server.url],
      ...['--kubernetes-token-file', this.file('token'), '--kubernetes-ca-file', this.server.authority, ...more],
    ];
    const operator = new NodeProcess({ args, logFile: this.file('operator.log') });
    this.#operators.push(operator);
    await operator.ready;
    return operator;
  }

  async close(): Promise<void> {
    await Promise.all(this.#operators.map((item) => item.stop()));
  }

  /** Polls until the condition holds. */
  async becomes(what: string, holds: () => Promise<unknown>): Promise<void> {
    const startedAt = performance.now();
    const isMet = async () => ![undefined, false].includes((await holds()) as boolean | undefined);
    if (await isMetInTime(isMet, { timeoutMs: TIMEOUT_MS, intervalMs: 100, retryErrors: true })) {
      return console.log(`ok      ${what} (${((performance.now() - startedAt) / 1_000).toFixed(1)} s)`);
    }
    this.failures++;
    console.error(`FAILED  ${what}`);
  }

  /** Asserts a condition that must already hold. */
  is(what: string, holds: boolean, found: unknown): void {
    if (!holds) this.failures++;
    console.log(holds ? `ok      ${what}` : `FAILED  ${what}: ${JSON.stringify(found)}`);
  }

  /** Whether a client with these client.properties may see the topic. */
  async canAuthenticate(file: string, topic = 'orders'): Promise<boolean> {
    const argv = ['topics', 'describe', topic, '--profile', file];
    return (await command(argv, { bootstrap: this.node.bootstrap ?? '' })).code === 0;
  }

  async has(topic: string): Promise<boolean> {
    const { out } = await this.barnabas('topics', 'list', '--json');
    return (JSON.parse(out) as readonly { readonly name: string }[]).some(({ name }) => name === topic);
  }

  async condition(url: string) {
    const { status } = (await this.get(url)) ?? {};
    return status?.conditions?.[0];
  }

  async isReady(url: string): Promise<boolean> {
    return (await this.condition(url))?.status === 'True';
  }
}

/** The chart's service account, and a token like a pod's. */
async function install(server: ApiServer, directory: string): Promise<void> {
  const cluster = new Cluster(server);
  await cluster.namespace(NAMESPACE);
  const manifests = render(NAMESPACE, ['operator.enabled=true']);
  const definitions = manifests.filter(({ kind }) => kind === 'CustomResourceDefinition');
  const rejected = await cluster.apply(NAMESPACE, [...definitions, ...manifests]);
  if (rejected.length > 0) throw new Error(rejected.join('\n'));
  const url = `/api/v1/namespaces/${NAMESPACE}/serviceaccounts/barnabas-operator/token`;
  const request = { apiVersion: 'authentication.k8s.io/v1', kind: 'TokenRequest', spec: { expirationSeconds: 3_600 } };
  const { body } = await server.request<{ readonly message?: string; readonly status?: { readonly token?: string } }>(
    ...(['POST', url, JSON.stringify(request)] as const),
  );
  if (body.status?.token === undefined) throw new Error(`no token: ${body.message}`);
  fs.writeFileSync(path.join(directory, 'token'), body.status.token);
}

/** Resources with the fields of Strimzi's quick start, and a certificate like those that Strimzi issues. */
async function quickStart(suite: OperatorSuite, server: ApiServer): Promise<void> {
  const config = { 'retention.ms': 7_200_000, 'segment.bytes': 1_073_741_824 };
  await suite.apply('topics', 'Topic', 'my-topic', { partitions: 1, replicas: 1, config });
  await suite.becomes("a topic with Strimzi's fields is created", () => suite.isReady(`${API}/topics/my-topic`));
  const resource = { type: 'topic', name: 'my-topic', patternType: 'literal' };
  const acls = [{ resource, operations: ['Create', 'Describe', 'Write'], host: '*' }];
  const user = { authentication: { type: 'tls' }, authorization: { type: 'simple', acls } };
  await suite.apply('users', 'User', 'my-user', user);
  await suite.becomes('a user gets a certificate that logs in', async () => {
    const { data = {} } = (await suite.get(`/api/v1/namespaces/${NAMESPACE}/secrets/my-user-barnabas`)) ?? {};
    const properties = Buffer.from(data['client.properties'] ?? '', 'base64').toString();
    return suite.canAuthenticate(suite.file('my-user.properties', properties), 'my-topic');
  });
  suite.is('and may not see other topics', !(await suite.canAuthenticate(suite.file('my-user.properties'))), undefined);
  const connector = { tasksMax: 2, config: { file: '/opt/LICENSE', topic: 'my-topic' } };
  const wrong = await suite.apply('connectors', 'Connector', 'my-source', connector);
  suite.is('a connector without a class is rejected', wrong.status === 422, wrong.body.message);
  const right = await suite.apply('connectors', 'Connector', 'my-source', { class: 'FileStreamSource', ...connector });
  suite.is('and taken with one', right.status === 201, right.body.message);
  for (const resourcePath of ['connectors/my-source', 'users/my-user'])
    await server.request('DELETE', `${API}/${resourcePath}`);
  await suite.becomes('a deleted user leaves', async () => (await suite.get(`${API}/users/my-user`)) === undefined);
  await server.request('PATCH', `${API}/connectors/my-source`, RELEASE, 'application/merge-patch+json');
}

/** The target is the operator's probe port, which serves HTTP but not gRPC. The topics stay empty. */
async function durableCalls(suite: OperatorSuite, server: ApiServer): Promise<void> {
  const stringData = { signingSecret: `whsec_${btoa('x'.repeat(24))}` };
  const secret = { apiVersion: 'v1', kind: 'Secret', metadata: { name: 'hooks' }, stringData };
  await server.request('POST', `/api/v1/namespaces/${NAMESPACE}/secrets`, JSON.stringify(secret));
  const signingSecret = { secretKeyRef: { name: 'hooks' } };
  const text = 'syntax = "proto3"; package shop; message M { string id = 1; } service Cart { rpc Add(M) returns (M); }';
  const service = { name: 'shop.Cart', files: [{ path: 'cart.proto', text }], keyField: 'id', signingSecret };
  await suite.apply('registeredservices', 'RegisteredService', 'cart', {
    ...service,
    target: { url: `grpc://${suite.probes}` },
  });
  await suite.apply('pushsubscriptions', 'PushSubscription', 'hooks', {
    topic: 'my-topic',
    target: { url: `http://${suite.probes}/` },
    signingSecret,
  });
  const { body } = await suite.apply('registeredservices', 'RegisteredService', 'wrong', { topic: 'wrong' });
  suite.is('a service without files is rejected', /must have one of files/.test(body.message ?? ''), body.message);
  const reasons = { 'registeredservices/cart': 'TargetDown', 'pushsubscriptions/hooks': 'AsDeclared' };
  for (const [resourcePath, reason] of Object.entries(reasons)) {
    await suite.becomes(
      `${resourcePath} is ${reason}`,
      async () => (await suite.condition(`${API}/${resourcePath}`))?.reason === reason,
    );
    await server.request('DELETE', `${API}/${resourcePath}`);
    await suite.becomes('and is deleted', async () => (await suite.get(`${API}/${resourcePath}`)) === undefined);
  }
  const { out } = await suite.barnabas('subscriptions', 'list', '--json');
  suite.is(
    'their subscriptions are gone, and their topics stay',
    out === '[]\n' && (await suite.has('shop.Cart')),
    out,
  );
}

/** Deletes a resource without its operator. */
const RELEASE = JSON.stringify({ metadata: { finalizers: null } });

async function prove(suite: OperatorSuite, server: ApiServer): Promise<void> {
  const topic = (name: string) => `${API}/topics/${name}`;
  let operator = await suite.startOperator('--http', suite.probes);

  await suite.apply('topics', 'Topic', 'orders', { partitions: 2, config: { 'retention.ms': 3_600_000 } });
  await suite.becomes('a Topic is created in the cluster', () => suite.has('orders'));
  await suite.becomes('its Ready condition is true', () => suite.isReady(topic('orders')));
  const table = await server.request<Resource>(
    ...(['GET', `${API}/topics`, undefined, undefined, 'application/json;as=Table;v=v1;g=meta.k8s.io'] as const),
  );
  const cells = table.body.rows?.[0]?.cells;
  suite.is(
    'kubectl get shows partitions and whether it is ready',
    cells?.slice(0, 4).join() === 'orders,2,,True',
    cells,
  );
  await suite.barnabas('configs', 'alter', '--topic', 'orders', '--set', 'retention.ms=5', '--set', 'flush.ms=5');
  await suite.becomes('settings that were changed by hand go back', async () =>
    /^KEY.*\nretention\.ms +3600000 .*\n$/.test((await suite.barnabas('configs', 'describe', '--topic', 'orders')).out),
  );
  await suite.apply('topics', 'Topic', 'orders', { partitions: 1 });
  await suite.becomes('reducing the partition count is rejected in the condition', async () =>
    /Partitions cannot be removed/.test((await suite.condition(topic('orders')))?.message ?? ''),
  );
  await suite.apply('topics', 'Topic', 'orders', { partitions: 3 });
  await suite.becomes('increasing the partition count succeeds', () => suite.isReady(topic('orders')));

  const rejections = [
    { spec: { partition: 3 }, why: /\.spec\.partition: field not declared in schema/ },
    { spec: { config: { 'retention.m': 3 } }, why: /\.spec\.config\.retention\.m: field not declared in schema/ },
    { spec: { partitions: 'three' }, why: /spec\.partitions/ },
  ];
  for (const { spec, why } of rejections) {
    const { status, body } = await suite.apply('topics', 'Topic', 'wrong', spec);
    const isRejected = status >= 400 && why.test(body.message ?? '');
    suite.is(`the API server refuses ${JSON.stringify(spec)}`, isRejected, body.message);
  }
  const { body } = await suite.apply('users', 'User', 'wrong', { acls: [{ operation: 'read' }] });
  suite.is('and a rule about nothing', /must have at least one of topic, group/.test(body.message ?? ''), body.message);

  await suite.apply('users', 'User', 'shop', { acls: [{ topic: 'orders', operation: 'read,write' }] });
  const properties = suite.file('shop.properties');
  const logIn = async () => {
    const { data = {} } = (await suite.get(`/api/v1/namespaces/${NAMESPACE}/secrets/shop-barnabas`)) ?? {};
    fs.writeFileSync(properties, Buffer.from(data['client.properties'] ?? '', 'base64'));
    return suite.canAuthenticate(properties);
  };
  await suite.becomes('a User gets a Secret whose client.properties authenticate', logIn);
  await suite.barnabas('users', 'remove', 'shop');
  await suite.becomes('and does so again after its password was removed by hand', logIn);
  const secret = { apiVersion: 'v1', kind: 'Secret', metadata: { name: 'own' }, stringData: { password: 'chosen' } };
  await server.request('POST', `/api/v1/namespaces/${NAMESPACE}/secrets`, JSON.stringify(secret));
  await suite.apply('users', 'User', 'ann', {
    password: { secretKeyRef: { name: 'own' } },
    acls: [{ topic: 'orders', operation: 'describe' }],
  });
  await suite.becomes('a User has the password of the Secret that it names', async () => {
    const login = 'sasl.username=ann\nsasl.password=chosen\n';
    return suite.canAuthenticate(
      suite.file('ann.properties', `${fs.readFileSync(suite.file('place.properties'), 'utf8')}${login}`),
    );
  });
  await quickStart(suite, server);
  await durableCalls(suite, server);
  await suite.apply('schemas', 'Schema', 'orders-value', { schema: '"string"' });
  await suite.becomes('a Schema is registered', () => suite.isReady(`${API}/schemas/orders-value`));

  await suite.apply('clientquotas', 'ClientQuota', 'all', {
    clientId: '<default>',
    quotas: { producer_byte_rate: 7_000_000 },
  });
  await suite.apply('groups', 'Group', 'parcels', { config: { 'share.delivery.count.limit': 3 } });
  await suite.apply('mirrors', 'Mirror', 'west', { config: { 'bootstrap.servers': '127.0.0.1:1' } });
  for (const resourcePath of ['clientquotas/all', 'groups/parcels']) {
    await suite.becomes(`${resourcePath} is as declared`, () => suite.isReady(`${API}/${resourcePath}`));
  }
  await suite.becomes('a mirror that reaches no other cluster is not ready', async () =>
    /^(Starting|SourceFailed)$/.test((await suite.condition(`${API}/mirrors/west`))?.reason ?? ''),
  );
  const renames = [
    { plural: 'users', kind: 'User', name: 'shop', spec: { name: 'Shop' } },
    {
      plural: 'clientquotas',
      kind: 'ClientQuota',
      name: 'all',
      spec: { clientId: 'a', quotas: { producer_byte_rate: 1 } },
    },
  ];
  for (const { plural, kind, name, spec } of renames) {
    const { status, body: response } = await suite.apply(plural, kind, name, spec);
    suite.is(
      `a ${kind} cannot be renamed`,
      status === 422 && /cannot be changed/.test(response.message ?? ''),
      response.message,
    );
  }
  await suite.apply('topics', 'Topic', 'rival', { name: 'orders', partitions: 9, deletionPolicy: 'Delete' });
  await suite.becomes('the older of two resources for one topic owns it', async () =>
    /Topic orders already declares orders/.test((await suite.condition(topic('rival')))?.message ?? ''),
  );
  await server.request('DELETE', topic('rival'));
  await suite.becomes('the other goes', async () => (await suite.get(topic('rival'))) === undefined);
  await suite.becomes('and leaves the topic', () => suite.has('orders'));

  await suite.apply('topics', 'Topic', 'passing', { deletionPolicy: 'Delete' });
  await suite.becomes('a Topic with deletionPolicy Delete is made', () => suite.isReady(topic('passing')));
  for (const name of ['orders', 'passing']) await server.request('DELETE', topic(name));
  await suite.becomes('its deletion deletes the topic', async () => !(await suite.has('passing')));
  await suite.becomes('and ends', async () => (await suite.get(topic('passing'))) === undefined);
  await suite.becomes('the other topic, with Retain, stays', () => suite.has('orders'));
  await server.request('DELETE', `${API}/users/ann`);
  await suite.becomes(
    'a deleted User cannot log in any more',
    async () =>
      /^shop /m.test((await suite.barnabas('users', 'list')).out) &&
      !/^ann /m.test((await suite.barnabas('users', 'list')).out),
  );

  const page = async (name: string) => (await fetch(`http://${suite.probes}/${name}`)).text();
  suite.is('it is ready', /"ready"/.test(await page('readyz')), undefined);
  const metrics = await page('metrics');
  suite.is('and counts resources', /operator_resources\{kind="User",ready="true"\} 1/.test(metrics), metrics);

  await suite.stopNode();
  await suite.apply('topics', 'Topic', 'without', {});
  await suite.becomes('an unreachable cluster is reported in the condition', async () =>
    /^(NETWORK_EXCEPTION|BROKER_NOT_AVAILABLE)$/.test((await suite.condition(topic('without')))?.reason ?? ''),
  );
  await suite.restartNode();
  await suite.becomes('and gets its topic once it does', () => suite.has('without'));

  await operator.kill();
  await suite.apply('topics', 'Topic', 'meanwhile', {});
  operator = await suite.startOperator();
  await suite.becomes('a killed operator resumes once its lease has expired', () => suite.has('meanwhile'));
  const second = await suite.startOperator();
  await operator.stop();
  await suite.apply('topics', 'Topic', 'second', {});
  await suite.becomes('another operator takes over from one that stops', () => suite.has('second'));

  await server.restart();
  await suite.apply('topics', 'Topic', 'restarted', {});
  await suite.becomes('an API server that restarts does no harm', () => suite.has('restarted'));
  suite.is('nor ends the operator', !second.hasExited, undefined);

  await second.stop();
  const shop = `${API}/users/shop`;
  await server.request('DELETE', shop);
  suite.is('a User stays while no operator runs', (await suite.get(shop)) !== undefined, undefined);
  await server.request('PATCH', shop, RELEASE, 'application/merge-patch+json');
  suite.is('and goes without its finalizer', (await suite.get(shop)) === undefined, undefined);
}

async function main(): Promise<number> {
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'barnabas-operator-'));
  const server = await ApiServer.start(directory);
  const authority = makeAuthority({ commonName: 'operator', days: 1 });
  const { key, certificate } = makeCertificate({ commonName: 'node', hosts: ['127.0.0.1'], days: 1 }, authority);
  const tls = { 'ssl.keystore.key': key, 'ssl.keystore.certificate.chain': certificate };
  const [gateway = 0, broker = 0, probes = 0] = await reservePorts(3);
  const listeners = {
    'gateway.listeners': `SECURED://127.0.0.1:${gateway}`,
    listeners: `SECURED://127.0.0.1:${broker},INTERNAL://127.0.0.1:0`,
  };
  const dataDir = path.join(directory, 'data');
  const clients = makeAuthority({ commonName: 'clients', days: 1 });
  const trust = { 'listener.name.secured.ssl.truststore.certificates': clients.certificate };
  const config = { ...NODE, ...tls, ...listeners, ...trust, 'push.allowed.destinations': `127.0.0.1:${probes}` };
  const start = () => startNode({ dataDir, logger: silentLogger, config });
  const node = await start();
  const suite = new OperatorSuite(server, directory, start, node, `127.0.0.1:${probes}`);
  const trusted = suite.file('ca.crt', authority.certificate);
  const place = `bootstrap.servers=${node.bootstrap}\nsecurity.protocol=SASL_SSL\nssl.truststore.location=${trusted}\n`;
  suite.file('place.properties', place);
  suite.file('admin.properties', `${place}sasl.username=admin\nsasl.password=a\n`);
  try {
    await install(server, directory);
    const data = { 'tls.crt': clients.certificate, 'tls.key': clients.key, 'ca.crt': clients.certificate };
    const secret = { apiVersion: 'v1', kind: 'Secret', metadata: { name: CLIENTS_CA }, stringData: data };
    await server.request('POST', `/api/v1/namespaces/${NAMESPACE}/secrets`, JSON.stringify(secret));
    await prove(suite, server);
  } finally {
    await suite.close();
    await suite.stopNode();
    await server.stop();
  }
  if (suite.failures === 0) fs.rmSync(directory, { recursive: true, force: true });
  else console.error(`logs: ${directory}`);
  return suite.failures === 0 ? 0 : 1;
}

endWith(main);
