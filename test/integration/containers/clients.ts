/**
 * The clients of the containers suite, as a program that runs on the host or in a container. Its argument is a Visit.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { Kafka, Partitioners, logLevel } from 'kafkajs';
import { BarnabasClient } from '@barnabas/client';
import { forwarder } from './engine.js';

export interface Visit {
  readonly grpc: string;
  readonly kafka?: string;
  readonly console: string;
  /** The name under which this visit writes its records. */
  readonly name: string;
  /** The values that the topic must hold afterwards. */
  readonly expected: readonly string[];
  /** For the host: each published port with its Unix socket. */
  readonly published: readonly (readonly [number, string])[];
}

const TOPIC = 'visits';
const PARTITIONS = [0, 1, 2];

/** Each value is written to every partition, so that every leader is reached. */
function expectEverywhere(read: ReadonlySet<string>, { expected }: Visit): void {
  const expectedLines = PARTITIONS.flatMap((partition) => expected.map((value) => `${partition} ${value}`));
  assert.deepEqual([...read].sort(), expectedLines.sort());
}

async function useKafka(brokers: string, visit: Visit): Promise<void> {
  const kafka = new Kafka({
    brokers: brokers.split(','),
    logLevel: logLevel.NOTHING,
    connectionTimeout: 30_000,
    retry: { retries: 8 },
  });
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
  await producer.connect();
  const messages = PARTITIONS.map((partition) => ({ partition, value: `${visit.name} kafka` }));
  await producer.send({ topic: TOPIC, messages });
  await producer.disconnect();
  const consumer = kafka.consumer({ groupId: visit.name, maxWaitTimeInMs: 100 });
  await consumer.connect();
  await consumer.subscribe({ topic: TOPIC, fromBeginning: true });
  const read = new Set<string>();
  await new Promise<void>((resolve, reject) => {
    consumer
      .run({
        eachMessage: async ({ partition, message }) => {
          if (read.add(`${partition} ${String(message.value)}`).size === 3 * visit.expected.length) resolve();
        },
      })
      .catch(reject);
  });
  await consumer.disconnect();
  expectEverywhere(read, visit);
}

async function main(visit: Visit): Promise<void> {
  for (const [port, path] of visit.published) await once(forwarder({ path }).listen(port, '127.0.0.1'), 'listening');
  const client = new BarnabasClient({ bootstrap: visit.grpc });
  const admin = client.admin();
  if (!(await admin.listTopics()).some(({ name }) => name === TOPIC)) {
    await admin.createTopics([{ name: TOPIC, partitions: PARTITIONS.length }]);
  }
  const producer = client.producer();
  await Promise.all(
    PARTITIONS.map((partition) => producer.send({ topic: TOPIC, partition, value: `${visit.name} grpc` })),
  );
  if (visit.kafka !== undefined) await useKafka(visit.kafka, visit);
  const consumer = client.consumer();
  await consumer.assign(PARTITIONS.map((partition) => ({ topic: TOPIC, partition, position: 'earliest' })));
  const read = new Set<string>();
  for await (const { partition, value } of consumer) {
    if (read.add(`${partition} ${String(value)}`).size === 3 * visit.expected.length) break;
  }
  expectEverywhere(read, visit);
  await client.close();

  assert.match(await (await fetch(visit.console)).text(), /<title>.*Barnabas/);
  const overview = await fetch(`${visit.console}console/api/overview`, { headers: { 'x-barnabas-console': '1' } });
  assert.match(await overview.text(), /"role":"gateway"/);
}

main(JSON.parse(process.argv[2] ?? '') as Visit).then(
  () => process.exit(0),
  (error: unknown) => {
    console.error(error);
    process.exit(1);
  },
);
