/**
 * `npm run suite -- recovery`: follows the runbooks of docs/recovery.md with three real controllers and brokers.
 *
 *   1  two controllers are lost, and the survivor has missed a topic and a change of leaders. A recovery without the
 *      brokers' copies is rejected by the command, or by the brokers if they were down, and the runbook then succeeds
 *   2  both lost voters return together, and must stop
 *   3  all controllers are lost while the brokers keep running
 *
 * After each, all acknowledged records, committed offsets, configuration, users and ACLs must be there, and leader
 * epochs must be new. Exits with status 1, and keeps the data, otherwise. Needs Linux.
 *
 * A careless operator follows (careless-operator.ts).
 *
 *   --seed N        its first seed (default 1)
 *   --seeds N       the number of seeds, each with a new cluster (default 1)
 *   --rounds N      the rounds for each seed (default 1)
 *   --careless      skips the runbooks
 */
import assert from 'node:assert/strict';
import { cpSync, mkdtempSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { BarnabasClient } from '@barnabas/client';
import { waitFor } from '../../support/until.js';
import { endWith, positive } from '../../support/suite-helpers.js';
import { CarelessOperator } from './careless-operator.js';
import { addressOf, Hosts, runbook } from './hosts.js';

const CLUSTER_ID = 'UmVjb3ZlcnlTdWl0ZTAwMQ';
const BROKERS = ['b1', 'b2', 'b3'];
const NODE = '--config node.yaml --data-dir /var/lib/barnabas';
const PARTITIONS = [0, 1, 2];

class Drill {
  readonly client = new BarnabasClient({ bootstrap: BROKERS.map((host) => `${addressOf(host)}:7700`) });
  readonly #admin = this.client.admin();
  readonly #topics: string[] = [];
  /** Values by `topic/partition/offset`. */
  readonly #acknowledged = new Map<string, string>();
  #committed = 0;
  #settings = '';
  #highestEpoch = -1;

  constructor(private readonly hosts: Hosts) {}

  async run(): Promise<void> {
    await this.#bootstrap();
    await this.#loseMajority();
    await this.#returnFormerVoters();
    await this.#loseAll();
  }

  async #bootstrap(): Promise<void> {
    const { hosts } = this;
    await hosts.run('c1', `barnabas storage format --cluster-id $CLUSTER_ID ${NODE} --standalone`);
    await Promise.all(['c1', ...BROKERS].map((host) => hosts.launch(host).ready));
    await hosts.follow(runbook('Add the other controllers'));
    await this.#createTopic('orders');
    await hosts.run('b1', 'barnabas users set alice');
    await hosts.run('b1', 'barnabas acls add --principal User:alice --operation read --topic orders');
    await this.#write();
  }

  async #loseMajority(): Promise<void> {
    const { hosts } = this;
    await hosts.processes.get('c1')?.stop();
    await assert.rejects(
      hosts.run('c1', `barnabas storage recover-quorum ${NODE} --yes`),
      /are a majority of the voters|belongs to a working quorum/,
    );
    await this.#createTopic('missed');
    // Broker 3 misses records, although the survivor's metadata has it in sync and as a leader.
    await hosts.processes.get('b3')?.stop();
    await this.#write();
    await this.#remember();
    await hosts.kill('c2', 'c3');

    await assert.rejects(
      hosts.run('c1', `barnabas storage recover-quorum ${NODE} --yes`),
      /newer metadata than every source: 1, 2/,
    );
    await hosts.kill('b1', 'b2');
    cpSync(hosts.dataOf('c1'), hosts.dataOf('c4'), { recursive: true });
    await assert.rejects(hosts.run('c1', `barnabas storage recover-quorum ${NODE}`), /Add --yes/);
    await hosts.run('c1', `barnabas storage recover-quorum ${NODE} --yes`);
    await hosts.launch('c1').ready;
    for (const host of ['b1', 'b2']) hosts.launch(host);
    for (const host of ['b1', 'b2']) await this.#exits(host, 'recovered from older metadata');
    await assert.rejects(hosts.follow(runbook('Two of three controllers are lost')), /Choose one with --use/);
    await hosts.follow(runbook('Choose between histories'));
    await hosts.kill('c1');
    // The survivor's disk as it was before the mistake.
    rmSync(hosts.dataOf('c1'), { recursive: true });
    renameSync(hosts.dataOf('c4'), hosts.dataOf('c1'));

    await hosts.follow(runbook('Two of three controllers are lost'));
    await Promise.all(BROKERS.map((host) => hosts.launch(host).ready));
    await this.#verify('two of three controllers lost', [1]);
  }

  async #returnFormerVoters(): Promise<void> {
    const { hosts } = this;
    for (const host of ['c2', 'c3']) hosts.launch(host);
    for (const host of ['c2', 'c3']) await this.#exits(host, 'has replaced');
    await assert.rejects(hosts.launch('c2').ready);
    await hosts.follow(runbook('A lost voter returns'));
    await this.#verify('both lost voters returned', [1, 2]);
  }

  async #loseAll(): Promise<void> {
    const { hosts } = this;
    await this.#createTopic('latest');
    await this.#write();
    await this.#remember();
    await hosts.kill('c1', 'c2');
    for (const host of ['c1', 'c2', 'c3']) rmSync(hosts.dataOf(host), { recursive: true });
    await this.#write();
    await hosts.follow(runbook('All controllers are lost'));
    await hosts.follow(runbook('Add the other controllers'));
    assert.ok(
      BROKERS.every((host) => hosts.processes.get(host)?.hasExited === false),
      'a broker has exited',
    );
    await this.#verify('all controllers lost, brokers kept running', [1, 2, 3]);
  }

  async #createTopic(name: string): Promise<void> {
    const configs = { 'retention.ms': '86400000', 'min.insync.replicas': '2' };
    await this.#admin.createTopics([{ name, partitions: PARTITIONS.length, replicationFactor: 3, configs }]);
    this.#topics.push(name);
  }

  /** Writes to every partition with a new producer, and commits an offset. */
  async #write(): Promise<void> {
    const producer = this.client.producer();
    const sends = this.#topics.flatMap((topic) =>
      Array.from({ length: 30 }, async (_, index) => {
        const [partition, value] = [index % PARTITIONS.length, `${this.#committed}-${index}`];
        const { offset } = await producer.send({ topic, partition, value });
        const key = `${topic}/${partition}/${offset}`;
        assert.ok(!this.#acknowledged.has(key), `${key} was acknowledged twice`);
        this.#acknowledged.set(key, value);
      }),
    );
    await Promise.all(sends).finally(() => producer.close());
    await this.#admin.alterGroupOffsets('billing', [{ topic: 'orders', partition: 0, offset: ++this.#committed }]);
  }

  async #remember(): Promise<void> {
    this.#settings = await this.#describeSettings();
    const partitions = (await this.#admin.listTopics({ internal: true })).flatMap((topic) => topic.partitions);
    this.#highestEpoch = Math.max(...partitions.map(({ leaderEpoch }) => leaderEpoch));
  }

  async #describeSettings(): Promise<string> {
    const lines = ['users list', 'acls list', ...this.#topics.map((topic) => `configs describe --topic ${topic}`)];
    return (await Promise.all(lines.map((line) => this.hosts.run('b1', `barnabas ${line}`)))).join('');
  }

  async #exits(host: string, message: string): Promise<void> {
    await waitFor(`${host} to exit`, () => this.hosts.processes.get(host)?.hasExited === true);
    await waitFor(`${host} to log "${message}"`, () => this.hosts.logOf(host).includes(message), { timeoutMs: 10_000 });
  }

  async #verify(disaster: string, voters: readonly number[]): Promise<void> {
    await waitFor(
      'all replicas to be in sync in new leader epochs',
      async () => {
        const partitions = (await this.#admin.listTopics({ internal: true })).flatMap((topic) => topic.partitions);
        return partitions.every(({ isr, leaderEpoch }) => isr.length === 3 && leaderEpoch > this.#highestEpoch);
      },
      { retryErrors: true },
    );
    assert.deepEqual(
      (await this.#admin.describeQuorum()).voters.map(({ id }) => id).sort((a, b) => a - b),
      voters,
    );
    assert.equal(await this.#describeSettings(), this.#settings);
    assert.match(this.#settings, /alice/);
    assert.equal((await this.#admin.listGroupOffsets('billing'))[0]?.offset, this.#committed);
    await this.#write();
    assert.deepEqual(await this.#readAll(), this.#acknowledged);
    const strays = BROKERS.flatMap((host) => readdirSync(path.join(this.hosts.dataOf(host), 'broker')));
    assert.deepEqual(
      strays.filter((name) => name.includes('.stray-')),
      [],
    );
    console.log(`${disaster}: all ${this.#acknowledged.size} records, the offset, the user and the ACL are there`);
  }

  async #readAll(): Promise<ReadonlyMap<string, string>> {
    const consumer = this.client.consumer();
    const found = new Map<string, string>();
    try {
      const all = this.#topics.flatMap((topic) => PARTITIONS.map((partition) => ({ topic, partition })));
      const total = (await consumer.endOffsets(all)).reduce((sum, { offset }) => sum + offset, 0);
      await consumer.assign(all.map((item) => ({ ...item, position: 'earliest' as const })));
      await waitFor('all records to be read', async () => {
        for (const { topic, partition, offset, value } of await consumer.poll(200)) {
          found.set(`${topic}/${partition}/${offset}`, String(value));
        }
        return found.size >= total;
      });
    } finally {
      await consumer.close();
    }
    return found;
  }
}

async function onNewHosts(run: (hosts: Hosts) => Promise<void>): Promise<void> {
  const hosts = new Hosts(mkdtempSync(path.join(tmpdir(), 'barnabas-recovery-')), CLUSTER_ID);
  try {
    await run(hosts).finally(() => hosts.kill(...hosts.processes.keys()));
    rmSync(hosts.root, { recursive: true, force: true });
  } catch (error) {
    console.error(error, `\nThe data and logs are in ${hosts.root}`);
    process.exitCode = 1;
  }
}

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      seed: { type: 'string', default: '1' },
      seeds: { type: 'string', default: '1' },
      rounds: { type: 'string', default: '1' },
      careless: { type: 'boolean', default: false },
    },
  });
  if (!values.careless) {
    await onNewHosts((hosts) => {
      const drill = new Drill(hosts);
      return drill.run().finally(() => drill.client.close(1_000));
    });
  }
  for (let seed = Number(values.seed); seed < Number(values.seed) + positive(values.seeds, 'seeds'); seed++)
    await onNewHosts((hosts) => new CarelessOperator(hosts, seed).run(positive(values.rounds, 'rounds')));
}

endWith(main);
