/** Brokers that have seen more than their controller, and recoveries at the wrong time. */
import { cpSync, readFileSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { EncryptedObjects, FolderObjects, MasterKeys } from '@barnabas/store';
import { command } from '../support/command.js';
import { Nodes, readAll, reservePorts, until } from '../support/nodes.js';
import type { RunningNode } from '../support/test-node.js';

let nodes: Nodes;
let ports: readonly number[];
let encryption: Record<string, string>;
beforeEach(async () => {
  encryption = {};
  nodes = new Nodes();
  ports = await reservePorts(4);
});
afterEach(() => nodes.close());

const addressAt = (index: number): string => `127.0.0.1:${ports[index]}`;
const startController = (name = 'controller', index = 0): Promise<RunningNode> =>
  nodes.start({
    name,
    roles: ['controller', 'gateway'],
    config: { ...encryption, 'node.id': 9, 'controller.listeners': `CONTROLLER://${addressAt(index)}` },
  });
const startBroker = (id: number): Promise<RunningNode> =>
  nodes.start({
    name: `b${id}`,
    roles: ['broker'],
    config: {
      ...encryption,
      'node.id': id,
      listeners: `CLIENT://${addressAt(id)}`,
      'controller.quorum.bootstrap.servers': addressAt(0),
      'barnabas.log.stray.delete.delay.ms': 0,
      'log.retention.check.interval.ms': 100,
    },
  });
const recover = (name: string, index: number, ...flags: string[]) => {
  const node = ['--node-id', '9', '--controller-port', String(ports[index]), '--data-dir', nodes.directory(name)];
  const servers = ['--set', `controller.quorum.bootstrap.servers=${addressAt(0)}`];
  return command(['storage', 'recover-quorum', '--yes', ...node, ...servers, ...flags], { bootstrap: addressAt(1) });
};
const filesOf = (name: string, folder: string, pattern: RegExp): string[] =>
  readdirSync(path.join(nodes.directory(name), folder))
    .filter((file) => pattern.test(file))
    .map((file) => path.join(nodes.directory(name), folder, file));

/** Applies to the nodes that start from now on. Returns the key file. */
function useKeys(...ids: number[]): string {
  const file = nodes.directory('keys');
  writeFileSync(file, ids.map((id) => `k${id}=${Buffer.alloc(32, id).toString('base64')}\n`).join(''));
  encryption = { 'encryption.keys.location': file };
  return file;
}

async function saveController(): Promise<void> {
  await nodes.stop('controller');
  cpSync(nodes.directory('controller'), nodes.directory('saved'), { recursive: true });
  await startController();
}

/** Stops all nodes, and starts the saved controller. Its log then grows past what the brokers have seen. */
async function rollBack(): Promise<void> {
  for (const name of ['controller', 'b1', 'b2']) await nodes.stop(name, 500);
  rmSync(nodes.directory('controller'), { recursive: true });
  renameSync(nodes.directory('saved'), nodes.directory('controller'));
  const admin = nodes.client(await startController()).admin();
  await admin.createTopics([{ name: 'padding', partitions: 30, replicationFactor: 1 }]);
  await admin.deleteTopics(['padding']);
}

test.each(['with', 'without'])(
  'brokers %s a metadata copy keep a moved partition that the controller has forgotten',
  async (copies) => {
    await startController();
    const [first] = await Promise.all([startBroker(1), startBroker(2)]);
    const client = nodes.client(first);
    await client.admin().createTopics([{ name: 'orders', assignments: [[1]] }]);
    await client.producer().send({ topic: 'orders', value: 'kept' });
    await saveController();
    await client.admin().alterPartitionReassignments([{ topic: 'orders', partition: 0, replicas: [2] }]);
    await until(() => filesOf('b1', 'broker', /^orders-0\.[\w-]+$/).length === 0);
    await rollBack();
    renameSync(path.join(nodes.directory('b1'), 'metadata-copy'), nodes.directory('newest'));
    if (copies === 'with')
      cpSync(nodes.directory('newest'), path.join(nodes.directory('b1'), 'metadata-copy'), { recursive: true });
    else rmSync(path.join(nodes.directory('b2'), 'metadata-copy'), { recursive: true });

    for (let starts = 0; starts < 2; starts++) {
      // Broker 2 goes first, while the metadata still counts on broker 1.
      await startBroker(2);
      const producer = nodes.client(await startBroker(1)).producer({ retries: 0 });
      await expect(producer.send({ topic: 'orders', partition: 0, value: 'second' })).rejects.toThrow(/unclean/);
      expect(filesOf('b2', 'broker', /^orders-0\./)).toEqual([expect.stringMatching(/\.stray-9\d{14}$/)]);
      for (const name of ['b1', 'b2']) await nodes.stop(name);
    }

    await nodes.stop('controller');
    const from = ['b1', 'b2', 'newest'].flatMap((name) => ['--from', nodes.directory(name)]);
    expect(await recover('controller', 0, ...from)).toMatchObject({
      code: 1,
      err: expect.stringContaining('--use') as string,
    });
    expect(
      await recover('controller', 0, ...from, '--use', path.join(nodes.directory('newest'), 'broker-1')),
    ).toMatchObject({ code: 0 });
    await startController();
    expect(await readAll(nodes.client(await startBroker(2)), 'orders', 1)).toMatchObject([{ value: 'kept' }]);
  },
  120_000,
);

test('a forgotten increase of retention.ms still applies, also after a restart', async () => {
  await startController();
  const client = nodes.client(await startBroker(1));
  const admin = client.admin();
  const configs = { 'retention.ms': '1' };
  await admin.createTopics(['orders', 'expiring'].map((name) => ({ name, partitions: 1, configs })));
  await saveController();
  const alter = ['configs', 'alter', '--topic', 'orders', '--set', 'retention.ms=-1'];
  expect(await command(alter, { bootstrap: addressAt(1) })).toMatchObject({ code: 0 });
  await client.producer().send({ topic: 'orders', value: 'kept' });
  await rollBack();
  for (let starts = 0; starts < 2; starts++) {
    const restarted = nodes.client(await startBroker(1));
    const startOf = async (topic: string) =>
      (await restarted.admin().listOffsets([{ topic, partition: 0, spec: 'earliest' }]))[0]?.offset;
    // Two expirations show that a whole retention pass has run.
    for (let passes = 0; passes < 2; passes++) {
      const { offset } = await restarted.producer().send({ topic: 'expiring', value: 'gone' });
      await until(async () => (await startOf('expiring')) === offset + 1);
    }
    expect(await startOf('orders')).toBe(0);
    await nodes.stop('b1');
  }
}, 120_000);

test('a recovery neither replaces a quorum that works or has returned, nor founds a cluster when it is interrupted', async () => {
  await startController();
  await nodes
    .client(await startBroker(1))
    .admin()
    .createTopics([{ name: 'orders', partitions: 1 }]);
  await nodes.stop('b1');
  const from = ['--from', nodes.directory('b1')];
  expect(await recover('other', 3, ...from)).toMatchObject({
    code: 1,
    err: expect.stringContaining('working quorum') as string,
  });
  await nodes.stop('controller');
  expect(await recover('other', 3, ...from)).toMatchObject({ code: 0 });
  await startController();
  await expect(startController('other', 3)).rejects.toThrow('would replace a working quorum');

  await nodes.stop('controller');
  expect(await recover('controller', 0)).toMatchObject({ code: 0 });
  const log = path.join(nodes.directory('controller'), 'controller');
  renameSync(log, `${log}.recovering`);
  await expect(startController()).rejects.toThrow('was interrupted');
  expect(await recover('controller', 0)).toMatchObject({ code: 0 });
  expect(
    await nodes
      .client(await startController())
      .admin()
      .listTopics(),
  ).toMatchObject([{ name: 'orders' }]);
}, 120_000);

test('a recovery skips the log that an earlier one has kept, once its key is retired', async () => {
  const keys = ['--encryption-keys', useKeys(1)];
  await startController();
  await nodes.stop('controller');
  useKeys(2, 1);
  expect(await recover('controller', 0, ...keys)).toMatchObject({ code: 0 });
  useKeys(3);
  expect(await recover('controller', 0, ...keys)).toMatchObject({ code: 1 });
  useKeys(2);
  expect(await recover('controller', 0, ...keys)).toMatchObject({
    code: 0,
    err: expect.stringContaining('k1') as string,
  });
}, 120_000);

test("a key rotation includes a broker's disputes", async () => {
  useKeys(1);
  await startController();
  const admin = nodes.client(await startBroker(1)).admin();
  await saveController();
  await admin.createTopics([{ name: 'orders', partitions: 1 }]);
  await rollBack();
  await startBroker(1);
  await nodes.stop('b1');
  useKeys(2, 1);
  await startBroker(1);
  const folder = new FolderObjects(path.join(nodes.directory('b1'), 'metadata-copy'));
  const files = new EncryptedObjects(folder, MasterKeys.parse(readFileSync(useKeys(2), 'utf8')));
  expect(String(await files.read('broker-1.disputed', 0, Number.MAX_SAFE_INTEGER))).toContain('"cleanup"');
}, 120_000);
