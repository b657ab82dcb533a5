/**
 * Gateways restart in the middle of a producer's transactions. No transaction may be retried, and each record must
 * appear exactly once.
 */
import path from 'node:path';
import type { Cluster } from './cluster.js';
import { JavaProgram } from './java.js';

const TOPIC = 'transfers';
const [TRANSACTIONS, RECORDS] = [100, 10];

export async function transferOn(cluster: Cluster, step: (text: string) => void): Promise<readonly string[]> {
  const { client, directory, kafka } = cluster;
  await client.admin().createTopics([{ name: TOPIC, partitions: 1 }]);
  const args = [kafka, TOPIC, `${TRANSACTIONS}`];
  const program = new JavaProgram('Transfers', args, path.join(directory, 'transfers.log'));
  try {
    await program.waitForLine('=10');
    await cluster.restartServers();
    await cluster.restartServers();
    step(`${TOPIC}: its servers have restarted`);
    await program.waitForLine(/^(DONE|#)/);
  } finally {
    await program.end('SIGTERM');
  }
  const failure = program.lines.find((line) => line.startsWith('#'));
  if (failure !== undefined) return [`${TOPIC}: ${failure}`];
  const consumer = client.consumer({ groupId: TOPIC, autoOffsetReset: 'earliest', isolationLevel: 'read_committed' });
  consumer.subscribe([TOPIC]);
  const read: string[] = [];
  for await (const { value } of consumer) {
    read.push(value?.toString() ?? '');
    if (read.at(-1) === `${TRANSACTIONS - 1}/${RECORDS - 1}`) break;
  }
  await consumer.close();
  step(`${TOPIC}: ${read.length} records are read`);
  const expected = Array.from(
    { length: TRANSACTIONS * RECORDS },
    (_, index) => `${Math.floor(index / RECORDS)}/${index % RECORDS}`,
  );
  return read.join() === expected.join() ? [] : [`${TOPIC}: ${read.length} records, not each once and in order`];
}
