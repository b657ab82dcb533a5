/** A real node that restarts with its clock 30 days ahead, which it cannot tell from a shutdown of 30 days. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { BarnabasClient } from '@barnabas/client';
import { DAY_MS } from '@barnabas/common';
import { systemClock } from '@barnabas/common/node';
import { reservePort } from '../support/ports.js';
import { startTestNode } from '../support/test-node.js';
import { until } from '../support/until.js';

test('older records wait for the trust delay, new ones expire on time, and the delay can be changed', async () => {
  const dataDir = mkdtempSync(path.join(tmpdir(), 'barnabas-clock-'));
  const config = {
    'controller.listeners': `CONTROLLER://127.0.0.1:${await reservePort()}`,
    'log.retention.check.interval.ms': 50,
  };
  const withNode = async (use: (client: BarnabasClient) => Promise<void>) => {
    const node = await startTestNode({ dataDir, config });
    const client = new BarnabasClient({ bootstrap: node.bootstrap ?? '' });
    await use(client).finally(() => client.close().then(() => node.stop(5000)));
  };
  const trueNow = systemClock.now.bind(systemClock);
  try {
    await withNode(async (client) => {
      await client.admin().createTopics([
        { name: 'week', partitions: 1, configs: { 'retention.ms': String(7 * DAY_MS) } },
        { name: 'brief', partitions: 1, configs: { 'retention.ms': '500' } },
      ]);
      await client.producer().send({ topic: 'week', value: 'old' });
    });
    jest.spyOn(systemClock, 'now').mockImplementation(() => trueNow() + 30 * DAY_MS);
    await withNode(async (client) => {
      const admin = client.admin();
      const startOf = async (topic: string) =>
        (await admin.listOffsets([{ topic, partition: 0, spec: 'earliest' }]))[0]?.offset;
      for (const end of [1, 2]) {
        await client.producer().send({ topic: 'brief', value: 'new' });
        await until(async () => (await startOf('brief')) === end, 'a new record has expired');
      }
      expect(await startOf('week')).toBe(0);
      const ops = [{ key: 'barnabas.clock.trust.delay.ms', value: '0' }];
      await admin.incrementalAlterConfigs([{ resource: { type: 'broker', name: '' }, ops }]);
      await until(async () => (await startOf('week')) === 1, 'the old record has expired');
    });
  } finally {
    jest.restoreAllMocks();
    rmSync(dataDir, { recursive: true, force: true });
  }
});
