/**
 * Clients that keep running while the cluster changes: writers that connect directly to leaders and through gateways, a
 * group member that reads everything, and a metadata reader. Any client failure is reported as a problem.
 */
import { BarnabasClient } from '@barnabas/client';
import type { Consumer } from '@barnabas/client';
import { until } from './cluster.js';
import type { Values } from './cluster.js';

export const TOPIC = 'clicks';
const GROUP = 'billing';
const WORKERS = 2;
const PAUSE_MS = 20;
const ASK_EVERY_MS = 500;

const sleep = (ms: number) => new Promise<void>((resolve) => setTimeout(resolve, ms));

/** The clients of one configuration. */
interface Crew {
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
  #crew: Crew | undefined;
  readonly #unread = new Set<number>();
  /** Records that were read before their sender received the acknowledgement. */
  readonly #early = new Set<number>();

  /** Replaces the clients one by one with clients that use this configuration. */
  async use(client: Values): Promise<void> {
    const before = this.#crew;
    const { 'bootstrap.servers': bootstrap = '', ...security } = Object.fromEntries(client);
    const connect = (route: 'leaders' | 'bootstrap') => new BarnabasClient({ bootstrap, security, route });
    const [direct, through] = [connect('leaders'), connect('bootstrap')];
    const consumer = direct.consumer({ groupId: GROUP, autoOffsetReset: 'earliest' });
    const crew: Crew = { isWorking: true, consumer, clients: [direct, through], work: [] };
    for (const one of crew.clients)
      for (let worker = 0; worker < WORKERS; worker++) crew.work.push(this.#write(crew, one));
    crew.work.push(this.#ask(crew, through), this.#read(consumer));
    this.#crew = crew;
    if (before !== undefined) await this.#end(before);
  }

  /** Resolves when N more requests have succeeded. */
  async progress(count: number): Promise<void> {
    const goal = this.requests + count;
    await until(`${count} more requests`, async () => this.requests >= goal);
  }

  /** Stops all clients once every written record has been read. */
  async finish(): Promise<void> {
    const crew = this.#crew;
    if (crew === undefined) return;
    crew.isWorking = false;
    await Promise.all(crew.work.slice(0, -1));
    await until('everything written is read', async () => this.#unread.size === 0).catch(() => {
      this.problems.push(`${this.#unread.size} records were acknowledged and never read`);
    });
    await this.#end(crew);
  }

  async #end(crew: Crew): Promise<void> {
    crew.isWorking = false;
    crew.consumer.wakeup();
    await Promise.all(crew.work);
    await Promise.all(crew.clients.map((client) => client.close()));
  }

  async #write(crew: Crew, client: BarnabasClient): Promise<void> {
    const producer = client.producer({ lingerMs: 0 });
    while (crew.isWorking) {
      const value = this.#next++;
      await this.#request('a record was not taken', async () => {
        await producer.send({ topic: TOPIC, key: String(value), value: String(value) });
        if (!this.#early.delete(value)) this.#unread.add(value);
      });
      await sleep(PAUSE_MS);
    }
  }

  async #ask(crew: Crew, client: BarnabasClient): Promise<void> {
    while (crew.isWorking) {
      await this.#request('a topic was not described', () => client.admin().describeTopics([TOPIC]));
      await sleep(ASK_EVERY_MS);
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
