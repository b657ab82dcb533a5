/**
 * Apache Flink with exactly-once delivery (java/flink/FlinkCounts.java). The job runs through a change of every
 * partition's leader. It is then killed with two open transactions: one that its last checkpoint contains, and a later
 * one. After another leader change, the restored job must commit the first and abort the second. A read-committed
 * consumer must see exactly one result for each input record, in order and with the right count.
 */
import fs from 'node:fs';
import path from 'node:path';
import type { BarnabasClient } from '@barnabas/client';
import { isMetInTime, waitFor } from '../../support/until.js';
import type { Cluster } from './cluster.js';
import { checkCounts } from './flink-checker.js';
import { classPathOf, compileProgram, JavaProgram } from './java.js';

const [INPUT, OUTPUT] = ['flink-input', 'flink-output'];
const PARTITIONS = [0, 1, 2];
const KEYS = Array.from({ length: 20 }, (_, index) => `key-${index}`);
const ROUNDS_PER_WRITE = 10;

/** Blocks, so call it before the cluster starts. */
export const installFlink = (): void => compileProgram('flink');

/** Collects the output topic's values in the background. */
async function follow(client: BarnabasClient, isolationLevel: 'read_committed' | 'read_uncommitted') {
  const consumer = client.consumer({ isolationLevel });
  await consumer.assign(PARTITIONS.map((partition) => ({ topic: OUTPUT, partition, position: 'earliest' as const })));
  const values: string[] = [];
  const readLoop = (async (): Promise<void> => {
    for await (const { value } of consumer) values.push(value?.toString() ?? '');
  })();
  // `close` reports the error.
  readLoop.catch(() => undefined);
  return { values, close: (): Promise<void> => consumer.close().then(() => readLoop) };
}

/**
 * Restarts each broker in turn, and runs `write` during each restart. Throws unless every partition changed its leader.
 */
async function changeLeaders(cluster: Cluster, write: () => Promise<void>): Promise<void> {
  const epochs = async (): Promise<readonly number[]> => {
    const topics = await cluster.client.admin().describeTopics([INPUT, OUTPUT]);
    return topics.flatMap(({ partitions }) => partitions.map(({ leaderEpoch }) => leaderEpoch));
  };
  const before = await epochs();
  for (const id of cluster.brokers) {
    await Promise.all([cluster.restartBroker(id), write()]);
    await cluster.untilInSync(cluster.brokers.length);
  }
  const after = await epochs();
  if (after.some((epoch, index) => epoch === before[index]))
    throw new Error(`A leader did not change: the leader epochs were ${before.join()} and are ${after.join()}.`);
}

function latestCheckpoint(folder: string): string {
  const [latest] = fs
    .readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter((file) => path.basename(file) === '_metadata')
    .sort((left, right) => right.localeCompare(left, 'en', { numeric: true }));
  if (latest === undefined) throw new Error(`Flink has left no completed checkpoint in ${folder}.`);
  return path.join(folder, path.dirname(latest));
}

export async function runFlinkJob(cluster: Cluster, step: (text: string) => void): Promise<readonly string[]> {
  const { client, directory, kafka } = cluster;
  const topics = [INPUT, OUTPUT].map((name) => ({ name, partitions: PARTITIONS.length, replicationFactor: 3 }));
  await client.admin().createTopics(topics);
  const checkpoints = path.join(directory, 'flink-checkpoints');
  const [hold, log] = [path.join(directory, 'flink.hold'), path.join(directory, 'flink.log')];
  fs.mkdirSync(checkpoints);
  let hasExited = false;
  const start = (...restore: readonly string[]): JavaProgram => {
    const args = [kafka, INPUT, OUTPUT, checkpoints, hold, ...restore];
    const program = new JavaProgram('FlinkCounts', args, log, classPathOf('flink'));
    hasExited = false;
    void program.ended.then(() => (hasExited = true));
    return program;
  };
  const whileRunning = (condition: () => boolean) => (): boolean => {
    if (hasExited) throw new Error(`The Flink job exited. See ${log}.`);
    return condition();
  };

  const producer = client.producer();
  let rounds = 0;
  const write = async (): Promise<void> => {
    for (let count = 0; count < ROUNDS_PER_WRITE; count += 1) {
      rounds += 1;
      await Promise.all(KEYS.map((key) => producer.send({ topic: INPUT, key, value: `${key}:${rounds}` })));
    }
  };
  const committed = await follow(client, 'read_committed');
  const uncommitted = await follow(client, 'read_uncommitted');
  const isLast = (value: string): boolean => value.split(':')[1] === `${rounds}`;
  const hasCaughtUp = whileRunning(() => new Set(committed.values.filter(isLast)).size >= KEYS.length);
  let job = start();
  try {
    await write();
    await waitFor('the first results of the Flink job', hasCaughtUp);
    await changeLeaders(cluster, write);
    await waitFor('the results after the leader change', hasCaughtUp);
    step(`flink: committed ${committed.values.length} results through a leader change`);

    fs.writeFileSync(hold, '');
    await write();
    await waitFor(
      'a checkpoint with an uncommitted transaction',
      whileRunning(() => job.lines.includes('HOLDING')),
    );
    await write();
    await waitFor(
      'results after the last checkpoint',
      whileRunning(() => uncommitted.values.some(isLast)),
    );
    await job.end('SIGKILL');
    await job.ended;
    fs.rmSync(hold);
    await changeLeaders(cluster, write);
    const checkpoint = latestCheckpoint(checkpoints);
    step(`flink: killed the job and changed the leaders again; restoring ${path.basename(checkpoint)}`);
    job = start(checkpoint);
    await write();
    // After a timeout, the checker reports which results are missing.
    await isMetInTime(hasCaughtUp);
    await isMetInTime(() => new Set(uncommitted.values.filter(isLast)).size >= KEYS.length);
  } finally {
    await job.end('SIGKILL');
    await Promise.all([producer.close(), committed.close(), uncommitted.close()]);
  }
  const aborted = uncommitted.values.length - committed.values.length;
  step(`flink: ${rounds * KEYS.length} inputs, ${committed.values.length} committed results, ${aborted} aborted`);
  const problems = checkCounts(committed.values, KEYS, rounds);
  if (aborted <= 0) problems.push('no result was aborted, so the restore did not roll back a transaction');
  return problems.map((problem) => `flink: ${problem}`);
}
