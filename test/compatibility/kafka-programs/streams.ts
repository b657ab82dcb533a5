/**
 * Kafka Streams: java/Counts.java in two instances, one of which is killed and started again while records come, and
 * whose coordinator moves, and whose gateways restart. With exactly_once_v2 each record must have its one output, in
 * order: each word is counted 1, 2, 3 …
 */
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { isMetInTime } from '../../support/until.js';
import type { Cluster } from './cluster.js';
import { JavaProgram } from './java.js';

const WORDS = 20;
const RECORDS = 4_000;
const EACH = RECORDS / WORDS;
const BATCH = 40;
const PAUSE_MS = 100;
const QUIET_MS = 5_000;

/** `protocol`: "streams" for server-side task assignment, or "classic" for client-side assignment. */
export async function countWords(
  cluster: Cluster,
  guarantee: 'at_least_once' | 'exactly_once_v2',
  step: (text: string) => void,
  protocol: 'classic' | 'streams' = 'classic',
): Promise<readonly string[]> {
  const application = `words-${protocol}-${guarantee.replaceAll('_', '-')}`;
  const { client, directory, kafka } = cluster;
  await client.admin().createTopics(['in', 'out'].map((end) => ({ name: `${application}-${end}`, partitions: 4 })));
  const begin = (name: string): JavaProgram => {
    const [state, log] = ['state', 'log'].map((kind) => path.join(directory, `${application}-${name}.${kind}`));
    return new JavaProgram('Counts', [kafka, application, guarantee, state ?? '', protocol], log ?? '');
  };
  const first = begin('first');
  let second = begin('second');
  try {
    await Promise.all([first.waitForLine('RUNNING'), second.waitForLine('RUNNING')]);
    step(`${application}: two instances run`);
    const events = new Map<number, () => Promise<void>>([
      [RECORDS * 0.2, () => second.end('SIGKILL')],
      [RECORDS * 0.5, async () => void (second = begin('second'))],
      [RECORDS * 0.7, async () => void (await cluster.restartCoordinator(application))],
      [RECORDS * 0.85, () => cluster.restartServers()],
    ]);
    const producer = client.producer();
    for (let position = 0; position < RECORDS; position += BATCH) {
      const event = events.get(position);
      if (event !== undefined) await event();
      const values = Array.from({ length: BATCH }, (_, index) => `word-${(position + index) % WORDS}`);
      await Promise.all(
        values.map((value, index) => producer.send({ topic: `${application}-in`, key: `${index}`, value })),
      );
      await sleep(PAUSE_MS);
    }
    await producer.close();
    step(`${application}: ${RECORDS} words are written`);
    return await checkOutput(cluster, application, guarantee === 'exactly_once_v2');
  } finally {
    await Promise.all([first.end('SIGTERM'), second.end('SIGTERM')]);
  }
}

/** Returns the errors in the counts, once every word has its final count or the output has stalled. */
async function checkOutput({ client }: Cluster, application: string, isExact: boolean): Promise<readonly string[]> {
  const topic = `${application}-out`;
  const consumer = client.consumer({ isolationLevel: 'read_committed' });
  const counts = new Map<string, number[]>();
  const isDone = (): boolean => counts.size === WORDS && [...counts.values()].every((all) => (all.at(-1) ?? 0) >= EACH);
  let received = 0;
  const read = async (timeoutMs: number): Promise<number> => {
    const records = await consumer.poll(timeoutMs);
    for (const { key, value } of records) {
      const word = key?.toString() ?? '';
      counts.set(word, [...(counts.get(word) ?? []), Number(value?.toString())]);
    }
    received += records.length;
    return records.length;
  };
  try {
    await consumer.assign([0, 1, 2, 3].map((partition) => ({ topic, partition, position: 'earliest' as const })));
    const isCounted = await isMetInTime(() => read(200).then(isDone), { intervalMs: 0, progress: () => received });
    while (isCounted && (await read(QUIET_MS)) > 0);
  } finally {
    await consumer.close();
  }
  if (!isDone()) return [`${application}: the output has stalled before all words were counted`];
  if (!isExact) return [];
  // A record that is processed twice is counted twice.
  return [...counts].flatMap(([word, all]) => {
    const wrong = all.findIndex((count, index) => count !== index + 1);
    if (wrong >= 0) return [`${application}: output ${wrong + 1} of ${word} is ${all[wrong]}`];
    return all.length === EACH ? [] : [`${application}: ${word} is counted ${all.length} times, not ${EACH}`];
  });
}
