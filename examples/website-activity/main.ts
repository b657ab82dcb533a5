// Starts the shop, simulates visitors, prints live counts and a report, and keeps serving until Ctrl-C.
// See docs/use-cases/README.md#website-activity
import fs from 'node:fs';
import type { AddressInfo } from 'node:net';
import path from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { BarnabasClient } from '@barnabas/client';
import { ConnectWorker } from '@barnabas/connect';
import type { Event } from './events.js';
import { SALES, report } from './report.js';
import { openSite } from './site.js';

const VISITORS = 60;

async function main(): Promise<void> {
  const bootstrap = process.env['BARNABAS_BOOTSTRAP'] ?? '127.0.0.1:7600';
  const data = (process.env['DATA_DIR'] ??= path.resolve('data'));
  const client = new BarnabasClient({ bootstrap });
  const { server, counts } = await openSite(client);
  await new Promise<void>((resolve) => server.listen(Number(process.env['PORT'] ?? 0), '127.0.0.1', resolve));
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;

  const worker = await ConnectWorker.start({
    modules: ['@barnabas/connectors'],
    config: { 'bootstrap.servers': bootstrap, listeners: 'http://127.0.0.1:0', 'offset.flush.interval.ms': '1000' },
  });
  const { name, config } = JSON.parse(fs.readFileSync(path.join(__dirname, '..', 'archive.json'), 'utf8'));
  await worker.operations.replace(name, config);

  // Each visitor searches for a product and views it. Every fourth visitor buys it.
  const send = async (event: Event): Promise<void> => {
    await fetch(`${url}/events`, { method: 'POST', body: JSON.stringify(event) });
  };
  for (let number = 0; number < VISITORS; number++) {
    const visitor = `visitor-${number}`;
    const product = ['bolt', 'nut', 'washer'][number % 3] ?? '';
    const page = `/products/${product}`;
    await send({ type: 'search', visitor, page: '/search', what: product });
    await send({ type: 'view', visitor, page });
    if (number % 4 === 0) await send({ type: 'click', visitor, page, what: `buy ${product}` });
  }

  const stop = new AbortController();
  process.once('SIGINT', () => stop.abort());
  const sales = await waitForSalesReport(path.join(data, 'archive'), stop.signal);
  if (sales !== undefined) {
    console.log('Activity in the last five minutes:');
    console.table(counts.top().slice(0, 5));
    console.log('Sales, computed from the archived files:');
    console.table(sales);
    console.log(`The shop is at ${url} and its live counts are at ${url}/live. Press Ctrl-C to stop.`);
    await new Promise((resolve) => stop.signal.addEventListener('abort', resolve));
  }

  server.close();
  server.closeAllConnections();
  await counts.close();
  await worker.close();
  await client.close();
}

/** Waits until the archive contains every visitor, and returns the report. Returns undefined if interrupted. */
async function waitForSalesReport(
  archive: string,
  signal: AbortSignal,
): Promise<Record<string, unknown>[] | undefined> {
  while (!signal.aborted) {
    await setTimeout(500);
    if (!['page-views', 'clicks'].every((topic) => fs.existsSync(path.join(archive, topic)))) continue;
    const sales = await report(archive, SALES, path.resolve(__dirname, '../../../.cache/duckdb'));
    if (sales.reduce((sum, { visitors }) => sum + Number(visitors), 0) >= VISITORS) return sales;
  }
  return undefined;
}

void main();
