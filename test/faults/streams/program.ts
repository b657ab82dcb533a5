/** Runs an instance of the application under test, in one or more threads. See application.ts. */
import path from 'node:path';
import { Streams, StreamThreads } from '@barnabas/streams';
import { options, report, topology } from './application.js';

async function main(): Promise<void> {
  const numStreamThreads = Number(process.argv[5]);
  const streams =
    numStreamThreads > 1
      ? new StreamThreads(path.join(__dirname, 'application.js'), { numStreamThreads })
      : new Streams(topology, options);
  streams.onStateChange((state) => report({ state }));
  streams.failed.catch((error: unknown) => {
    console.error(error);
    process.exit(1);
  });
  const stop = () => void streams.close().then(() => process.exit(0));
  process.once('SIGTERM', stop);
  process.stdin.resume();
  process.stdin.once('end', () => process.exit(0));
  await streams.start();
}

void main();
