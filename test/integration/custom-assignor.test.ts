/** Checks the documented behaviour of examples/assignors, with a real process that loads the custom assignor. */
import { BarnabasClient } from '@barnabas/client';
import type { Consumer } from '@barnabas/client';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { until } from '../support/nodes';
import { repository, Server } from '../support/server';

const MODULE = path.join(repository, 'examples/assignors/by-ordinal.cjs');

test('a custom assignor gives each worker the same partition numbers of all topics', async () => {
  const dataDir = mkdtempSync(path.join(tmpdir(), 'barnabas-assignor-'));
  const server = await Server.start({ dataDir, set: { 'group.consumer.assignors': `uniform,${MODULE}` } });
  const client = new BarnabasClient({ bootstrap: server.bootstrap });
  const workers: Consumer[] = [];
  try {
    await client.admin().createTopics(['orders', 'payments'].map((name) => ({ name, partitions: 4 })));
    const readLoops = ['worker-1', 'worker-0'].map(async (groupInstanceId) => {
      const worker = client.consumer({ groupId: 'g', groupInstanceId, groupRemoteAssignor: 'by-ordinal' });
      workers.push(worker);
      worker.subscribe(['orders', 'payments']);
      for await (const _ of worker.batches());
    });
    const ownedPartitions = (worker: Consumer | undefined): string =>
      (worker?.assignment() ?? [])
        .map(({ topic, partition }) => `${topic}-${partition}`)
        .sort()
        .join(' ');
    await until(
      async () =>
        ownedPartitions(workers[0]) === 'orders-1 orders-3 payments-1 payments-3' &&
        ownedPartitions(workers[1]) === 'orders-0 orders-2 payments-0 payments-2',
    );
    const [group] = await client.admin().describeGroups(['g']);
    expect(group?.assignor).toBe('by-ordinal');
    await Promise.all(workers.map((worker) => worker.close()));
    await Promise.all(readLoops);
  } finally {
    await client.close();
    await server.stop();
    rmSync(dataDir, { recursive: true, force: true });
  }
}, 180_000);
