/**
 * One share group with two Kafka share consumers (explicit and implicit acknowledgement) and a worker
 * over gRPC. One of them is killed, and the coordinator and the gateways move. Every record must reach a consumer,
 * released ones as often as they are released, and in the end nothing may be left.
 */
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { SHARE_GROUP_STATE_TOPIC } from '@barnabas/protocol';
import { checkDelivery } from '../../support/delivery.js';
import { readLog } from '../../support/read-log.js';
import { isMetInTime } from '../../support/until.js';
import type { Cluster } from './cluster.js';
import { JavaProgram } from './java.js';

const QUEUE = 'chores';
const RECORDS = 1_000;
const BATCH = 50;
const PAUSE_MS = 100;
const SPECIAL = ['reject', 'release', 'renew'];

export async function workTogether(cluster: Cluster, step: (text: string) => void): Promise<readonly string[]> {
  const { client, directory, kafka } = cluster;
  await client.admin().createTopics([{ name: QUEUE, partitions: 3 }]);
  const begin = (name: string, ...config: readonly string[]) =>
    new JavaProgram('Worker', [kafka, QUEUE, QUEUE, ...config], path.join(directory, `worker-${name}.log`));
  const explicit = begin('explicit', 'share.acknowledgement.mode=explicit');
  const programs = [explicit];
  const done: string[] = [];
  const queue = client.queue(QUEUE, { deadLetterTopic: '', retryBackoffMs: 100 });
  try {
    // Runs before the other consumers join, because they would accept the records that must be released.
    for (const value of SPECIAL) await queue.send({ value });
    for (const line of ['reject 1', 'release 3', 'renew 1']) await explicit.waitForLine(line);
    const implicit = begin('implicit');
    programs.push(implicit);
    const worker = queue.process(({ value }) => void done.push(value?.toString() ?? ''));
    step(`${QUEUE}: workers of both protocols share a queue`);
    for (let position = 0; position < RECORDS; position += BATCH) {
      if (position === RECORDS * 0.4) await implicit.end('SIGKILL');
      if (position === RECORDS * 0.7) await cluster.restartCoordinator(QUEUE, SHARE_GROUP_STATE_TOPIC);
      if (position === RECORDS * 0.85) await cluster.restartServers();
      await Promise.all(Array.from({ length: BATCH }, (_, index) => queue.send({ value: `${position + index}` })));
      await sleep(PAUSE_MS);
    }
    step(`${QUEUE}: ${RECORDS} records are written`);
    const missingRecords = (): readonly string[] => {
      const reported = programs.flatMap(({ lines }) => lines.map((line) => line.split(' ')[0]));
      const all = new Set([...reported, ...done]);
      return Array.from({ length: RECORDS }, (_, index) => `${index}`).filter((value) => !all.has(value));
    };
    const left = async (): Promise<number> => {
      const [group] = await client.admin().shareGroups().describe([QUEUE]);
      return group?.partitions.reduce((sum, { depth }) => sum + Math.max(0, depth), 0) ?? -1;
    };
    const stored = async () => (await readLog(client, QUEUE)).map(({ value }) => String(value));
    const problems = await checkDelivery({ receiver: 'the consumers', missing: missingRecords, stored });
    let depth = -1;
    const isEmpty = async () => (depth = await left()) === 0;
    if (!(await isMetInTime(isEmpty, { retryErrors: true, progress: () => depth })))
      problems.push(`${depth} records are left`);
    await worker.close();
    problems.push(...programs.flatMap(({ lines }) => lines.filter((line) => line.startsWith('#'))));
    return problems.map((problem) => `${QUEUE}: ${problem}`);
  } finally {
    await queue.close();
    await Promise.all(programs.map((program) => program.end('SIGTERM')));
  }
}
