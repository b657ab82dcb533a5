/**
 * Measures tenant isolation: a tenant's latency alone, next to a tenant within its quota, and next to one that attempts
 * ten times as much.
 */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { constants, setPriority } from 'node:os';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { present } from '@barnabas/common';
import { Subject } from './barnabas.js';
import { median, MiB } from './measure.js';
import { atMost } from './result-table.js';
import type { Bench } from './result-table.js';

/** The quota of the second tenant. */
const QUOTA = MiB;
/** The offered load as a multiple of the quota: slightly below it, and ten times as much. */
const MODEST = 0.9;
const GREEDY = 10;
const TENANT = path.join(__dirname, 'tenant.js');
const TENANT_RECORD_BYTES = 16 * 1024;
const BURST_MS = 3_000;

export async function benchTenants(bench: Bench): Promise<void> {
  console.error('Two tenants, all roles in one process');
  const subject = await Subject.start(bench.directory);
  try {
    await tenants(bench, subject);
  } finally {
    await subject.stop();
  }
}

interface NeighbourResult {
  readonly p99Ms: number;
  /** The other tenant's write rate during the measurement, in bytes per second. */
  readonly written: number;
}

/** Takes the median of short rounds, so that disk stalls affect all variants equally. */
async function tenants({ rows, scale }: Bench, subject: Subject): Promise<void> {
  const clientId = 'other';
  const rounds = Math.max(2, Math.round(10 * scale));
  const seconds = Math.max(2, Math.round(8 * scale));
  const admin = subject.client.admin();
  await admin.alterClientQuotas([{ entity: { clientId }, quotas: { producer_byte_rate: QUOTA } }]);
  const topic = await subject.newTopic(true, 1);
  const records = async () => {
    const [end] = await admin.listOffsets([{ topic, partition: 0, spec: 'latest' }]);
    return present(end?.offset, 'the end of the topic');
  };
  const measureWithNeighbour = async (share: number): Promise<NeighbourResult> => {
    const args = [subject.server.bootstrap, clientId, topic, String(QUOTA * share), String(TENANT_RECORD_BYTES)];
    const tenant = share === 0 ? undefined : fork(TENANT, args);
    try {
      if (tenant !== undefined) {
        // In production the tenant would run on another machine, so its own CPU use must not count.
        setPriority(present(tenant.pid, 'the tenant'), constants.priority.PRIORITY_LOW);
        // Waits out the burst that a quota allows after a pause.
        await sleep(BURST_MS);
      }
      const [before, startedAt] = [await records(), performance.now()];
      const latencies = await subject.endToEnd(500, seconds, true);
      const written = ((await records()) - before) * TENANT_RECORD_BYTES;
      return {
        p99Ms: latencies.getValueAtPercentile(99) / 1000,
        written: written / ((performance.now() - startedAt) / 1000),
      };
    } finally {
      tenant?.kill('SIGKILL');
      if (tenant?.exitCode === null && tenant.signalCode === null) await once(tenant, 'exit');
    }
  };
  await measureWithNeighbour(0);
  const shares = [0, MODEST, GREEDY];
  const found = new Map<number, NeighbourResult[]>(shares.map((share) => [share, []]));
  for (let round = 0; round < rounds; round++) {
    for (const share of round % 2 === 0 ? shares : [...shares].reverse()) {
      found.get(share)?.push(await measureWithNeighbour(share));
    }
  }
  const middle = (share: number, of: (one: NeighbourResult) => number) => median((found.get(share) ?? []).map(of));
  const [alone = 0, modest = 0, greedy = 0] = shares.map((share) => middle(share, ({ p99Ms }) => p99Ms));
  const written = middle(GREEDY, (one) => one.written) / QUOTA;
  const note = `the other got ${written.toFixed(2)} × its quota; ${rounds} turns`;
  const beyond = greedy / modest;
  rows.add({
    name: 'a tenant’s p99 next to one at ten times its quota, relative to one within it',
    value: beyond,
    unit: '×',
    note: `${greedy.toFixed(2)} to ${modest.toFixed(2)} ms; ${note}`,
    goal: atMost(beyond, 1.25, '1.25 ×'),
  });
  rows.add({
    name: 'the same to that of a tenant alone',
    value: greedy / alone,
    unit: '×',
    note: `${alone.toFixed(2)} ms alone`,
    goal: atMost(greedy / alone, 1.25, '1.25 ×'),
  });
}
