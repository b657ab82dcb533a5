/**
 * The Barnabas subject of the queue benchmark: one process with all roles. Messages have no key, to match RabbitMQ's.
 */
import path from 'node:path';
import { BarnabasClient } from '@barnabas/client';
import { Server } from '../../support/server.js';
import { PREFETCH } from './system-under-test.js';
import type { QueueUse, Subject } from './system-under-test.js';

export class Barnabas implements Subject {
  readonly name = 'Barnabas';

  private constructor(private readonly server: Server) {}

  static async start(directory: string): Promise<Barnabas> {
    return new Barnabas(await Server.start({ dataDir: path.join(directory, 'barnabas') }));
  }

  use(queue: string): Promise<QueueUse> {
    const { bootstrap } = this.server;
    const sender = new BarnabasClient({ bootstrap, clientId: 'sender' });
    const sending = sender.queue(queue);
    const consumers: BarnabasClient[] = [];
    return Promise.resolve({
      send: (body) => sending.send({ value: body }),
      consume: async (onMessage) => {
        const client = new BarnabasClient({ bootstrap, clientId: `consumer-${consumers.length + 1}` });
        consumers.push(client);
        const handler = ({ value }: { readonly value: Uint8Array | null }): void => {
          if (value !== null) onMessage(Buffer.from(value.buffer, value.byteOffset, value.length));
        };
        client.queue(queue).process(handler, { concurrency: PREFETCH });
        await client.router.view.ensureTopic(queue, { timeoutMs: 30_000, allowAutoTopicCreation: true });
      },
      close: async () => {
        await Promise.all([...consumers, sender].map((client) => client.close(0)));
      },
    });
  }

  async stop(): Promise<void> {
    await this.server.stop();
  }
}
