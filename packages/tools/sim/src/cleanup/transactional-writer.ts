/** Commits and aborts transactions on the compacted topic. They stay open long enough for brokers to leave meanwhile. */
import { BarnabasError } from '@barnabas/protocol';
import { ClientProcess } from '../cluster/clients/client-process.js';
import { TABLE } from './plan.js';
import type { CleanupWorld } from './world.js';

class WorkFailed extends Error {}

/** Resolves when the run winds down. */
export async function writeTransactions(world: CleanupWorld, transactionalId: string): Promise<void> {
  const { rng, counters } = world;
  const { client, scope } = new ClientProcess(world, transactionalId);
  const timeouts = { transactionTimeoutMs: 5000, requestTimeoutMs: 1500, deliveryTimeoutMs: 4000, maxBlockMs: 4000 };
  const options = { ...timeouts, transactionalId, allowAutoCreateTopics: false };
  let producer = client.producer(options);
  while (!world.isWindingDown) {
    await scope.delay(rng.between(1, 1000), 'idles');
    if (!world.isReady) continue;
    try {
      await producer.transaction(async (open) => {
        for (let left = rng.between(1, 2); left > 0; left--) {
          await open.send({
            topic: TABLE,
            partition: 0,
            key: `key-${rng.below(5)}`,
            value: rng.chance(0.2) ? null : ' ',
          });
          await scope.delay(rng.between(1, 1000), 'works');
        }
        if (rng.chance(0.4)) throw new WorkFailed();
      });
      counters.count('transactions committed');
    } catch (error) {
      if (error instanceof WorkFailed) counters.count('transactions aborted');
      else if (!(error instanceof BarnabasError)) throw error;
      else if (error.errorName === 'PRODUCER_FENCED') producer = client.producer(options);
    }
  }
}
