// A status page for the queues, which can also redrive dead letters: GET /, GET /queues, POST /redrive/payments
import { createServer } from 'node:http';
import type { Server } from 'node:http';
import type { BarnabasClient } from '@barnabas/client';

export interface QueueState {
  readonly name: string;
  /** The number of unfinished records. */
  readonly depth: number;
  /** The number of unfinished records that are waiting for their delivery time or for a retry. */
  readonly waiting: number;
  /** The age of the oldest record that is ready for processing. */
  readonly oldestSeconds: number;
  readonly deadLetters: number;
}

export async function describeQueue(client: BarnabasClient, name: string): Promise<QueueState> {
  const groups = client.admin().shareGroups();
  const [[group], [redriven]] = await Promise.all([
    groups.describe([name]),
    // This group does not exist until the first redrive.
    groups.describe([`${name}.redrive`]).catch(() => []),
  ]);
  const partitions = group?.partitions ?? [];
  const oldest = partitions.map(({ oldestTimestamp }) => oldestTimestamp).filter((time) => time >= 0);
  const topic = `${name}.dead`;
  const [dead] = await client.admin().describeTopics([topic]);
  const ends = await client
    .admin()
    .listOffsets((dead?.partitions ?? []).map(({ partition }) => ({ topic, partition, spec: 'latest' as const })));
  const sum = (numbers: readonly number[]): number => numbers.reduce((total, value) => total + value, 0);
  return {
    name,
    depth: sum(partitions.map(({ depth }) => depth)),
    waiting: sum(partitions.map(({ waiting }) => waiting)),
    oldestSeconds: oldest.length === 0 ? 0 : Math.round((Date.now() - Math.min(...oldest)) / 1000),
    deadLetters:
      sum(ends.map(({ offset }) => offset)) -
      sum((redriven?.partitions ?? []).map((partition) => partition.startOffset)),
  };
}

const PAGE = `<!doctype html><meta charset="utf-8"><title>Queues</title>
<style>body{font:16px system-ui;margin:3em}td,th{padding:.4em 1.2em;text-align:right}td:first-child{text-align:left}</style>
<table><thead><tr><th><th>depth<th>waiting<th>oldest<th>dead letters<th></thead><tbody id="rows"></tbody></table>
<script>
const redrive = (name) => fetch('/redrive/' + name, { method: 'POST' });
const show = async () => {
  const queues = await (await fetch('/queues')).json();
  rows.innerHTML = queues.map((q) => '<tr><td>' + [q.name, q.depth, q.waiting, q.oldestSeconds + ' s', q.deadLetters].join('<td>') +
    '<td>' + (q.deadLetters ? '<button onclick="redrive(\\'' + q.name + '\\')">Redrive</button>' : '')).join('');
};
show(); setInterval(show, 1000);
</script>`;

export function makePage(client: BarnabasClient, names: readonly string[]): Server {
  return createServer((request, response) => {
    const handle = async (): Promise<[type: string, body: string]> => {
      const [, action, name = ''] = (request.url ?? '').split('/');
      if (request.method === 'POST' && action === 'redrive' && names.includes(name)) {
        return ['application/json', JSON.stringify({ sent: await client.admin().shareGroups().redrive(name) })];
      }
      if (action !== 'queues') return ['text/html', PAGE];
      return [
        'application/json',
        JSON.stringify(await Promise.all(names.map((queue) => describeQueue(client, queue)))),
      ];
    };
    handle().then(
      ([type, body]) => response.writeHead(200, { 'content-type': type }).end(body),
      (error: Error) => response.writeHead(500).end(error.message),
    );
  });
}
