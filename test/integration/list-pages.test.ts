/** Lists with pages on a node that enforces ACLs, through its gateway and at its broker. */
import { ruleKey } from '@barnabas/broker';
import { v1 } from '@barnabas/protocol';
import { basic, SecuredNode } from '../support/secured-node.js';

const NAMES = ['a-secret', 'b-open', 'c-secret', 'd-open', 'e-open', 'f-secret'];
const OPEN = NAMES.filter((name) => name.endsWith('open'));
let node: SecuredNode;

beforeAll(async () => {
  node = await SecuredNode.start();
  const admin = node.client().admin();
  const ops = (['TOPIC', 'GROUP', 'TRANSACTIONAL_ID'] as const).flatMap((resourceType) =>
    OPEN.map((resourceName) => {
      const rule = { resourceType, resourceName, principal: 'User:ann', host: '*' };
      return { key: ruleKey({ ...rule, patternType: 'PREFIXED', operation: 'DESCRIBE' }), value: 'ALLOW' };
    }),
  );
  await admin.incrementalAlterConfigs([{ resource: { type: 'acl', name: '' }, ops }]);
  await admin.createTopics(NAMES.map((name) => ({ name, partitions: 2 })));
  for (const name of NAMES) await admin.alterGroupOffsets(name, [{ topic: name, partition: 0, offset: 0 }]);
  for (const name of NAMES) await admin.shareGroups().alterConfig(`${name}.share`, { deliveryCountLimit: 3 });
  const transactions = node.channel(basic('admin'), 'gateway').client(v1.TransactionServiceDefinition);
  for (const transactionalId of NAMES)
    await transactions.initTransactions(
      v1.InitTransactionsRequest.create({ transactionalId, transactionTimeoutMs: 60_000 }),
    );
});
afterAll(() => node.stop());

describe.each(['gateway', 'broker'] as const)('at a %s', (role) => {
  test('pages of topics and their tokens name only visible topics', async () => {
    const client = node.channel(basic('ann'), role).client(v1.MetadataServiceDefinition);
    const page = (pageToken?: string) => client.getMetadata(v1.GetMetadataRequest.create({ pageSize: 4, pageToken }));
    // The coordinators' topics are visible to everyone, and sort before lower-case names.
    const first = await page('a');
    expect([first.topics.map(({ name }) => name), first.nextPageToken]).toEqual([['b-open', 'd-open'], 'd-open']);
    const last = await page(first.nextPageToken);
    expect([last.topics.map(({ name }) => name), last.nextPageToken]).toEqual([['e-open'], undefined]);
  });

  test('summaries replace partitions, and count only visible ones', async () => {
    const client = node.channel(basic('ann'), role).client(v1.MetadataServiceDefinition);
    const request = v1.GetMetadataRequest.create({ pageSize: 100, pageToken: 'a', summaries: true });
    const { topics, brokerShares } = await client.getMetadata(request);
    const summary = { partitionCount: 2, replicationFactor: 1, leaderless: [] };
    expect(topics).toMatchObject(OPEN.map((name) => ({ name, partitions: [], summary })));
    expect(brokerShares?.brokers).toMatchObject([{ leaders: 6, replicas: 6, outOfSync: 0 }]);
  });

  test('pages of groups and their tokens name only visible groups', async () => {
    const client = node.channel(basic('ann'), role).client(v1.GroupServiceDefinition);
    const first = await client.listGroups({ states: [], pageSize: 2 });
    expect([first.groups.map(({ groupId }) => groupId), first.nextPageToken]).toEqual([['b-open', 'd-open'], 'd-open']);
    const last = await client.listGroups({ states: [], pageSize: 2, pageToken: first.nextPageToken });
    expect([last.groups.map(({ groupId }) => groupId), last.nextPageToken]).toEqual([['e-open'], undefined]);
  });

  test('pages of share groups and their tokens name only visible groups', async () => {
    const client = node.channel(basic('ann'), role).client(v1.ShareServiceDefinition);
    const first = await client.listShareGroups({ pageSize: 2 });
    const last = await client.listShareGroups({ pageSize: 2, pageToken: first.nextPageToken });
    expect([first, last]).toMatchObject([
      { groups: [{ groupId: 'b-open.share' }, { groupId: 'd-open.share' }], nextPageToken: 'd-open.share' },
      { groups: [{ groupId: 'e-open.share' }], nextPageToken: undefined },
    ]);
  });

  test('pages of transactions and their tokens name only visible ids', async () => {
    const client = node.channel(basic('ann'), role).client(v1.TransactionServiceDefinition);
    const page = (pageToken?: string) =>
      client.listTransactions(v1.ListTransactionsRequest.create({ pageSize: 2, pageToken }));
    const first = await page();
    expect([first, await page(first.nextPageToken)]).toMatchObject([
      { transactions: [{ transactionalId: 'b-open' }, { transactionalId: 'd-open' }], nextPageToken: 'd-open' },
      { transactions: [{ transactionalId: 'e-open' }], nextPageToken: undefined },
    ]);
  });
});
