/** Checks the documented behaviour of examples/messaging. */
import type { BarnabasClient } from '@barnabas/client';
import { RejectRecord } from '@barnabas/client';
import { describeQueue } from '../../examples/messaging/page';
import { Shop } from '../../examples/messaging/shop';
import { Nodes, until } from '../support/nodes';

const nodes = new Nodes();
let client: BarnabasClient;
beforeAll(async () => {
  const config = { 'share.coordinator.state.topic.num.partitions': 2 };
  client = nodes.client(await nodes.start({ name: 'one', config }));
}, 180_000);
afterAll(() => nodes.close(), 180_000);

test('the messaging example retries payments, dead-letters a payment with a stolen card, and sends reminders', async () => {
  const output: string[] = [];
  let charges = 0;
  const bank = async ({ card }: { readonly card: string }): Promise<void> => {
    if (card === 'stolen') throw new RejectRecord('the card was stolen');
    if (++charges === 1) throw new Error('the bank is not responding');
  };
  const shop = new Shop(client, { bank, log: (text) => void output.push(text), reminderMs: 50 });
  shop.work();
  await shop.order({ id: 'order-1', customer: 'ann', amount: 30, card: 'good' });
  await shop.order({ id: 'order-2', customer: 'bob', amount: 12, card: 'stolen' });
  const has = (text: string): boolean => output.includes(text);
  await until(async () => has('order-1: shipped') && has('order-2: sent a payment reminder to bob'));
  expect(output).toContain('order-1: the bank is not responding; will retry (delivery 1)');
  expect(output.indexOf('order-1: paid by ann')).toBeLessThan(output.indexOf('order-1: shipped'));
  await until(async () => (await describeQueue(client, 'payments')).depth === 0);
  expect(await describeQueue(client, 'payments')).toMatchObject({ depth: 0, waiting: 0, deadLetters: 1 });
}, 120_000);
