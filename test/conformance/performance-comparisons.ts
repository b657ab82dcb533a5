/**
 * Two comparisons on one node with all roles, each within one run. Needs Linux.
 *
 *   filter   bytes received and the node's CPU time for Consume, with and without a filter that matches 1 %
 *   workers  the rates of the TypeScript and Python queue workers with an empty handler, in alternating rounds
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';
import { BarnabasClient } from '@barnabas/client';
import { v1 } from '@barnabas/protocol';
import { chosen, endWith, withDataDirectory } from '../support/suite-helpers.js';
import { Server } from '../support/server.js';
import { python, PYTHON_CLIENT } from './toolchains.js';

const ROUNDS = 3;
const [RECORDS, JOBS] = [200_000, 2_000];
const TICK_MS = 10;

const median = (values: readonly number[]): number => values.toSorted((a, b) => a - b)[values.length >> 1] ?? NaN;

function cpuMs(pid: number): number {
  const fields = fs.readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1]?.split(' ') ?? [];
  return (Number(fields[11]) + Number(fields[12])) * TICK_MS;
}

async function fill(client: BarnabasClient, topic: string, count: number, keyOf: (n: number) => string, bytes: number) {
  await client.admin().createTopics([{ name: topic, partitions: 1 }]);
  const [producer, value] = [client.producer(), Buffer.alloc(bytes, 'x')];
  for (let n = 0; n < count; n++) {
    if (!producer.writable) await producer.drained();
    void producer.send({ topic, key: keyOf(n), value });
  }
  await producer.close();
}

async function filter(client: BarnabasClient, server: Server): Promise<void> {
  await fill(client, 'events', RECORDS, (n) => `tenant-${n % 100}`, 1024);
  const log = client.router.channel(server.bootstrap).client(v1.LogServiceDefinition);
  for (const key of [undefined, Buffer.from('tenant-7')]) {
    const start = { position: { $case: 'earliest' as const, earliest: true } };
    const request = v1.ConsumeRequest.create({ topic: 'events', start, stopAtEnd: true, filter: key && { key } });
    const [sizes, times] = [[], []] as [number[], number[]];
    for (let round = 0; round < ROUNDS; round++) {
      let [bytes, records] = [0, 0];
      const before = cpuMs(server.pid);
      await new Promise<void>((resolve, reject) =>
        log.consume(request).handle({
          onMessage: (response) => {
            bytes += v1.ConsumeResponse.encode(response).finish().length;
            records += response.records.length;
          },
          onClose: (error) => (error === undefined ? resolve() : reject(error)),
        }),
      );
      assert.equal(records, key === undefined ? RECORDS : RECORDS / 100);
      sizes.push(bytes);
      times.push(cpuMs(server.pid) - before);
    }
    console.log(
      `${key === undefined ? 'no filter' : '1 % filter'}: ${median(sizes)} bytes, ${median(times)} ms of node CPU`,
    );
  }
}

/** Jobs per second, from the first job to the last. */
async function typescriptRate(client: BarnabasClient, groupId: string, concurrency: number): Promise<number> {
  const queue = client.queue('jobs', { groupId });
  const times: number[] = [];
  await new Promise<void>((resolve) =>
    queue.process(() => void (times.push(performance.now()) === JOBS && resolve()), { concurrency }),
  );
  await queue.close();
  return (1000 * JOBS) / ((times[JOBS - 1] ?? NaN) - (times[0] ?? NaN));
}

async function workers(client: BarnabasClient, server: Server): Promise<void> {
  await fill(client, 'jobs', JOBS, String, 100);
  const program = [path.join(PYTHON_CLIENT, 'bench', 'worker_rate.py'), server.bootstrap, 'jobs', String(JOBS)];
  for (const concurrency of [10, 100]) {
    const [ours, theirs] = [[], []] as [number[], number[]];
    for (let round = 0; round < ROUNDS; round++) {
      theirs.push(await typescriptRate(client, `typescript-${concurrency}-${round}`, concurrency));
      const args = [...program, `python-${concurrency}-${round}`, String(concurrency)];
      ours.push(Number((await promisify(execFile)(await python(), args)).stdout));
    }
    const [a, b] = [median(ours), median(theirs)];
    console.log(
      `concurrency ${concurrency}: Python ${a.toFixed(0)}/s, TypeScript ${b.toFixed(0)}/s, ratio ${(a / b).toFixed(2)}`,
    );
  }
}

async function main(dataDir: string): Promise<number> {
  const parts = { filter, workers };
  const server = await Server.start({ dataDir, set: { 'share.coordinator.state.topic.num.partitions': 1 } });
  const client = new BarnabasClient({ bootstrap: server.bootstrap });
  try {
    for (const name of chosen(process.argv[2] ?? 'filter,workers', ['filter', 'workers'] as const, 'comparison')) {
      await parts[name](client, server);
    }
    return 0;
  } finally {
    await client.close(0);
    await server.stop();
  }
}

endWith(() => withDataDirectory(undefined, 'costs', main));
