/**
 * The pipeline's TypeScript worker, which runs the loop from docs/client-typescript.md in its own process. It takes the
 * same arguments as the exactly-once programs in examples/clients: HOST:PORT NAME FROM TO.
 */
import { BarnabasClient } from '@barnabas/client';
import { BarnabasError } from '@barnabas/protocol';

const POLL_MS = 1_000;

async function main([bootstrap = '', name = '', from = '', to = '']: readonly string[]): Promise<void> {
  const client = new BarnabasClient({ bootstrap, clientId: name, requestTimeoutMs: 10_000 });
  const producer = client.producer({ transactionalId: name, transactionTimeoutMs: 10_000, lingerMs: 0 });
  const consumer = client.consumer({
    groupId: to,
    enableAutoCommit: false,
    isolationLevel: 'read_committed',
    autoOffsetReset: 'earliest',
    maxPartitionFetchBytes: 20_000,
  });
  consumer.subscribe([from]);
  for (;;) {
    const records = await consumer.poll(POLL_MS);
    if (records.length === 0) continue;
    try {
      await producer.transaction(async (transaction) => {
        await transaction.sendOffsets(consumer);
        for (const { key, value } of records)
          void transaction.send({ topic: to, key, value: String(value).toUpperCase() });
      });
    } catch (error) {
      console.error(error);
      // Another process has taken over this transactional id.
      if (!(error instanceof BarnabasError) || error.errorName === 'PRODUCER_FENCED') throw error;
    }
  }
}

main(process.argv.slice(2)).catch((error: unknown) => {
  console.error(error);
  process.exit(1);
});
