// Connects the shop to services in other languages: ../clients/python/bank.py and ../clients/go/shipping.
import { RejectRecord } from '@barnabas/client';
import type { BarnabasClient } from '@barnabas/client';
import type { Bank } from './shop.js';

const ADDRESSES = new Map([['ann', '1 Castle Hill']]);

/** Asks the bank service. If no reply arrives, the payment fails and is retried. */
export function remoteBank(client: BarnabasClient): Bank {
  const bank = client.queue('bank');
  return async (order) => {
    const { value } = await bank.request({ value: JSON.stringify(order) });
    if (String(value) !== 'approved') throw new RejectRecord('the bank declined the card');
  };
}

/** Replies to the shipping service. */
export function serveAddresses(client: BarnabasClient): void {
  client.queue('addresses').process(({ value }) => ADDRESSES.get(String(value)) ?? 'the pickup counter');
}
