import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { clientSecurity } from '../client-security.js';
import type { SecuritySettings } from '../client-security.js';
import { CredentialsAuthenticator } from './credentials-authenticator.js';
import { loginOf, parseJaas, usersOf } from './jaas.js';
import { PlainMechanism } from './plain.js';
import { formatScramCredential, makeScramCredential, parseScramCredential } from './scram-credential.js';
import type { ScramCredential } from './scram-credential.js';

const basic = (pair: string) => `Basic ${Buffer.from(pair).toString('base64')}`;
const AUTHENTICATION_FAILED = { errorName: 'SASL_AUTHENTICATION_FAILED' };
const directory = mkdtempSync(path.join(tmpdir(), 'barnabas-sasl-'));
afterAll(() => rmSync(directory, { recursive: true }));

describe('PLAIN', () => {
  test('SASL/PLAIN accepts a configured password, and returns the same error for every kind of failure', async () => {
    const authenticator = new CredentialsAuthenticator([new PlainMechanism(new Map([['alice', 'se:cret']]))]);
    expect(await authenticator.authenticate(basic('alice:se:cret'))).toMatchObject({ principal: 'User:alice' });
    const responses = await Promise.all(
      [basic('alice:secret'), basic('bob:se:cret'), basic('alice'), 'Basic', 'Digest x', ''].map((header) =>
        Promise.resolve(authenticator.authenticate(header)).catch((error: unknown) => error),
      ),
    );
    expect(new Set(responses.map((error) => (error as Error).message)).size).toBe(1);
    expect(responses[0]).toMatchObject(AUTHENTICATION_FAILED);
    expect(() => authenticator.authenticate(undefined)).toThrow('requires authentication');
  });

  test('SASL/PLAIN caches the password check of a user stored in the metadata log, until the user is removed', async () => {
    const users = new Map<string, readonly ScramCredential[]>();
    users.set('olga', [await makeScramCredential('SCRAM-SHA-512', 'pickle')]);
    const credentialsOf = (user: string) => users.get(user) ?? [];
    const authenticator = new CredentialsAuthenticator([new PlainMechanism(new Map(), { credentialsOf })]);
    const identity = await authenticator.authenticate(basic('olga:pickle'));
    // The result is cached, so it is returned synchronously.
    expect(authenticator.authenticate(basic('olga:pickle'))).toBe(identity);
    users.delete('olga');
    expect(identity.isValid()).toBe(false);
    await expect(authenticator.authenticate(basic('olga:pickle'))).rejects.toMatchObject(AUTHENTICATION_FAILED);
  });
});

test('PLAIN accepts a password whether its stored credential was normalized or not', async () => {
  const users = new Map([
    ['old', [await makeScramCredential('SCRAM-SHA-256', 'm2')]],
    ['new', [await makeScramCredential('SCRAM-SHA-256', 'm²')]],
  ]);
  const plainMechanism = new PlainMechanism(new Map(), { credentialsOf: (user) => users.get(user) ?? [] });
  for (const user of ['old', 'new']) {
    const value = Buffer.from(`${user}:m²`).toString('base64');
    expect(await plainMechanism.authenticate(value)).toMatchObject({ principal: `User:${user}` });
  }
  const credential = users.get('new')?.[0] as ScramCredential;
  expect(parseScramCredential('SCRAM-SHA-256', formatScramCredential(credential))).toEqual(credential);
});

test('SCRAM credentials are derived as in RFC 7677, and round-trip as text', async () => {
  // The RFC's example: user "user", password "pencil". scram.test.ts checks its exchange.
  const salt = Buffer.from('W22ZaJ0SNY7soEsUEjb6gQ==', 'base64');
  const credential = await makeScramCredential('SCRAM-SHA-256', 'pencil', { salt });
  expect(credential.storedKey.toString('base64')).toBe('WG5d8oPm3OtcPnkdi4Uo7BkeZkBFzpcXkuLmtbsT4qY=');
  expect(credential.serverKey.toString('base64')).toBe('wfPLwcE6nTWhTAmQ7tl2KeoiWGPlZqQxSrmfPwDl2dU=');
  const text = formatScramCredential(credential);
  expect(parseScramCredential('SCRAM-SHA-256', text)).toEqual(credential);
  expect(parseScramCredential('SCRAM-SHA-512', text)).toBeUndefined();
  expect(parseScramCredential('SCRAM-SHA-256', text.replace('4096', '1'))).toBeUndefined();
});

test('the JAAS parser reads user lists and client credentials, and does not echo an invalid line in its error', () => {
  const logins = parseJaas(
    'org.apache.kafka.common.security.plain.PlainLoginModule required username="node" password="a \\"b\\";" user_alice="x" user_bob=y;',
  );
  expect(loginOf(logins)).toEqual({ username: 'node', password: 'a "b";' });
  expect([...usersOf(logins)]).toEqual([
    ['alice', 'x'],
    ['bob', 'y'],
  ]);
  expect(() => parseJaas('password=hush')).toThrow(/^(?!.*hush)/);
});

// The results are those of Kafka's JaasConfig.
test.each([
  ["M required username='ann' password='it\\'s';", { username: 'ann', password: "it's" }],
  ['M REQUIRED password="a\\tb\\101" // a comment\n username="x"/* another */;', { username: 'x', password: 'a\tbA' }],
  ['M required username="ann"password=\'"\' ;', { username: 'ann', password: '"' }],
  ['A required;\nB optional username=ann\n password=a=b/c;', { username: 'ann', password: 'a=b/c' }],
])('parses the JAAS line %j as %j', (text, login) => expect(loginOf(parseJaas(text))).toEqual(login));

test.each(['M required username="ann"', 'M required username;', 'M username="ann";', 'M required =x;', 'M;', ';'])(
  'rejects the invalid JAAS line %j',
  (text) => expect(() => parseJaas(text)).toThrow('must be a JAAS line'),
);

describe('client security settings with Kafka’s keys', () => {
  test('sends PLAIN and OAUTHBEARER credentials as an authorization header', () => {
    const { interceptors } = clientSecurity({
      'security.protocol': 'SASL_PLAINTEXT',
      'sasl.username': 'alice',
      'sasl.password': 'secret',
    });
    expect(interceptors[0]?.headers('')).toEqual({ authorization: basic('alice:secret') });
    const file = path.join(directory, 'token');
    writeFileSync(file, 'abc\n');
    const bearer = clientSecurity({
      'security.protocol': 'SASL_PLAINTEXT',
      'sasl.mechanism': 'OAUTHBEARER',
      'sasl.oauthbearer.token.endpoint.url': pathToFileURL(file).href,
    });
    expect(bearer.interceptors[0]?.headers('')).toEqual({ authorization: 'Bearer abc' });
  });

  test.each<[SecuritySettings & Record<string, string>, string]>([
    [{ 'security.protocol': 'TLS' }, 'security.protocol must be'],
    [{ 'security.protocol': 'SASL_SSL' }, 'PLAIN requires sasl.username'],
    [{ 'security.protocol': 'SSL', 'ssl.truststore.type': 'JKS' }, 'ssl.truststore.type must be PEM'],
    [{ 'security.protocol': 'SSL', 'ssl.enabled.protocols': 'TLSv1.1' }, 'ssl.enabled.protocols may list only'],
    [{ 'security.protocol': 'SSL', 'ssl.cipher.suites': 'RC4' }, 'ssl.cipher.suites may list only'],
    [
      {
        'security.protocol': 'SSL',
        'ssl.enabled.protocols': 'TLSv1.2',
        'ssl.cipher.suites': 'TLS_AES_128_GCM_SHA256',
      },
      'no cipher suite for the versions in ssl.enabled.protocols (TLSv1.2)',
    ],
    [{ 'ssl.protocol': 'TLS' }, 'ssl.protocol is not a client security setting'],
  ])('rejects the client security settings %j', (settings, message) => {
    expect(() => clientSecurity(settings)).toThrow(message);
  });
});
