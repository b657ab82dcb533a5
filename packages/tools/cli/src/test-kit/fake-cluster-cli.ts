/** Runs commands against an in-memory cluster. */
import { BarnabasClient } from '@barnabas/client';
import type { ClientOptions } from '@barnabas/client';
import { FakeCluster } from '@barnabas/client/testing';
import type { FakeClusterOptions, FakePartition } from '@barnabas/client/testing';
import { run } from './captured-terminal.js';
import type { CommandResult, RunOptions } from './captured-terminal.js';

export class FakeClusterCli {
  readonly cluster: FakeCluster;
  /** An open client keeps the process alive. */
  readonly #clients: BarnabasClient[] = [];

  constructor(options: FakeClusterOptions) {
    this.cluster = new FakeCluster(options);
  }

  /** Runs a command line to completion. */
  run(argv: readonly string[], options: RunOptions = {}): Promise<CommandResult> {
    return run(argv, { connect: (given) => this.client(given.environment), ...options });
  }

  client(environment?: ClientOptions['environment']): BarnabasClient {
    const { bootstrap, connector } = this.cluster;
    const client = new BarnabasClient({ bootstrap, connector, environment });
    this.#clients.push(client);
    return client;
  }

  /** Runs a command line and parses its output as JSON. */
  async json(argv: readonly string[], options: RunOptions = {}): Promise<unknown> {
    return JSON.parse((await this.run([...argv, '--json'], options)).out);
  }

  partition(topic: string, partition: number): FakePartition {
    return this.cluster.partition(topic, partition);
  }

  /** Sets the replicas of a partition. The first is the leader. */
  place(topic: string, partition: number, replicas: readonly number[], isr = replicas): void {
    const placed = this.partition(topic, partition);
    this.cluster.replicas.set(placed, replicas, isr);
    this.cluster.moveLeader(topic, partition, replicas[0] ?? -1);
  }

  close(): void {
    for (const client of this.#clients) client.close(0).catch(() => {});
    this.cluster.close();
  }
}
