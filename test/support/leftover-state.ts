/** The state that a careless test leaves on a server, for the tests and the benchmark of a reset. */
import type { BarnabasClient } from '@barnabas/client';

/** Leaves topics, a group with a member and offsets, a queue with a worker, an open transaction, a schema and a quota. */
export async function leaveStateBehind(client: BarnabasClient): Promise<void> {
  await client.producer().send({ topic: 'orders', value: 'order' });
  const consumer = client.consumer({ groupId: 'billing', autoOffsetReset: 'earliest' });
  consumer.subscribe('orders');
  await consumer.poll(60_000);
  await consumer.commit();
  const queue = client.queue('jobs');
  await queue.send({ value: 'job' });
  await new Promise<void>((resolve) => queue.process(() => resolve()));
  const transaction = await client.producer({ transactionalId: 'payments' }).transaction();
  await transaction.send({ topic: 'orders', value: 'undecided' });
  await client.admin().schemas().register('orders-value', { text: '"string"' });
  await client.admin().alterClientQuotas([{ entity: { user: 'ann' }, quotas: { producer_byte_rate: 1_000 } }]);
}
