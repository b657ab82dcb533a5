/** Keeps state in every transaction and share coordinator, and checks that a failover preserves it. */
import type { BarnabasClient } from '@barnabas/client';
import { Violation } from '../kernel/violation.js';

/** One for each partition of an internal topic. */
const IDS = ['d', 'e', 'f'];
const TOPIC = 'strict';
const START_OFFSET = 1;

/** Opens the transactions and creates the share groups. The returned function commits the former and changes the latter. */
export async function beginCoordinatorWork(client: BarnabasClient): Promise<() => Promise<unknown>> {
  const finishers = await Promise.all(IDS.flatMap((id) => [openTransaction(client, id), createShareGroup(client, id)]));
  return () => Promise.all(finishers.map((finish) => finish()));
}

async function openTransaction(client: BarnabasClient, transactionalId: string): Promise<() => Promise<void>> {
  const producer = client.producer({ transactionalId, requestTimeoutMs: 30_000 });
  const transaction = await producer.transaction();
  // A transaction with one partition would not need its coordinator.
  await Promise.all([0, 1].map((partition) => transaction.send({ topic: TOPIC, partition, value: ' untagged' })));
  return async () => void (await transaction.commit());
}

async function createShareGroup(client: BarnabasClient, id: string): Promise<() => Promise<void>> {
  const groups = client.admin().shareGroups({ timeoutMs: 30_000 });
  const start = (partition: number): Promise<void> =>
    groups.alterOffsets(id, [{ topic: TOPIC, partition, startOffset: START_OFFSET }]);
  await start(0);
  return async () => {
    await start(1);
    const [group] = await groups.describe([id]);
    const kept = group?.partitions.filter(({ startOffset }) => startOffset === START_OFFSET).length;
    if (kept !== 2) throw new Violation('hung-disk-liveness', 'a share group has lost its offsets', { id, kept });
  };
}
