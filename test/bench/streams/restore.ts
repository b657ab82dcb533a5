/** Builds a table with many keys, deletes its local state, and measures the time and memory needed to restore it. */
import fs from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { BarnabasClient } from '@barnabas/client';
import { StreamsBuilder } from '@barnabas/streams';
import type { RestoreProgress, Topology } from '@barnabas/streams';
import { createTopics, endOf, start, write } from './workloads.js';

const SAMPLE_MS = 1_000;

function topology(): Topology {
  const builder = new StreamsBuilder();
  builder.stream('in').groupByKey().count({ name: 'counts' });
  return builder.build();
}

export async function measureRestore(bootstrap: string, keys: number, directory: string): Promise<void> {
  const client = new BarnabasClient({ bootstrap });
  const application = { applicationId: 'restore', bootstrap, directory };
  await createTopics(client, ['in']);
  await write(client, ['in'], keys, keys, '');
  const first = await start(topology(), { ...application, commitIntervalMs: 1_000 });
  while ((await endOf(client, 'restore-counts-changelog')) < keys) await sleep(SAMPLE_MS);
  await first.close();
  console.log(`${keys} keys are counted`);
  fs.rmSync(path.join(directory, 'state'), { recursive: true });

  const done = new Map<string, number>();
  const onRestore = ({ taskId, offset, startOffset }: RestoreProgress) => void done.set(taskId, offset - startOffset);
  const restoredCount = () => [...done.values()].reduce((sum, offsets) => sum + offsets, 0);
  const memory: number[] = [];
  const startMs = performance.now();
  const second = await start(topology(), { ...application, onRestore });
  for (let reported = 0; second.state !== 'RUNNING' || restoredCount() < keys; await sleep(SAMPLE_MS)) {
    memory.push(Math.round(process.memoryUsage().rss / 1024 ** 2));
    if (restoredCount() - reported < keys / 10) continue;
    reported = restoredCount();
    console.log(`${reported} keys are back, ${memory.at(-1)} MB of memory`);
  }
  const seconds = (performance.now() - startMs) / 1_000;
  console.log(
    `${keys} keys restored in ${seconds.toFixed(1)} s: ${Math.round(keys / seconds)} keys/s; memory ${Math.min(...memory)} to ${Math.max(...memory)} MB`,
  );
  await second.close();
  await client.close();
}
