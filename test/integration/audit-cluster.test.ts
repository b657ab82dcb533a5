/** The audit log and group rights on separate nodes, whose brokers have one listener for clients and nodes alike. */
import type { AuditRecord } from '@barnabas/node';
import { clusterFacts, diagnose } from '@barnabas/client/health';
import { readAuditEvents } from '@barnabas/client/internals';
import { AUDIT_TOPIC } from '@barnabas/metadata';
import type { RunningNode } from '@barnabas/node';
import { addressOf, Nodes, readAll, until } from '../support/nodes.js';

const nodes = new Nodes();
let shared: Readonly<Record<string, unknown>>;
let gateway: RunningNode;

const startBroker = (id: number) =>
  nodes.start({ name: `broker-${id}`, roles: ['broker'], config: { ...shared, 'node.id': id } });
const clientAs = (user: string) => {
  const security = { 'security.protocol': 'SASL_PLAINTEXT', 'sasl.username': user, 'sasl.password': 'x' };
  return nodes.client(gateway, { route: 'bootstrap', security });
};

beforeAll(async () => {
  const controller = await nodes.start({ name: 'controller', roles: ['controller'] });
  shared = {
    'controller.quorum.voters': `1@${addressOf(controller, 'controller')}`,
    'listener.security.protocol.map': 'CLIENT:SASL_PLAINTEXT',
    'sasl.jaas.config':
      'org.apache.kafka.common.security.plain.PlainLoginModule required username="node" password="x" user_node="x" user_admin="x" user_ann="x";',
    'authorizer.class.name': 'StandardAuthorizer',
    'super.users': 'User:admin;User:node',
    'barnabas.forwarding.principals': 'User:node',
  };
  await startBroker(1);
  gateway = await nodes.start({ name: 'gateway', roles: ['gateway'], config: shared });
});
afterAll(() => nodes.close());

test('each change is audited once: after an upgrade, when forwarded, and while the audit topic is leaderless', async () => {
  const client = clientAs('admin');
  const admin = client.admin();
  const recorded = (last: string): Promise<string[]> =>
    until(
      async () => {
        const records = (await readAll(client, AUDIT_TOPIC, 1)).map(
          ({ value }) => JSON.parse(value ?? '') as AuditRecord,
        );
        const lines = records.map(({ principal, action, resources }) => `${principal} ${action} ${resources.join()}`);
        return lines.at(-1)?.endsWith(last) === true && lines;
      },
      { what: `the record "${last}"`, retryErrors: true, intervalMs: 100 },
    );
  const hasTopic = async (): Promise<boolean> =>
    (await admin.listTopics({ internal: true })).some(({ name }) => name === AUDIT_TOPIC);
  expect(await hasTopic()).toBe(false);

  // Nothing new is stored at a level that the previous release supports.
  const { level = 0 } = (await admin.describeFeatures()).find(({ name }) => name === 'metadata.version') ?? {};
  await admin.updateFeatures([{ name: 'metadata.version', level: 6, allowDowngrade: true }]);
  await admin.createTopics([{ name: 'orders', partitions: 1 }]);
  await expect(admin.users().setGroups('ann', ['sales'])).rejects.toThrow(/metadata.version 7/);
  expect(await hasTopic()).toBe(false);
  await admin.updateFeatures([{ name: 'metadata.version', level }]);

  await admin.alterGroupOffsets('billing', [{ topic: 'orders', partition: 0, offset: 0 }]);
  await admin.deleteRecords([{ topic: 'orders', partition: 0, beforeOffset: 0 }]);
  await recorded('DeleteRecords orders');
  await startBroker(2);
  await recorded('RegisterBroker 2');

  await nodes.stop('broker-1');
  await admin.createTopics([{ name: 'during-outage', partitions: 1 }]);
  const isFailing = async (): Promise<boolean> =>
    (await admin.describeNodes()).some(({ auditFailures }) => auditFailures);
  await until(isFailing, { intervalMs: 200 });
  expect(diagnose(await clusterFacts(admin))).toContainEqual(
    expect.objectContaining({ check: 'audit-log', severity: 'critical' }),
  );
  await startBroker(1);
  await until(async () => !(await isFailing()), { intervalMs: 200 });
  expect(await recorded('during-outage')).toEqual([
    'User:admin UpdateFeatures metadata.version',
    'User:admin CommitOffsets billing',
    'User:admin DeleteRecords orders',
    'null RegisterBroker 2',
    'User:admin CreateTopics during-outage',
  ]);
}, 180_000);

test('the ACLs of a user group apply at gateways and brokers, and user groups prevent a downgrade', async () => {
  const admin = clientAs('admin').admin();
  await admin.createTopics([{ name: 'leads', partitions: 1 }]);
  await admin
    .acls()
    .create([{ principal: 'Group:sales', operation: 'ALL', resourceType: 'TOPIC', resourceName: 'leads' }]);
  await admin.users().setGroups('ann', ['sales']);
  const ann = clientAs('ann');
  await until(() => ann.producer().send({ topic: 'leads', value: 'lead' }), { retryErrors: true, intervalMs: 100 });
  expect(await readAll(ann, 'leads', 1)).toMatchObject([{ value: 'lead' }]);
  await expect(admin.updateFeatures([{ name: 'metadata.version', level: 6, allowDowngrade: true }])).rejects.toThrow(
    /users have groups/,
  );
}, 120_000);

test('a node that disables the audit log leaves a record, and fails the health check unless that is confirmed', async () => {
  const client = clientAs('admin');
  const disabled = { ...shared, 'audit.log.enable': false };
  await nodes.start({
    name: 'confirmed',
    roles: ['gateway'],
    config: { ...disabled, 'audit.log.disabled.alert': false },
  });
  await nodes.start({ name: 'silent', roles: ['gateway'], config: disabled });
  const finding = await until(
    async () => diagnose(await clusterFacts(client.admin())).find(({ check }) => check === 'audit-log'),
    { intervalMs: 200 },
  );
  expect(finding.text).toMatch(/^1 node .*audit.log.enable=false/);
  await until(async () => (await readAuditEvents(client, { action: 'DisableAuditLog' })).events.length === 2);
}, 120_000);
