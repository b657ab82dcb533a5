/**
 * Benchmarks the controllers as brokers and administrators use them: three real processes, with this process as the
 * caller. Each disk-bound figure is reported next to the raw disk's performance in the same run.
 */
import { announcedFeatures } from '@barnabas/metadata';
import { internal, v1 } from '@barnabas/protocol';
import { fork } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs/promises';
import path from 'node:path';
import { performance } from 'node:perf_hooks';
import { Controllers } from '../faults/quorum/controllers.js';
import { median, timed } from './measure.js';
import type { SnapshotFigures } from './metadata-snapshot.js';

export const ELECTION_TIMEOUT_MS = 500;
const BROKER_ID = 100;

/** The disk's rate of sequential small synced appends, per second. */
export async function rawSyncs(directory: string, seconds: number): Promise<number> {
  const file = await fs.open(path.join(directory, 'syncs'), 'w');
  const record = Buffer.alloc(256, 1);
  let syncs = 0;
  const elapsed = await timed(async () => {
    for (const until = performance.now() + seconds * 1000; performance.now() < until; syncs++) {
      await file.write(record);
      await file.datasync();
    }
  });
  await file.close();
  await fs.rm(path.join(directory, 'syncs'));
  return syncs / elapsed;
}

/** Measures a snapshot of N partitions in a separate process, to isolate its memory use. */
export async function snapshotOf(directory: string, partitions: number): Promise<SnapshotFigures> {
  const program = path.join(__dirname, 'metadata-snapshot.js');
  const child = fork(program, [path.join(directory, 'snapshot'), String(partitions)], {
    stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
  });
  const [figures] = (await once(child, 'message')) as [SnapshotFigures];
  await once(child, 'exit');
  return figures;
}

/** Writes one metadata record: a new default for all brokers. */
export async function change(admin: ReturnType<Controllers['admin']>, value: number): Promise<void> {
  const resource = { type: v1.ConfigResourceType.BROKER, name: '' };
  const ops = [{ key: 'log.retention.ms', value: String(1_000_000 + value) }];
  const request = v1.IncrementalAlterConfigsRequest.create({ resources: [{ resource, ops }] });
  const { results } = await admin.incrementalAlterConfigs(request);
  if (results[0]?.error !== undefined) throw new Error(results[0].error.message);
}

/** Completed `commit` calls per second, with the given number in flight. */
export async function commitsPerSecond(
  commit: () => Promise<void>,
  inFlight: number,
  seconds: number,
): Promise<number> {
  let committed = 0;
  const until = performance.now() + seconds * 1000;
  const worker = async (): Promise<void> => {
    while (performance.now() < until) {
      await commit();
      committed += 1;
    }
  };
  const elapsed = await timed(async () => {
    await Promise.all(Array.from({ length: inFlight }, worker));
  });
  return committed / elapsed;
}

export class ControllerSubject {
  #leaderId = 0;
  #createdCount = 0;

  private constructor(private readonly controllers: Controllers) {}

  static async start(directory: string): Promise<ControllerSubject> {
    const controllers = await Controllers.start({
      dataDir: directory,
      electionTimeoutMs: ELECTION_TIMEOUT_MS,
      // The registered dummy broker never sends heartbeats.
      set: { 'broker.session.timeout.ms': 3_600_000 },
    });
    const subject = new ControllerSubject(controllers);
    await subject.#findLeader();
    const channel = controllers.connector.channel(controllers.address(subject.#leaderId));
    const brokers = channel.client(internal.ControllerServiceDefinition);
    const { brokerEpoch } = await brokers.registerBroker(
      internal.RegisterBrokerRequest.create({
        brokerId: BROKER_ID,
        incarnationId: 'AAAAAAAAQAAAgAAAAAAAAA',
        endpoints: [{ name: 'CLIENT', host: '127.0.0.1', port: 1 }],
        previousBrokerEpoch: -1,
        features: announcedFeatures(),
      }),
    );
    const heartbeat = { brokerId: BROKER_ID, brokerEpoch, metadataOffset: 1_000_000 };
    await brokers.brokerHeartbeat(internal.BrokerHeartbeatRequest.create(heartbeat));
    return subject;
  }

  stop(): Promise<void> {
    return this.controllers.close();
  }

  /** Committed records per second, with the given number of single-record requests in flight. */
  commits(inFlight: number, seconds: number): Promise<number> {
    return commitsPerSecond(() => this.#change(), inFlight, seconds);
  }

  /** Milliseconds until a topic is committed. */
  async createTopic(partitions: number): Promise<number> {
    const topic = v1.NewTopic.create({ name: `bench-${this.#createdCount++}`, partitions });
    const seconds = await timed(async () => {
      const { results } = await this.#admin().createTopics(v1.CreateTopicsRequest.create({ topics: [topic] }));
      if (results[0]?.error !== undefined) throw new Error(results[0].error.message);
    });
    return seconds * 1000;
  }

  /** Milliseconds from killing the leader until a new one commits a change, for each of N failovers. */
  async failOvers(times: number): Promise<{ readonly medianMs: number; readonly maxMs: number }> {
    const durations: number[] = [];
    for (let time = 0; time < times; time++) {
      const gone = await this.controllers.untilLevel();
      const seconds = await timed(async () => {
        await this.controllers.kill(gone);
        await this.#findLeader(this.controllers.ids.filter((id) => id !== gone));
        await this.#change();
      });
      durations.push(seconds * 1000);
      await this.controllers.startOne(gone);
    }
    return { medianMs: median(durations), maxMs: Math.max(...durations) };
  }

  async #findLeader(among?: readonly number[]): Promise<void> {
    this.#leaderId = (await this.controllers.leader(among)).leaderId;
  }

  #change(): Promise<void> {
    return change(this.#admin(), this.#createdCount++);
  }

  #admin() {
    return this.controllers.admin(this.#leaderId);
  }
}
