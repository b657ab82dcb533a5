/** Checks the documented behaviour of examples/event-sourcing. */
import type { BarnabasClient } from '@barnabas/client';
import { pick, receive } from '../../examples/event-sourcing/item';
import { buildReport } from '../../examples/event-sourcing/report';
import { Warehouse } from '../../examples/event-sourcing/warehouse';
import { Nodes } from '../support/nodes';

const nodes = new Nodes();
let client: BarnabasClient;
beforeAll(async () => {
  client = nodes.client(await nodes.start({ name: 'one' }));
}, 180_000);
afterAll(() => nodes.close(), 180_000);

test('in the event sourcing example, concurrent orders never exceed the stock, and the report agrees', async () => {
  const [one, other] = [await Warehouse.open(client), await Warehouse.open(client)];
  await one.execute('bolt', receive(10));
  await other.execute('nut', receive(5));
  const orders = Array.from({ length: 16 }, (_, index) =>
    (index % 2 === 0 ? one : other).execute('bolt', pick(1, `order-${index}`)).then(
      () => 'served',
      (error: Error) => error.message.replace(/^order \S+/, 'one'),
    ),
  );
  const outcomes = await Promise.all(orders);
  expect(outcomes.filter((outcome) => outcome === 'served')).toHaveLength(10);
  expect(new Set(outcomes)).toEqual(new Set(['served', 'one requests 1, but the stock is 0']));
  // The state now loads from a snapshot, so only a few events are read.
  const { item, events } = await (await Warehouse.open(client)).load('bolt');
  expect(item).toEqual({ quantity: 0 });
  expect(events).toBeLessThan(10);
  const expected = { items: { bolt: { quantity: 0 }, nut: { quantity: 5 } }, picked: 10 };
  expect([await buildReport(client), await buildReport(client)]).toEqual([expected, expected]);
});
