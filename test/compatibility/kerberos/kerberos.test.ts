/**
 * Authentication with real Kerberos tickets: a local MIT KDC, a node, the barnabas command, and librdkafka on the Kafka
 * listener. `npm run suite -- kerberos` installs the required packages.
 */
import { execFile, spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { promisify } from 'node:util';
import { reservePorts } from '../../support/ports';
import { program, repository, Server } from '../../support/server';

const run = (file: string, args: readonly string[]) =>
  promisify(execFile)(file, args, { env: { ...process.env, ...variables } });
const modules = path.join(repository, '.cache', 'kerberos', 'node_modules');

const SERVICE = 'barnabas/castle.example';
/** Clients derive this name from the advertised address. */
const KAFKA_SERVICE = 'barnabas/127.0.0.1';
const REALM = 'CASTLE.EXAMPLE';
let directory: string;
let kdc: ChildProcess | undefined;
let server: Server | undefined;
/** The environment for all programs, which would otherwise use the machine's own realm. */
let variables: Record<string, string> = {};

afterEach(async () => {
  await server?.stop();
  if (kdc?.exitCode === null) {
    kdc.kill();
    await once(kdc, 'exit');
  }
  if (directory !== undefined) rmSync(directory, { recursive: true });
});

/** A realm with two users and the nodes' service. It uses only TCP, because `reservePorts` holds the UDP port. */
async function startKdc(): Promise<void> {
  const [port = 0] = await reservePorts(1);
  const file = (name: string) => path.join(directory, name);
  const localAddress = `127.0.0.1:${port}`;
  writeFileSync(
    file('krb5.conf'),
    `[libdefaults]
 default_realm = ${REALM}
 dns_lookup_kdc = false
 dns_lookup_realm = false
 dns_canonicalize_hostname = false
 rdns = false
 udp_preference_limit = 1
[realms]
 ${REALM} = {
  kdc = ${localAddress}
 }
`,
  );
  writeFileSync(
    file('kdc.conf'),
    `[kdcdefaults]
 kdc_listen = ""
 kdc_tcp_listen = ${localAddress}
[realms]
 ${REALM} = {
  database_name = ${file('principal')}
  key_stash_file = ${file('stash')}
 }
[logging]
 kdc = FILE:${file('kdc.log')}
`,
  );
  variables = {
    KRB5_CONFIG: file('krb5.conf'),
    KRB5_KDC_PROFILE: file('kdc.conf'),
    KRB5CCNAME: `FILE:${file('tickets')}`,
    KRB5RCACHEDIR: directory,
    NODE_PATH: modules,
  };
  await run('/usr/sbin/kdb5_util', ['create', '-s', '-r', REALM, '-P', 'master']);
  const queries = [
    ...['ann', 'bob'].map((user) => `addprinc -pw ${user}-secret ${user}`),
    `addprinc -randkey ${SERVICE}`,
    `addprinc -randkey ${KAFKA_SERVICE}`,
    `ktadd -k ${file('keytab')} ${SERVICE} ${KAFKA_SERVICE}`,
  ];
  for (const query of queries) await run('/usr/sbin/kadmin.local', ['-r', REALM, '-q', query]);
  kdc = spawn('/usr/sbin/krb5kdc', ['-n', '-r', REALM], {
    stdio: ['ignore', 'ignore', 'pipe'],
    env: { ...process.env, ...variables },
  });
  // The KDC logs this once it is listening.
  if (kdc.stderr !== null) await Promise.race([once(kdc.stderr, 'data'), once(kdc, 'exit')]);
  if (kdc.exitCode !== null) throw new Error(`The KDC failed to start: ${readFileSync(file('kdc.log'), 'utf8')}`);
}

async function logIn(user: string): Promise<void> {
  const kinit = run('/usr/bin/kinit', [user]);
  kinit.child.stdin?.end(`${user}-secret\n`);
  await kinit;
}

/** The command's output, or its error. */
const barnabas = (...args: readonly string[]): Promise<string> =>
  run(process.execPath, [program, '--profile', path.join(directory, 'client.properties'), ...args]).then(
    ({ stdout }) => stdout,
    ({ stderr }: { readonly stderr: string }) => stderr,
  );

test('a client with a ticket is let in under its name, and no other client', async () => {
  directory = mkdtempSync(path.join(tmpdir(), 'barnabas-kdc-'));
  await startKdc();
  const [kafkaPort = 0] = await reservePorts(1);
  server = await Server.start({
    dataDir: path.join(directory, 'node'),
    environment: variables,
    set: {
      'gateway.listeners': 'GATE://127.0.0.1:0',
      'kafka.listener': `GATE://127.0.0.1:${kafkaPort}`,
      'connections.max.reauth.ms': 1_000,
      'listener.security.protocol.map': 'GATE:SASL_PLAINTEXT',
      'sasl.enabled.mechanisms': 'GSSAPI',
      'sasl.kerberos.service.name': SERVICE,
      'barnabas.sasl.kerberos.keytab.location': path.join(directory, 'keytab'),
      'authorizer.class.name': 'StandardAuthorizer',
      'super.users': 'User:ann',
    },
  });
  const profile = {
    'bootstrap.servers': server.bootstrap,
    'security.protocol': 'SASL_PLAINTEXT',
    'sasl.mechanism': 'GSSAPI',
    'sasl.kerberos.service.name': SERVICE,
  };
  const lines = Object.entries(profile).map(([key, value]) => `${key}=${value}\n`);
  writeFileSync(path.join(directory, 'client.properties'), lines.join(''));

  const kcat = (...args: readonly string[]) => {
    const settings = ['security.protocol=SASL_PLAINTEXT', 'sasl.mechanism=GSSAPI', 'sasl.kerberos.kinit.cmd=true'];
    const options = [...settings, 'sasl.kerberos.service.name=barnabas'].flatMap((setting) => ['-X', setting]);
    return run('/usr/bin/kcat', ['-b', `127.0.0.1:${kafkaPort}`, ...options, ...args]);
  };

  expect(await barnabas('topics', 'create', 'letters')).not.toContain('letters created');
  await logIn('ann');
  await barnabas('topics', 'create', 'letters');
  expect(await barnabas('topics', 'list')).toContain('letters');
  writeFileSync(path.join(directory, 'letter'), 'to the castle');
  await kcat('-P', '-t', 'letters', path.join(directory, 'letter'));
  const read = await kcat('-C', '-t', 'letters', '-e', '-f', '%s\n');
  expect(read.stdout).toBe('to the castle\n');
  await logIn('bob');
  expect((await kcat('-L')).stdout).toContain(' 0 topics');
  expect(await barnabas('topics', 'list')).not.toContain('letters');
  expect(await barnabas('topics', 'delete', 'letters')).toContain('User:bob is not authorized to DELETE');
}, 180_000);
