/** Sessions, SCRAM exchanges and derived credentials, on a node and a gateway in another process. */
import { createHash, generateKeyPairSync, sign } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { text } from 'node:stream/consumers';
import { CREDENTIALS_METADATA_VERSION } from '@barnabas/metadata';
import { CLUSTER_NAME, v1 } from '@barnabas/protocol';
import { createConnector, ScramClient } from '@barnabas/rpc';
import { NodeProcess } from '../support/node-process.js';
import type { ReadyLine } from '../support/node-process.js';
import { addressOf, until } from '../support/nodes.js';
import { basic, SecuredNode } from '../support/secured-node.js';

const directory = mkdtempSync(path.join(tmpdir(), 'barnabas-credentials-'));
const signer = generateKeyPairSync('rsa', { modulusLength: 2048 });
const connector = createConnector();
const MANY_GROUPS = Array.from({ length: 500 }, (_, index) => createHash('sha1').update(String(index)).digest('hex'));
let issuer: string;
let secured: SecuredNode;
let gateway: NodeProcess;
let other: ReadyLine;
/** The claims of the ID token for each authorization code. */
const codes: object[] = [];

function tokenOf(claims: object): string {
  const iat = Math.floor(Date.now() / 1000);
  const parts = [{ alg: 'RS256' }, { iss: issuer, aud: 'log', sub: 'carol', iat, exp: iat + 3_600, ...claims }];
  const signed = parts.map((part) => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.');
  return `${signed}.${sign('sha256', Buffer.from(signed), signer.privateKey).toString('base64url')}`;
}

const provider = createServer((request, response) => {
  void text(request).then((body) => {
    const claims = codes[Number(new URLSearchParams(body).get('code'))] ?? {};
    const pages: Record<string, object> = {
      '/keys': { keys: [signer.publicKey.export({ format: 'jwk' })] },
      '/token': { access_token: 'x', token_type: 'Bearer', id_token: tokenOf(claims) },
    };
    const metadata = { issuer, authorization_endpoint: `${issuer}/authorize`, token_endpoint: `${issuer}/token` };
    response.setHeader('content-type', 'application/json').end(JSON.stringify(pages[request.url ?? ''] ?? metadata));
  });
});

/** Keeps cookies, and checks the default header limits of nginx. */
class Browser {
  constructor(readonly cookies = new Map<string, string>()) {}

  async open(route: string, body?: object, url = `http://${other.http}`) {
    const cookie = [...this.cookies.values()].join('; ');
    const response = await fetch(`${url}/console/${route}`, {
      redirect: 'manual',
      headers: { cookie, 'content-type': 'application/json', 'x-barnabas-console': '1' },
      ...(body && { method: 'POST', body: JSON.stringify(body) }),
    });
    expect(cookie.length).toBeLessThan(8_000);
    expect(JSON.stringify([...response.headers]).length).toBeLessThan(4_000);
    for (const line of response.headers.getSetCookie()) {
      const name = line.slice(0, line.indexOf('='));
      if (line.includes('Max-Age=0')) this.cookies.delete(name);
      else this.cookies.set(name, line.slice(0, line.indexOf(';')));
    }
    return { status: response.status, location: response.headers.get('location') ?? '', text: await response.text() };
  }

  /** Returns the route to which the provider sends the browser. */
  async beginSignIn(claims: object, page = ''): Promise<string> {
    const { searchParams } = new URL((await this.open(`oidc/login?moved=1&page=${page}`)).location);
    return `oidc/callback?state=${searchParams.get('state')}&code=${codes.push({ ...claims, nonce: searchParams.get('nonce') }) - 1}`;
  }
}

const addAcl = (principal: string, resourceName: string, permission: 'ALLOW' | 'DENY' = 'ALLOW') =>
  secured
    .client()
    .admin()
    .acls()
    .create([{ principal, operation: 'READ', resourceType: 'TOPIC', resourceName, permission }]);

beforeAll(async () => {
  await once(provider.listen(0, '127.0.0.1'), 'listening');
  issuer = `http://127.0.0.1:${(provider.address() as AddressInfo).port}`;
  const config = {
    'listener.security.protocol.map': 'CLIENT:SASL_PLAINTEXT',
    'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-512,OAUTHBEARER',
    'sasl.oauthbearer.jwks.endpoint.url': `${issuer}/keys`,
    'barnabas.sasl.oauthbearer.groups.claim.name': 'groups',
    'authorizer.class.name': 'StandardAuthorizer',
    'console.oidc.issuer.url': issuer,
    'console.oidc.client.id': 'log',
    'console.oidc.redirect.url': 'http://127.0.0.1/console/oidc/callback',
    'console.oidc.session.secret': 's'.repeat(32),
  };
  secured = await SecuredNode.start({ config });
  const settings = Object.entries({
    ...config,
    'sasl.oauthbearer.expected.audience': 'log',
    'gateway.listeners': 'CLIENT://127.0.0.1:0',
    'http.port': 0,
    'inter.broker.listener.name': 'INTERNAL',
    'controller.quorum.bootstrap.servers': addressOf(secured.node, 'controller'),
  }).flatMap((pair) => ['--set', pair.join('=')]);
  const args = ['start', '--json', '--role', 'gateway', '--data-dir', path.join(directory, 'data'), ...settings];
  gateway = new NodeProcess({ args, logFile: path.join(directory, 'log') });
  for (const topic of ['orders', 'payroll', 'news'])
    await secured.text('admin', `/v1/topics/${topic}/records`, '{"word":"stored"}');
  other = await gateway.ready;
}, 120_000);
afterAll(async () => {
  connector.close();
  await gateway.kill();
  await secured.stop();
  provider.close().closeAllConnections();
  rmSync(directory, { recursive: true });
});

test('a session with 500 groups works at another gateway, under ACLs that are added later', async () => {
  const browser = new Browser();
  await browser.open(await browser.beginSignIn({ groups: [...MANY_GROUPS, 'yard', 'zoo'] }));
  const reads = async () =>
    (await browser.open('api/messages?topic=orders', undefined, secured.url)).text.includes('stored');
  expect(await reads()).toBe(false);
  await addAcl('Group:yard', 'orders');
  await until(reads);
  await until(async () => (await browser.open('api/messages?topic=orders')).text.includes('stored'));
  await addAcl('Group:zoo', 'orders', 'DENY');
  await until(async () => !(await reads()));
});

test('two tabs sign in after abandoned attempts, and one sign-out ends both cookies on all gateways', async () => {
  const browser = new Browser();
  for (let count = 0; count < 30; count++) await browser.beginSignIn({});
  const [first, second] = [await browser.beginSignIn({}, 'first'), await browser.beginSignIn({}, 'second')];
  expect((await browser.open(first)).location).toMatch(/#first$/);
  const copy = new Browser(new Map(browser.cookies));
  expect((await browser.open(second)).location).toMatch(/#second$/);
  const statusOfCopy = async () => (await copy.open('api/me', undefined, secured.url)).status;
  expect(await statusOfCopy()).toBe(200);
  expect((await browser.open('api/sign-out', {})).status).toBe(200);
  await until(async () => (await statusOfCopy()) === 401);
});

test('a SCRAM exchange is completed once, whichever process serves each step', async () => {
  await secured.client().admin().users().setPassword('dora', 'pencil');
  const headers = { authorization: basic('dora', 'pencil') };
  await until(async () =>
    (await (await fetch(`http://${other.http}/console/api/me`, { headers })).text()).includes('dora'),
  );
  const [here, there] = [secured.node.bootstrap ?? '', other.bootstrap];
  const step = (address: string, message: string, state = '') =>
    connector
      .channel(address)
      .client(v1.AuthenticationServiceDefinition)
      .authenticate({ mechanism: 'SCRAM-SHA-512', message, state });
  for (const begins of [here, there]) {
    for (const completes of [here, there]) {
      const client = new ScramClient('SCRAM-SHA-512', 'dora', 'pencil');
      const { message, state } = await step(begins, client.first);
      const final = await client.final(message);
      expect((await step(completes, final, state)).token).not.toBe('');
      for (const again of [here, there])
        await expect(step(again, final, state)).rejects.toThrow('already been completed');
    }
  }
});

test('a later deny ACL applies to omitted groups and to delegation tokens, which gain no rights', async () => {
  const bearer = (claims: object) => `Bearer ${tokenOf(claims)}`;
  const derive = async (authorization: string, owner = '') => {
    const tokens = secured.channel(authorization).client(v1.DelegationTokenServiceDefinition);
    const { token, hmac } = await tokens.createDelegationToken(v1.CreateDelegationTokenRequest.create({ owner }));
    return basic(token?.tokenId ?? '', hmac);
  };
  const statuses = (topic: string, all: readonly string[]) =>
    Promise.all(
      all.map(async (authorization) => {
        const response = await secured.fetch('', `/v1/topics/${topic}/records`, undefined, {
          headers: { authorization },
        });
        await response.text();
        return response.status;
      }),
    );
  const omitted = bearer({ hasgroups: true });
  const denied = [
    omitted,
    await derive(omitted),
    await derive(bearer({ groups: ['guests'] })),
    await derive(basic('admin'), 'User:carol'),
  ];
  const allowed = [bearer({}), await derive(bearer({ groups: ['staff'] })), await derive(basic('admin'), 'User:ann')];
  for (const group of ['staff', '*']) await addAcl(`Group:${group}`, 'news');
  await addAcl('User:*', 'payroll');
  await until(async () => (await statuses('payroll', denied)).every((status) => status === 200));
  await addAcl('Group:guests', 'payroll', 'DENY');
  await until(async () => (await statuses('payroll', denied)).every((status) => status === 403));
  expect(await statuses('payroll', allowed)).toEqual([200, 200, 200]);
  expect(await statuses('news', [omitted, ...allowed])).toEqual([403, 403, 403, 403]);
});

test('the console warns of a missing audience, on the gateway that lacks it', async () => {
  await secured
    .client()
    .admin()
    .acls()
    .create([{ principal: 'User:carol', operation: 'DESCRIBE', resourceType: 'CLUSTER', resourceName: CLUSTER_NAME }]);
  const headers = { authorization: `Bearer ${tokenOf({})}` };
  const overview = async (url: string) => (await fetch(`${url}/console/api/overview`, { headers })).text();
  await until(async () => (await overview(secured.url)).includes('sasl.oauthbearer.expected.audience'));
  expect(JSON.parse(await overview(`http://${other.http}`))).toMatchObject({ warnings: [] });
});

test('a downgrade revives no session, and sessions and tokens from a lower level survive the upgrade', async () => {
  const status = async (browser: Browser) => (await browser.open('api/me')).status;
  const signIn = async (): Promise<Browser> => {
    const browser = new Browser();
    await browser.open(await browser.beginSignIn({}));
    expect(await status(browser)).toBe(200);
    return browser;
  };
  const setLevel = (level: number) =>
    secured
      .client()
      .admin()
      .updateFeatures([{ name: 'metadata.version', level, allowDowngrade: true }]);
  const createToken = async (): Promise<string> => {
    const { tokenId, hmac } = await secured.client().admin().delegationTokens().create();
    return basic(tokenId, hmac);
  };
  const [ended, open, tokens] = [await signIn(), await signIn(), [await createToken()]];
  await new Browser(new Map(ended.cookies)).open('api/sign-out', {});
  await until(async () => (await status(ended)) === 401);

  await setLevel(CREDENTIALS_METADATA_VERSION - 1);
  await until(async () => (await status(open)) === 401);
  expect(await status(ended)).toBe(401);
  const early = await signIn();
  tokens.push(await createToken());

  await setLevel(CREDENTIALS_METADATA_VERSION);
  expect((await early.open('api/me', undefined, secured.url)).status).toBe(200);
  for (const authorization of tokens)
    expect(await secured.text('', '/console/api/me', undefined, { headers: { authorization } })).toContain(
      'User:admin',
    );
});
