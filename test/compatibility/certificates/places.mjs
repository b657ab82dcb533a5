// Every place that verifies a server. Each function starts one connection to { port, address, url }, with the truststore
// `ca`, and stops its processes at `signal`.
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import net from 'node:net';
import path from 'node:path';
import { promisify } from 'node:util';
import { ListBucketsCommand } from '@aws-sdk/client-s3';
import { load, repository } from './checks.mjs';

const run = (program, args, signal, env = {}) =>
  promisify(execFile)(program, args, { signal, killSignal: 'SIGKILL', env: { ...process.env, ...env } });
const barnabas = (args, signal, env) =>
  run(process.execPath, [path.join(repository, 'packages/tools/cli/dist/bin.js'), ...args], signal, env);
const chartScript = (name) => fs.readFileSync(path.join(repository, 'k8s/chart/scripts', name), 'utf8');

/** A directory like the one that Kubernetes mounts for a service account. */
function account(ca) {
  const directory = fs.mkdtempSync('account-');
  fs.copyFileSync(ca, path.join(directory, 'ca.crt'));
  fs.writeFileSync(path.join(directory, 'token'), 'token');
  return directory;
}

const TOKEN = [{ alg: 'RS256' }, { sub: 'system:serviceaccount:shop:web' }, {}]
  .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
  .join('.');

const connector = (name) => load(`libraries/connectors:${name}`);
const settingsOf = (name, config) =>
  new (connector('config/settings').Settings)(connector('index').connectors[name].config, config);
const truststoreOf = (ca, key = 'ssl.truststore.location') => (ca === undefined ? {} : { [key]: ca });
const securityOf = (ca) => ({ 'security.protocol': 'SSL', ...truststoreOf(ca) });

async function listTopics(options, signal) {
  const client = new (load('libraries/client:index').BarnabasClient)(options);
  signal.addEventListener('abort', () => client.close(0));
  await client.admin().listTopics();
}

/** These use the default CAs if `ca` is undefined. */
const WITH_OPTIONAL_TRUSTSTORE = {
  'TypeScript client and mirror of Barnabas': ({ address, ca, signal }) =>
    listTopics({ bootstrap: address, security: securityOf(ca) }, signal),
  'TypeScript client with a connector': ({ address, ca, signal }) => {
    const tls = ca === undefined ? {} : { ca: fs.readFileSync(ca) };
    return listTopics({ bootstrap: address, connector: load('core/rpc:index').createConnector({ tls }) }, signal);
  },
  'push delivery': ({ url, ca }) => {
    const targets = (name) => load(`front-ends/edge-calls:targets/${name}`);
    const { systemClock: clock, systemTimers: timers } = load('core/common:node/system');
    const store = new (load('core/rpc:index').CertificateStore)({ name: 'push', sources: { truststoreLocation: ca } });
    const { LOOPBACK_DESTINATIONS } = targets('destinations');
    const guard = new (targets('destination-guard').DestinationGuard)(LOOPBACK_DESTINATIONS, async () => ['127.0.0.1']);
    const tlsContext = () => load('core/common:node/trust').createTlsContext(store.current);
    const parts = { guard, tlsContext, clock, timers, dial: (host, port) => net.connect({ host, port }) };
    return targets('open-target').openTarget(targets('target-url').parseTargetUrl(url), '', parts).probe('request');
  },
  'mirror of Kafka': ({ address, ca, signal }) => {
    const timers = load('core/common:node/system').systemTimers;
    const options = { servers: address, clientId: 'test', security: securityOf(ca), timers, onFault() {} };
    return listTopics(load('front-ends/kafka-source:kafka-cluster-link').kafkaLink(options).reached, signal);
  },
  'PostgreSQL connectors': ({ address, ca }) => {
    const { connect, connectionConfig } = connector('postgres/connection');
    const url = `postgresql://ann@${address}/shop?${ca ? `sslmode=verify-full&sslrootcert=${ca}` : 'ssl=true'}`;
    return connect(connectionConfig(settingsOf('PostgresSinkConnector', { 'connection.url': url })));
  },
  'MySQL connectors': ({ address, ca }) => {
    const { connect, connectionOptions } = connector('mysql/connection');
    const url = `mysql://ann@${address}/shop?sslMode=VERIFY_CA${ca ? `&sslCa=${ca}` : ''}`;
    return connect(connectionOptions(settingsOf('MysqlSinkConnector', { 'connection.url': url })));
  },
  'Redis connectors': ({ address, ca }) =>
    connector('redis/connection').RedisConnection.open(
      settingsOf('RedisSinkConnector', { 'redis.uri': `rediss://${address}/1`, ...truststoreOf(ca) }),
    ),
  'AMQP connectors': ({ address, ca }) =>
    connector('amqp/connection').connect(
      settingsOf('AmqpSinkConnector', { 'amqp.url': `amqps://${address}`, ...truststoreOf(ca) }),
      () => {},
    ),
  'MQTT connectors': ({ address, ca, signal }) => {
    const config = { 'mqtt.url': `mqtts://${address}`, 'mqtt.topic': 'a', ...truststoreOf(ca) };
    return connector('index')
      .connectors.MqttSinkConnector.createTask()
      .start(config, { signal, log() {} });
  },
  'Elasticsearch connector': ({ url, ca, signal }) => {
    const config = { 'connection.url': url, ...truststoreOf(ca, 'elastic.https.ssl.truststore.location') };
    const client = new (connector('elasticsearch/client').SearchClient)(
      settingsOf('ElasticsearchSinkConnector', config),
    );
    return client.request({ method: 'GET', path: '/' }, signal);
  },
};

const WITH_TRUSTSTORE = {
  'command line': ({ address, ca, signal }) => {
    fs.writeFileSync('profile', `security.protocol=SSL\nssl.truststore.location=${ca}\n`, { mode: 0o600 });
    return barnabas(['--profile', './profile', '-b', address, 'topics', 'list'], signal);
  },
  'keys of Kubernetes service accounts': ({ url, ca }) => {
    const options = { audience: 'log', jwksUrl: url, credentialsDirectory: account(ca) };
    return new (load('server/auth:index').ServiceAccountMechanism)(options).authenticate(TOKEN);
  },
  operator: ({ url, ca, signal }) => {
    const server = { url, caFile: ca, tokenFile: path.join(account(ca), 'token') };
    return new (load('tools/operator:kubernetes-api').KubernetesApi)(server).send('GET', '/api', { signal });
  },
  "the chart's rack.cjs": ({ url, ca, signal }) =>
    run(process.execPath, ['-e', chartScript('rack.cjs')], signal, {
      KUBERNETES_API: url,
      TOKEN_DIR: account(ca),
      NODE_EXTRA_CA_CERTS: ca,
    }),
  "the chart's shrink.cjs": ({ port, ca, signal }) =>
    run(process.execPath, ['-e', chartScript('shrink.cjs'), 'forget', 'namespace', 'release'], signal, {
      KUBERNETES_SERVICE_HOST: '127.0.0.1',
      KUBERNETES_SERVICE_PORT: String(port),
      ACCOUNT_DIR: account(ca),
    }),
};

const WITHOUT_TRUSTSTORE = {
  JWKS: ({ url }) => new (load('server/auth:index').OauthBearerMechanism)({ jwksUrl: url }).authenticate(TOKEN),
  'token endpoint': ({ url }) =>
    load('core/rpc:sasl/oauth-client')
      .clientCredentialsLogin({ url, clientId: 'a', clientSecret: 'b' })
      .ready('', { client() {} }),
  'OpenID Connect': ({ url }) =>
    new (load('front-ends/edge-console:sign-on/provider').Provider)({ issuerUrl: url, clientId: 'a' }).begin(false),
  'S3: tiered storage, backups and connectors': ({ url }) => {
    // With keys, the SDK does not search this machine for credentials.
    const credentials = { accessKeyId: 'a', secretAccessKey: 'b' };
    const client = load('core/s3:client').createClient({
      endpoint: url,
      region: 'r',
      timeoutMs: 60_000,
      ...credentials,
    });
    return client.send(new ListBucketsCommand({}));
  },
  'OTLP export': ({ url }) => {
    const tracer = new (load('core/common:node/otlp-tracer').OtlpTracer)({ endpoint: url, serviceName: 'test' });
    tracer.begin({ name: 'span', kind: 'internal' }).end();
    return tracer.close();
  },
  'HTTP connectors': ({ url, signal }) =>
    connector('http/client').send({ method: 'GET', url }, settingsOf('HttpSinkConnector', {}), { signal, log() {} }),
  'Iceberg catalog': ({ url, signal }) =>
    connector('index')
      .connectors.IcebergSinkConnector.createTask()
      .start({ 'iceberg.catalog.uri': url, 'iceberg.tables': 'a.b' }, { signal, log() {} }),
  'schema registry of converters': ({ url }) => {
    const { SchemaRegistry } = load('libraries/connect:converters/registry');
    return new SchemaRegistry({ 'schema.registry.url': url }, 'value', 'AVRO').byId(1);
  },
  'Connect REST client of the console': ({ url }) => {
    const client = { admin: () => ({ listPartitionReassignments() {} }) };
    const view = { client, connect: { url }, principal: 'User:ann', address: '' };
    return load('front-ends/edge-console:api/connect').pages.connectors(view);
  },
  'Connect REST client of the command line': ({ url }) =>
    load('tools/cli:commands/connect/rest-client').callWorker(url, 'GET', '/connectors'),
};

const python = (code, args, signal, env) =>
  run(process.env.PYTHON, ['-c', `import sys, barnabas as b; ${code}.admin.list_topics()`, ...args], signal, env);

/** A client gets its token before it connects to a node. */
const PYTHON = {
  'Python client': ({ address, ca, signal }) =>
    python('b.Client(sys.argv[1], tls=b.TLS(sys.argv[2]))', [address, ca], signal),
  'Python token endpoint': ({ url, address, ca, signal }) =>
    python(
      'b.Client(sys.argv[1], tls=True, credentials=b.OAuthClientCredentials(sys.argv[2], "a", "b"))',
      [address, url],
      signal,
      { SSL_CERT_FILE: ca },
    ),
};

const GO = {
  'Go client': ({ address, ca, signal }) => run('./go-client', [address, ca], signal),
  'Go token endpoint': ({ address, url, ca, signal }) =>
    run('./go-client', [address, ca, url], signal, { SSL_CERT_FILE: ca }),
};

const withoutCa = ([place, connect]) => [place, (target) => connect({ ...target, ca: undefined })];

export const PLACES = {
  truststore: { ...WITH_OPTIONAL_TRUSTSTORE, ...WITH_TRUSTSTORE },
  // The truststore is in NODE_EXTRA_CA_CERTS.
  default: { ...Object.fromEntries(Object.entries(WITH_OPTIONAL_TRUSTSTORE).map(withoutCa)), ...WITHOUT_TRUSTSTORE },
  python: PYTHON,
  go: GO,
};
