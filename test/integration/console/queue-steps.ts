/** The steps of the console suite for queues: charts, dead letters, controls and registered services. */
import assert from 'node:assert/strict';
import { createServer } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { discardDeadLetters, listDeadLetters, QUEUE_HEADERS } from '@barnabas/client';
import type { BarnabasClient, DeadLetter } from '@barnabas/client';
import { REQUEST_HEADERS, v1 } from '@barnabas/protocol';
import { Client, credentials, Metadata } from '@grpc/grpc-js';
import { Writer } from 'protobufjs';
import { until } from '../../support/nodes.js';
import { HTML, PASSWORDS } from './cluster.js';
import { Visitor } from './console-tab.js';
import type { Step } from './steps.js';

const SERVICE = 'shop.Orders';
const PROTO = `syntax = "proto3"; package shop; import "google/protobuf/empty.proto";
  message Order { string customer = 1; int32 total = 2; }
  service Orders { rpc Place(Order) returns (google.protobuf.Empty); rpc Quote(Order) returns (Order); }`;

async function lettersOf(client: BarnabasClient, group: string): Promise<readonly DeadLetter[]> {
  const letters: DeadLetter[] = [];
  for await (const letter of listDeadLetters(client.admin(), group)) letters.push(letter);
  return letters;
}

/** Gives the queue `jobs` 30 dead letters. The first is a request whose caller has given up. */
async function failJobs(client: BarnabasClient): Promise<void> {
  await client.admin().createTopics([{ name: 'jobs' }, { name: 'jobs.dead' }]);
  await client.admin().shareGroups().alterConfig('jobs', { deadLetterTopic: 'jobs.dead', deliveryCountLimit: 2 });
  const queue = client.queue('jobs');
  const consumer = queue.consumer();
  const rejecting = (async () => {
    let rejected = 0;
    for await (const record of consumer) {
      void consumer.acknowledge(record, 'REJECT', HTML);
      if ((rejected += 1) === 29) break;
    }
  })();
  const headers = { [REQUEST_HEADERS.replyTo]: 'jobs.replies', [QUEUE_HEADERS.expiresAt]: '1' };
  await queue.send({ key: 'late', value: 'request', headers });
  await until(async () => (await lettersOf(client, 'jobs')).length === 1);
  await Promise.all(Array.from({ length: 29 }, (_, job) => queue.send({ key: `${job}${HTML}`, value: HTML })));
  await rejecting;
  await queue.close();
  await until(async () => (await lettersOf(client, 'jobs')).length === 30);
}

export const QUEUE_STEPS: Readonly<Record<string, Step>> = {
  async 'pages through dead letters, and redrives and discards a selection'({ visitor, cluster }) {
    const { page } = visitor;
    const { client } = cluster;
    await failJobs(client);
    const card = (title: string) => page.locator('.cards > div').filter({ hasText: title }).locator('dd').innerText();
    const select = (offset: number) =>
      page.getByLabel(`Select dead letter 0:${offset}`, { exact: true }).press('Space');
    await visitor.go('queue/jobs');
    await visitor.sees('25 shown');
    assert.equal(await card('Dead letters'), '30');
    assert.ok(await visitor.button('Redrive selected').isDisabled());
    await visitor.button('Load more').click();
    await visitor.sees('30 shown');
    const opener = page.getByRole('button', { name: '0:29' });
    const cells = await page.getByRole('row').filter({ has: opener }).locator('td').allInnerTexts();
    assert.deepEqual([cells[2], cells[3], cells[5]?.endsWith(HTML), cells[6]], [HTML, '1', true, HTML]);
    await opener.click();
    await visitor.sees('Originally at offset');

    // Another operator closes one of the selected letters first.
    for (const offset of [0, 5, 29]) await select(offset);
    await discardDeadLetters(client.admin(), 'jobs', [{ partition: 0, offset: 5 }]);
    await visitor.button('Redrive selected').click();
    await visitor.send({}, 'Redrive');
    await visitor.sees('Sent 1 record back.');
    await visitor.sees('Skipped 1 dead letter (0:0): the caller has given up');
    await visitor.sees('Skipped 1 dead letter (0:5): already redriven');
    assert.deepEqual([await card('Dead letters'), await card('Queue depth')], ['28', '1']);

    await select(0);
    await visitor.button('Redrive selected').click();
    await page.getByLabel('Also run requests whose callers have given up').check();
    await visitor.send({}, 'Redrive');
    await page.getByText('caller gave up').waitFor({ state: 'detached' });

    await page.getByLabel('Select all shown dead letters').check();
    await visitor.button('Discard selected').click();
    await visitor.button('Cancel').click();
    assert.equal((await lettersOf(client, 'jobs')).length, 27);
    await visitor.button('Discard selected').click();
    await visitor.send({}, 'Discard');
    await visitor.sees('Discarded 25 dead letters.');
    await visitor.button('Discard all').click();
    await visitor.send({}, 'Discard');
    await visitor.sees('Discarded 2 dead letters.');
    await visitor.sees('There are no dead letters.');
  },

  async 'pauses, limits and filters a queue, and keeps its other settings'({ visitor, cluster }) {
    const { page } = visitor;
    const config = async () => (await cluster.client.admin().shareGroups().describe(['jobs']))[0]?.config;
    const others = { deadLetterTopic: 'jobs.dead', deliveryCountLimit: 2, paused: true };
    await visitor.button('Pause').click();
    await visitor.sees('Paused.');
    await visitor.button('Set rate limit').click();
    await visitor.send({ 'Records per second': '2.5' }, 'Save');
    await visitor.sees('At most 2.5 records');
    await visitor.button('Set filter').click();
    await visitor.send({ 'Key starts with': HTML, Headers: 'region=eu=1\nurgent' }, 'Save');
    await visitor.sees(`its key starts with "${HTML}" and its header region is "eu=1" and it has the header urgent`);
    const filter = { keyPrefix: HTML, headers: { region: 'eu=1', urgent: true } };
    assert.deepEqual(await config(), { ...others, maxRecordsPerSecond: 2.5, filter });
    await visitor.button('Set rate limit').click();
    await visitor.send({ 'Records per second': '' }, 'Save');
    await page.getByText('Rate limit.').waitFor({ state: 'detached' });
    await visitor.button('Set filter').click();
    assert.equal(await page.getByLabel('Headers').inputValue(), 'region=eu=1\nurgent');
    await visitor.send({ 'Key starts with': '', Headers: '' }, 'Save');
    assert.deepEqual(await config(), others);
  },

  async 'decodes the calls of a registered service, and shows that its target is down'({ visitor, cluster }) {
    const { page } = visitor;
    // The target rejects every call with INVALID_ARGUMENT, and later stops.
    const sessions: { destroy(): void }[] = [];
    const target = createServer().on('session', (session) => sessions.push(session));
    target.on('stream', (stream) => {
      const status = { 'grpc-status': '3', 'grpc-message': 'unknown customer' };
      stream.on('error', () => {}).resume();
      stream.respond({ ':status': 200, 'content-type': 'application/grpc', ...status }, { endStream: true });
    });
    await new Promise<void>((resolve) => target.listen(0, '127.0.0.1', resolve));
    const stopTarget = (): void => {
      target.close();
      for (const session of sessions) session.destroy();
    };
    const url = `grpc://127.0.0.1:${(target.address() as AddressInfo).port}`;
    const calls = cluster.gatewayClient.admin().calls();
    const grpc = new Client(cluster.gateway, credentials.createInsecure());
    const metadata = new Metadata();
    metadata.set('authorization', `Basic ${Buffer.from(`admin:${PASSWORDS.admin}`).toString('base64')}`);
    const same = (bytes: Buffer): Buffer => bytes;
    const order = Buffer.from(Writer.create().uint32(10).string(HTML).uint32(16).int32(42).finish());
    const place = () =>
      new Promise((resolve, reject) => {
        grpc.makeUnaryRequest(`/${SERVICE}/Place`, same, same, order, metadata, (error) =>
          error ? reject(error) : resolve(undefined),
        );
      });
    try {
      await calls.registerService({
        files: [{ path: 'orders.proto', text: PROTO }],
        target: { url },
        keyField: 'customer',
      });
      await place();
      await until(async () => (await lettersOf(cluster.client, SERVICE).catch(() => [])).length === 1);
      stopTarget();
      await place();
      await until(async () => (await calls.listSubscriptions())[0]?.state === 'TARGET_DOWN');
    } finally {
      grpc.close();
      stopTarget();
    }
    const decoded = JSON.stringify({ customer: HTML, total: 42 });
    await visitor.go(`queue/${SERVICE}`);
    await page.getByRole('row').filter({ hasText: 'unknown customer' }).getByText(decoded.slice(1, -1)).waitFor();
    await page.getByRole('row', { name: `${url} target down` }).waitFor();
    await page.getByRole('row', { name: 'Quote shop.Order shop.Order customer' }).waitFor();
    for (const topic of [SERVICE, `${SERVICE}.dead`]) {
      await visitor.go(`messages/${topic}`);
      await page.getByRole('cell', { name: '42', exact: true }).first().waitFor();
    }
  },

  async 'shows queues in the overview and the list, and charts their history'({ visitor, cluster }) {
    const { page } = visitor;
    await visitor.go('');
    const rows = page
      .locator('.tile')
      .filter({ has: page.getByRole('heading', { name: 'Queues' }) })
      .locator('li');
    await rows.first().waitFor();
    const texts = (await rows.allInnerTexts()).map((text) => text.replace(/\s+/g, ' '));
    assert.deepEqual(texts.slice(0, 2), [
      `${SERVICE} 1 dead letter target down 1 queued`,
      'jobs 0 consumers paused 2 queued',
    ]);
    await visitor.go('queues');
    await page.getByRole('row', { name: 'jobs paused 0 2 0 0 jobs.dead' }).waitFor();
    assert.equal(await page.getByRole('link', { name: /\.redrive$/ }).count(), 0);
    await visitor.go('queue/mail');
    await page.getByRole('img', { name: /^Queue depth\. records: \d/ }).waitFor();
    await page.getByRole('img', { name: /^Dead letters\. open: \d/ }).waitFor();
    // Rates need two samples, so this checks the totals from which they are computed.
    const history = cluster.gatewayClient.router.channel(cluster.gateway).client(v1.HistoryServiceDefinition);
    const request = v1.DescribeHistoryRequest.create({ subject: v1.HistorySubject.SHARE_GROUP, names: ['mail'] });
    const { series = [] } = (await history.describeHistory(request)).brokers[0] ?? {};
    const newest = (name: string) => series.find(({ metric }) => metric === name)?.values.findLast(Number.isFinite);
    assert.deepEqual(['accepted', 'released', 'abandoned'].map(newest), [0, 0, 3]);
  },

  async 'offers only the queue controls that a user may use'({ browser, cluster }) {
    const admin = cluster.client.admin();
    await admin.users().setPassword('otto', 'secret');
    const allow = (operation: 'READ' | 'ALTER_CONFIGS', resourceType: 'GROUP' | 'TOPIC', resourceName: string) =>
      admin.acls().create([{ principal: 'User:otto', operation, resourceType, resourceName }]);
    await allow('READ', 'GROUP', SERVICE);
    await allow('READ', 'TOPIC', `${SERVICE}.dead`);
    await allow('ALTER_CONFIGS', 'GROUP', SERVICE);
    const otto = await Visitor.open(browser, cluster.url);
    await otto.go(`queue/${SERVICE}`);
    await otto.signIn('otto', 'secret');
    await otto.button('Discard all').waitFor();
    assert.deepEqual(await otto.page.getByRole('button', { name: /^(Redrive|Reset|Delete)/ }).allInnerTexts(), []);
    await otto.button('Pause').click();
    await otto.button('Resume').click();
    await otto.sees('Resumed deliveries.');
    otto.check();
    await otto.page.context().close();
  },
};
