/** Alert drills for clients that write to a single partition or stop reading. */
import { setTimeout as sleep } from 'node:timers/promises';
import { expectText } from './cluster-drills.js';
import type { Drill } from './drill.js';
import type { DrillCluster } from './drill-cluster.js';

const RECORDS = 400;
const EVERY_MS = 100;
const HOUR_MS = 3_600_000;

/** About 4,000 records per second. `key` returns the key of each. */
function flood(drillCluster: DrillCluster, topic: string, key: (n: number) => string): () => Promise<void> {
  const producer = drillCluster.client.producer();
  let isDone = false;
  const running = (async () => {
    for (let n = 0; !isDone; await sleep(EVERY_MS))
      for (const end = n + RECORDS; n < end; n++) producer.send({ topic, key: key(n), value: 'v' }).catch(() => {});
  })();
  return async () => {
    isDone = true;
    await running;
  };
}

/** A group that has not read any of a set of hour-old records. */
async function createLaggingGroup(drillCluster: DrillCluster, topic: string, group: string): Promise<void> {
  const admin = drillCluster.client.admin();
  await admin.createTopics([{ name: topic, partitions: 1 }]);
  const producer = drillCluster.client.producer();
  const timestamp = Date.now() - HOUR_MS;
  await Promise.all([...Array(10).keys()].map((n) => producer.send({ topic, value: `record ${n}`, timestamp })));
  await admin.alterGroupOffsets(group, [{ topic, partition: 0, offset: 0 }]);
}

let endFlood: () => Promise<void> = () => Promise.resolve();

export const clientDrills: readonly Drill[] = [
  {
    alerts: ['BarnabasHotPartition'],
    fault: 'a producer gives all records one key',
    inject: async (drillCluster) => {
      await drillCluster.client.admin().createTopics([{ name: 'hot', partitions: 8 }]);
      endFlood = flood(drillCluster, 'hot', () => 'the same');
      drillCluster.afterwards(() => endFlood());
    },
    remedy: async (drillCluster, runbook) => {
      const admin = drillCluster.client.admin();
      const [topic] = await admin.describeTopics(['hot']);
      const all = topic?.partitions.map(({ partition }) => ({ topic: 'hot', partition })) ?? [];
      const ends = await drillCluster.client.consumer().endOffsets(all);
      const busiest = ends.toSorted((a, b) => b.offset - a.offset)[0]?.partition ?? 0;
      const names = { 'TOPIC:N': `hot:${busiest}` };
      expectText(
        await runbook.run(`barnabas consume TOPIC:N --last 100 --exit-at-end --format '%k\\n'`, names),
        'the same',
      );
      await endFlood();
      endFlood = flood(drillCluster, 'hot', String);
    },
  },
  {
    alerts: ['BarnabasGroupBehind'],
    fault: 'a group without members has read nothing for an hour',
    inject: (drillCluster) => createLaggingGroup(drillCluster, 'invoices', 'billing'),
    remedy: async (drillCluster, runbook) => {
      expectText(await runbook.run('barnabas groups describe GROUP', { GROUP: 'billing' }), 'invoices');
      await drillCluster.run('barnabas consume invoices --group billing --from-beginning --max-messages 10');
    },
  },
  {
    alerts: ['BarnabasGroupStuck'],
    fault: 'a group does not get past a record',
    inject: (drillCluster) => createLaggingGroup(drillCluster, 'orders', 'shipping'),
    remedy: async (_, runbook) => {
      const names = { GROUP: 'shipping', 'TOPIC:N': 'orders:0', COMMITTED: '0' };
      expectText(await runbook.run('barnabas groups describe GROUP --members', names), 'no active members');
      await runbook.run('barnabas transactions find-hanging --topic TOPIC', { TOPIC: 'orders' });
      const record = await runbook.run('barnabas consume TOPIC:N --offset COMMITTED --max-messages 1', names);
      expectText(record, 'record 0');
      const skip = 'barnabas groups reset-offsets GROUP --topic TOPIC:N --shift-by 1 --execute';
      for (let skipped = 0; skipped < 10; skipped++) await runbook.run(skip, names);
    },
  },
];
