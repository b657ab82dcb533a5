/** The messaging and event-sourcing examples, each with one service in TypeScript, one in Python and one in Go. */
import { spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import type { BarnabasClient } from '@barnabas/client';
import { NEW_ITEM, ValidationError, apply, pick, receive } from '../../../examples/event-sourcing/item';
import type { ItemEvent } from '../../../examples/event-sourcing/item';
import { EVENTS, Warehouse } from '../../../examples/event-sourcing/warehouse';
import { describeQueue } from '../../../examples/messaging/page';
import { remoteBank, serveAddresses } from '../../../examples/messaging/remote-services';
import { Shop } from '../../../examples/messaging/shop';
import { example } from '../../support/examples';
import { Nodes } from '../../support/nodes';
import { waitFor } from '../../support/until.js';

// Only ends a test that hangs.
jest.setTimeout(600_000);

const BUILD_MS = 600_000;
const nodes = new Nodes();
const children: ChildProcess[] = [];
const output: string[] = [];
let bootstrap: string;
let client: BarnabasClient;

beforeAll(async () => {
  const config = { 'share.coordinator.state.topic.num.partitions': 1, 'offsets.topic.num.partitions': 1 };
  const node = await nodes.start({ name: 'one', config });
  [bootstrap, client] = [node.bootstrap ?? '', nodes.client(node)];
});

afterAll(async () => {
  for (const child of children) child.kill('SIGKILL');
  await nodes.close();
});

/** Returns a function that stops the services and checks that they exit cleanly. */
async function startServices(python: string, go: string): Promise<() => Promise<void>> {
  const programs = [await example('python', python), await example('go', go)];
  const env = { ...process.env, BARNABAS_BOOTSTRAP: bootstrap };
  const started = programs.map(({ command, args }) =>
    spawn(command, args, { env, stdio: ['ignore', 'pipe', 'inherit'] }),
  );
  children.push(...started);
  for (const { stdout } of started) createInterface({ input: stdout }).on('line', (line) => output.push(line));
  const exits = started.map(async (child) => (await once(child, 'close'))[0] as number | null);
  return async () => {
    for (const child of started) child.kill('SIGTERM');
    expect(await Promise.all(exits)).toEqual([0, 0]);
  };
}

test(
  'a TypeScript shop charges through a Python bank and ships through a Go service',
  async () => {
    const stop = await startServices('bank', 'shipping');
    const shop = new Shop(client, { bank: remoteBank(client), log: () => undefined, reminderMs: 50 });
    serveAddresses(client);
    shop.work({ ships: false });
    await shop.order({ id: 'order-1', customer: 'ann', amount: 30, card: 'good' });
    await shop.order({ id: 'order-2', customer: 'bob', amount: 12, card: 'stolen' });
    await waitFor(
      'both orders',
      async () => output.length >= 3 && (await describeQueue(client, 'payments')).deadLetters === 1,
    );
    await stop();
    expect(output.toSorted()).toEqual([
      'order-1: approved (Python)',
      'order-1: shipped to 1 Castle Hill (Go)',
      'order-2: declined (Python)',
    ]);
    expect(await describeQueue(client, 'shipping')).toMatchObject({ depth: 0 });
  },
  BUILD_MS,
);

test(
  'TypeScript and Python pick one item while Go restocks it, and none acts on a stale stock',
  async () => {
    const warehouse = await Warehouse.open(client);
    await warehouse.execute('bolt', receive(10));
    const stop = await startServices('picking', 'restock');
    const picks = client.queue('picks');
    const inPython = async (order: string): Promise<boolean> => {
      const { value } = await picks.request({ value: JSON.stringify({ item: 'bolt', quantity: 7, order }) });
      return String(value) === 'picked';
    };
    const inTypeScript = (order: string): Promise<boolean> =>
      warehouse.execute('bolt', pick(7, order)).then(
        () => true,
        (error: Error) => (error instanceof ValidationError ? false : Promise.reject(error)),
      );
    await waitFor('the first pick', () => inPython('first'));
    const orders = ['a', 'b', 'c', 'd', 'e', 'f'];
    await Promise.all(
      orders.map((order, index) => waitFor('a pick', () => (index % 2 === 0 ? inPython : inTypeScript)(order))),
    );
    expect(await inPython('first')).toBe(true);
    await waitFor('the restocking', async () => (await warehouse.load('bolt')).item.quantity === 10);
    await stop();

    let item = NEW_ITEM;
    const stocks: number[] = [];
    for await (const { value } of client.history(EVENTS, 'bolt')) {
      item = apply(item, JSON.parse(String(value)) as ItemEvent);
      stocks.push(item.quantity);
    }
    expect(stocks).toEqual([10, ...['first', ...orders].flatMap(() => [3, 10])]);
  },
  BUILD_MS,
);
