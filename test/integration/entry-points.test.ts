/** A cluster that is started only from the entry points of the three services, as the chart starts it. */
import { mkdtempSync, rmSync } from 'node:fs';
import { hostname, tmpdir } from 'node:os';
import path from 'node:path';
import { BarnabasClient } from '@barnabas/client';
import { BUILD_VERSION } from '@barnabas/common/build-info';
import { generateClusterId } from '@barnabas/node/cluster-id';
import { NodeProcess, repository } from '../support/node-process.js';

const directory = mkdtempSync(path.join(tmpdir(), 'barnabas-services-'));
const clusterId = generateClusterId();
const started: NodeProcess[] = [];

function start(role: string, nodeId: number, ...more: readonly string[]): NodeProcess {
  const args = [`--data-dir=${path.join(directory, role)}`, `--node-id=${nodeId}`, `--cluster-id=${clusterId}`];
  const node = new NodeProcess({
    program: path.join(repository, 'services', role, 'bin', `barnabas-${role}`),
    args: [...args, '--port=0', '--http-port=0', '--log-level=error', ...more],
  });
  started.push(node);
  return node;
}

afterAll(async () => {
  await Promise.all(started.map((node) => node.kill()));
  rmSync(directory, { recursive: true });
});

test('a controller, a broker and a gateway accept and return records, and exit with status 0 on a signal', async () => {
  const controller = start('controller', 1);
  const { roles } = await controller.ready;
  const quorum = `--set=controller.quorum.bootstrap.servers=${roles['controller']}`;
  const [broker, gateway] = [start('broker', 2, quorum), start('gateway', 3, quorum)];
  const reports = await Promise.all([controller.ready, broker.ready, gateway.ready]);
  expect(reports.map((report) => Object.keys(report.roles))).toEqual([['controller'], ['broker'], ['gateway']]);

  const client = new BarnabasClient({ bootstrap: reports[2].bootstrap, route: 'bootstrap' });
  const values = ['one', 'two', 'three'];
  const read: string[] = [];
  try {
    expect(await client.admin().describeNodes()).toEqual([
      { role: 'controller', id: 1, address: roles['controller'], version: BUILD_VERSION, machine: hostname() },
      { role: 'broker', id: 2, address: reports[1].roles['broker'], version: BUILD_VERSION },
      { role: 'gateway', id: -1, address: reports[2].roles['gateway'], version: BUILD_VERSION },
    ]);
    const producer = client.producer();
    await Promise.all(values.map((value) => producer.send({ topic: 'greetings', partition: 0, value })));
    const consumer = client.consumer();
    await consumer.assign([{ topic: 'greetings', partition: 0, position: 'earliest' }]);
    for await (const record of consumer) if (read.push(String(record.value)) === values.length) break;
  } finally {
    await client.close();
  }
  expect(read).toEqual(values);
  process.kill(reports[1].pid, 'SIGHUP');
  expect((await broker.exited).code).toBe(0);
  for (const node of [gateway, controller]) expect(await node.stop()).toBe(0);
}, 120_000);
