/**
 * The file sink, as a Connect task that moves to whichever cluster is the primary. Its files must have each order once.
 */
import type { Connector } from '@barnabas/connect';
import { startTask } from '@barnabas/connect/task';
import { jsonLines, ObjectsSinkTask } from '@barnabas/connectors/parts';
import { ClientProcess } from '../cluster/clients/client-process.js';
import type { Results, Workload } from '../life/checks.js';
import type { TopicLedger } from './ledger.js';
import type { MirrorsWorld } from './world.js';

const RESTART_MS = 1000;
const WORKER_CONFIG = {
  'key.converter': 'org.apache.kafka.connect.storage.StringConverter',
  'value.converter': 'org.apache.kafka.connect.storage.StringConverter',
  'offset.flush.interval.ms': '2000',
};

export class FileSink implements Workload {
  readonly name = 'the file sink';
  /** A halted sink stays down, also through failovers. */
  isHalted = false;
  readonly #objects = new Map<string, Buffer>();
  #process: ClientProcess | undefined;
  #lastError = '';

  constructor(
    private readonly world: MirrorsWorld,
    private readonly orders: TopicLedger,
  ) {}

  start(): void {
    if (this.isHalted || this.#process !== undefined) return;
    const { world } = this;
    const process = new ClientProcess(world.primary.env, 'sink');
    this.#process = process;
    const config = { name: 'files', topics: this.orders.name };
    const spec = { connector: 'files', task: 0, type: 'sink', connectorConfig: config, taskConfig: config } as const;
    const ignore = (): void => {};
    const task = startTask(
      { ...spec, workerConfig: WORKER_CONFIG, client: process.options },
      this.#connector(process),
      {
        onState: ignore,
        onRetrying: ignore,
        onTopic: ignore,
        onReconfigure: ignore,
        onCounts: ignore,
        onLog: (level, message) => {
          world.trace.note(`  sink ${level}: ${message}`);
          if (message.includes('were lost in a failover')) world.counters.count('sink positions rewound');
        },
      },
    );
    task.done.catch((error: unknown) => {
      this.#lastError = `; it last failed with ${String(error)}`;
      world.trace.note(`  sink fails: ${String(error)}`);
      // A worker restarts a failed task.
      process.scope.after(RESTART_MS, () => {
        this.kill();
        this.start();
      });
    });
  }

  kill(): void {
    this.#process?.kill();
    this.#process = undefined;
  }

  pending(): string | undefined {
    const written = this.#written();
    const missing = this.orders.entries.find(({ value }) => !written.has(String(value)));
    return missing && `${missing.value} at ${missing.partition}@${missing.offset} is not written${this.#lastError}`;
  }

  /** Nothing in a run may stop the sink for good. */
  reportedError(): undefined {
    return undefined;
  }

  causes(): readonly RegExp[] {
    return [];
  }

  expected(): Results {
    const written = [...this.#written().keys()].filter((value) => this.orders.lost.has(value));
    return new Map([...written, ...this.orders.entries.map(({ value }) => String(value))].map((value) => [value, 1]));
  }

  actual(): Results {
    return this.#written();
  }

  /** The number of lines with each value. */
  #written(): Map<string, number> {
    const counts = new Map<string, number>();
    for (const [name, body] of this.#objects) {
      if (name.startsWith('_offsets/')) continue;
      for (const line of body.toString().trimEnd().split('\n')) {
        const value = line.slice(1, -1);
        counts.set(value, (counts.get(value) ?? 0) + 1);
      }
    }
    return counts;
  }

  #connector({ scope }: ClientProcess): Connector {
    const store = {
      get: (name: string) => Promise.resolve(this.#objects.get(name)),
      put: async (name: string, body: Buffer) => {
        await scope.delay(this.world.rng.between(1, 20), 'writes a file');
        this.#objects.set(name, body);
      },
    };
    const rules = { records: 1, bytes: Infinity, spanMs: 0, ageMs: 0 };
    const options = { store, prefix: '', format: jsonLines, content: 'value', folders: () => '', rules } as const;
    return {
      type: 'sink',
      version: '1',
      config: [],
      taskConfigs: (config) => Promise.resolve([config]),
      createTask: () => new ObjectsSinkTask(() => options),
    };
  }
}
