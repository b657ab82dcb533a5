/** Alert drills for self-healing. They need a short healing delay, which would disturb the other drills. */
import { CONSUMER_OFFSETS_TOPIC as TOPIC } from '@barnabas/protocol';
import { until } from '../../support/until.js';
import { expectText } from './cluster-drills.js';
import type { DrillCluster } from './drill-cluster.js';
import type { Drill } from './drill.js';

const WAIT = { timeoutMs: 120_000, intervalMs: 500, retryErrors: true };

async function restartControllers(drillCluster: DrillCluster, delayMs: number): Promise<void> {
  for (const name of ['c1', 'c2', 'c3'] as const)
    await drillCluster.restart(name, { set: { 'barnabas.healing.delay.ms': delayMs } });
  await until(async () => (await drillCluster.client.admin().describeQuorum()).leaderId >= 0, WAIT);
}

export const healingDrills: readonly Drill[] = [
  {
    alerts: ['BarnabasInternalTopicsUnderReplicated', 'BarnabasHealingStuck'],
    fault: 'a partition of the offsets topic is reassigned to a single broker',
    inject: async (drillCluster) => {
      const admin = drillCluster.client.admin();
      await admin.createTopics([{ name: 'committed', partitions: 1 }]);
      await admin.alterGroupOffsets('healing', [{ topic: 'committed', partition: 0, offset: 0 }]);
      await restartControllers(drillCluster, 6_000);
      await admin.alterPartitionReassignments([{ topic: TOPIC, partition: 0, replicas: [1] }]);
    },
    remedy: async (drillCluster, runbook) => {
      expectText(await runbook.run('barnabas cluster health', {}, true), TOPIC);
      expectText(await runbook.run('barnabas healing status'), 'placed by hand');
      await runbook.run('barnabas healing release TOPIC', { TOPIC });
      await drillCluster.inSync(TOPIC, [1, 2, 3]);
      await until(async () => (await drillCluster.client.admin().describeHealing()).problems.length === 0, WAIT);
      await restartControllers(drillCluster, 900_000);
    },
  },
];
