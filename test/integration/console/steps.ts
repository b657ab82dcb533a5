/** The steps of the console suite, in order. Each step builds on the state that the previous one leaves. */
import assert from 'node:assert/strict';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { Browser } from 'playwright-core';
import { BIG, HTML, ODD, PASSWORDS } from './cluster.js';
import type { Cluster } from './cluster.js';
import { Visitor, WIDE } from './console-tab.js';
import { PAGE_TIMEOUT_MS } from './browser.js';

interface Scene {
  readonly visitor: Visitor;
  readonly browser: Browser;
  readonly cluster: Cluster;
  readonly settings: { readonly topics: number; readonly records: number };
}

export type Step = (scene: Scene) => Promise<void>;

export const PAGES = [
  ...[
    '',
    'broker/1',
    'topics',
    'topic/orders',
    'messages/orders',
    'groups',
    'group/billing',
    'queues',
    'queue/mail',
    'queue/shop.Orders',
    'schemas',
  ],
  ...['sql', 'transactions', 'connect', 'connector/ticker', 'streams', 'mirrors', 'access', 'audit'],
];

export const STEPS: Readonly<Record<string, Step>> = {
  async 'signs in, and leaves no password behind'({ visitor, browser, cluster }) {
    const { page } = visitor;
    await page.goto(cluster.url);
    await visitor.signIn('admin', 'wrong');
    await page.getByRole('alert').waitFor();
    await visitor.signIn('admin', PASSWORDS.admin);
    await visitor.sees('Healthy');
    const kept = await page.evaluate('[location.href, document.cookie, localStorage.length].join()');
    assert.equal(kept, `${cluster.url},,0`);
    await page.reload();
    await visitor.sees('Healthy');
    const other = await browser.newPage();
    other.setDefaultTimeout(PAGE_TIMEOUT_MS);
    await other.goto(cluster.url);
    await other.getByRole('button', { name: 'Sign in' }).waitFor();
    await other.close();
  },

  async 'shows cluster activity without any setup'({ visitor }) {
    const { page } = visitor;
    await visitor.go('');
    const tile = (title: string) => page.locator('.tile').filter({ hasText: title });
    await tile('Busiest topics').getByRole('link', { name: BIG }).waitFor();
    await tile('Recent changes').getByText('created with 6 partitions').waitFor();
    // Brokers compute group lag every 30 s, and the page polls every 10 s.
    await tile('Highest consumer lag').getByText(HTML).waitFor();
    // A chart has no tooltip until its first value arrives.
    const chart = page.getByRole('img', { name: /^Records\. produced: <?\d/ });
    await chart.press('End');
    await page.locator('.tip:not([hidden])').getByText('UTC').waitFor();
  },

  async 'makes a topic, and changes it'({ visitor }) {
    const { page } = visitor;
    await visitor.go('topics');
    await visitor.button('Create topic').click();
    await visitor.send({ Name: 'made', Partitions: '2', 'Other configuration': 'retention.ms=1m' }, 'Create');
    await page.getByRole('heading', { name: 'made' }).waitFor();
    await visitor.sees('1m (60000)');
    await visitor.button('Add partitions').click();
    await visitor.send({ 'Total partitions': '3' }, 'Add');
    await visitor.sees('3 of 3');
    await page.getByLabel('Filter by name').fill('retention.ms');
    await page
      .getByRole('row', { name: /retention\.ms/ })
      .getByRole('button', { name: 'Edit' })
      .first()
      .click();
    const dialog = page.getByRole('dialog');
    await dialog.getByLabel('Value', { exact: true }).fill(HTML);
    await dialog.getByRole('button', { name: 'Save' }).click();
    await dialog.getByRole('alert').getByText(HTML).waitFor();
    await visitor.send({ Value: '2 minutes' }, 'Save');
    await visitor.sees('120000');
  },

  async 'produces, finds and deletes records'({ visitor }) {
    const { page } = visitor;
    await visitor.go('messages/made');
    await visitor.sees('There are no records in this range.');
    await visitor.button('Produce').click();
    await visitor.send(
      { Key: HTML, Value: `{"text": "${HTML}"}`, Headers: `${HTML.replace('=', ' ')}=${HTML}` },
      'Produce',
    );
    await page.getByLabel('Contains', { exact: true }).fill('onerror');
    await visitor.button('Search').click();
    await page.getByText('1 record; 1 of 1 offsets read.').waitFor();
    await page.locator('.opener').press('Enter');
    await page
      .locator('pre')
      .filter({ hasText: `"text": "${HTML}"` })
      .waitFor();
    await page.getByRole('button', { name: 'Hex' }).first().click();
    await page.locator('pre').filter({ hasText: '3c 69 6d 67' }).waitFor();
    await visitor.go('topic/made');
    await visitor.button('Delete records').click();
    await visitor.send({ 'Type made to confirm': 'made' }, 'Delete records');
    await visitor.go('messages/made');
    await visitor.sees('There are no records in this range.');
    await visitor.go('topic/made');
    await visitor.button('Delete topic').click();
    await visitor.send({ 'Type made to confirm': 'made' }, 'Delete topic');
    await page.getByRole('heading', { name: 'Topics' }).waitFor();
  },

  async 'saves records for spreadsheets and programs'({ visitor }) {
    const { page } = visitor;
    await visitor.go('messages/orders?limit=500&order=oldest');
    await page.getByText('Search complete.').waitFor();
    const csv = await visitor.save('CSV');
    assert.match(csv, /"headers","order","city","items"\r\n/);
    assert.match(csv, /,"'=1\+1","'@SUM\(1\)",/);
    assert.equal(csv.split('\r\n').length, 244);
    const lines = (await visitor.save('JSON lines')).trimEnd().split('\n');
    const matches = lines.map((line) => JSON.parse(line) as { key: string }).filter(({ key }) => key === HTML);
    assert.deepEqual(
      matches.map(({ key: _, ...rest }) => rest),
      [{ ...matches[0], key: undefined, value: HTML, headers: [{ key: HTML, value: HTML }] }].map(
        ({ key: _, ...rest }) => rest,
      ),
    );
  },

  async 'shows fields as columns, filters by them, and keeps the view in a link'({ visitor, browser, cluster }) {
    const { page } = visitor;
    await visitor.go('messages/orders?limit=20');
    await page.getByRole('button', { name: 'city' }).click();
    const fieldsInput = page.getByLabel('Fields', { exact: true });
    assert.equal(await fieldsInput.inputValue(), 'city = ');
    await fieldsInput.fill('city = PRAHA and items.sku ~ b-1');
    await visitor.button('Search').click();
    await page.getByText(/^20 records;/).waitFor();
    assert.deepEqual(new Set(await page.locator('td.part:nth-child(6)').allTextContents()), new Set(['Praha']));
    // Many records share a timestamp, so the newest ones come from all partitions.
    const orders = new Set((await page.locator('td.part:nth-child(5)').allTextContents()).map(Number));
    const isWanted = (at: number) => at % 4 === 0 && `B-${at % 17}`.startsWith('B-1');
    const newest = Array.from({ length: 240 }, (_, index) => 239 - index).filter(isWanted);
    for (const at of newest.slice(0, 10)) assert.ok(orders.has(1000 + at), `${1000 + at} of ${[...orders].join()}`);
    await page.getByText('Columns').click();
    await page.getByLabel('items', { exact: true }).check();
    await page.getByLabel('order', { exact: true }).uncheck();
    await page.getByRole('columnheader', { name: 'items' }).waitFor();
    const other = await Visitor.open(browser, cluster.url);
    await other.page.goto(page.url());
    await other.signIn('admin', PASSWORDS.admin);
    await other.page.getByText(/^20 records;/).waitFor();
    const titles = await other.page.getByRole('columnheader').allTextContents();
    assert.deepEqual(titles, ['Offset', 'Partition', 'Time (UTC)', 'Key', 'city', 'items']);
    await other.page.context().close();
    await fieldsInput.fill("(city = 'Wien' OR citty = 'Brno') AND order < 1010");
    await visitor.button('Search').click();
    await page.getByText(/^2 records;/).waitFor();
    await visitor.sees('None of the scanned records has the field citty.');
    await fieldsInput.fill('city');
    await visitor.button('Search').click();
    await page.getByRole('alert').getByText('is not a condition').waitFor();
  },

  async 'folds JSON, and shows and reads local time'({ visitor, cluster }) {
    const { page } = visitor;
    await cluster.client.admin().createTopics([{ name: 'dated', configs: { 'retention.ms': '-1' } }]);
    const value = '{"id":12345678901234567890,"tags":["first"]}';
    await cluster.client.producer().send({ topic: 'dated', value, timestamp: Date.UTC(2026, 6, 1, 10) });
    await visitor.go('messages/dated?since=2026-07-01T09:30');
    await visitor.sees('10:00:00.000');
    await page.locator('.opener').click();
    await page.locator('.json-number').getByText('12345678901234567890').waitFor();
    await visitor.button('Collapse array').click();
    await page.locator('.json-text').waitFor({ state: 'hidden' });
    // The browser is in Prague. The link's time is still UTC, and typed times are local.
    await page.getByLabel('Local time').check();
    await visitor.sees('12:00:00.000');
    assert.match(await visitor.save('CSV'), /2026-07-01T12:00:00.000\+02:00/);
    for (const [since, found] of [
      ['2026-07-01 12:30', /^0 records/],
      ['2026-07-01 11:30', /^1 record/],
      ['-1s', /^0 records/],
    ] as const) {
      await page.getByLabel('From time (local)').fill(since);
      await visitor.button('Search').click();
      await page.getByText(found).waitFor();
    }
    await page.getByLabel('Local time').uncheck();
  },

  async 'names the hottest keys of a skewed topic'({ visitor, cluster }) {
    await cluster.client.admin().createTopics([{ name: 'skewed', partitions: 3 }]);
    const producer = cluster.client.producer();
    const keys = Array.from({ length: 1_200 }, (_, index) => (index % 10 === 0 ? `user-${index}` : 'crawler'));
    await Promise.all(keys.map((key) => producer.send({ topic: 'skewed', key, value: 'x' })));
    await visitor.go('topic/skewed');
    await visitor.page.getByRole('row', { name: /^crawler 1,080 / }).waitFor();
  },

  async 'shows records as they are written'({ visitor, cluster }) {
    const { page } = visitor;
    await visitor.go('messages/lines');
    await page.getByText('Search complete.').waitFor();
    await visitor.button('Live').click();
    await cluster.client.producer().send({ topic: 'lines', value: 'just written' });
    await visitor.sees('just written');
    await visitor.button('Stop').click();
  },

  async 'shows groups, and resets their offsets'({ visitor }) {
    const { page } = visitor;
    await visitor.go('groups');
    await page.getByRole('link', { name: HTML }).click();
    await page.getByRole('heading', { name: HTML }).waitFor();
    await visitor.sees('No consumer is running, and');
    await visitor.button('Reset offsets').click();
    const dialog = page.getByRole('dialog');
    await dialog.getByLabel('Reset to').selectOption('latest');
    await dialog.getByRole('button', { name: 'Preview' }).click();
    await visitor.send({ [`Type ${HTML} to confirm`]: HTML }, 'Reset offsets');
    await page.locator('.cards').getByText('0 s').waitFor();
    await visitor.button('Delete group').click();
    await visitor.send({ [`Type ${HTML} to confirm`]: HTML }, 'Delete group');
    await page.getByRole('heading', { name: 'Consumer groups' }).waitFor();
  },

  async 'shows names as they are, whatever is in them'({ visitor }) {
    const { page } = visitor;
    await visitor.go(`group/${encodeURIComponent(ODD)}`);
    assert.equal(await page.locator('h1').textContent(), ODD);
    // A direction override in a name must not affect the text after it.
    assert.equal(await page.evaluate(`getComputedStyle(document.querySelector('h1')).unicodeBidi`), 'isolate');
    await visitor.go('groups');
    await page.getByRole('link', { name: ODD }).waitFor();
  },

  async 'sends dead letters back'({ visitor }) {
    await visitor.go('queue/mail');
    await visitor.page.locator('.cards').getByText('Dead letters').waitFor();
    await visitor.button('Redrive dead letters').click();
    await visitor.send({}, 'Redrive');
    await visitor.sees('Sent 3 records back.');
  },

  async 'manages connectors'({ visitor }) {
    await visitor.go('connector/ticker');
    await visitor.sees(`no clock ${HTML}`);
    await visitor.button('Pause').click();
    await visitor.button('Resume').click();
    await visitor.button('Pause').waitFor();
  },

  async 'promotes a mirror'({ visitor }) {
    const { page } = visitor;
    await visitor.go('mirrors');
    await page
      .getByRole('row', { name: /invoices/ })
      .getByRole('button', { name: 'Promote' })
      .click();
    await visitor.send({ 'Type invoices to confirm': 'invoices' }, 'Promote');
    await page.getByText('promoted', { exact: true }).waitFor();
  },

  async 'sets passwords, rules and quotas; shows transactions and streams'({ visitor }) {
    const { page } = visitor;
    await visitor.go('access');
    await visitor.button('Set password').click();
    await visitor.send({ User: 'clara', Password: 'secret' }, 'Save');
    await page.getByRole('cell', { name: 'clara', exact: true }).waitFor();
    await visitor.sees(HTML);
    for (const operation of ['READ', 'DESCRIBE_CONFIGS']) {
      await visitor.button('Add ACL').click();
      const rule = { Principal: 'User:ann', Operation: operation, 'Resource name': 'orders' };
      await visitor.send(rule, 'Add');
      await page.getByRole('row', { name: new RegExp(`ann allow ${operation} `) }).waitFor();
    }
    await visitor.button('Set quota').click();
    await visitor.send({ 'Client ID': 'etl', 'Produced bytes per second': '5kB' }, 'Save');
    await visitor.sees('5,000');
    await visitor.go('transactions');
    await visitor.sees('payments-1');
    await visitor.go('streams');
    await visitor.sees('127.0.0.1:8080');
  },

  async 'runs SQL'({ visitor }) {
    const { page } = visitor;
    await visitor.go('sql');
    await page.getByLabel('Statements').fill("SELECT count(*) AS n, '<b>text</b>' AS html FROM orders");
    await visitor.button('Run').click();
    await page.getByRole('cell', { name: '<b>text</b>', exact: true }).waitFor();
    await page.getByLabel('Statements').fill("SELECT * FROM (VALUES (10, '=1+1'), (-9, NULL)) AS t (n, text)");
    await visitor.button('Run').click();
    await visitor.sees('2 rows');
    await visitor.button('n').click();
    assert.equal(await visitor.save('CSV'), '\ufeff"n","text"\r\n"-9",""\r\n"10","\'=1+1"\r\n');
    assert.equal(await visitor.save('JSON lines'), '{"n":-9,"text":null}\n{"n":10,"text":"=1+1"}\n');
    await page.getByLabel('Statements').fill('SELECT nothing FROM orders');
    await visitor.button('Run').click();
    await page.getByRole('alert').waitFor();
  },

  async 'limits other users to their permissions'({ browser, cluster }) {
    const ann = await Visitor.open(browser, cluster.url);
    await ann.page.goto(cluster.url);
    await ann.signIn('ann', PASSWORDS.ann);
    await ann.go('topics');
    await ann.sees('1 topic');
    await ann.go('messages/orders');
    await ann.page.locator('.opener').first().click();
    await ann.button('Hex').first().waitFor();
    assert.equal(await ann.page.getByRole('button', { name: /produce/i }).count(), 0);
    ann.check();
    await ann.page.context().close();
  },

  /** The other site is a server of this test. */
  async 'rejects cross-site requests'({ browser, cluster }) {
    const server = createServer((_, response) => {
      response.setHeader('content-type', 'text/html');
      response.end(`<iframe src="${cluster.url}"></iframe>`);
    });
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    const page = await browser.newPage();
    page.setDefaultTimeout(PAGE_TIMEOUT_MS);
    try {
      await page.goto(`http://localhost:${(server.address() as AddressInfo).port}/`);
      assert.equal(await page.frames()[1]?.locator('#page').count(), 0);
      const request = (init: string) =>
        page.evaluate(`fetch('${cluster.url}api/create-topic', ${init}).then(({ type }) => type, () => 'refused')`);
      const body = `method: 'POST', body: '{"name":"evil"}'`;
      assert.equal(await request(`{ ${body}, headers: { 'content-type': 'application/json' } }`), 'refused');
      await request(`{ ${body}, mode: 'no-cors' }`);
      const topics = await cluster.client.admin().listTopics();
      assert.ok(!topics.some(({ name }) => name === 'evil'));
    } finally {
      await page.close();
      server.close();
    }
  },
};

/** The expensive steps. They run last, because many topics slow down every page. */
export const SCALE_STEPS: Readonly<Record<string, Step>> = {
  async 'shows the progress of a search, and stops it'({ visitor, settings }) {
    const { page } = visitor;
    await visitor.go(`messages/${BIG}`);
    await page.getByText('100 records;').waitFor();
    // Runs in the page, so that it happens before the search ends, however fast the search is.
    await page.evaluate(`new MutationObserver((_, observer) => {
      if (!/0 records; [\\d,]+ of [\\d,]+ offsets/.test(document.querySelector('.status').textContent)) return;
      observer.disconnect();
      [...document.querySelectorAll('button')].find((one) => one.textContent === 'Stop').click();
    }).observe(document.querySelector('.status'), { childList: true, subtree: true, characterData: true })`);
    await page.getByLabel('Contains', { exact: true }).fill('nowhere');
    await visitor.button('Search').click();
    await page.getByText('Stopped. 0 records.').waitFor();
    await visitor.button('Search').click();
    // Waits for the search to finish, which takes time proportional to the number of records.
    await page.getByText('Search complete.').waitFor({ timeout: PAGE_TIMEOUT_MS + settings.records / 50 });
    await visitor.sees('No records match the filters.');
  },

  async 'fits narrow windows, light and dark'({ visitor }) {
    const { page } = visitor;
    await visitor.go('group/billing');
    await page.locator('.why').getByText('No consumer is running').waitFor();
    await page.emulateMedia({ colorScheme: 'dark' });
    for (const width of [820, 390]) {
      await page.setViewportSize({ width, height: 800 });
      for (const route of PAGES) {
        await visitor.go(route);
        const excess = await page.evaluate('document.documentElement.scrollWidth - innerWidth');
        assert.ok(Number(excess) <= 0, `${route} is ${excess} pixels wider than a window of ${width}`);
      }
    }
    await page.emulateMedia({ colorScheme: 'light' });
    await page.setViewportSize(WIDE);
  },

  async 'lists many topics, and reports the load time'({ visitor, cluster, settings }) {
    const { page } = visitor;
    const names = Array.from({ length: settings.topics }, (_, index) => ({ name: `many-${index}`, partitions: 1 }));
    for (let position = 0; position < names.length; position += 250)
      await cluster.client.admin().createTopics(names.slice(position, position + 250));
    const times: number[] = [];
    for (const route of ['', 'topics', '', 'topics', '', 'topics']) {
      await page.goto('about:blank');
      const startedAt = performance.now();
      await visitor.go(route);
      times.push(Math.round(performance.now() - startedAt));
    }
    await visitor.sees('many-0');
    console.log(`    first page with ${settings.topics} topics: ${times.join(', ')} ms`);
  },
};

/**
 * The screenshots of docs/console.md. They use a separate cluster, without the hostile names and leftovers of STEPS.
 */
export const PICTURES: Readonly<Record<string, Step>> = {
  async 'takes the screenshots'({ visitor, cluster }) {
    const { page } = visitor;
    await page.goto(cluster.url);
    await visitor.signIn('admin', PASSWORDS.admin);
    await visitor.letChartsGrow();
    await page.reload();
    await visitor.sees('Healthy');
    await visitor.picture('cluster');
    await visitor.go('group/receipts');
    await visitor.picture('group');
    await visitor.go(`messages/orders?${new URLSearchParams({ where: "city = 'Praha'", limit: '20' }).toString()}`);
    await page.getByText(/20 records/).waitFor();
    await page.locator('.opener').first().click();
    await page.getByText('"city": "Praha"').waitFor();
    await page.emulateMedia({ colorScheme: 'dark' });
    await visitor.picture('messages');
  },
};
