/** The steps of the console suite for permissions, groups, the audit log, sessions and proxies. */
import assert from 'node:assert/strict';
import { readAuditEvents } from '@barnabas/client/internals';
import { reservePorts, until } from '../../support/nodes.js';
import { HTML, PASSWORDS } from './cluster.js';
import { Visitor } from './console-tab.js';
import { HTTP_PROXIES, startHttpProxy } from './http-proxy.js';
import { PAGES } from './steps.js';
import type { Step } from './steps.js';

const CHANGE =
  /^(Create|Add|Set|Edit|Delete|Reset|Produce|Redrive|Discard|Pause|Resume|Restart|Promote|Elect|Password)\b/;

async function signIn(tab: Visitor, user: string, password: string): Promise<void> {
  await tab.go('topics');
  await tab.signIn(user, password);
  await tab.page.getByRole('heading', { name: 'Topics' }).waitFor();
}

export const ACCESS_STEPS: Readonly<Record<string, Step>> = {
  async 'edits groups'({ visitor, cluster }) {
    const users = cluster.client.admin().users();
    await users.setPassword('vera', 'secret');
    await users.setGroups('vera', ['viewers']);
    await visitor.go('access');
    await visitor.button('Add group').click();
    await visitor.send({ Group: HTML, Members: `User:vera\n\nCN=app,O=shop\n${HTML}` }, 'Save');
    const row = visitor.page.getByRole('row').filter({ hasText: HTML, has: visitor.button('Edit members') });
    await row.getByText('vera').waitFor();
    await row.getByRole('button').click();
    await visitor.send({ Members: 'CN=app,O=shop' }, 'Save');
    await row.getByText('vera').waitFor({ state: 'detached' });
    const found = await users.describe(['CN=app,O=shop', 'vera']);
    assert.deepEqual(
      found.map(({ groups }) => groups),
      [[HTML], ['viewers']],
    );
  },

  async 'hides forbidden actions, and causes no denials by browsing'({ browser, cluster }) {
    const acls = cluster.client.admin().acls();
    const rule = { principal: 'Group:viewers', operation: 'DESCRIBE', resourceName: '*' } as const;
    await acls.create([
      { ...rule, resourceType: 'TOPIC' },
      { ...rule, resourceType: 'GROUP' },
    ]);
    const vera = await Visitor.open(browser, cluster.url);
    const browse = async (): Promise<void> => {
      for (const route of [...PAGES, 'topic/skewed']) {
        await vera.go(route);
        assert.deepEqual(await vera.page.getByRole('button', { name: CHANGE }).allTextContents(), [], route);
        assert.equal(await vera.page.getByRole('link', { name: /^(Messages|Audit log)$/ }).count(), 0, route);
      }
    };
    await signIn(vera, 'vera', 'secret');
    await browse();
    assert.equal(await vera.page.getByRole('link', { name: /^(Access|Connect|Mirrors)$/ }).count(), 0);
    const onCluster = { ...rule, resourceType: 'CLUSTER', resourceName: 'kafka-cluster' } as const;
    await acls.create([
      onCluster,
      { ...onCluster, operation: 'DESCRIBE_CONFIGS' },
      { ...rule, resourceType: 'TOPIC', operation: 'DESCRIBE_CONFIGS' },
    ]);
    await browse();
    await vera.page.getByRole('link', { name: 'Access' }).waitFor();

    // One prefix is enough for the button. An attempt outside the prefix is the user's first denial.
    await acls.create([
      { ...rule, operation: 'CREATE', resourceType: 'TOPIC', patternType: 'PREFIXED', resourceName: 'vera-' },
    ]);
    await vera.go('topics');
    await vera.button('Create topic').click();
    await vera.page.getByLabel('Name', { exact: true }).fill('not-hers');
    await vera.button('Create').click();
    await vera.sees('not authorized to CREATE TOPIC not-hers');
    const actions = async () =>
      (await readAuditEvents(cluster.client, { principal: 'User:vera' })).events.map(({ action }) => action);
    await until(async () => (await actions()).includes('CreateTopics'));
    assert.deepEqual(await actions(), ['CreateTopics']);
    vera.check();
    await vera.page.context().close();
  },

  async 'filters the audit log, and pages through it'({ visitor, cluster }) {
    const { page } = visitor;
    await visitor.go('audit');
    await page.getByLabel('Principal').fill('VERA');
    await page.getByLabel('Outcome').selectOption('denied');
    await visitor.button('Search').click();
    await page.getByText('1 event', { exact: true }).waitFor();
    await page.getByRole('row', { name: /User:vera CreateTopics not-hers denied/ }).waitFor();
    await visitor.go('audit?action=AlterUsers&resource=onerror&since=-1h');
    await visitor.sees(HTML);
    await visitor.button('Details').first().click();
    await page.getByRole('dialog').getByText(HTML).waitFor();
    await visitor.button('Close').click();
    await visitor.go('audit?until=2001-01-01');
    await visitor.sees('No event matches the filters.');
    await visitor.go('audit?since=soon');
    await visitor.sees('since must be a time');

    const users = cluster.client.admin().users();
    await Promise.all(Array.from({ length: 103 }, (_, index) => users.setGroups(`paged-${index}`, ['many'])));
    await until(
      async () => (await readAuditEvents(cluster.client, { resource: 'paged-', limit: 200 })).events.length === 103,
    );
    await visitor.go('audit?resource=paged-');
    await visitor.sees('100 events');
    await page.getByRole('link', { name: 'Older events' }).click();
    await page.getByText('3 events', { exact: true }).waitFor();
  },

  async 'reports the end of a session, and keeps unsaved input'({ browser, cluster }) {
    const vera = await Visitor.open(browser, cluster.url);
    await signIn(vera, 'vera', 'secret');
    await vera.go('sql');
    await vera.page.getByLabel('Statements').fill('SELECT 1');
    await cluster.client.admin().users().setPassword('vera', 'another');
    const headers = { authorization: `Basic ${btoa('vera:secret')}` };
    await until(async () => (await fetch(`${cluster.url}api/me`, { method: 'HEAD', headers })).status === 401);
    await vera.button('Run').click();
    await vera.page.locator('#session-notice').getByText('Your session has expired').waitFor();
    assert.equal(await vera.page.getByLabel('Statements').inputValue(), 'SELECT 1');
    await vera.button('Sign in').click();
    await vera.signIn('vera', 'another');
    await vera.button('Run').waitFor();
    vera.check();
    await vera.page.context().close();
  },

  /** Over plain HTTP, browsers send Sec-Fetch-Site to localhost, but not to other names. */
  async 'works behind default proxies, and names a missing setting'({ browser, cluster }) {
    for (const kind of HTTP_PROXIES) {
      const [port = 0] = await reservePorts(1);
      await startHttpProxy(kind, port, Number(new URL(cluster.url).port));
      for (const host of ['localhost', 'listed.test']) {
        const tab = await Visitor.open(browser, `http://${host}:${port}/console/`);
        await signIn(tab, 'admin', PASSWORDS.admin);
        await tab.button('Create topic').click();
        await tab.send({ Name: `${kind}-${host}` }, 'Create');
        await tab.page.getByRole('heading', { name: `${kind}-${host}` }).waitFor();
        await tab.go('messages/orders');
        await tab.sees('100 records;');
        assert.equal(await tab.page.getByRole('alert').count(), 0);
        if (kind === 'nginx') {
          const tooLarge = `import('./gateway.js').then(({ change }) => change('sql', { sql: ' '.repeat(2 ** 20) }))`;
          await assert.rejects(tab.page.evaluate(tooLarge), /client_max_body_size/);
        }
        await tab.page.goto(`http://unlisted.test:${port}/console/`);
        await tab.page.getByText(/"unlisted.test".* to console.allowed.hosts/).waitFor();
        tab.check();
        await tab.page.context().close();
      }
    }
  },
};
