/** `node worker.js BOOTSTRAP`: a Connect worker with the bundled connectors. Prints the address of its REST API. */
import { createPinoLogger } from '@barnabas/common/node';
import { ConnectWorker } from '@barnabas/connect';

async function main(): Promise<void> {
  const worker = await ConnectWorker.start({
    logger: createPinoLogger({ level: 'info' }),
    modules: ['@barnabas/connectors'],
    config: {
      'bootstrap.servers': process.argv[2] ?? '',
      listeners: 'http://127.0.0.1:0',
      'offset.flush.interval.ms': '1000',
      'task.restart.backoff.ms': '200',
      'task.restart.backoff.max.ms': '2000',
      'offset.storage.partitions': '2',
      'status.storage.partitions': '1',
      // Shorter than the default, and long enough for the rows of a snapshot on a busy machine: 5 s were not.
      'producer.transaction.timeout.ms': '30000',
    },
  });
  console.log(worker.url);
  process.stdin.resume();
  process.stdin.once('end', () => process.exit(0));
  process.once('SIGTERM', () => void worker.close().then(() => process.exit(0)));
}

void main();
