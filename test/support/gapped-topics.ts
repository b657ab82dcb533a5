/** A cluster with a topic for each kind of offset gap, at the start, in the middle and at the end of its only partition. */
import { cpSync, readdirSync, renameSync, rmSync } from 'node:fs';
import path from 'node:path';
import type { BarnabasClient, Producer } from '@barnabas/client';
import { flip } from './bit-rot.js';
import { addressOf, reservePorts, until } from './nodes.js';
import type { Nodes } from './nodes.js';

export const ISOLATION_LEVELS = ['read_committed', 'read_uncommitted'] as const;
export type IsolationLevel = (typeof ISOLATION_LEVELS)[number];

export interface GappedTopic {
  /** KIND-PLACE. */
  readonly topic: string;
  /** The offsets of the records that a reader must get. */
  readonly offsets: Record<IsolationLevel, number[]>;
}

export interface GappedCluster {
  readonly topics: readonly GappedTopic[];
  readonly client: BarnabasClient;
  readonly bootstrap: string;
  /** The Kafka listeners. */
  readonly kafka: { readonly broker: string; readonly gateway: string };
}

/** Three of these are larger than a default fetch, and than the Kafka listener's window. */
const LARGE = 'x'.repeat(800_000);
const REMOVED = ['removed-a', 'removed-b', 'removed-c'];
const COMPACTED = { 'cleanup.policy': 'compact', 'max.compaction.lag.ms': '1', 'delete.retention.ms': '0' };
const WAIT = { timeoutMs: 120_000, intervalMs: 100, retryErrors: true };

/** Appends a record that every reader must get. */
export async function appendVisible(producer: Producer, { topic, offsets }: GappedTopic): Promise<void> {
  const { offset } = await producer.send({ topic, key: `key-${offsets.read_committed.length}`, value: '{"n":1}' });
  for (const level of ISOLATION_LEVELS) offsets[level].push(offset);
}

export async function startGappedCluster(nodes: Nodes): Promise<GappedCluster> {
  const [broker = '', gateway = ''] = (await reservePorts(2)).map((port) => `127.0.0.1:${port}`);
  const controller = await nodes.start({ name: 'controller', roles: ['controller'] });
  const quorum = { 'controller.quorum.voters': `1@${addressOf(controller, 'controller')}` };
  const config = { ...quorum, 'node.id': 2, 'kafka.listener': broker, 'log.cleaner.backoff.ms': 100 };
  const startBroker = () => nodes.start({ name: 'broker', roles: ['broker'], config });
  await startBroker();
  const front = await nodes.start({
    name: 'gateway',
    roles: ['gateway'],
    config: { ...quorum, 'node.id': 3, 'kafka.listener': gateway },
  });
  const client = nodes.client(front, { route: 'bootstrap' });
  const maker = new GapMaker(client, async (change) => {
    await nodes.stop('broker');
    await change(path.join(nodes.directory('broker'), 'broker'));
    await startBroker();
  });
  // Skipping comes first, because it affects every log on the disk.
  const topics = [
    ...(await maker.skipped()),
    ...(await maker.lost()),
    ...(await maker.compacted()),
    ...(await maker.aborted()),
  ];
  return { topics, client, bootstrap: front.bootstrap ?? '', kafka: { broker, gateway } };
}

class GapMaker {
  constructor(
    private readonly client: BarnabasClient,
    private readonly whileStopped: (change: (logDirectory: string) => void | Promise<void>) => Promise<void>,
  ) {}

  /** The disk is restored from an old copy, so its logs skip billions of offsets. */
  skipped(): Promise<GappedTopic[]> {
    return this.#around('skipped', {}, async (topics, producer) => {
      await this.whileStopped((logs) => cpSync(logs, `${logs}.old`, { recursive: true }));
      for (const { topic } of topics) await producer.send({ topic, value: 'forgotten' });
      await this.whileStopped((logs) => {
        rmSync(logs, { recursive: true });
        renameSync(`${logs}.old`, logs);
      });
      await this.#acceptLosses(topics);
    });
  }

  /** Batches are damaged, in closed segments and in the active one. */
  async lost(): Promise<GappedTopic[]> {
    const topics = await this.#around('lost', { 'segment.bytes': '2000000' }, writeRemoved);
    await this.whileStopped(async (logs) => {
      for (const name of readdirSync(logs).filter((one) => one.startsWith('lost-'))) {
        for (const text of REMOVED) await flip(path.join(logs, name), text);
      }
    });
    await this.#acceptLosses(topics);
    return topics;
  }

  async compacted(): Promise<GappedTopic[]> {
    const topics = await this.#around('compacted', COMPACTED, async (all, producer) => {
      await writeRemoved(all, producer);
      for (const { topic } of all) for (const key of REMOVED) await producer.send({ topic, key, value: null });
    });
    for (const one of topics) await until(() => this.#hasOnlyVisible(one), WAIT);
    return topics;
  }

  /** A small and a large transaction. In the middle of a log, another producer writes during each. */
  aborted(): Promise<GappedTopic[]> {
    return this.#around('aborted', {}, async (topics, plain) => {
      const producer = this.client.producer({ transactionalId: 'gaps', lingerMs: 0 });
      await producer.initTransactions();
      for (const value of ['small', LARGE]) {
        producer.beginTransaction();
        for (const one of topics) {
          for (let count = 0; count < 4; count++) {
            if (count === 3 && one.topic.endsWith('middle')) await appendVisible(plain, one);
            one.offsets.read_uncommitted.push((await producer.send({ topic: one.topic, value })).offset);
          }
        }
        await producer.abortTransaction();
      }
      for (const { topic, offsets } of topics) {
        await until(async () => {
          const [end] = await this.client
            .admin()
            .listOffsets([{ topic, partition: 0, spec: 'latest' }], { isolationLevel: 'read_committed' });
          return end !== undefined && end.offset > Math.max(...offsets.read_uncommitted);
        }, WAIT);
      }
    });
  }

  /** Creates the three topics of a kind, with visible records around what `write` appends. */
  async #around(
    kind: string,
    configs: Record<string, string>,
    write: (topics: readonly GappedTopic[], producer: Producer) => Promise<void>,
  ): Promise<GappedTopic[]> {
    const topics = ['start', 'middle', 'end'].map(
      (place): GappedTopic => ({ topic: `${kind}-${place}`, offsets: { read_committed: [], read_uncommitted: [] } }),
    );
    await this.client
      .admin()
      .createTopics(topics.map(({ topic }) => ({ name: topic, partitions: 1, replicationFactor: 1, configs })));
    const appendTo = async (some: readonly GappedTopic[]): Promise<void> => {
      const producer = this.client.producer({ lingerMs: 0 });
      for (const one of [...some, ...some]) await appendVisible(producer, one);
    };
    await appendTo(topics.slice(1));
    await write(topics, this.client.producer({ lingerMs: 0 }));
    await appendTo(topics.slice(0, 2));
    return topics;
  }

  /** A read makes the broker notice the loss. Until the controller knows of it, the election fails. */
  async #acceptLosses(topics: readonly GappedTopic[]): Promise<void> {
    for (const one of topics) {
      const accept = async (error: unknown): Promise<never> => {
        await this.client.admin().electLeaders('unclean');
        throw error;
      };
      await until(() => this.#hasOnlyVisible(one).catch(accept), WAIT);
    }
  }

  async #hasOnlyVisible({ topic, offsets }: GappedTopic): Promise<boolean> {
    let records = 0;
    for (let atOffset = 0; ; records++) {
      const query = { topic, partition: 0, spec: { atOffset } };
      const [found] = await this.client.admin().listOffsets([query], { timeoutMs: 1_000 });
      if (found === undefined || found.offset < 0) return records === offsets.read_uncommitted.length;
      atOffset = found.offset + 1;
    }
  }
}

async function writeRemoved(topics: readonly GappedTopic[], producer: Producer): Promise<void> {
  for (const { topic } of topics) for (const key of REMOVED) await producer.send({ topic, key, value: LARGE });
}
