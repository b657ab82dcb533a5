/** Alert drills for data that a broker keeps instead of destroying it. */
import { cpSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { flip } from '../../support/bit-rot.js';
import { until } from '../../support/until.js';
import { expectText } from './cluster-drills.js';
import type { Drill } from './drill.js';

const UNKNOWN_LOG = 'forgotten-0.AAAAAAAAQAAAgAAAAAAAAA';

function findLog(dataDir: string, prefix: string): string {
  const name = readdirSync(path.join(dataDir, 'broker')).find((each) => each.startsWith(prefix));
  if (name === undefined) throw new Error(`${dataDir} has no log ${prefix}`);
  return path.join(dataDir, 'broker', name);
}

export const destructionDrills: readonly Drill[] = [
  {
    alerts: ['BarnabasDataSetAside', 'BarnabasStrayLogs'],
    fault: 'a broker has a log that the controllers do not know',
    inject: async (drillCluster) => {
      const { client } = drillCluster;
      await client.admin().createTopics([{ name: 'kept', assignments: [[1, 2, 3]] }]);
      await client.producer().send({ topic: 'kept', partition: 0, value: 'the last copy' });
      await drillCluster.stop('b1');
      const log = findLog(drillCluster.dataDir('b1'), 'kept-0.');
      cpSync(log, path.join(path.dirname(log), UNKNOWN_LOG), { recursive: true });
      await drillCluster.start('b1');
    },
    remedy: async (drillCluster, runbook) => {
      expectText(await runbook.run('barnabas cluster health', {}, true), 'stray logs');
      const DIRECTORY = drillCluster.dataDir('b1');
      const names = { NAME: path.basename(findLog(DIRECTORY, UNKNOWN_LOG)), DIRECTORY };
      expectText(await runbook.run('barnabas copies list --data-dir DIRECTORY', names), names.NAME);
      expectText(await runbook.run('barnabas copies dump --data-dir DIRECTORY NAME', names), 'the last copy');
      await runbook.run('barnabas copies remove --data-dir DIRECTORY NAME --yes', names);
    },
  },
  {
    alerts: ['BarnabasScrubProblems'],
    fault: "a batch of a partition's only replica is damaged",
    inject: async (drillCluster) => {
      const { client } = drillCluster;
      await client.admin().createTopics([{ name: 'rot', assignments: [[1]] }]);
      for (const value of ['damaged', 'intact']) await client.producer().send({ topic: 'rot', partition: 0, value });
      await drillCluster.stop('b1');
      const log = findLog(drillCluster.dataDir('b1'), 'rot-0.');
      cpSync(log, path.join(drillCluster.directory, 'rot-copy'), { recursive: true });
      await flip(log, 'damaged');
      await drillCluster.start('b1');
      await until(async () => (await client.admin().startScrub()).every(({ error }) => error === undefined));
    },
    remedy: async (drillCluster, runbook) => {
      expectText(await runbook.run('barnabas cluster health', {}, true), 'could not read or repair');
      await drillCluster.stop('b1');
      const log = findLog(drillCluster.dataDir('b1'), 'rot-0.');
      rmSync(log, { recursive: true });
      cpSync(path.join(drillCluster.directory, 'rot-copy'), log, { recursive: true });
      await drillCluster.start('b1');
      expectText(await runbook.run('barnabas scrub start'), 'clean');
      expectText(await runbook.run('barnabas scrub status'), 'clean');
      await drillCluster.client.admin().deleteTopics(['rot']);
    },
  },
  {
    alerts: ['BarnabasClockWrong'],
    fault: "a broker's clock is 30 days ahead",
    inject: async (drillCluster) => {
      const preload = path.join(drillCluster.directory, 'wrong-clock.cjs');
      writeFileSync(preload, 'const { now } = Date; Date.now = () => now() + 30 * 86_400_000;');
      await drillCluster.restart('b1', { launcher: ['env', `NODE_OPTIONS=--require ${preload}`] });
    },
    remedy: (drillCluster) => drillCluster.restart('b1'),
  },
];
