// Starts two programs and a Connect worker that tails and archives their logs. Serves searches until Ctrl-C.
// See docs/use-cases/README.md#log-aggregation
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import fs from 'node:fs';
import path from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { BarnabasClient } from '@barnabas/client';
import { ConnectWorker } from '@barnabas/connect';
import { Program } from './programs.js';
import { search } from './search.js';

async function main(): Promise<void> {
  const bootstrap = process.env['BARNABAS_BOOTSTRAP'] ?? '127.0.0.1:7600';
  const data = (process.env['DATA_DIR'] ??= path.resolve('data'));
  const client = new BarnabasClient({ bootstrap });

  const programs = ['shop', 'mail'].map((name) => new Program(path.join(data, 'logs'), name));
  let order = 0;
  const orderTimer = setInterval(() => {
    order += 1;
    for (const program of programs) program.serve(order);
  }, 20);

  const worker = await ConnectWorker.start({
    modules: ['@barnabas/connectors'],
    config: { 'bootstrap.servers': bootstrap, listeners: 'http://127.0.0.1:0', 'offset.flush.interval.ms': '1000' },
  });
  for (const file of ['follow.json', 'archive.json']) {
    const { name, config } = JSON.parse(fs.readFileSync(path.join(__dirname, '..', file), 'utf8'));
    await worker.operations.replace(name, config);
  }

  const server = createServer((request, response) => {
    const { searchParams: query } = new URL(request.url ?? '', 'http://localhost');
    const since = Date.now() - Number(query.get('minutes') ?? 60) * 60_000;
    search(client, { text: query.get('text') ?? '', file: query.get('file') ?? '', since }).then(
      (matches) => response.end(matches.map(({ file, text }) => `${path.basename(file)}  ${text}\n`).join('')),
      (error: Error) => response.writeHead(500).end(`${error.message}\n`),
    );
  });
  await new Promise<void>((resolve) => server.listen(Number(process.env['PORT'] ?? 0), '127.0.0.1', resolve));
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;

  const stop = new AbortController();
  process.once('SIGINT', () => stop.abort());
  const archived = (): string[] => {
    const folder = path.join(data, 'archive', 'logs');
    const names = fs.existsSync(folder) ? fs.readdirSync(folder, { recursive: true, encoding: 'utf8' }) : [];
    return names.filter((name) => name.endsWith('.json'));
  };
  while (archived().length === 0 && !stop.signal.aborted) await setTimeout(100);
  if (!stop.signal.aborted) {
    console.log(`curl '${url}/?text=order+20+failed'`);
    console.log(await (await fetch(`${url}/?text=order+20+failed`)).text());
    console.log(`The archive is in ${path.join(data, 'archive')}: ${archived()[0]}`);
    console.log(`Search the logs at ${url}. Press Ctrl-C to stop.`);
    await new Promise((resolve) => stop.signal.addEventListener('abort', resolve));
  }

  clearInterval(orderTimer);
  server.close();
  server.closeAllConnections();
  await worker.close();
  await client.close();
}

void main();
