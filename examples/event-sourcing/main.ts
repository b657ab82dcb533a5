// Starts the warehouse, sends two competing orders for the same stock, and keeps serving until Ctrl-C.
// See docs/use-cases/event-sourcing.md
import type { AddressInfo } from 'node:net';
import { BarnabasClient } from '@barnabas/client';
import { makeService } from './service.js';
import { Warehouse } from './warehouse.js';

async function main(): Promise<void> {
  const client = new BarnabasClient({ bootstrap: process.env['BARNABAS_BOOTSTRAP'] ?? '127.0.0.1:7600' });
  const service = makeService(client, await Warehouse.open(client));
  await new Promise<void>((resolve) => service.listen(Number(process.env['PORT'] ?? 0), '127.0.0.1', resolve));
  const address = `http://127.0.0.1:${(service.address() as AddressInfo).port}`;
  const call = async (path: string, body?: object): Promise<string> => {
    const response = await fetch(address + path, body && { method: 'POST', body: JSON.stringify(body) });
    return `${response.status} ${(await response.text()).trim()}`;
  };

  console.log(`Receive 10 bolts:        ${await call('/items/bolt/receive', { quantity: 10 })}`);
  const race = ['ann', 'bob'].map((order) => call('/items/bolt/pick', { quantity: 7, order }));
  console.log(`ann and bob each want 7: ${(await Promise.all(race)).join('\n                         ')}`);
  if (process.argv.includes('--polyglot')) {
    const command = JSON.stringify({ item: 'bolt', quantity: 2, order: 'eve' });
    const { value } = await client.queue('picks').request({ value: command });
    console.log(`eve wants 2:             ${String(value)} (Python)`);
  }
  console.log(`Report from all events:  ${await call('/report')}`);
  console.log(`The warehouse service is listening at ${address}. Press Ctrl-C to stop.`);

  process.once('SIGINT', () => {
    service.close();
    service.closeAllConnections();
    void client.close();
  });
}

void main();
