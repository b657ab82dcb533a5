/**
 * SQL benchmarks on a topic of small JSON records: a grouping SELECT against a plain read, and a table maintained by a
 * persistent query.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { present } from '@barnabas/common';
import { v1 } from '@barnabas/protocol';
import { Subject } from './barnabas.js';
import { median, timed } from './measure.js';
import type { Bench } from './result-table.js';

const RECORDS = 500_000;
const ROUNDS = 3;
const TOPIC = 'clicks';
const POLL_INTERVAL_MS = 500;

export async function benchSql({ rows, directory, scale }: Bench): Promise<void> {
  console.error('SQL, all roles in one process');
  const subject = await Subject.start(directory);
  const { client } = subject;
  const records = Math.ceil(RECORDS * scale);
  const send = async (sql: string): Promise<readonly Record<string, unknown>[]> => {
    const results: Record<string, unknown>[] = [];
    for await (const row of client.sql(sql)) results.push(row);
    return results;
  };
  try {
    await client.admin().createTopics([{ name: TOPIC, partitions: 4, replicationFactor: 1 }]);
    const producer = client.producer();
    for (let index = 0; index < records; index++) {
      const click = { user: `u${(index * 7919) % 10_000}`, page: `/p${index % 50}`, ms: index % 1_000 };
      producer.send({ topic: TOPIC, value: JSON.stringify(click) }).catch(() => undefined);
      if (!producer.writable) await producer.drained();
    }
    await producer.flush();
    const [read, selected]: [number[], number[]] = [[], []];
    for (let round = 0; round <= ROUNDS; round++) {
      const readTiming = await timed(() => readAll(subject));
      const selecting = await timed(async () => {
        await send(`SELECT page, count(*) AS n, avg(ms) AS ms FROM ${TOPIC} GROUP BY page`);
      });
      // The first one warms up.
      if (round === 0) continue;
      read.push(records / readTiming);
      selected.push(records / selecting);
    }
    rows.add({
      name: 'SELECT … GROUP BY over 60-byte records of JSON',
      value: median(selected),
      unit: 'records/s',
      note: `${(median(selected) / median(read)).toFixed(2)} × reading them by Consume`,
    });
    await send(`CREATE STREAM ${TOPIC} (user VARCHAR, page VARCHAR, ms BIGINT)`);
    const kept = await timed(async () => {
      await send(`CREATE TABLE totals AS SELECT user, count(*) AS n FROM ${TOPIC} GROUP BY user`);
      // Polling the table would cost more than maintaining it.
      const isDone = async () => {
        const [query] = await send('SHOW QUERIES');
        if (present(query, 'the query')['records behind'] !== 0) return false;
        const [total] = await send('SELECT sum(n) AS n FROM totals');
        return total?.['n'] === records;
      };
      while (!(await isDone())) await sleep(POLL_INTERVAL_MS);
    });
    rows.add({ name: 'a kept table of 10,000 groups catches up', value: records / kept, unit: 'records/s' });
  } finally {
    await subject.stop();
  }
}

function readAll({ client }: Subject): Promise<void> {
  const start = { position: { $case: 'earliest' as const, earliest: true } };
  const request = v1.ConsumeRequest.create({ topic: TOPIC, start, stopAtEnd: true });
  return client.router.callAnyNode(
    (channel) =>
      new Promise<void>((resolve, reject) => {
        const stream = channel.client(v1.LogServiceDefinition).consume(request);
        stream.handle({
          onMessage: () => undefined,
          onClose: (error) => (error === undefined ? resolve() : reject(error)),
        });
      }),
  );
}
