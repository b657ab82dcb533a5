/**
 * The clients of examples/clients against a node that is secured as in docs/security.md: TLS with a password, SCRAM, a
 * token or a certificate. All authenticate as ann, who may read under the guide's ACLs.
 */
import { execFile } from 'node:child_process';
import { generateKeyPairSync, sign } from 'node:crypto';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { promisify } from 'node:util';
import { example, LANGUAGES, leftOut } from '../../support/examples';
import type { Language, Program } from '../../support/examples';
import { GroupMember } from '../../support/group-member';
import { NodeProcess, program, repository } from '../../support/node-process';
import { reservePorts } from '../../support/ports';

// Only ends a test that hangs.
jest.setTimeout(600_000);

const run = promisify(execFile);
/** Several minutes, for languages that download and build their dependencies. */
const FIRST_BUILD_MS = 900_000;
const PASSWORD = 'ann, "=secret" é';
/** The languages whose example implements SCRAM. The others are given a token. */
const WITH_SCRAM = ['python', 'java'] as const;

const present = LANGUAGES.filter((language) => leftOut(language) === undefined);
const withScram = WITH_SCRAM.filter((language) => present.includes(language));

const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'barnabas-secured-'));
const fileOf = (...names: string[]) => path.join(directory, ...names);
const page = fs.readFileSync(path.join(repository, 'docs', 'security.md'), 'utf8');

/** The guide's code blocks in this language, in order. */
const blocks = (language: string): string[] =>
  [...page.matchAll(new RegExp(`\`\`\`${language}\\n([\\s\\S]*?)\`\`\``, 'g'))].map(([, text = '']) => text);

let node: NodeProcess;
/** The listener for passwords and tokens, and the one for certificates. */
let address: string;
let certificateAddress: string;

/** Runs a command of the guide in its working directory. */
async function shell(line: string): Promise<string> {
  const environment = { PATH: `${fileOf('bin')}:${process.env['PATH'] ?? ''}`, HOME: directory };
  const options = { cwd: directory, env: { ...environment, BARNABAS_PROFILE: './admin.properties' } };
  return (await run('bash', ['-c', line], options)).stdout;
}

/** A token for ann, and the keys that verify it. */
function makeToken(): string {
  const { publicKey, privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  fs.writeFileSync(
    fileOf('jwks.json'),
    JSON.stringify({ keys: [{ ...publicKey.export({ format: 'jwk' }), kid: '1' }] }),
  );
  const encode = (value: object) => Buffer.from(JSON.stringify(value)).toString('base64url');
  const claims = { sub: 'ann', exp: Math.floor(Date.now() / 1000) + 3_600 };
  const text = `${encode({ alg: 'RS256', kid: '1' })}.${encode(claims)}`;
  return `${text}.${sign('sha256', Buffer.from(text), privateKey).toString('base64url')}`;
}

const token = makeToken();
const BY_CA = { BARNABAS_CA: fileOf('certs', 'ca.pem') };
const BY_PASSWORD = { ...BY_CA, BARNABAS_LOGIN: `ann:${PASSWORD}` };
const withSecurity = (one: Program, security: Readonly<Record<string, string>>): Program => ({
  ...one,
  environment: { ...one.environment, ...security },
});

beforeAll(async () => {
  fs.mkdirSync(fileOf('bin'));
  fs.writeFileSync(fileOf('bin', 'barnabas'), `#!/bin/sh\nexec '${process.execPath}' '${program}' "$@"\n`, {
    mode: 0o755,
  });
  fs.writeFileSync(fileOf('node.yaml'), (blocks('yaml')[0] ?? '').replaceAll('certs/', fileOf('certs/')));
  fs.writeFileSync(fileOf('password.txt'), `${PASSWORD}\n`);
  await shell('barnabas certs dev --client ann');
  const [port = 0] = await reservePorts(1);
  certificateAddress = `127.0.0.1:${port}`;
  const set = {
    // The guide's configuration on free ports, plus OAuth tokens and a listener for certificates.
    'gateway.listeners': `CLIENT://127.0.0.1:0,CERTIFICATE://${certificateAddress}`,
    listeners: 'CLIENT://127.0.0.1:0,INTERNAL://127.0.0.1:0',
    'controller.listeners': 'CONTROLLER://127.0.0.1:0',
    'http.port': '0',
    'listener.security.protocol.map': 'CLIENT:SASL_SSL,CERTIFICATE:SSL,INTERNAL:SSL,CONTROLLER:SSL',
    'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-512,OAUTHBEARER',
    'sasl.oauthbearer.jwks.endpoint.url': fileOf('jwks.json'),
    'listener.name.certificate.ssl.client.auth': 'required',
    'ssl.principal.mapping.rules': 'RULE:^CN=(.*)$/$1/',
  };
  node = new NodeProcess({
    args: [
      ...['start', '--json', '--stop-with-stdin', '--log-level', 'error', '--config', fileOf('node.yaml')],
      ...['--data-dir', fileOf('data'), ...Object.entries(set).flatMap(([key, value]) => ['--set', `${key}=${value}`])],
    ],
  });
  address = (await node.ready).bootstrap;
  fs.writeFileSync(fileOf('admin.properties'), (blocks('properties')[0] ?? '').replace('127.0.0.1:7600', address));
  for (const line of blocks('sh').join('\n').split('\n')) {
    if (/^barnabas (topics create|users set|acls add)/.test(line)) await shell(line);
  }
  await shell('echo hello | barnabas produce clicks');
});

afterAll(async () => {
  await node?.stop();
  fs.rmSync(directory, { recursive: true, force: true });
});

/** Joins a group, and leaves when it has read the record. */
async function readsAs(what: string, one: Program, bootstrap: string): Promise<void> {
  let hasRead: (value: string) => void = () => {};
  const value = new Promise<string>((resolve) => (hasRead = resolve));
  const member = new GroupMember({
    program: one,
    bootstrap: [bootstrap],
    group: `billing-${what}`,
    topic: 'clicks',
    listener: {
      onJoined() {},
      onAssigned() {},
      onGone() {},
      onRecord: (_partition, _offset, text) => hasRead(text),
      onUnexpectedLine: (line) => hasRead(line),
    },
  });
  const earlyExit = member.exited.then(({ code }) => `it has ended with ${code}`);
  const result = await Promise.race([value, earlyExit]);
  member.signal('SIGTERM');
  expect([result, await member.exited]).toEqual(['hello', { code: 0, signal: null }]);
}

const loggedIn = async (language: Language): Promise<string> => {
  const source = withScram.find((candidate) => candidate === language) ?? withScram[0];
  if (source === undefined) throw new Error('no language logs in by SCRAM here');
  const { command, args, environment } = await example(source, 'scram');
  const line = [command, ...args, address, 'ann'].map((word) => `'${word}'`).join(' ');
  const env = { ...process.env, ...environment, ...BY_CA };
  return (await run('bash', ['-c', `${line} < '${fileOf('password.txt')}'`], { env })).stdout.trim();
};

for (const language of LANGUAGES.filter((item) => !present.includes(item))) {
  it.skip(`${language}: ${leftOut(language)}`, () => {});
}

describe.each(present)('%s', (language) => {
  let group: Program;
  beforeAll(async () => {
    group = await example(language, 'group');
  }, FIRST_BUILD_MS);

  it('the example client consumes with password authentication', () =>
    readsAs(`${language}-plain`, withSecurity(group, BY_PASSWORD), address));

  it(
    'the example client consumes with SCRAM authentication',
    async () => {
      const BARNABAS_TOKEN = await loggedIn(language);
      expect(BARNABAS_TOKEN).toMatch(/^scram\./);
      await readsAs(`${language}-scram`, withSecurity(group, { ...BY_CA, BARNABAS_TOKEN }), address);
    },
    FIRST_BUILD_MS,
  );

  it('the example client consumes with an OAuth token', () =>
    readsAs(`${language}-oauth`, withSecurity(group, { ...BY_CA, BARNABAS_TOKEN: token }), address));

  it('the example client consumes with a client certificate', () => {
    const security = { ...BY_CA, BARNABAS_CERTIFICATE: fileOf('certs', 'ann.pem') };
    return readsAs(`${language}-certificate`, withSecurity(group, security), certificateAddress);
  });

  it.each([
    ['a wrong password', { ...BY_CA, BARNABAS_LOGIN: 'ann:guess' }, 'credentials are not valid'],
    ['no password', BY_CA, 'listener requires authentication'],
  ])('the example client exits with an authentication error when given %s', async (_, security, text) => {
    const { command, args, environment } = withSecurity(group, security);
    const env = { ...process.env, ...environment };
    const completion = run(command, [...args, address, 'billing-refused', 'clicks'], { env, timeout: 300_000 });
    await expect(completion).rejects.toMatchObject({ code: 1, stderr: expect.stringContaining(text) as string });
  });
});

const itIf = (language: Language) => (present.includes(language) ? it : it.skip);

itIf('python')('the Python snippet in the security guide connects', async () => {
  const { command } = await example('python', 'quickstart');
  // The guide links to these settings. `npm run check -- channels` compares the example's with the manual's.
  const connection = fs.readFileSync(path.join(repository, 'examples/clients/python/connection.py'), 'utf8');
  const lines = [
    `import base64, grpc`,
    /^OPTIONS\b.*?^\]$/ms.exec(connection)?.[0],
    `from barnabas.v1 import metadata_service_pb2 as metadata, metadata_service_pb2_grpc`,
    `password = open("password.txt", "rb").readline().strip()`,
    (blocks('python')[0] ?? '').replace('localhost:7600', address),
    `stub = metadata_service_pb2_grpc.MetadataServiceStub(channel)`,
    `print([topic.name for topic in stub.GetMetadata(metadata.GetMetadataRequest()).topics])`,
  ];
  const { stdout } = await run(command, ['-c', lines.join('\n')], { cwd: directory });
  expect(stdout).toContain("'clicks'");
});

for (const language of ['python', 'go', 'ruby', 'cpp'] as const) {
  itIf(language)(`the ${language} quickstart produces and consumes with a password`, async () => {
    const { command, args, environment } = withSecurity(await example(language, 'quickstart'), BY_PASSWORD);
    const env = { ...process.env, ...environment };
    const { stdout } = await run(command, [...args, address, 'clicks'], { env });
    expect(stdout).toMatch(/ hello 9$/m);
  });
}

describe('openssl', () => {
  const connect = (version: string) =>
    run('bash', [
      '-c',
      `openssl s_client -connect ${address} -servername localhost -verify_hostname localhost -verify_return_error ` +
        `-CAfile '${fileOf('certs', 'ca.pem')}' -alpn h2 -${version} </dev/null 2>&1`,
    ]);

  it.each(['tls1_2', 'tls1_3'])(`trusts the node over %s`, async (version) => {
    const { stdout } = await connect(version);
    expect(stdout).toContain('Verify return code: 0 (ok)');
    expect(stdout).toContain('ALPN protocol: h2');
  });

  it('gets no connection over TLS 1.1', async () => {
    await expect(connect('tls1_1')).rejects.toMatchObject({ code: 1 });
  });
});
