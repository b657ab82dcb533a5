/** Fetching tokens from an OAuth authorization server, which a local HTTP server simulates. */
import { createServer } from 'node:http';
import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { clientSecurity } from '../client-security.js';
import type { SecuritySettings } from '../client-security.js';

let server: Server;
let url: string;
let reply: (response: ServerResponse) => void;
const requests: { authorization: string | undefined; body: string }[] = [];

beforeAll(async () => {
  server = createServer((request: IncomingMessage, response) => {
    let body = '';
    request.setEncoding('utf8').on('data', (text: string) => (body += text));
    request.on('end', () => {
      requests.push({ authorization: request.headers.authorization, body });
      reply(response);
    });
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/token`;
});
afterAll(() => new Promise((resolve) => server.close(resolve)));
beforeEach(() => requests.splice(0));

const json =
  (fields: object, status = 200) =>
  (response: ServerResponse) =>
    response.writeHead(status, { connection: 'close' }).end(JSON.stringify(fields));

async function headers(settings: SecuritySettings) {
  const mergedConfig = { 'security.protocol': 'SASL_PLAINTEXT', 'sasl.mechanism': 'OAUTHBEARER', ...settings };
  const [login] = clientSecurity({ 'sasl.oauthbearer.token.endpoint.url': url, ...mergedConfig }).interceptors;
  await login?.ready?.('', { client: () => undefined } as never);
  await login?.ready?.('', { client: () => undefined } as never);
  return login?.headers('');
}

const client = {
  'sasl.oauthbearer.client.credentials.client.id': 'shop:1',
  'sasl.oauthbearer.client.credentials.client.secret': 'a secret',
};
const basic = (text: string) => `Basic ${Buffer.from(text).toString('base64')}`;

test('the OAuth client fetches a token with the client ID and secret, and caches it while it is valid', async () => {
  reply = json({ access_token: 'abc.def', expires_in: 60 });
  expect(await headers({ ...client, 'sasl.oauthbearer.scope': 'read write' })).toEqual({
    authorization: 'Bearer abc.def',
  });
  expect(requests).toEqual([
    { authorization: basic('shop:1:a secret'), body: 'grant_type=client_credentials&scope=read+write' },
  ]);
  await headers({ ...client, 'sasl.oauthbearer.header.urlencode': 'true' });
  expect(requests[1]).toEqual({ authorization: basic('shop%3A1:a%20secret'), body: 'grant_type=client_credentials' });
});

test('the OAuth client reads the client ID and secret from sasl.jaas.config', async () => {
  reply = json({ access_token: 'abc' });
  const line =
    'org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required clientId="a" clientSecret="b";';
  expect(await headers({ 'sasl.jaas.config': line })).toEqual({ authorization: 'Bearer abc' });
  expect(requests[0]?.authorization).toBe(basic('a:b'));
});

test.each<[string, (response: ServerResponse) => void, string, string]>([
  [
    'rejects the client',
    json({ error_description: 'unknown client' }, 401),
    'SASL_AUTHENTICATION_FAILED',
    '401 unknown client',
  ],
  ['is unavailable', json({}, 503), 'NETWORK_EXCEPTION', 'HTTP 503'],
  ['returns no valid token', json({ access_token: 'a\r\nb: c' }), 'SASL_AUTHENTICATION_FAILED', 'has no token'],
  ['closes the connection', (response) => response.destroy(), 'NETWORK_EXCEPTION', 'Cannot get a token from http'],
])(
  'the OAuth client fails without revealing the secret if the token endpoint %s',
  async (_, respond, errorName, message) => {
    reply = respond;
    const failure = await headers(client).catch((error: unknown) => error);
    expect(failure).toMatchObject({ errorName, message: expect.stringContaining(message) });
    expect(String(failure)).not.toContain('a secret');
  },
);

test('the OAuth client sends no token request without a client ID and secret', async () => {
  await expect(headers({})).rejects.toThrow('client.credentials.client.id');
  expect(requests).toEqual([]);
});
