/** Writes the input of the streams suite at a steady rate, and reads the committed output at the end. */
import type { BarnabasClient } from '@barnabas/client';
import type { Random } from '@barnabas/common';
import type { Pace } from '../chaos/pace.js';
import { readLog } from '../../support/read-log.js';
import type { Written, WrittenRecord } from './checker.js';
import { INPUTS, OUTPUTS } from './topology.js';

const WORDS = 200;
const WORDS_PER_LINE = 3;
const KEYS = 20;

/** Writes until the pace stops; resolves when everything is acknowledged. */
export async function write(client: BarnabasClient, pace: Pace, random: Random): Promise<number> {
  const producer = client.producer({ deliveryTimeoutMs: 600_000 });
  const acknowledged: Promise<unknown>[] = [];
  let written = 0;
  while (pace.isRunning) {
    for (let due = await pace.next(); due > 0; due--) {
      written += 1;
      const timestamp = Date.now();
      const topic = INPUTS[written % INPUTS.length] ?? 'lines';
      const record =
        topic === 'lines'
          ? { value: Array.from({ length: WORDS_PER_LINE }, () => `w${random.below(WORDS)}`).join(' ') }
          : { key: `k${random.below(KEYS)}`, value: `${topic[0]}${written}` };
      acknowledged.push(producer.send({ topic, timestamp, ...record }));
    }
  }
  await Promise.all(acknowledged);
  await producer.close();
  return written;
}

export async function readCommitted(client: BarnabasClient): Promise<Written> {
  const [lines, clicks, views, counts, pairs] = await Promise.all(
    [...INPUTS, ...OUTPUTS].map((topic) => readTopic(client, topic)),
  );
  return { lines: lines ?? [], clicks: clicks ?? [], views: views ?? [], counts: counts ?? [], pairs: pairs ?? [] };
}

async function readTopic(client: BarnabasClient, topic: string): Promise<readonly WrittenRecord[]> {
  const records = await readLog(client, topic, 'read_committed');
  return records.map(({ key, value, timestamp }) => ({
    key: String(key ?? ''),
    value: String(value ?? ''),
    timestamp,
  }));
}
