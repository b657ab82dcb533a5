/**
 * A careless operator with one real controller and two brokers. Each round writes and moves partitions, tries to recover
 * the healthy cluster, harms the controller's disk, and runs recovery commands with arbitrary sources and flags. Some of
 * them are killed while they write. The seed fixes these choices, but not the timing of the processes.
 *
 * Checks:
 *   - no command changes anything while the quorum works
 *   - after a recovery that has named no loss, every record is readable
 *   - whatever metadata the cluster runs with, no acknowledged offset is assigned again
 *   - a recovery from the right copy then brings every record back
 */
import assert from 'node:assert/strict';
import { cpSync, existsSync, mkdirSync, readFileSync, readdirSync, rmSync, watch, writeFileSync } from 'node:fs';
import path from 'node:path';
import { BarnabasClient } from '@barnabas/client';
import { SeededRandom, present } from '@barnabas/common';
import { waitFor } from '../../support/until.js';
import { addressOf } from './hosts.js';
import type { Hosts } from './hosts.js';

const BROKERS = ['b1', 'b2'];
const NODE = '--config node.yaml --data-dir /var/lib/barnabas';
const FORMAT = `barnabas storage format --cluster-id $CLUSTER_ID ${NODE} --standalone`;
const RECOVER = `barnabas storage recover-quorum ${NODE} --yes`;
const ACCEPT_LOSS = `barnabas storage accept-loss ${NODE}`;
const HARMS = ['wiped', 'rolled back', 'founded again', 'damaged', 'intact'] as const;
const NAMES_A_LOSS = /are lost|will stop|Nothing was changed/;

export class CarelessOperator {
  readonly #random: SeededRandom;
  readonly #topics: string[] = [];
  /** Values by `topic/partition/offset`. */
  readonly #acknowledged = new Map<string, string>();
  /** Earlier states of the controller's data directory, and of a broker's copy of the metadata. */
  readonly #oldDisks: string[] = [];
  readonly #oldCopies: string[] = [];
  #saved = 0;

  constructor(
    private readonly hosts: Hosts,
    private readonly seed: number,
  ) {
    this.#random = new SeededRandom(seed);
  }

  async run(rounds: number): Promise<void> {
    await this.hosts.run('c1', FORMAT);
    assert.ok(await this.#startAll());
    for (let round = 0; round < rounds; round++) {
      await this.#work(round);
      await this.#recoverHealthyCluster();
      const rightCopy = await this.#stopController();
      const harm = await this.#harm();
      const outcomes: string[] = [];
      for (let commands = this.#random.below(4); commands > 0; commands--) outcomes.push(await this.#runCommand());
      const isUp = await this.#startAll();
      if (outcomes.includes('recovered') && outcomes.every((one) => one === 'recovered' || one === 'rejected')) {
        assert.ok(isUp, 'the cluster does not start after a recovery that named no loss');
        await this.#readAll();
      } else if (isUp) {
        await this.#withClient((client) => this.#write(client, false));
        await Promise.all(BROKERS.map(async (host) => this.hosts.processes.get(host)?.stop()));
        assert.ok(await this.#startAll());
      }
      await this.hosts.kill('c1', ...BROKERS);
      const sources = [rightCopy, ...BROKERS.map((host) => this.hosts.dataOf(host))];
      await this.hosts.run('c1', `${RECOVER} --from ${sources.join(' --from ')} --use ${rightCopy} --accept-loss`);
      assert.ok(await this.#startAll());
      await this.#readAll();
      const story = `disk ${harm}; commands: ${outcomes.join(', ') || 'none'}; cluster ${isUp ? 'ran' : 'stayed down'}`;
      console.log(`careless operator, seed ${this.seed}: ${story}; all ${this.#acknowledged.size} records are back`);
    }
  }

  /** Saves the disks, and then makes changes that those states lack. */
  async #work(round: number): Promise<void> {
    const { hosts } = this;
    const topic = `moved-${round}`;
    await this.#createTopic(topic, [[1], [2]]);
    this.#oldCopies.push(await this.#stopController());
    this.#oldDisks.push(this.#save(hosts.dataOf('c1')));
    await hosts.launch('c1').ready;
    await this.#createTopic(`later-${round}`, [
      [1, 2],
      [2, 1],
    ]);
    const partition = this.#random.below(2);
    await this.#withClient(async (client) => {
      const admin = client.admin();
      await admin.alterPartitionReassignments([{ topic, partition, replicas: [2 - partition] }]);
      await waitFor('the move', async () => (await admin.listPartitionReassignments()).length === 0);
      await this.#write(client, true);
    });
  }

  #createTopic(name: string, assignments: number[][]): Promise<void> {
    return this.#withClient(async (client) => {
      const configs = { 'file.delete.delay.ms': '0', 'min.insync.replicas': '1' };
      await client.admin().createTopics([{ name, assignments, configs }]);
      this.#topics.push(name);
      await this.#write(client, true);
    });
  }

  async #recoverHealthyCluster(): Promise<void> {
    const line = `${RECOVER} --accept-loss --from ${this.#pick([...this.#oldCopies, ...this.#oldDisks])}`;
    await assert.rejects(this.hosts.run('c2', line), /working quorum/);
    await assert.rejects(this.hosts.run('c1', this.#pick([line, ACCEPT_LOSS])));
    assert.ok(!existsSync(path.join(this.hosts.dataOf('c2'), 'controller')));
  }

  /** Returns a saved copy that has all metadata that the brokers have. */
  async #stopController(): Promise<string> {
    const { hosts } = this;
    await hosts.kill('c1');
    let source = '';
    await waitFor(
      'the brokers to write their copies',
      async () => {
        const saved = BROKERS.map((host, index) =>
          path.join(this.#save(path.join(hosts.dataOf(host), 'metadata-copy')), `broker-${index + 1}`),
        );
        for (source of saved) await hosts.run('c2', `${RECOVER} --dry-run --from ${source}`);
        return true;
      },
      { retryErrors: true },
    );
    return source;
  }

  async #harm(): Promise<string> {
    const { hosts } = this;
    const [harm, disk] = [this.#pick(HARMS), hosts.dataOf('c1')];
    await hosts.kill(...BROKERS.filter(() => this.#random.below(2) === 0));
    if (harm !== 'damaged' && harm !== 'intact') rmSync(disk, { recursive: true });
    if (harm === 'rolled back') cpSync(this.#pick(this.#oldDisks), disk, { recursive: true });
    if (harm === 'founded again') await hosts.run('c1', FORMAT);
    if (harm === 'damaged') {
      const log = path.join(disk, 'controller');
      const file = path.join(
        log,
        present(
          readdirSync(log).findLast((name) => name.endsWith('.log')),
          'a write-ahead log',
        ),
      );
      const bytes = readFileSync(file);
      writeFileSync(file, bytes.fill(0x55, bytes.length >> 2, (bytes.length >> 2) + 8));
    }
    return harm;
  }

  async #runCommand(): Promise<string> {
    const { hosts } = this;
    const sometimes = (text: string, outOf: number): string => (this.#random.below(outOf) === 0 ? text : '');
    const old = this.#pick(this.#oldCopies);
    const flags = [
      sometimes(` --from ${BROKERS.map((host) => hosts.dataOf(host)).join(' --from ')}`, 2),
      sometimes(` --from ${old}${sometimes(` --use ${old}`, 2)}`, 2),
      sometimes(' --accept-loss', 2),
    ];
    const line = sometimes(ACCEPT_LOSS, 4) || RECOVER + flags.join('');
    if (this.#random.below(4) === 0) return this.#interrupt(line, 1 + this.#random.below(3));
    return hosts.run('c1', line).then(
      (output) => (NAMES_A_LOSS.test(output) ? 'named a loss' : 'recovered'),
      (error: unknown) => {
        assert.match(String(error), /Nothing was changed|does not contain/);
        return 'rejected';
      },
    );
  }

  /** Kills the command once it has created or renamed this many logs. */
  async #interrupt(line: string, changes: number): Promise<string> {
    const disk = this.hosts.dataOf('c1');
    mkdirSync(disk, { recursive: true });
    const child = this.hosts.spawn('c1', line);
    let left = changes;
    const watcher = watch(disk, (_, name) => name?.startsWith('controller') && --left === 0 && child.kill('SIGKILL'));
    await new Promise((resolve) => child.once('exit', resolve));
    watcher.close();
    return child.signalCode === null ? 'ended before the kill' : 'killed';
  }

  /** Starts the nodes that do not run, as a supervisor would. Returns false if one of them refuses to run. */
  async #startAll(): Promise<boolean> {
    const { hosts } = this;
    const isDown = (host: string): boolean => hosts.processes.get(host)?.hasExited !== false;
    // Without a log, the controller would wait for a quorum to join.
    if (!existsSync(path.join(hosts.dataOf('c1'), 'controller'))) return false;
    const launched = new Set<string>();
    const ready = new Set<string>();
    let outcome: boolean | undefined;
    await waitFor('the nodes to start or to refuse', async () => {
      for (const host of ['c1', ...BROKERS].filter(isDown)) {
        if (launched.has(host)) outcome = false;
        else
          hosts.launch(host).ready.then(
            () => ready.add(host),
            () => {},
          );
        launched.add(host);
      }
      if (ready.size === launched.size && (await this.#areBrokersCurrent())) outcome ??= true;
      return outcome !== undefined;
    });
    return outcome === true;
  }

  /** Whether a change reaches both brokers. One that has seen more than the controller exits instead. */
  async #areBrokersCurrent(): Promise<boolean> {
    const name = `probe-${this.#saved++}`;
    const options = { timeoutMs: 2_000 };
    try {
      await this.#withClient((client) => client.admin().createTopics([{ name, assignments: [[1, 2]] }], options));
      for (const host of BROKERS)
        await this.#withClient((client) => client.admin().describeTopics([name], options), [host]);
      return true;
    } catch {
      return false;
    }
  }

  /** Writes to every partition. With the wrong metadata a write may fail, and is given up with that history. */
  async #write(client: BarnabasClient, isRightHistory: boolean): Promise<void> {
    const known = (await client.admin().listTopics()).map(({ name }) => name);
    const producer = client.producer(isRightHistory ? {} : { deliveryTimeoutMs: 3_000, requestTimeoutMs: 2_000 });
    const sends = this.#partitions().map(async ({ topic, partition }) => {
      if (!isRightHistory && !known.includes(topic)) return;
      const value = `${topic}-${partition}-${this.#acknowledged.size}`;
      const sending = producer.send({ topic, partition, value });
      const sent = await (isRightHistory ? sending : sending.catch(() => undefined));
      const key = `${topic}/${partition}/${sent?.offset}`;
      assert.ok(!this.#acknowledged.has(key), `${key} was acknowledged twice`);
      if (isRightHistory) this.#acknowledged.set(key, value);
    });
    await Promise.all(sends);
  }

  #readAll(): Promise<void> {
    return this.#withClient(async (client) => {
      const consumer = client.consumer();
      const missing = new Map(this.#acknowledged);
      await consumer.assign(this.#partitions().map((item) => ({ ...item, position: 'earliest' as const })));
      await waitFor('all records to be read', async () => {
        for (const { topic, partition, offset, value } of await consumer.poll(200)) {
          const key = `${topic}/${partition}/${offset}`;
          if (missing.get(key) === String(value)) missing.delete(key);
        }
        return missing.size === 0;
      }).catch((cause: unknown) => {
        throw new Error(`These records are not readable: ${[...missing.keys()].join(', ')}`, { cause });
      });
    });
  }

  async #withClient<T>(use: (client: BarnabasClient) => Promise<T>, brokers: readonly string[] = BROKERS): Promise<T> {
    const client = new BarnabasClient({ bootstrap: brokers.map((host) => `${addressOf(host)}:7700`) });
    return use(client).finally(() => client.close(1_000));
  }

  #partitions(): { topic: string; partition: number }[] {
    return this.#topics.flatMap((topic) => [0, 1].map((partition) => ({ topic, partition })));
  }

  #save(directory: string): string {
    const target = path.join(this.hosts.root, `saved-${this.#saved++}`);
    cpSync(directory, target, { recursive: true });
    return target;
  }

  #pick<T>(items: readonly T[]): T {
    return present(items[this.#random.below(items.length)], 'a choice');
  }
}
