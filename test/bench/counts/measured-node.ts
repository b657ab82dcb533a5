/** A node with all roles in a process of its own, its clients, and readings of its CPU time and memory. Linux only. */
import fs from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { BarnabasClient } from '@barnabas/client';
import { createConnector } from '@barnabas/rpc';
import type { Channel, ServiceClient, ServiceDefinition } from '@barnabas/rpc';
import { Server } from '../../support/server.js';
import { until } from '../../support/until.js';
import { cpuSeconds } from '../measure.js';

/** One coordinator of each kind holds everything, which shows its growth fifty times sooner. */
const SETTINGS = {
  'offsets.topic.num.partitions': 1,
  'transaction.state.log.num.partitions': 1,
  'share.coordinator.state.topic.num.partitions': 1,
  'group.consumer.session.timeout.ms': 600_000,
  'group.consumer.max.session.timeout.ms': 600_000,
};
/** Below the limit of concurrent streams on one connection. */
const STREAMS_PER_CONNECTION = 90;

export class MeasuredNode {
  readonly client: BarnabasClient;
  /** Run when the node is killed. */
  readonly cleanups: (() => unknown)[] = [];
  readonly #channels = new Map<number, Channel>();

  private constructor(
    readonly server: Server,
    readonly dataDir: string,
  ) {
    this.client = new BarnabasClient({ bootstrap: server.bootstrap });
  }

  static async start(dataDir: string, settings: Readonly<Record<string, string>> = {}): Promise<MeasuredNode> {
    const environment = {
      NODE_OPTIONS: `${process.env['NODE_OPTIONS'] ?? ''} --require "${path.join(__dirname, 'memory-probe.js')}"`,
      MEMORY_PROBE_FILE: `${dataDir}.memory`,
    };
    return new MeasuredNode(await Server.start({ dataDir, environment, set: { ...SETTINGS, ...settings } }), dataDir);
  }

  /** A stub for unary calls, or for the stream with this number. */
  stub<S extends ServiceDefinition>(service: S, stream = -1): ServiceClient<S> {
    const index = Math.floor(stream / STREAMS_PER_CONNECTION);
    let channel = this.#channels.get(index);
    if (channel === undefined) {
      const connector = createConnector({});
      this.cleanups.push(() => connector.close());
      this.#channels.set(index, (channel = connector.channel(this.server.bootstrap)));
    }
    return channel.client(service);
  }

  get cpuMs(): number {
    return 1000 * (cpuSeconds(this.server.pid) ?? NaN);
  }

  async cpuMsOf(work: () => Promise<unknown>): Promise<number> {
    const before = this.cpuMs;
    await work();
    return this.cpuMs - before;
  }

  /** Waits up to 20 s for background work to end. */
  async settle(): Promise<void> {
    for (let second = 0; second < 20; second++) if ((await this.cpuMsOf(() => sleep(1000))) <= 60) return;
  }

  /** Bytes after a garbage collection. `live` is the JavaScript heap and its buffers. */
  async memory(): Promise<{ readonly live: number; readonly resident: number }> {
    const file = `${this.dataDir}.memory`;
    fs.rmSync(file, { force: true });
    process.kill(this.server.pid, 'SIGUSR2');
    await until(() => fs.existsSync(file));
    const { heapUsed, external, rss } = JSON.parse(fs.readFileSync(file, 'utf8')) as NodeJS.MemoryUsage;
    return { live: heapUsed + external, resident: rss };
  }

  /** Copies the data directory as a crash would leave it. */
  copyTo(directory: string): void {
    process.kill(this.server.pid, 'SIGSTOP');
    try {
      fs.cpSync(this.dataDir, directory, { recursive: true, preserveTimestamps: true });
    } finally {
      process.kill(this.server.pid, 'SIGCONT');
    }
  }

  async kill(): Promise<void> {
    await this.server.kill();
    for (const cleanup of this.cleanups.splice(0)) await cleanup();
    await this.client.close(0);
  }
}

/** Runs the task for each number from `from` up to `to`, `width` at a time. */
export async function forRange(
  from: number,
  to: number,
  width: number,
  task: (n: number) => Promise<unknown>,
): Promise<void> {
  let next = from;
  const work = async (): Promise<void> => {
    while (next < to) await task(next++);
  };
  await Promise.all(Array.from({ length: width }, work));
}
