/** A streams instance with several threads. It runs compiled code in its own process, because threads load files. */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { addressOf, Nodes, until } from '../support/nodes';
import { compare } from '../faults/streams/checker';
import { Instance } from '../faults/streams/instance';
import { readCommitted } from '../faults/streams/load';
import { APPLICATION, INPUTS, OUTPUTS, PARTITIONS, WINDOW_MS } from '../faults/streams/topology';

let directory: string;
let nodes: Nodes;
let instance: Instance | undefined;

beforeEach(() => {
  directory = fs.mkdtempSync(path.join(os.tmpdir(), 'barnabas-threads-'));
  nodes = new Nodes();
});
afterEach(async () => {
  await instance?.end('SIGKILL');
  await nodes.close();
  fs.rmSync(directory, { recursive: true, force: true });
});

test('the threads of a streams instance divide the tasks, and count each record once', async () => {
  const config = { 'offsets.topic.num.partitions': 1, 'transaction.state.log.num.partitions': 1 };
  const bootstrap = addressOf(await nodes.start({ name: 'node', config }), 'broker');
  const client = nodes.client({ bootstrap });
  await client.admin().createTopics([...INPUTS, ...OUTPUTS].map((name) => ({ name, partitions: PARTITIONS })));
  const ended: string[] = [];
  instance = new Instance({
    name: 'one',
    bootstrap: [bootstrap],
    directory,
    guarantee: 'exactly_once_v2',
    threads: 2,
    standbys: 0,
    onUnexpectedExit: (how) => ended.push(how),
  });
  instance.start(false);
  const shares = async () => {
    // There is no group before the first thread has joined.
    const [group] = await client
      .admin()
      .describeGroups([APPLICATION])
      .catch(() => []);
    return group?.members ?? [];
  };
  await until(async () => (await shares()).filter(({ assignment }) => assignment.length === 8).length === 2);
  const producer = client.producer();
  await Promise.all(
    Array.from({ length: 40 }, (_, index) =>
      producer.send({ topic: 'lines', partition: index % PARTITIONS, value: 'a b c' }),
    ),
  );
  await until(async () => (await readCommitted(client)).counts.length >= 120);
  expect(compare(await readCommitted(client), WINDOW_MS)).toEqual([]);
  await instance.end('SIGTERM');
  expect(ended).toEqual([]);
}, 180_000);
