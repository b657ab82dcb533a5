/** Alert drills for clients that write to a single partition or stop reading. */
import { setTimeout as sleep } from 'node:timers/promises';
import { expectText } from './cluster-drills.js';
import type { Drill } from './drill.js';
import type { Stage } from './stage.js';

const RECORDS = 400;
const EVERY_MS = 100;
const HOUR_MS = 3_600_000;

/** About 4,000 records per second. `key` returns the key of each. */
function flood(stage: Stage, topic: string, key: (n: number) => string): () => Promise<void> {
  const producer = stage.client.producer();
  let isOver = false;
  const running = (async () => {
    for (let n = 0; !isOver; await sleep(EVERY_MS))
      for (const end = n + RECORDS; n < end; n++) producer.send({ topic, key: key(n), value: 'v' }).catch(() => {});
  })();
  return async () => {
    isOver = true;
    await running;
  };
}

/** A group that has not read any of a set of hour-old records. */
async function leaveBehind(stage: Stage, topic: string, group: string): Promise<void> {
  const admin = stage.client.admin();
  await admin.createTopics([{ name: topic, partitions: 1 }]);
  const producer = stage.client.producer();
  const timestamp = Date.now() - HOUR_MS;
  await Promise.all([...Array(10).keys()].map((n) => producer.send({ topic, value: `record ${n}`, timestamp })));
  await admin.alterGroupOffsets(group, [{ topic, partition: 0, offset: 0 }]);
}

let endFlood: () => Promise<void> = () => Promise.resolve();

export const clientDrills: readonly Drill[] = [
  {
    alerts: ['BarnabasHotPartition'],
    fault: 'a producer gives all records one key',
    breakIt: async (stage) => {
      await stage.client.admin().createTopics([{ name: 'hot', partitions: 8 }]);
      endFlood = flood(stage, 'hot', () => 'the same');
      stage.afterwards(() => endFlood());
    },
    cure: async (stage, page) => {
      const admin = stage.client.admin();
      const [topic] = await admin.describeTopics(['hot']);
      const all = topic?.partitions.map(({ partition }) => ({ topic: 'hot', partition })) ?? [];
      const ends = await stage.client.consumer().endOffsets(all);
      const busiest = ends.toSorted((a, b) => b.offset - a.offset)[0]?.partition ?? 0;
      const names = { 'TOPIC:N': `hot:${busiest}` };
      expectText(
        await page.run(`barnabas consume TOPIC:N --last 100 --exit-at-end --format '%k\\n'`, names),
        'the same',
      );
      await endFlood();
      endFlood = flood(stage, 'hot', String);
    },
  },
  {
    alerts: ['BarnabasGroupBehind'],
    fault: 'a group without members has read nothing for an hour',
    breakIt: (stage) => leaveBehind(stage, 'invoices', 'billing'),
    cure: async (stage, page) => {
      expectText(await page.run('barnabas groups describe GROUP', { GROUP: 'billing' }), 'invoices');
      await stage.run('barnabas consume invoices --group billing --from-beginning --max-messages 10');
    },
  },
  {
    alerts: ['BarnabasGroupStuck'],
    fault: 'a group does not get past a record',
    breakIt: (stage) => leaveBehind(stage, 'orders', 'shipping'),
    cure: async (_, page) => {
      const names = { GROUP: 'shipping', 'TOPIC:N': 'orders:0', COMMITTED: '0' };
      expectText(await page.run('barnabas groups describe GROUP --members', names), 'no members');
      await page.run('barnabas transactions find-hanging --topic TOPIC', { TOPIC: 'orders' });
      const record = await page.run('barnabas consume TOPIC:N --offset COMMITTED --max-messages 1', names);
      expectText(record, 'record 0');
      const skip = 'barnabas groups reset-offsets GROUP --topic TOPIC:N --shift-by 1 --execute';
      for (let skipped = 0; skipped < 10; skipped++) await page.run(skip, names);
    },
  },
];
