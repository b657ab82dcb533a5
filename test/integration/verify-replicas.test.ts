/** `barnabas topics verify-replicas` on real brokers detects a record that differs on one replica. */
import { readdirSync } from 'node:fs';
import path from 'node:path';
import { Readable } from 'node:stream';
import type { RunningNode } from '@barnabas/node';
import { command } from '../support/command';
import { addressOf, Nodes, until } from '../support/nodes';
import { reservePorts } from '../support/ports';
import { forge } from '../support/bit-rot';

let nodes: Nodes;
beforeEach(() => {
  nodes = new Nodes();
});
afterEach(() => nodes.close());

interface Verified {
  readonly partition: number;
  readonly endOffset: number;
  readonly replicas: readonly { readonly brokerId: number; readonly result: string; readonly lag: number }[];
}

test('verify-replicas distinguishes identical, unreachable and diverged replicas', async () => {
  const sessionConfig = { 'broker.session.timeout.ms': 4_000, 'broker.heartbeat.interval.ms': 500 };
  const first: RunningNode = await nodes.start({ name: 'first', config: sessionConfig });
  const [port = 0] = await reservePorts(1);
  const config = {
    'node.id': 2,
    listeners: `CLIENT://127.0.0.1:${port}`,
    ...sessionConfig,
    'controller.quorum.bootstrap.servers': addressOf(first, 'controller'),
  };
  const second = () => nodes.start({ name: 'second', roles: ['broker'], config });
  await second();
  const barnabas = (argv: readonly string[], stdin = Readable.from([])) =>
    command(argv, { bootstrap: first.bootstrap ?? '', stdin });
  const verify = async () => {
    const { code, out } = await barnabas(['topics', 'verify-replicas', 't', '--json', '--timeout-ms', '30000']);
    return { code, partitions: JSON.parse(out) as readonly Verified[] };
  };

  expect((await barnabas(['topics', 'create', 't', '--replica-assignment', '1:2,2:1'])).code).toBe(0);
  const lines = Array.from({ length: 50 }, (_, n) => `record ${String(n).padStart(2, '0')}\n`);
  const produce = ['produce', 't', '--partition', '0', '--linger-ms', '0', '--batch-size', '1'];
  const produced = await barnabas(produce, Readable.from(lines.map((line) => Buffer.from(line))));
  expect(produced.code === 0 ? '' : produced.err).toBe('');

  expect(await verify()).toMatchObject({
    code: 0,
    partitions: [
      { partition: 0, leader: 1, endOffset: 50, replicas: [{ brokerId: 2, result: 'equal', lag: 0 }] },
      { partition: 1, leader: 2, endOffset: 0, replicas: [{ brokerId: 1, result: 'equal' }] },
    ],
  });

  await nodes.stop('second');
  await until(async () => {
    const { out } = await barnabas(['topics', 'describe', 't', '--json']);
    const [topic] = JSON.parse(out) as readonly { readonly partitions: readonly { readonly leader: number }[] }[];
    return topic?.partitions.every(({ leader }) => leader === 1) === true;
  });
  expect(await verify()).toMatchObject({
    code: 1,
    partitions: [{ replicas: [{ result: 'unreadable', lag: 50 }] }, { replicas: [{ result: 'unreadable' }] }],
  });

  const logs = path.join(nodes.directory('second'), 'broker');
  const location = path.join(logs, readdirSync(logs).find((name) => name.startsWith('t-0.')) ?? 'missing');
  await forge(location, 'record 17', 'another 1');
  await second();
  await until(async () => (await verify()).partitions.every(({ replicas }) => replicas[0]?.lag === 0));

  const { code, out, err } = await barnabas(['topics', 'verify-replicas', 't']);
  expect(code).toBe(1);
  expect(out).toMatch(/^t +0 +1 +2 +50 +0 +differs$/m);
  expect(out).toMatch(/^t +1 +1 +2 +0 +0 +equal$/m);
  expect(err).toContain('t-0: broker 2 differs from its leader at offset 17: their contents differ');
});
