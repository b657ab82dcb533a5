/**
 * Clients that keep running while the cluster changes: writers that connect directly to leaders and through gateways, a
 * group member that reads everything, and a metadata reader. Any client failure is reported as a problem.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { BarnabasClient } from '@barnabas/client';
import type { Consumer } from '@barnabas/client';
import { checkDelivery } from '../../support/delivery.js';
import { readLog } from '../../support/read-log.js';
import { present } from '@barnabas/common';
import { until } from './cluster.js';
import type { Values } from './cluster.js';

export const TOPIC = 'clicks';
const GROUP = 'billing';
const WORKERS = 2;
const PAUSE_MS = 20;
const METADATA_INTERVAL_MS = 500;

/** The clients of one configuration. */
interface ClientSet {
  isWorking: boolean;
  readonly consumer: Consumer;
  readonly clients: readonly BarnabasClient[];
  /** The reader is the last. */
  readonly work: Promise<void>[];
}

export class Load {
  readonly problems: string[] = [];
  requests = 0;
  slowestMs = 0;
  #next = 0;
  #clientSet: ClientSet | undefined;
  readonly #unread = new Set<number>();
  /** Records that were read before their sender received the acknowledgement. */
  readonly #early = new Set<number>();

  /** Replaces the clients one by one with clients that use this configuration. */
  async use(client: Values): Promise<void> {
    const before = this.#clientSet;
    const { 'bootstrap.servers': bootstrap = '', ...security } = Object.fromEntries(client);
    const connect = (route: 'leaders' | 'bootstrap') => new BarnabasClient({ bootstrap, security, route });
    const [direct, through] = [connect('leaders'), connect('bootstrap')];
    const consumer = direct.consumer({ groupId: GROUP, autoOffsetReset: 'earliest' });
    const clientSet: ClientSet = { isWorking: true, consumer, clients: [direct, through], work: [] };
    for (const currentClient of clientSet.clients)
      for (let worker = 0; worker < WORKERS; worker++) clientSet.work.push(this.#write(clientSet, currentClient));
    clientSet.work.push(this.#query(clientSet, through), this.#read(consumer));
    this.#clientSet = clientSet;
    if (before !== undefined) await this.#end(before);
  }

  /** Resolves when N more requests have succeeded. */
  async progress(count: number): Promise<void> {
    const targetCount = this.requests + count;
    await until(`${count} more requests`, async () => this.requests >= targetCount);
  }

  /** Stops all clients once every written record has been read. */
  async finish(): Promise<void> {
    const clientSet = this.#clientSet;
    if (clientSet === undefined) return;
    clientSet.isWorking = false;
    await Promise.all(clientSet.work.slice(0, -1));
    const log = () => readLog(present(clientSet.clients[0], 'a client'), TOPIC);
    const stored = async () => (await log()).map(({ value }) => Number(String(value)));
    this.problems.push(...(await checkDelivery({ receiver: 'the group', missing: () => [...this.#unread], stored })));
    await this.#end(clientSet);
  }

  async #end(clientSet: ClientSet): Promise<void> {
    clientSet.isWorking = false;
    clientSet.consumer.wakeup();
    await Promise.all(clientSet.work);
    await Promise.all(clientSet.clients.map((client) => client.close()));
  }

  async #write(clientSet: ClientSet, client: BarnabasClient): Promise<void> {
    const producer = client.producer({ lingerMs: 0 });
    while (clientSet.isWorking) {
      const value = this.#next++;
      await this.#request('a record was not taken', async () => {
        await producer.send({ topic: TOPIC, key: String(value), value: String(value) });
        if (!this.#early.delete(value)) this.#unread.add(value);
      });
      await sleep(PAUSE_MS);
    }
  }

  async #query(clientSet: ClientSet, client: BarnabasClient): Promise<void> {
    while (clientSet.isWorking) {
      await this.#request('a topic was not described', () => client.admin().describeTopics([TOPIC]));
      await sleep(METADATA_INTERVAL_MS);
    }
  }

  async #read(consumer: Consumer): Promise<void> {
    try {
      consumer.subscribe([TOPIC]);
      for await (const record of consumer) {
        const value = Number(record.value?.toString());
        if (!this.#unread.delete(value)) this.#early.add(value);
      }
      await consumer.close();
    } catch (error) {
      this.problems.push(`a member of the group has ended: ${String(error)}`);
    }
  }

  async #request(problem: string, run: () => Promise<unknown>): Promise<void> {
    const startedAt = performance.now();
    try {
      await run();
    } catch (error) {
      this.problems.push(`${problem}: ${String(error)}`);
    }
    this.requests++;
    this.slowestMs = Math.max(this.slowestMs, performance.now() - startedAt);
  }
}
