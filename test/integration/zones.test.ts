/** Three zones with a broker each. Gateways read from the replica in their zone, and a metric counts what crosses zones. */
import { randomBytes } from 'node:crypto';
import { BarnabasClient } from '@barnabas/client';
import { FetchSession } from '@barnabas/client/internals';
import type { FetchedData } from '@barnabas/client/internals';
import type { RunningNode } from '@barnabas/node';
import { v1 } from '@barnabas/protocol';
import { createConnector } from '@barnabas/rpc';
import { addressOf, Nodes } from '../support/nodes';
import { waitFor } from '../support/until.js';

const RECORDS = 1_200;
const VALUE = randomBytes(10_000);

const cleanups: (() => unknown)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
});

async function crossingsOf(nodes: readonly RunningNode[]): Promise<number> {
  const pages = await Promise.all(
    nodes.map(async ({ http }) => (await fetch(`http://127.0.0.1:${http?.port}/metrics`)).text()),
  );
  const samples = pages.join('\n').matchAll(/^barnabas_cross_rack_bytes_total\S* (\S+)$/gm);
  return [...samples].reduce((sum, [, bytes]) => sum + Number(bytes), 0) / (RECORDS * VALUE.length);
}

test.each([
  ['replicas in the zone', { 'replica.selector.class': 'RackAwareReplicaSelector' }, 2 + 2 / 3, 2 + 2 / 3],
  ['leaders', {}, 2 + 4 / 3, 4],
])(
  'a byte crosses zones as often as calculated when a gateway reads from %s',
  async (_name, selector, withOneReader, withTwoReaders) => {
    const nodes = new Nodes();
    cleanups.push(() => nodes.close());
    const controller = await nodes.start({ name: 'controller', roles: ['controller'] });
    const quorum = { 'controller.quorum.voters': `1@${addressOf(controller, 'controller')}` };
    const start = (role: 'broker' | 'gateway', id: number) =>
      nodes.start({
        name: `${role}-${id}`,
        roles: [role],
        config: { ...quorum, ...selector, 'node.id': id, 'broker.rack': `zone-${id}` },
      });
    const brokers = await Promise.all([1, 2, 3].map((id) => start('broker', id)));
    const gateway = await start('gateway', 1);
    const all = [...brokers, gateway];
    const address = addressOf(gateway, 'gateway');
    const connector = createConnector();
    cleanups.push(() => connector.close());
    await nodes
      .client(gateway)
      .admin()
      .createTopics([{ name: 'orders', partitions: 6, replicationFactor: 3 }]);
    const log = connector.channel(address).client(v1.LogServiceDefinition);
    const records = { records: Array.from({ length: 20 }, () => v1.Record.create({ value: VALUE })) };
    for (let call = 0; call < RECORDS / 20; call++) {
      const entry = { topic: 'orders', partition: call % 6, payload: { $case: 'records', records } } as const;
      const { results } = await log.produce(v1.ProduceRequest.create({ entries: [entry] }));
      expect(results[0]?.error).toBeUndefined();
    }
    const expectCrossings = async (expected: number): Promise<void> => {
      await waitFor(`${expected} crossings`, async () => (await crossingsOf(all)) >= expected);
      expect(await crossingsOf(all)).toBeLessThan(expected + 0.1);
    };
    await expectCrossings(2 + 2 / 3);

    let received = 0;
    const member = connector.channel(address).client(v1.GroupServiceDefinition).subscribe();
    member.handle({
      onMessage: ({ response }) =>
        void (received += response?.$case === 'records' ? response.records.records.length : 0),
      onClose: () => {},
    });
    const group = { groupId: 'g', topics: ['orders'], autoOffsetReset: v1.AutoOffsetReset.EARLIEST };
    member.write({ request: { $case: 'start', start: v1.SubscribeStart.create(group) } });
    member.write({ request: { $case: 'credit', credit: { records: RECORDS, bytes: 2 * RECORDS * VALUE.length } } });
    await waitFor('the member to read all records', () => received === RECORDS);
    await expectCrossings(withOneReader);

    const earliest = { position: { $case: 'earliest', earliest: true } } as const;
    log.consume(v1.ConsumeRequest.create({ topic: 'orders', start: earliest })).handle({
      onMessage: (message) => void (received += message.records.length),
      onClose: () => {},
    });
    await waitFor('Consume to read all records', () => received === 2 * RECORDS);
    await expectCrossings(withTwoReaders);

    // Mirrors and backups fetch in this way.
    const client = new BarnabasClient({ bootstrap: address, route: 'bootstrap' });
    const limits = { maxBytes: 1e6, minBytes: 1, maxWaitMs: 0, isolationLevel: v1.IsolationLevel.READ_UNCOMMITTED };
    const session = new FetchSession(client.router, { ...limits, windowBytes: 4e6 });
    cleanups.push(
      () => client.close(),
      () => session.close(),
    );
    await client.router.view.ensureTopic('orders', { timeoutMs: 10_000, allowAutoTopicCreation: false });
    const listener = { onData: (data: FetchedData) => data.release(), onError: () => {} };
    for (let partition = 0; partition < 6; partition++)
      session.subscribe({ topic: 'orders', partition }, { offset: 0 }, listener);
    await expectCrossings(withTwoReaders + 2 / 3);
  },
  60_000,
);
