/**
 * A worker on the TypeScript client; prints the same lines as the workers of examples/clients.
 *
 *   node worker.js HOST:PORT QUEUE
 */
import { BarnabasClient } from '@barnabas/client';
import { QUEUE_OPTIONS } from './options.js';

const [bootstrap = '', name = ''] = process.argv.slice(2);
const queue = new BarnabasClient({ bootstrap, clientId: 'typescript' }).queue(name, QUEUE_OPTIONS);
const worker = queue.process(({ partition, offset, value }) => {
  const text = value?.toString() ?? '';
  if (text.startsWith('bad')) throw new Error('it is bad');
  console.log(`${partition} ${offset} ${text}`);
});
process.stdin.resume().once('end', () => process.exit());
worker.done.catch((error: unknown) => {
  console.error(error);
  process.exit(1);
});
