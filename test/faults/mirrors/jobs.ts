/** A queue at one site: the jobs sent to it, and a worker that reports the jobs it received and completed. */
import type { BarnabasClient, QueueConsumer } from '@barnabas/client';
import { RETRY_MS } from './checker.js';
import type { Delivery, Job } from './checker.js';
import type { Site } from './datacenter.js';

export const QUEUE = 'jobs';
/** One job in this many is delayed, and the job after it fails in the first cluster. */
const SPECIAL = 10;

/** `delayMs` applies to the delayed jobs. */
export async function sendJobs(site: Site, count: number, delayMs: number): Promise<readonly Job[]> {
  const client = site.client(`jobs-${site.name}`);
  const queue = client.queue(QUEUE);
  const dueMs = Date.now() + delayMs;
  const jobs = Array.from({ length: count }, (_, number): Job => {
    const isDelayed = number % SPECIAL === 0;
    const value = `${site.name} job ${number}`;
    return { value, dueMs: isDelayed ? dueMs : 0, isHard: number % SPECIAL === 1 };
  });
  await Promise.all(jobs.map((job) => queue.send({ value: job.value, ...(job.dueMs > 0 ? { delayMs } : {}) })));
  await site.closeClient(client);
  return jobs;
}

export class Worker {
  readonly deliveries: Delivery[] = [];
  readonly #client: BarnabasClient;
  readonly #consumer: QueueConsumer;
  readonly #work: Promise<void>;

  /** `fails` selects the jobs that the worker fails. */
  constructor(
    private readonly site: Site,
    private readonly fails: (value: string) => boolean,
  ) {
    this.#client = site.client(`worker-${site.name}`);
    const retry = { retryBackoffMs: RETRY_MS, retryBackoffMaxMs: RETRY_MS };
    this.#consumer = this.#client.queue(QUEUE, retry).consumer();
    this.#work = this.#run();
  }

  /** Rejects with the error that stopped the worker. */
  async stop(): Promise<void> {
    await this.#consumer.close();
    await this.#work;
    await this.site.closeClient(this.#client);
  }

  async #run(): Promise<void> {
    const responses: Promise<void>[] = [];
    for await (const record of this.#consumer) {
      const value = String(record.value);
      const isDone = !this.fails(value);
      const delivery = { value, deliveryCount: record.deliveryCount, at: Date.now() };
      const responded = this.#consumer.acknowledge(record, isDone ? 'ACCEPT' : 'RELEASE').then(() => {
        this.deliveries.push({ ...delivery, isDone });
      });
      // `stop` rethrows the error.
      responded.catch(() => {});
      responses.push(responded);
    }
    await Promise.all(responses);
  }
}
