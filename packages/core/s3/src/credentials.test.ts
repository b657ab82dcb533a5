/** Each source of credentials, and their renewal. Every endpoint is a mock on loopback. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { S3Bucket } from './index.js';
import { errorXml, isolateFromAws, MockAws } from './test-kit/mock-aws.js';
import type { Received, Reply } from './test-kit/mock-aws.js';

const HOUR_MS = 3_600_000;
const directory = mkdtempSync(path.join(tmpdir(), 'barnabas-aws-'));
afterAll(() => rmSync(directory, { recursive: true }));

function file(name: string, text: string): string {
  writeFileSync(path.join(directory, name), text);
  return path.join(directory, name);
}

let mock: MockAws;
let issued: number;

/** Issues the keys role-1, role-2 and so on, each valid for an hour. */
function issuer({ url, body, headers }: Received): Reply | undefined {
  if (url.pathname.startsWith('/logs')) return undefined;
  if (url.pathname === '/latest/api/token') return [200, 'session'];
  if (url.pathname.endsWith('/security-credentials/')) return [200, 'role'];
  const token =
    new URLSearchParams(String(body)).get('WebIdentityToken') ??
    headers.authorization ??
    headers['x-aws-ec2-metadata-token'];
  if (token !== 'jwt' && token !== 'session')
    return [403, `<ErrorResponse>${errorXml('InvalidIdentityToken')}</ErrorResponse>`];
  const keys = {
    AccessKeyId: `role-${++issued}`,
    SecretAccessKey: 's',
    Expiration: new Date(Date.now() + HOUR_MS).toISOString(),
  };
  if (url.pathname !== '/') return [200, JSON.stringify({ ...keys, Token: 't' })];
  const xml = Object.entries({ ...keys, SessionToken: 't' }).map(([name, value]) => `<${name}>${value}</${name}>`);
  const result = `<AssumeRoleWithWebIdentityResult><Credentials>${xml.join('')}</Credentials></AssumeRoleWithWebIdentityResult>`;
  return [200, `<AssumeRoleWithWebIdentityResponse>${result}</AssumeRoleWithWebIdentityResponse>`];
}

beforeEach(async () => {
  isolateFromAws();
  issued = 0;
  mock = new MockAws();
  mock.reply = issuer;
  await mock.start();
  Object.assign(process.env, { AWS_ENDPOINT_URL: mock.url, AWS_EC2_METADATA_SERVICE_ENDPOINT: mock.url });
});
afterEach(async () => {
  jest.useRealTimers();
  isolateFromAws();
  await mock.stop();
});

function open(environment: Readonly<Record<string, string>>): S3Bucket {
  Object.assign(process.env, environment);
  return new S3Bucket({ bucket: 'logs', region: 'eu-west-1', timeoutMs: 30_000 });
}

/** The access key ID with which a request is signed. */
async function keyOf(bucket: S3Bucket): Promise<string | undefined> {
  await bucket.get('a');
  const request = mock.requests.findLast(({ url }) => url.pathname === '/logs/a');
  return /Credential=([^/]+)/.exec(request?.headers.authorization ?? '')?.[1];
}

const webIdentity = (token: string) => ({
  AWS_ROLE_ARN: 'arn:aws:iam::111111111111:role/a',
  AWS_WEB_IDENTITY_TOKEN_FILE: file(`token-${token}`, token),
});

test.each<[string, () => Record<string, string>]>([
  ['a web identity (IRSA)', () => webIdentity('jwt')],
  [
    'the container endpoint (Pod Identity)',
    () => ({
      AWS_CONTAINER_CREDENTIALS_FULL_URI: `${mock.url}/credentials`,
      AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE: file('container', 'jwt'),
    }),
  ],
  // AWS_EC2_METADATA_SERVICE_ENDPOINT is the mock.
  ['an instance profile', () => ({ AWS_EC2_METADATA_DISABLED: 'false' })],
])('credentials from %s are cached, and renewed when they expire', async (_, environment) => {
  const bucket = open(environment());
  expect([await keyOf(bucket), await keyOf(bucket)]).toEqual(['role-1', 'role-1']);
  expect(mock.requests.at(-1)?.headers['x-amz-security-token']).toBe('t');
  const timers = ['setTimeout', 'clearTimeout', 'setImmediate', 'setInterval', 'nextTick', 'queueMicrotask'] as const;
  jest.useFakeTimers({ now: Date.now() + 2 * HOUR_MS, doNotFake: [...timers] });
  expect(await keyOf(bucket)).toBe('role-2');
});

test('AWS credentials come from a profile, unless the environment has keys', async () => {
  const profiles = file('profiles', '[logs]\naws_access_key_id = profile\naws_secret_access_key = s\n');
  expect(await keyOf(open({ AWS_SHARED_CREDENTIALS_FILE: profiles, AWS_PROFILE: 'logs' }))).toBe('profile');
  expect(await keyOf(open({ AWS_ACCESS_KEY_ID: 'variable', AWS_SECRET_ACCESS_KEY: 's' }))).toBe('variable');
});

test('without AWS credentials, no request is sent and the error names the remedy', async () => {
  await expect(open({}).resolveCredentials()).rejects.toThrow(/cannot obtain AWS credentials.*IAM role/);
  expect(mock.requests).toEqual([]);
});

test('an STS failure is not mistaken for a missing object, and is not cached', async () => {
  const bucket = open(webIdentity('jwt'));
  mock.reply = () => [404, `<ErrorResponse>${errorXml('NotFound')}</ErrorResponse>`];
  await expect(bucket.get('a')).rejects.toThrow('cannot obtain AWS credentials');
  mock.reply = issuer;
  expect(await keyOf(bucket)).toBe('role-1');
});

test('an AWS credentials file is read even if it appears or changes after startup', async () => {
  const bucket = open({ AWS_SHARED_CREDENTIALS_FILE: path.join(directory, 'later') });
  await expect(bucket.resolveCredentials()).rejects.toThrow('cannot obtain AWS credentials');
  for (const key of ['first', 'the-second']) {
    file('later', `[default]\naws_access_key_id = ${key}\naws_secret_access_key = s\n`);
    expect(await keyOf(bucket)).toBe(key);
  }
});
