/**
 * Single sign-on for the console, in Chromium through a default proxy against a real OpenID provider: 500 groups, two
 * tabs, the audit log, a second gateway, signing out, an expired session, and sign-ins that must fail.
 *
 *   npm run suite -- sign-on [--proxy nginx|haproxy]
 *
 * Exits with status 1 at the first step that fails.
 */
import assert from 'node:assert/strict';
import { parseArgs } from 'node:util';
import { readAuditEvents } from '@barnabas/client/internals';
import type { Page } from 'playwright-core';
import { addressOf, Nodes, reservePorts, until } from '../../support/nodes.js';
import { PAGE_TIMEOUT_MS, startBrowser } from '../console/browser.js';
import { HTTP_PROXIES, startHttpProxy } from '../console/http-proxy.js';
import { requireTools } from '../../support/tools.js';
import { endWith } from '../../support/suite-helpers.js';
import { CLIENT, startProvider } from './provider.js';

/** Shorter than the longest session of the console, and long enough for any sign-in. */
const TOKEN_SECONDS = 900;

/** Advances the clock of the nodes and the provider, which run in this process. */
function skipTime(ms: number): void {
  const now = Date.now.bind(Date);
  Date.now = () => now() + ms;
}

async function step(name: string, work: () => Promise<void>): Promise<void> {
  await work();
  console.log(`ok  ${name}`);
}

async function main(): Promise<void> {
  const { values } = parseArgs({ options: { proxy: { type: 'string', default: 'nginx' } } });
  const proxy = HTTP_PROXIES.find((kind) => kind === values.proxy);
  if (proxy === undefined) throw new Error(`--proxy must be ${HTTP_PROXIES.join(' or ')}`);
  requireTools(proxy);
  const [httpPort = 0, providerPort = 0, proxyPort = 0] = await reservePorts(3);
  const consoleUrl = `http://127.0.0.1:${proxyPort}/console/`;
  const config = {
    'gateway.listeners': 'GATE://127.0.0.1:0',
    'listener.security.protocol.map': 'GATE:SASL_PLAINTEXT',
    'barnabas.sasl.plain.users': 'admin:admin-secret',
    'authorizer.class.name': 'StandardAuthorizer',
    // The test prepares the cluster through the broker's listener, which needs no credentials.
    'super.users': 'User:admin;User:ANONYMOUS',
    'console.oidc.issuer.url': `http://localhost:${providerPort}`,
    'console.oidc.client.id': CLIENT.id,
    'console.oidc.client.secret': CLIENT.secret,
    'console.oidc.redirect.url': `${consoleUrl}oidc/callback`,
    'console.oidc.scopes': 'openid,email,groups',
    'console.oidc.sub.claim.name': 'email',
    'console.oidc.session.secret': 'a test secret of thirty-two characters',
  };
  const nodes = new Nodes();
  const browser = await startBrowser();
  let closeProvider = (): void => {};
  try {
    const node = await nodes.start({ name: 'main', config: { ...config, 'http.port': httpPort } });
    await startHttpProxy(proxy, proxyPort, httpPort);
    const client = nodes.client({ bootstrap: addressOf(node, 'broker') });
    await client.admin().createTopics([{ name: 'orders' }, { name: 'salaries' }]);
    await client.producer().send({ topic: 'orders', value: '{"total":17}' });
    await client
      .admin()
      .acls()
      .create([
        { principal: 'Group:sales', operation: 'READ', resourceType: 'TOPIC', resourceName: 'orders' },
        { principal: 'User:ann@example.org', operation: 'ALL', resourceType: 'TOPIC', resourceName: 'notes' },
      ]);

    const context = await browser.newContext();
    context.setDefaultTimeout(PAGE_TIMEOUT_MS);
    // The provider's pages link to a web font.
    await context.route(
      ({ hostname }) => hostname !== '127.0.0.1' && hostname !== 'localhost',
      (route) => route.abort(),
    );
    const page = await context.newPage();
    const problems: string[] = [];
    page.on('pageerror', (error) => problems.push(error.message));
    const cookies = async (): Promise<string> =>
      (await context.cookies(consoleUrl)).map(({ name, value }) => `${name}=${value}`).join('; ');
    const call = async (name: string, cookie: string, body?: object, url = consoleUrl, more = {}): Promise<number> => {
      const headers = { cookie, 'content-type': 'application/json', 'x-barnabas-console': '1', ...more };
      const response = await fetch(`${url}api/${name}`, {
        headers,
        ...(body && { method: 'POST', body: JSON.stringify(body) }),
      });
      await response.text();
      return response.status;
    };

    await step('a gateway runs while its provider is down, and says so at sign-in', async () => {
      const response = await fetch(`${consoleUrl}oidc/login`);
      assert.equal(response.status, 503);
      assert.match(await response.text(), /Cannot load the metadata of the OpenID provider/);
      assert.equal(await call('me', ''), 401);
    });
    const provider = await startProvider(providerPort, `${consoleUrl}oidc/callback`);
    closeProvider = () => provider.close();
    const others = Array.from({ length: 499 }, () => crypto.randomUUID());
    provider.groups.set('ann', [...others, 'sales']);

    const second = await context.newPage();
    second.on('pageerror', (error) => problems.push(error.message));
    let callback = '';
    page.on('request', (request) => void (request.url().includes('/oidc/callback?') && (callback = request.url())));
    await step('a user with 500 groups signs in from two tabs at once, and each returns to its page', async () => {
      await page.goto(`${consoleUrl}#/topics`);
      await second.goto(`${consoleUrl}#/messages/orders`);
      for (const tab of [page, second]) await openProvider(tab);
      for (const tab of [page, second]) await authenticate(tab, 'ann');
      await second.getByText(/^1 record;/).waitFor();
      await page.getByRole('link', { name: 'orders', exact: true }).waitFor();
      assert.equal(page.url(), `${consoleUrl}#/topics`);
      await page.locator('#who').getByText('ann@example.org').waitFor();
      assert.equal(await page.getByText('salaries').count(), 0);
      assert.equal(await page.evaluate('document.cookie'), '');
    });

    await step('signing in and browsing cause no denials or failed logins', async () => {
      for (const link of await page.getByRole('navigation').getByRole('link').all()) {
        const address = await link.getAttribute('href');
        await link.click();
        await page.locator(`#page[data-shows="${address}"]:not([aria-busy])`).waitFor();
      }
      await page.getByRole('navigation').getByRole('link', { name: 'Topics' }).click();
      await page.getByRole('button', { name: 'Create topic' }).click();
      await page.getByLabel('Name', { exact: true }).fill('not-hers');
      await page.getByRole('button', { name: 'Create', exact: true }).click();
      await page.getByText('not authorized to CREATE').waitFor();
      await page.getByRole('button', { name: 'Cancel' }).click();
      const rejected = async () =>
        (await readAuditEvents(client)).events
          .filter(({ outcome }) => outcome !== 'success')
          .map(({ action }) => action);
      await until(async () => (await rejected()).includes('CreateTopics'));
      assert.deepEqual(await rejected(), ['CreateTopics']);
    });

    await step(
      'the user has the rights of its principal and groups and no others, and its changes are audited',
      async () => {
        const cookie = await cookies();
        assert.equal(await call('sql', cookie, { sql: 'SELECT * FROM orders' }), 200);
        assert.equal(await call('delete-topic', cookie, { name: 'orders' }), 403);
        assert.equal(await call('create-topic', cookie, { name: 'notes' }), 200);
        assert.equal(
          await call('delete-topic', cookie, { name: 'notes' }, consoleUrl, { origin: provider.issuer }),
          403,
        );
        const headers = { authorization: `Basic ${btoa('admin:admin-secret')}` };
        const log = () =>
          fetch(new URL('/v1/topics/__audit_log/records', consoleUrl), { headers }).then((one) => one.text());
        await until(async () => /CreateTopics.*success.*User:ann@example.org.*console.*notes/.test(await log()));
      },
    );

    let otherUrl = '';
    await step('another gateway accepts the session', async () => {
      const voters = `${node.nodeId}@${addressOf(node, 'controller')}`;
      const other = await nodes.start({
        name: 'other',
        roles: ['gateway'],
        config: { ...config, 'controller.quorum.voters': voters },
      });
      otherUrl = `http://127.0.0.1:${other.http?.port}/console/`;
      assert.equal(await call('sql', await cookies(), { sql: 'SELECT * FROM orders' }, otherUrl), 200);
    });

    await step("the provider's response cannot be replayed, in this browser or another", async () => {
      assert.equal((await fetch(callback, { redirect: 'manual' })).status, 403);
      const started = await fetch(`${consoleUrl}oidc/login?moved=1`, { redirect: 'manual' });
      assert.ok(started.headers.get('location')?.startsWith(provider.issuer));
      const cookie = started.headers
        .getSetCookie()
        .map((line) => line.split(';')[0])
        .join('; ');
      assert.equal((await fetch(callback, { redirect: 'manual', headers: { cookie } })).status, 403);
    });

    await step('signing out ends the session, also in the other tab and on the other gateway', async () => {
      const copy = await cookies();
      await page.getByRole('button', { name: 'Sign out' }).click();
      await page.getByRole('heading', { name: 'Sign in' }).waitFor();
      assert.deepEqual([await call('me', await cookies()), await call('me', copy)], [401, 401]);
      await until(async () => (await call('me', copy, undefined, otherUrl)) === 401);
      await second.getByRole('link', { name: 'Consumer groups' }).click();
      await second.getByText('was signed out').waitFor();
      await second.close();
    });

    await step('the next sign-in asks for credentials, and the session expires with its ID token', async () => {
      provider.tokenSeconds = TOKEN_SECONDS;
      await context.clock.install();
      await signIn(page, 'ann');
      await page.locator('#who').getByText('ann@example.org').waitFor();
      const copy = await cookies();
      assert.equal(await call('me', copy), 200);
      const skippedMs = (TOKEN_SECONDS + 1) * 1_000;
      skipTime(skippedMs);
      await until(async () => (await call('me', copy)) === 401);
      await context.clock.fastForward(skippedMs);
      await page.locator('#session-notice').getByText('Your session has expired').waitFor();
      await page.reload();
      await page.getByText('Your session has expired').waitFor();
    });

    await step(
      'signing in again needs no password while the provider has a session, and renews the groups',
      async () => {
        provider.tokenSeconds = 3_600;
        provider.groups.set('ann', []);
        await page.getByRole('button', { name: 'Continue with single sign-on' }).click();
        await page.locator('#who').getByText('ann@example.org').waitFor();
        assert.equal(await call('sql', await cookies(), { sql: 'SELECT * FROM orders' }), 400);
      },
    );

    await step('an unverified email address is rejected, and passwords still work', async () => {
      await context.clearCookies();
      await page.reload();
      await signIn(page, 'unverified');
      await page.getByText('has not verified this email address').waitFor();
      await page.goto(`${consoleUrl}#/topics`);
      await page.getByLabel('User', { exact: true }).fill('admin');
      await page.getByLabel('Password', { exact: true }).fill('admin-secret');
      await page.getByRole('button', { name: 'Sign in', exact: true }).click();
      await page.getByRole('link', { name: 'salaries', exact: true }).waitFor();
      await page.getByRole('button', { name: 'Sign out' }).click();
      await page.getByRole('heading', { name: 'Sign in' }).waitFor();
    });
    assert.deepEqual(problems, []);
  } finally {
    await browser.close();
    closeProvider();
    await nodes.close();
  }
}

async function signIn(page: Page, user: string): Promise<void> {
  await openProvider(page);
  await authenticate(page, user);
}

async function openProvider(page: Page): Promise<void> {
  await page.getByRole('button', { name: 'Continue with single sign-on' }).click();
  await page.locator('input[name=login]').waitFor();
}

/** Goes through the provider's login page, and its consent page if it shows one. */
async function authenticate(page: Page, user: string): Promise<void> {
  await page.locator('input[name=login]').fill(user);
  await page.locator('input[name=password]').fill('any');
  const loginUrl = page.url();
  await page.getByRole('button', { name: 'Sign-in' }).click();
  await page.waitForURL((url) => url.href !== loginUrl);
  if (page.url().includes('/interaction/')) await page.getByRole('button', { name: 'Continue' }).click();
}

endWith(main);
