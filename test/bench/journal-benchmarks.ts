/** Measures the gain from a log directory's journal: single records to many partitions at once, with and without it. */
import { performance } from 'node:perf_hooks';
import { present } from '@barnabas/common';
import { Subject } from './barnabas.js';
import { median } from './measure.js';
import { atLeast } from './result-table.js';
import type { Bench } from './result-table.js';

const RECORD_BYTES = 1024;
const PARTITIONS = [1, 16, 256];

export async function benchJournal({ rows, directory, scale }: Bench): Promise<void> {
  console.error('All roles in one process; each partition has one record in flight at a time');
  const set = { 'barnabas.log.journal.bytes': '0' };
  const without = await Subject.start(directory, { name: 'without', set });
  const having = await Subject.start(directory, { name: 'journal' });
  const rounds = Math.max(2, Math.round(6 * scale));
  const seconds = Math.max(1, Math.round(4 * scale));
  try {
    for (const partitions of PARTITIONS) {
      const runs = new Map<Subject, Run[]>([
        [without, []],
        [having, []],
      ]);
      for (const subject of [without, having]) await write(subject, partitions, 1);
      for (let round = 0; round < rounds; round++) {
        for (const subject of round % 2 === 0 ? [without, having] : [having, without]) {
          present(runs.get(subject), 'runs').push(await write(subject, partitions, seconds));
        }
      }
      const medianOf = (subject: Subject, what: keyof Run) =>
        median(present(runs.get(subject), 'runs').map((run) => run[what]));
      const ratio = medianOf(having, 'rate') / medianOf(without, 'rate');
      rows.add({
        name: `records to ${partitions} partition${partitions === 1 ? '' : 's'}, each awaited`,
        value: medianOf(having, 'rate'),
        unit: 'records/s',
        note: `${ratio.toFixed(2)} × without a journal; p50 ${medianOf(having, 'p50').toFixed(1)} ms, without ${medianOf(without, 'p50').toFixed(1)} ms`,
        goal: atLeast(ratio, 0.95, '0.95 × without'),
      });
    }
  } finally {
    await without.stop();
    await having.stop();
  }
}

interface Run {
  readonly rate: number;
  readonly p50: number;
}

async function write(subject: Subject, partitions: number, seconds: number): Promise<Run> {
  const topic = await subject.newTopic(true, partitions);
  const producer = subject.client.producer({ lingerMs: 0 });
  const value = Buffer.alloc(RECORD_BYTES, 'x');
  const latencies: number[] = [];
  await Promise.all(Array.from({ length: partitions }, (_, partition) => producer.send({ topic, partition, value })));
  const startedAt = performance.now();
  const end = startedAt + seconds * 1000;
  await Promise.all(
    Array.from({ length: partitions }, async (_, partition) => {
      for (let now = performance.now(); now < end; ) {
        await producer.send({ topic, partition, value });
        const startedMs = performance.now();
        latencies.push(startedMs - now);
        now = startedMs;
      }
    }),
  );
  const rate = latencies.length / ((performance.now() - startedAt) / 1000);
  await producer.close();
  await subject.dropTopic(topic);
  return { rate, p50: median(latencies) };
}
