/** An operator who runs the backup commands at the wrong time, twice, or not to their end. See main.ts for the checks. */
import { execFile } from 'node:child_process';
import { cpSync, mkdtempSync, rmSync, watch } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { BarnabasClient } from '@barnabas/client';
import { SeededRandom } from '@barnabas/common';
import { command } from '../../support/command.js';
import { readAll } from '../../support/nodes.js';
import { program, Server } from '../../support/server.js';
import { until } from '../../support/until.js';

export class Violation extends Error {
  constructor(
    readonly check: 'generation' | 'cluster' | 'status',
    message: string,
  ) {
    super(`${check}: ${message}`);
  }
}

/** `offset:value` of each acknowledged record, by topic. */
type Contents = Map<string, readonly string[]>;

interface Outcome {
  readonly isOk: boolean;
  readonly out: string;
  readonly err: string;
}

const TOPICS = ['orders', 'payments'];
const ACTIONS = [
  'recreateTopic',
  'truncateTopic',
  'deleteAndRestoreTopic',
  'killBackup',
  'backUpTwiceAtOnce',
  'restoreOverData',
  'loseDisk',
  'rollBackDisk',
] as const;
type Action = (typeof ACTIONS)[number];

/** As with a Helm release, a new cluster has the id of the old one. */
const startServer = (root: string): Promise<Server> =>
  Server.start({ dataDir: path.join(root, 'data'), args: ['--cluster-id', 'QmFja3VwQmFja3VwQmFjaw'] });

export class CarelessOperator {
  static async start(seed: number, hasBug: boolean): Promise<CarelessOperator> {
    const root = mkdtempSync(path.join(tmpdir(), 'barnabas-backups-'));
    return new CarelessOperator(root, await startServer(root), new SeededRandom(seed), hasBug);
  }

  readonly #directory: string;
  readonly #generations = new Map<number, Contents>();
  #client: BarnabasClient;
  #live: Contents = new Map();
  #written = 0;

  private constructor(
    private readonly root: string,
    private server: Server,
    private readonly random: SeededRandom,
    private readonly hasBug: boolean,
  ) {
    this.#directory = path.join(root, 'backup');
    this.#client = new BarnabasClient({ bootstrap: server.bootstrap });
  }

  async close(): Promise<void> {
    await this.#client.close(0);
    await this.server.kill();
    rmSync(this.root, { recursive: true });
  }

  shuffledActions(): Action[] {
    const left = [...ACTIONS];
    return ACTIONS.flatMap(() => left.splice(this.random.below(left.length), 1));
  }

  /** Each action is followed by a day's records and the nightly backup. */
  async take(actions: readonly Action[]): Promise<void> {
    if (this.#generations.size === 0) await this.#passDay();
    for (const action of actions) {
      const topic = TOPICS[this.random.below(TOPICS.length)] ?? '';
      console.log(`${action} ${topic}`);
      await this[action](topic);
      for (const [name, records] of this.#live) await this.#compare('cluster', name, records);
      await this.#passDay();
    }
  }

  async checkGenerations(): Promise<void> {
    for (const [number, contents] of this.#generations) {
      const checks = [...contents].map(async ([topic, records]) => {
        const name = `${topic}.${number}`;
        const flags = ['--topic', topic, '--generation', `${number}`, '--as', name];
        const { code, err } = await command(['backup', 'restore', this.#directory, ...flags], this.server);
        if (code !== 0) throw new Violation('generation', err);
        await this.#compare('generation', name, records);
      });
      await Promise.allSettled(checks);
      await Promise.all(checks);
    }
    console.log(`restored ${this.#generations.size} generations`);
  }

  async recreateTopic(topic: string): Promise<void> {
    await this.#client.admin().deleteTopics([topic]);
    this.#live.delete(topic);
  }

  async truncateTopic(topic: string): Promise<void> {
    const records = this.#live.get(topic) ?? [];
    const kept = records.slice(this.random.below(records.length));
    await this.#client
      .admin()
      .deleteRecords([{ topic, partition: 0, beforeOffset: Number.parseInt(kept[0] ?? '', 10) }]);
    this.#live.set(topic, kept);
  }

  async deleteAndRestoreTopic(topic: string): Promise<void> {
    const before = new Map(this.#live);
    await this.recreateTopic(topic);
    expectStatus(await this.#backUp());
    await this.#restoreWithKill(topic, ['--topic', topic]);
    this.#live = before;
  }

  /** Kills the command when it has begun to write a segment or a manifest. */
  async killBackup(): Promise<void> {
    await this.#write();
    const kill = new AbortController();
    const watcher = watch(
      path.join(this.#directory, this.random.below(2) === 0 ? 'segments' : 'generations'),
      (_, name) => {
        if (name?.startsWith('.lock') !== true) kill.abort();
      },
    );
    await this.#backUp([], kill.signal).finally(() => watcher.close());
  }

  async backUpTwiceAtOnce(): Promise<void> {
    await this.#write();
    const [first, second] = await Promise.all([this.#backUp(), this.#backUp()]);
    const [winner, other] = first.isOk ? [first, second] : [second, first];
    expectStatus(winner);
    if (!other.isOk) expectStatus(other, /is writing a backup/);
  }

  async restoreOverData(topic: string): Promise<void> {
    await this.#write();
    expectStatus(await this.#run('restore', []), /empty cluster/);
    expectStatus(await this.#run('restore', ['--topic', topic]), /never overwrites/);
  }

  async loseDisk(topic: string): Promise<void> {
    await this.#restart((data) => rmSync(data, { recursive: true }));
    expectStatus(await this.#run('create', []), /Cannot add to the backup/);
    await this.#restoreWithKill(topic, []);
    expectStatus(await this.#backUp(['--adopt']));
  }

  /** The cluster then has other records at offsets that the backup already holds. */
  async rollBackDisk(): Promise<void> {
    const [snapshot, before] = [path.join(this.root, 'snapshot'), new Map(this.#live)];
    await this.#restart((data) => cpSync(data, snapshot, { recursive: true }));
    await this.#passDay();
    await this.#restart((data) => {
      rmSync(data, { recursive: true });
      cpSync(snapshot, data, { recursive: true });
      rmSync(snapshot, { recursive: true });
    });
    this.#live = before;
    await this.#write();
    await this.#write();
    expectStatus(await this.#backUp(['--adopt']));
  }

  async #restoreWithKill(topic: string, flags: readonly string[]): Promise<void> {
    const admin = this.#client.admin();
    const kill = new AbortController();
    const first = this.#run('restore', flags, kill.signal);
    await until(async () => (await admin.listTopics()).some(({ name }) => name === topic)).finally(() => kill.abort());
    await first;
    const second = await this.#run('restore', flags);
    // The first attempt may have finished before it was killed.
    if (!second.isOk) expectStatus(second, /empty cluster|never overwrites/);
  }

  async #restart(changeDisk: (data: string) => void): Promise<void> {
    await this.#client.close(0);
    await this.server.stop();
    changeDisk(path.join(this.root, 'data'));
    this.server = await startServer(this.root);
    this.#client = new BarnabasClient({ bootstrap: this.server.bootstrap });
  }

  async #passDay(): Promise<void> {
    await this.#write();
    expectStatus(await this.#backUp());
  }

  async #write(): Promise<void> {
    const client = new BarnabasClient({ bootstrap: this.server.bootstrap });
    const producer = client.producer();
    for (const topic of TOPICS) {
      if (!this.#live.has(topic)) await client.admin().createTopics([{ name: topic, partitions: 1 }]);
      const values = Array.from({ length: 10 + this.random.below(10) }, () => `${this.#written++}`);
      const sent = values.map(async (value) => `${(await producer.send({ topic, value })).offset}:${value}`);
      this.#live.set(topic, [...(this.#live.get(topic) ?? []), ...(await Promise.all(sent))]);
    }
    await client.close(1_000);
  }

  async #backUp(flags: readonly string[] = [], signal?: AbortSignal): Promise<Outcome> {
    const outcome = await this.#run('create', flags, signal);
    if (outcome.isOk)
      this.#generations.set((JSON.parse(outcome.out) as { generation: number }).generation, new Map(this.#live));
    return outcome;
  }

  #run(verb: string, flags: readonly string[], signal?: AbortSignal): Promise<Outcome> {
    const preload = this.hasBug ? ['--require', path.join(__dirname, 'injected-bug.js')] : [];
    const args = [...preload, program, '--json', '--bootstrap', this.server.bootstrap, 'backup', verb, this.#directory];
    return new Promise((resolve) => {
      const child = execFile(process.execPath, [...args, ...flags], (error, out, err) =>
        resolve({ isOk: error === null, out, err }),
      );
      signal?.addEventListener('abort', () => child.kill('SIGKILL'));
    });
  }

  async #compare(check: Violation['check'], topic: string, expected: readonly string[]): Promise<void> {
    const client = new BarnabasClient({ bootstrap: this.server.bootstrap });
    const records = await readAll(client, topic, 1).finally(() => client.close(0));
    const found = records.map(({ offset, value }) => `${offset}:${value}`);
    if (!isDeepStrictEqual(found, expected))
      throw new Violation(check, `${topic} has ${found.join()} instead of ${expected.join()}`);
  }
}

function expectStatus({ isOk, out, err }: Outcome, rejection?: RegExp): void {
  if (rejection === undefined ? isOk : !isOk && rejection.test(out + err)) return;
  throw new Violation('status', `expected ${rejection?.source ?? 'success'}, but got: ${out}${err}`);
}
