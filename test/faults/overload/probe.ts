/**
 * The well-behaved client: it writes small records one at a time, and measures the time until its consumer has each.
 * It runs in its own thread, so that the other clients of the suite do not delay it.
 */
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads';
import { deferred } from '@barnabas/common';
import { v1 } from '@barnabas/protocol';
import { createConnector } from '@barnabas/rpc';

export const PROBE_TOPIC = 'probe';
const PAUSE_MS = 5;

export class Probe {
  readonly #worker: Worker;
  /** The client retries nothing, so any error or rejection ends it. */
  readonly #failed = deferred<never>();

  constructor(address: string) {
    this.#worker = new Worker(__filename, { workerData: address }).on('error', this.#failed.reject);
    this.#failed.promise.catch(() => {});
  }

  /** The 99th percentile in milliseconds since the last call. */
  async takeP99(): Promise<number> {
    this.#worker.postMessage('take', []);
    const [latencies] = (await Promise.race([this.#failed.promise, once(this.#worker, 'message')])) as [number[]];
    return latencies.toSorted((one, other) => one - other)[Math.floor(latencies.length * 0.99)] ?? Infinity;
  }

  async stop(): Promise<void> {
    await this.#worker.terminate();
  }
}

async function run(address: string): Promise<never> {
  const log = createConnector().channel(address).client(v1.LogServiceDefinition);
  const latencies: number[] = [];
  parentPort?.on('message', () => parentPort?.postMessage(latencies.splice(0), []));
  let arrival = deferred<void>();
  log.consume(v1.ConsumeRequest.create({ topic: PROBE_TOPIC })).handle({
    onMessage: () => arrival.resolve(),
    onClose: (error) => void Promise.reject(new Error(`The well-behaved consumer was ended: ${error?.message}`)),
  });
  // The first message reports the consumer's position.
  await arrival.promise;
  const payload = { $case: 'records' as const, records: { records: [{ value: Buffer.alloc(100) }] } };
  const request = v1.ProduceRequest.create({ entries: [{ topic: PROBE_TOPIC, payload }] });
  for (;;) {
    arrival = deferred<void>();
    const startMs = performance.now();
    const error = (await log.produce(request)).results[0]?.error;
    if (error !== undefined) throw new Error(`The well-behaved producer failed: ${error.message}`);
    await arrival.promise;
    latencies.push(performance.now() - startMs);
    await sleep(PAUSE_MS);
  }
}

if (!isMainThread) void run(workerData as string);
