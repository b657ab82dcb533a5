import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { connect as connectTls } from 'node:tls';
import type { PeerCertificate } from 'node:tls';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { once } from 'node:events';
import { silentLogger, VirtualTime } from '@barnabas/common';
import { BarnabasError } from '@barnabas/protocol';
import { makeAuthority, makeCertificate } from '@barnabas/auth';
import type { ListenerIdentity } from '../admission.js';
import type { Caller } from '../caller.js';
import { createConnector } from '../channel-connector.js';
import type { ClientTls } from '../grpc/channel.js';
import { serve } from '../grpc/server.js';
import { service } from '../role.js';
import { StreamRecorder, record, TestDefinition, text } from '../test-kit/index.js';
import type { TestClient } from '../test-kit/index.js';
import type { Connector, RunningServer } from '../types.js';
import { CertificateStore } from './certificate-store.js';
import type { CertificateSources } from './certificate-store.js';
import type { CipherSuite } from './cipher-suites.js';
import type { ChannelTls, ListenerTls } from './credentials.js';
import { PrincipalMapper } from './principal-mapper.js';

const authority = makeAuthority({ commonName: 'The castle', days: 30 });
const other = makeAuthority({ commonName: 'Another castle', days: 30 });
const serverKey = makeCertificate({ commonName: 'broker-1', hosts: ['localhost', '127.0.0.1'], days: 30 }, authority);
const clientKey = makeCertificate({ commonName: 'surveyor', days: 30 }, authority);

const stores: CertificateStore[] = [];
const store = (sources: CertificateSources, more: { timers?: VirtualTime; refreshMs?: number } = {}) => {
  const certificateStore = new CertificateStore({ name: 'TEST', sources, timers: new VirtualTime(), ...more });
  stores.push(certificateStore);
  return certificateStore;
};
const sourcesOf = (key: typeof serverKey): CertificateSources => ({
  certificateChain: key.certificate,
  key: key.key,
  truststoreCertificates: authority.certificate,
});

let server: RunningServer | undefined;
let connector: Connector | undefined;
const callers: Caller[] = [];

async function listen(tls: ListenerTls, identity?: ListenerIdentity): Promise<void> {
  server = await serve({
    listen: { host: '127.0.0.1', port: 0 },
    services: [
      service(TestDefinition, {
        unary: async (request, { caller }) => {
          callers.push(caller);
          return request;
        },
        list: (_request, stream) => stream.handle({ onMessage() {}, onClose() {} }),
        chat: (stream) => stream.handle({ onMessage: (message) => void stream.write(message), onClose() {} }),
      }),
    ],
    tls,
    identity,
  });
}

function client(tls: ChannelTls | ClientTls | undefined, host = '127.0.0.1'): TestClient {
  connector?.close();
  connector = createConnector(tls === undefined ? {} : { tls });
  return connector.channel(`${host}:${server?.port}`).client(TestDefinition);
}

async function expectRejected(promise: Promise<unknown>): Promise<BarnabasError> {
  const error: unknown = await promise.then(
    () => undefined,
    (reason: unknown) => reason,
  );
  expect(error).toBeInstanceOf(BarnabasError);
  return error as BarnabasError;
}

afterEach(async () => {
  connector?.close();
  await server?.stop(0);
  for (const currentStore of stores.splice(0)) currentStore.close();
  callers.length = 0;
  connector = server = undefined;
});

test('a TLS client connects to a server with a certificate from a trusted CA, by address and by host name', async () => {
  await listen({ certificates: store(sourcesOf(serverKey)) });
  const certificates = store({ truststoreCertificates: authority.certificate });
  expect(text(await client({ certificates }).unary(record('by address')))).toBe('by address');
  expect(text(await client({ certificates }, 'localhost').unary(record('by name')))).toBe('by name');
  expect(callers[0]).toMatchObject({ principal: 'User:ANONYMOUS', address: '127.0.0.1' });
});

test('a client with fixed certificates connects to an IP address, and verifies it', async () => {
  await listen({ certificates: store(sourcesOf(serverKey)) });
  const ca = Buffer.from(authority.certificate);
  expect(text(await client({ ca }).unary(record('by address')))).toBe('by address');
  const wrongAddress = client({ ca, serverName: '127.0.0.2' }).unary(record(''));
  expect((await expectRejected(wrongAddress)).message).toContain("127.0.0.2 is not in the cert's list");
});

test('a TLS client fails to connect with an untrusted CA or a wrong host name, and so does a plaintext client', async () => {
  await listen({ certificates: store(sourcesOf(serverKey)) });
  const certificates = store({ truststoreCertificates: other.certificate });
  expect((await expectRejected(client({ certificates }).unary(record('')))).errorName).toBe('NETWORK_EXCEPTION');
  const trusted = store({ truststoreCertificates: authority.certificate });
  const wrongName = { certificates: trusted, serverName: 'broker-2' };
  expect((await expectRejected(client(wrongName).unary(record('')))).message).toContain('broker-2');
  expect(text(await client({ ...wrongName, checkHostName: false }).unary(record('unchecked')))).toBe('unchecked');
  await expectRejected(client(undefined).unary(record('')));
  expect(callers).toHaveLength(1);
});

test('derives the principal from the client certificate’s subject and the mapping rules', async () => {
  const mapper = new PrincipalMapper('RULE:^CN=([^,]+).*$/$1/U,DEFAULT');
  const identity = { name: 'SECURE', principalOf: (subject: string) => mapper.principalOf(subject) };
  await listen({ certificates: store(sourcesOf(serverKey)), clientAuth: 'required' }, identity);
  await client({ certificates: store(sourcesOf(clientKey)) }).unary(record(''));
  expect(callers[0]).toMatchObject({ principal: 'User:SURVEYOR', listener: 'SECURE', gateway: undefined });
  const without = store({ truststoreCertificates: authority.certificate });
  await expectRejected(client({ certificates: without }).unary(record('')));
  expect(callers).toHaveLength(1);
});

test('with optional client authentication, a listener accepts a client without a certificate but rejects an untrusted one', async () => {
  const identity = { name: 'SECURE', principalOf: (subject: string) => `User:${subject}` };
  await listen({ certificates: store(sourcesOf(serverKey)), clientAuth: 'requested' }, identity);
  await client({ certificates: store({ truststoreCertificates: authority.certificate }) }).unary(record(''));
  expect(callers[0]?.principal).toBe('User:ANONYMOUS');
  const untrusted = makeCertificate({ commonName: 'stranger', days: 1 }, other);
  const error = await expectRejected(client({ certificates: store(sourcesOf(untrusted)) }).unary(record('')));
  expect(error.errorName).toBe('SASL_AUTHENTICATION_FAILED');
});

test('a listener negotiates only the enabled TLS versions', async () => {
  await listen({ certificates: store(sourcesOf(serverKey)), versions: ['TLSv1.3'] });
  const certificates = store({ truststoreCertificates: authority.certificate });
  await expectRejected(client({ certificates, versions: ['TLSv1.2'] }).unary(record('')));
  expect(text(await client({ certificates, versions: ['TLSv1.3'] }).unary(record('new')))).toBe('new');
});

test.each<[CipherSuite, string]>([
  ['TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256', 'TLSv1.2'],
  ['TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256', 'TLSv1.2'],
  ['TLS_CHACHA20_POLY1305_SHA256', 'TLSv1.3'],
])('a listener negotiates only the configured cipher suite %s', async (suite, version) => {
  await listen({ certificates: store(sourcesOf(serverKey)), cipherSuites: [suite] });
  const socket = connectTls({ port: server?.port, ca: authority.certificate, ALPNProtocols: ['h2'] });
  await once(socket, 'secureConnect');
  expect([socket.getCipher().standardName, socket.getProtocol()]).toEqual([suite, version]);
  socket.destroy();
  const certificates = store({ truststoreCertificates: authority.certificate });
  expect(text(await client({ certificates, cipherSuites: [suite] }).unary(record('same')))).toBe('same');
  await expectRejected(client({ certificates, cipherSuites: ['TLS_AES_128_GCM_SHA256'] }).unary(record('')));
});

test('a listener for both TLS and plaintext identifies each caller, and can stop while both kinds are connected', async () => {
  const identity = { name: 'MOVING', principalOf: (subject: string) => `User:${subject}` };
  await listen({ certificates: store(sourcesOf(serverKey)), clientAuth: 'required', acceptsPlaintext: true }, identity);
  const plainConnector = createConnector();
  const chat = new StreamRecorder(plainConnector.channel(`127.0.0.1:${server?.port}`).client(TestDefinition).chat());
  try {
    chat.stream.write(record('in plaintext'));
    await chat.until(() => chat.messages.length === 1);
    expect(text(await client(undefined).unary(record('plain')))).toBe('plain');
    expect(text(await client({ certificates: store(sourcesOf(clientKey)) }).unary(record('secure')))).toBe('secure');
    expect(callers.map(({ principal }) => principal)).toEqual(['User:ANONYMOUS', 'User:CN=surveyor']);
    const without = store({ truststoreCertificates: authority.certificate });
    await expectRejected(client({ certificates: without }).unary(record('')));
    await server?.stop(100);
  } finally {
    plainConnector.close();
  }
});

async function certificateShown(): Promise<PeerCertificate> {
  const socket = connectTls({ port: server?.port ?? 0, ca: authority.certificate, ALPNProtocols: ['h2'] });
  await once(socket, 'secureConnect');
  const certificate = socket.getPeerCertificate();
  socket.destroy();
  return certificate;
}

describe('certificate renewal', () => {
  const directory = mkdtempSync(path.join(tmpdir(), 'barnabas-tls-'));
  const file = path.join(directory, 'server.pem');
  const write = (key: typeof serverKey) => writeFileSync(file, key.key + key.certificate);
  afterAll(() => rmSync(directory, { recursive: true }));

  test('a listener uses a valid renewed certificate for new connections, and keeps existing streams open', async () => {
    write(serverKey);
    const time = new VirtualTime();
    const renewed = store({ keystoreLocation: file }, { timers: time, refreshMs: 100 });
    await listen({ certificates: renewed });
    const recorder = new StreamRecorder(
      client({ certificates: store({ truststoreCertificates: authority.certificate }) }).chat(),
    );
    recorder.stream.write(record('before'));
    await recorder.until(() => recorder.messages.length === 1);

    const next = makeCertificate({ commonName: 'renewed', hosts: ['localhost'], days: 60 }, authority);
    write(next);
    time.advance(100);
    expect((await certificateShown()).subject.CN).toBe('renewed');
    recorder.stream.write(record('after'));
    await recorder.until(() => recorder.messages.length === 2);

    for (const useless of ['half a file', serverKey.key + next.certificate]) {
      writeFileSync(file, useless);
      time.advance(100);
      expect((await certificateShown()).subject.CN).toBe('renewed');
    }
    write(makeCertificate({ commonName: 'old', days: 1, notBefore: new Date(0) }, authority));
    time.advance(100);
    expect((await certificateShown()).subject.CN).toBe('renewed');
  });

  test('a listener reads the key and certificate from a directory laid out as a Kubernetes Secret', () => {
    const secret = mkdtempSync(path.join(directory, 'secret-'));
    writeFileSync(path.join(secret, 'tls.key'), serverKey.key);
    writeFileSync(path.join(secret, 'tls.crt'), serverKey.certificate);
    expect(store({ keystoreLocation: secret }).current.cert?.toString()).toBe(serverKey.certificate.trim());
  });

  test('a listener warns once about an unusable keystore, and reports the days until expiry', () => {
    write(serverKey);
    const warnings: string[] = [];
    const days: number[] = [];
    const certificateStore = new CertificateStore({
      name: 'TEST',
      sources: { keystoreLocation: file },
      timers: new VirtualTime(),
      logger: { ...silentLogger, warn: (_, { reason }) => void warnings.push(String(reason)) },
      metrics: {
        counter: () => ({ add() {} }),
        gauge: () => ({ set: (value) => void days.push(value) }),
        sampled() {},
        histogram: () => ({ observe() {} }),
      },
    });
    writeFileSync(file, '');
    certificateStore.refresh();
    certificateStore.refresh();
    certificateStore.close();
    expect(warnings).toEqual([expect.stringContaining('contains no PEM certificate')]);
    expect(days[0]).toBeGreaterThan(29.9);
    expect(days[0]).toBeLessThan(30);
  });
});

test.each<[CertificateSources, string]>([
  [{ keystoreLocation: '/nowhere/key.pem' }, 'ssl.keystore.location cannot be read'],
  [{ certificateChain: serverKey.certificate }, 'contains no PEM private key'],
  [{ certificateChain: serverKey.certificate, key: clientKey.key }, 'key values mismatch'],
  [{ truststoreCertificates: 'none' }, 'the truststore contains no PEM certificate'],
])('rejects unusable certificates at startup (case %#)', (sources, message) => {
  expect(() => new CertificateStore({ name: 'TEST', sources })).toThrow(message);
});

describe('ssl.principal.mapping.rules', () => {
  const subject = 'CN=kafka1,OU=SME,O=mycp,L=Fulton';

  // From Kafka's documentation and KIP-371.
  test.each([
    ['DEFAULT', `User:${subject}`],
    ['RULE:^CN=(.*?),OU=(.*?),O=(.*?),L=(.*?)$/$1@$2/', 'User:kafka1@SME'],
    ['RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/,RULE:^CN=(.*?),OU=(.*?),.*$/$1@$2/U,DEFAULT', 'User:KAFKA1@SME'],
    ['RULE:^cn=(.*?),ou=(.*?).*$/$1/L, DEFAULT', `User:${subject}`],
    ['RULE:^.*[Cc][Nn]=([a-zA-Z0-9.]*).*$/$1/L', 'User:kafka1'],
  ])('maps a certificate subject to a principal with %s', (rules, principal) => {
    expect(new PrincipalMapper(rules).principalOf(subject)).toBe(principal);
  });

  test.each(['', 'RULE:^CN=(.*)$', 'RULE:^CN=(.*$/$1/', 'DEFAULTS', 'RULE:a/b/X'])(
    'rejects the invalid principal mapping rule %j',
    (rules) => {
      expect(() => new PrincipalMapper(rules)).toThrow(/Invalid rule .* in ssl.principal.mapping.rules/);
    },
  );

  test('rejects a certificate subject that no principal mapping rule matches', () => {
    const ofKafka = new PrincipalMapper('RULE:^1.2.840.113549.1.9.1=#[0-9a-f]+,CN=(.*)$/$1/');
    expect(ofKafka.principalOf('emailAddress=a@b,CN=ann')).toBe('User:ann');
    expect(() => new PrincipalMapper('RULE:^CN=(a)$/$1/').principalOf(subject)).toThrow('No rule in');
  });
});
