/** One datacenter in the drill: a cluster of real processes, its operator's commands, and the contents of its logs. */
import { BarnabasClient } from '@barnabas/client';
import type { ConsumerRecord } from '@barnabas/client';
import path from 'node:path';
import { ProcessCluster } from '../../support/process-cluster.js';
import { command } from '../../support/command.js';
import { readLog } from '../../support/read-log.js';
import { NO_BROKER_TIMEOUTS } from '../../support/short-timeouts.js';
import type { LoggedRecord, Position } from './checker.js';

export interface SiteOptions {
  readonly name: string;
  readonly brokers: number;
  /** Default: none. With a gateway, clients and commands start there. */
  readonly gateways?: number;
  readonly dataDir: string;
  readonly onProblem: (problem: string) => void;
}

const REQUEST_TIMEOUT_MS = 10_000;
/** Includes retries. No call is expected to run out of them. */
export const API_TIMEOUT_MS = 300_000;

export class Site {
  readonly #clients = new Set<BarnabasClient>();

  private constructor(
    readonly name: string,
    readonly cluster: ProcessCluster,
  ) {}

  static async start({ name, brokers, gateways = 0, dataDir, onProblem }: SiteOptions): Promise<Site> {
    const cluster = await ProcessCluster.start({
      shape: { controllers: 1, brokers, gateways },
      dataDir: path.join(dataDir, name),
      set: {
        ...NO_BROKER_TIMEOUTS,
        'offsets.topic.num.partitions': 3,
        'offsets.topic.replication.factor': brokers,
        // The minimum retention. Mirrored offsets must outlive it.
        'offsets.retention.minutes': 1,
        'offsets.retention.check.interval.ms': 1_000,
        'share.coordinator.state.topic.num.partitions': 3,
        'share.coordinator.state.topic.replication.factor': brokers,
        'transaction.state.log.num.partitions': 3,
        'transaction.state.log.replication.factor': brokers,
        'default.replication.factor': brokers,
      },
      logLevel: 'info',
      onUnexpectedExit: (node, how) => onProblem(`${name}: ${node.name} ${how}`),
    });
    return new Site(name, cluster);
  }

  get bootstrap(): string {
    return [...this.cluster.of('gateway'), ...this.cluster.of('broker')].map(({ address }) => address).join(',');
  }

  get pids(): readonly number[] {
    return this.cluster.nodes.flatMap(({ process }) => (process === undefined ? [] : [process.pid]));
  }

  client(clientId: string): BarnabasClient {
    const client = new BarnabasClient({
      bootstrap: this.bootstrap,
      clientId,
      requestTimeoutMs: REQUEST_TIMEOUT_MS,
      defaultApiTimeoutMs: API_TIMEOUT_MS,
    });
    this.#clients.add(client);
    return client;
  }

  async closeClient(client: BarnabasClient, graceMs = 5_000): Promise<void> {
    this.#clients.delete(client);
    await client.close(graceMs);
  }

  /** Prints and runs a `barnabas` command. Rejects if it fails. */
  async run(words: readonly string[], isQuiet = false): Promise<string> {
    const { code, out, err } = await command(words, { bootstrap: this.bootstrap });
    if (!isQuiet)
      console.log(`  ${this.name}$ barnabas ${words.join(' ')}\n${out.replace(/^(?=.)/gm, '    ')}`.trimEnd());
    if (code !== 0) throw new Error(`barnabas ${words.join(' ')} ended with ${code}: ${err}`);
    return out;
  }

  async json<T>(words: readonly string[]): Promise<T> {
    return JSON.parse(await this.run([...words, '--json'], true)) as T;
  }

  /** Reads all records, or only committed ones, up to the current end offsets. */
  async dump(topics: Readonly<Record<string, number>>, isolationLevel: 'read_committed' | 'read_uncommitted') {
    const client = this.client('dump');
    const records = await Promise.all(Object.keys(topics).map((topic) => readLog(client, topic, isolationLevel)));
    const loggedRecords = records.flat().map(loggedRecordOf);
    await this.closeClient(client);
    return loggedRecords.sort((one, other) => one.offset - other.offset);
  }

  async ends(topics: Readonly<Record<string, number>>): Promise<readonly Position[]> {
    const client = this.client('ends');
    const offsets = await client.admin().listOffsets(placesOf(topics).map((place) => ({ ...place, spec: 'latest' })));
    await this.closeClient(client);
    return offsets;
  }

  async committed(groupId: string): Promise<readonly Position[]> {
    const client = this.client('committed');
    const offsets = await client.admin().listGroupOffsets(groupId);
    await this.closeClient(client);
    return offsets;
  }

  async close(): Promise<void> {
    await Promise.all([...this.#clients].map((client) => client.close(0)));
    await this.cluster.close();
  }
}

export function placesOf(topics: Readonly<Record<string, number>>) {
  return Object.entries(topics).flatMap(([topic, partitions]) =>
    Array.from({ length: partitions }, (_, partition) => ({ topic, partition })),
  );
}

export function loggedRecordOf({ topic, partition, offset, timestamp, key, value }: ConsumerRecord): LoggedRecord {
  return { topic, partition, offset, timestamp, key: key?.toString() ?? null, value: value?.toString() ?? '' };
}
