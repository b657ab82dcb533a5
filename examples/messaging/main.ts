// Starts the shop, places three orders during a brief bank outage, and keeps serving until Ctrl-C.
// See docs/use-cases/messaging.md
import type { AddressInfo } from 'node:net';
import { BarnabasClient, RejectRecord } from '@barnabas/client';
import { makePage } from './page.js';
import { remoteBank, serveAddresses } from './remote-services.js';
import { QUEUES, Shop } from './shop.js';
import type { Bank } from './shop.js';

/** A bank that is unavailable for the first second, and always rejects the card "stolen". */
function unreliableBank(): Bank {
  let opensAt: number | undefined;
  return async ({ card }) => {
    if (card === 'stolen') throw new RejectRecord('the card was stolen');
    opensAt ??= Date.now() + 1_000;
    if (Date.now() < opensAt) throw new Error('the bank is not responding');
  };
}

async function main(): Promise<void> {
  const client = new BarnabasClient({ bootstrap: process.env['BARNABAS_BOOTSTRAP'] ?? '127.0.0.1:7600' });
  const isPolyglot = process.argv.includes('--polyglot');
  if (isPolyglot) serveAddresses(client);
  const bank = isPolyglot ? remoteBank(client) : unreliableBank();
  const shop = new Shop(client, { bank, log: console.log, reminderMs: 4_000 });
  shop.work({ ships: !isPolyglot });
  await shop.order({ id: 'order-1', customer: 'ann', amount: 30, card: 'good' });
  await shop.order({ id: 'order-2', customer: 'bob', amount: 12, card: 'stolen' });
  await shop.order({ id: 'order-3', customer: 'ann', amount: 5, card: 'good' });

  const page = makePage(client, QUEUES);
  await new Promise<void>((resolve) => page.listen(Number(process.env['PORT'] ?? 0), '127.0.0.1', resolve));
  console.log(`View the queues at http://127.0.0.1:${(page.address() as AddressInfo).port}. Press Ctrl-C to stop.`);

  process.once('SIGINT', () => {
    page.close();
    page.closeAllConnections();
    void client.close();
  });
}

void main();
