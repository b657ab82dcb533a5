/**
 * `npm run suite -- canary`: takes marked records through a crash, an election, damage, a repair, a move, tiered storage
 * and backups. It then deletes topics, erases a key and enables encryption, and searches every disk, the bucket, the
 * backup and the nodes' own logs for the marks. Exits with status 1 unless each hit is in `barnabas copies list`, or in
 * an earlier backup generation, and none remains once those are removed or have expired.
 *
 *   --inject-bug     leave a file with a deleted record in a log directory; the suite must then fail
 *   --data-dir DIR   keep data and logs here
 */
import assert from 'node:assert/strict';
import { readdir, readFile, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { BarnabasClient } from '@barnabas/client';
import { command } from '../../support/command.js';
import { ProcessCluster } from '../../support/process-cluster.js';
import type { ClusterNode } from '../../support/process-cluster.js';
import { endWith, withDataDirectory } from '../../support/suite-helpers.js';
import { until } from '../../support/until.js';
import { filesWith, markOf } from './search.js';

const WAIT = { timeoutMs: 90_000, retryErrors: true };
const SETTINGS = {
  'log.segment.delete.delay.ms': 200,
  'log.cleaner.backoff.ms': 300,
  'log.retention.check.interval.ms': 300,
  'remote.log.manager.task.interval.ms': 300,
  'offsets.topic.num.partitions': 1,
};
/** The settings of each topic. All start on brokers 1 and 2. */
const TOPICS = {
  deleted: [],
  tiered: ['remote.storage.enable=true', 'local.retention.ms=1000', 'segment.ms=1000'],
  erased: ['cleanup.policy=compact', 'max.compaction.lag.ms=500'],
  encrypted: [],
} as const;
type Topic = keyof typeof TOPICS;
const NAMES = Object.keys(TOPICS) as Topic[];

class Canary {
  readonly client: BarnabasClient;
  readonly marks: Record<Topic, string[]> = { deleted: [], tiered: [], erased: [], encrypted: [] };
  readonly backup: string;
  readonly #producer: ReturnType<BarnabasClient['producer']>;

  constructor(
    readonly cluster: ProcessCluster,
    readonly root: string,
  ) {
    this.client = new BarnabasClient({ bootstrap: cluster.bootstrap });
    this.#producer = this.client.producer();
    this.backup = path.join(root, 'backup');
  }

  /** Fails unless the command exits with status 0. */
  async run(...argv: readonly string[]): Promise<string> {
    const { code, out, err } = await command(argv, { bootstrap: this.cluster.bootstrap.join(',') });
    assert.equal(code, 0, `barnabas ${argv.join(' ')}: ${err}`);
    return out;
  }

  /** Writes ten batches to each topic. Each record's key is its position. */
  async write(valueBytes = 20_000): Promise<void> {
    for (const topic of NAMES) {
      for (const marks = this.marks[topic], end = marks.length + 10; marks.length < end; ) {
        const mark = markOf(topic, marks.length);
        await this.#producer.send({ topic, key: String(marks.length), value: mark.padEnd(valueBytes, '.') });
        marks.push(mark);
      }
    }
  }

  async erase(): Promise<void> {
    const keys = this.marks.erased.map((_, index) => String(index));
    await Promise.all(keys.map((key) => this.#producer.send({ topic: 'erased', key, value: null })));
  }

  /** Overwrites the bytes after a mark in the files whose paths match. */
  async damage(broker: ClusterNode, where: RegExp, mark: string | undefined, text: string): Promise<void> {
    assert(mark !== undefined);
    const files = (await filesWith([mark], this.cluster.dataDirOf(broker))).filter((file) => where.test(file));
    assert(files.length > 0, `No file of ${broker.name} that matches ${where} has the record to damage`);
    for (const file of files) {
      const bytes = await readFile(file);
      bytes.write(text, bytes.indexOf(mark) + mark.length + 1);
      await writeFile(file, bytes);
    }
  }

  async inSync(): Promise<void> {
    const isInSync = async (): Promise<boolean> =>
      (await this.client.admin().describeTopics(NAMES))
        .flatMap(({ partitions }) => partitions)
        .every(
          ({ isr, replicas, removingReplicas }) => isr.length === replicas.length && removingReplicas.length === 0,
        );
    await until(isInSync, { what: 'all replicas to be in sync', ...WAIT });
  }

  async move(topic: Topic, replicas: readonly number[]): Promise<void> {
    const plan = path.join(this.root, 'plan.json');
    await writeFile(plan, JSON.stringify({ partitions: [{ topic, partition: 0, replicas }] }));
    await this.run('reassign', 'execute', '--plan', plan);
    const isMoved = async (): Promise<boolean> =>
      String((await this.client.admin().describeTopics([topic]))[0]?.partitions[0]?.replicas) === String(replicas);
    await until(isMoved, { what: `the move of ${topic}`, ...WAIT });
  }

  copies(...args: readonly string[]): Promise<string[]> {
    const nodes = this.cluster.nodes.filter(({ role }) => role !== 'gateway');
    return Promise.all(nodes.map((node) => this.run('copies', ...args, '--data-dir', this.cluster.dataDirOf(node))));
  }

  /** The paths of the copies in the inventories, and of the segments that only earlier generations use. */
  async #accounted(): Promise<string[]> {
    const lists = await this.copies('list', '--json');
    const copies = lists.flatMap((list) => (JSON.parse(list) as { path: string }[]).map((copy) => copy.path));
    const segments = await readdir(path.join(this.backup, 'segments'), { recursive: true });
    const hashes = segments.filter((name) => path.basename(name).length === 64);
    const earlier: string[] = [];
    for (const name of hashes) {
      const users = await filesWith([path.basename(name)], this.backup);
      if (users.length > 0 && !users.includes(path.join(this.backup, 'backup.json')))
        earlier.push(path.join(this.backup, 'segments', name));
    }
    return [...copies, ...earlier];
  }

  /** Waits, because nodes remove files in the background. */
  async check(what: string, topics: readonly Topic[], allowed: 'accounted' | 'nothing'): Promise<void> {
    const marks = topics.flatMap((topic) => this.marks[topic]);
    let [hits, leftovers]: string[][] = [[], []];
    const isClean = async (): Promise<boolean> => {
      hits = await filesWith(marks, this.root);
      const accounted = allowed === 'accounted' ? await this.#accounted() : [];
      leftovers = hits.filter((file) => !accounted.some((copy) => file === copy || file.startsWith(copy + path.sep)));
      return leftovers.length === 0;
    };
    await until(isClean, { what, timeoutMs: 60_000, intervalMs: 1_000 }).catch((cause: unknown) => {
      throw new Error(`${what}: marked records remain in\n${leftovers?.join('\n')}`, { cause });
    });
    console.log(`${what}: ${hits?.length} files have marked records, and all are accounted for`);
  }
}

async function liveThroughFaults(canary: Canary): Promise<void> {
  const { cluster, marks } = canary;
  const [first, second] = cluster.of('broker');
  assert(first !== undefined && second !== undefined);
  for (const [name, settings] of Object.entries(TOPICS)) {
    const configs = settings.flatMap((setting) => ['--config', setting]);
    await canary.run(
      'topics',
      'create',
      name,
      '--replica-assignment',
      '1:2',
      '--config',
      'min.insync.replicas=1',
      ...configs,
    );
  }
  await canary.write();
  await canary.run('backup', 'create', canary.backup);
  console.log('The leader crashes, and its last write is damaged');
  await canary.write();
  await cluster.kill(first);
  await canary.damage(first, /\/broker\/deleted-0\./, marks.deleted.at(-1), 'damaged bytes');
  await canary.write();
  await cluster.startNode(first);
  await canary.inSync();
  console.log('An older batch is damaged, and repaired');
  await cluster.stop(second);
  await canary.damage(second, /\/broker\/encrypted-0\./, marks.encrypted[3], 'damaged bytes');
  await cluster.startNode(second);
  await canary.inSync();
  await canary.run('scrub', 'start');
  console.log('A broker crashes, and a bit of its journal flips');
  await canary.write(200);
  await cluster.kill(second);
  await canary.damage(second, /\/broker\/journal\//, marks.encrypted.at(-5), '/');
  await cluster.startNode(second);
  await canary.inSync();
  console.log('Replicas move, and leave stray logs');
  await canary.move('deleted', [3, 2]);
  await canary.move('deleted', [3]);
  await canary.move('encrypted', [2]);
  await canary.move('erased', [3, 1]);
  const isTiered = async (): Promise<boolean> =>
    (await filesWith(marks.tiered, path.join(canary.root, 'bucket'))).length > 0;
  await until(isTiered, { what: 'a segment in the bucket', ...WAIT });
  await canary.write();
  await canary.run('backup', 'create', canary.backup);
  for (const topic of NAMES) {
    const out = await canary.run('consume', topic, '--from-beginning', '--exit-at-end');
    assert.deepEqual(out.match(/^[^.\n]+/gm), marks[topic], `${topic} has lost records`);
    assert((await filesWith(marks[topic], canary.backup)).length > 0, `The search cannot see the records of ${topic}`);
  }
  const copies = (await canary.copies('list')).join();
  for (const kind of ['.stray-', 'journal.damaged'])
    assert(copies.includes(kind), `The faults have left no ${kind} copy`);
}

async function removeRecords(canary: Canary, injectsBug: boolean): Promise<void> {
  const { cluster, root, backup } = canary;
  if (injectsBug) await writeFile(path.join(root, 'broker-1', 'broker', 'leftover'), canary.marks.deleted.join());
  await canary.run('topics', 'delete', 'deleted', 'tiered', '--yes');
  await canary.erase();
  const isCompacted = async (): Promise<boolean> =>
    !(await canary.run('consume', 'erased', '--from-beginning', '--exit-at-end')).includes('....');
  await until(isCompacted, { what: 'compaction', intervalMs: 500, ...WAIT });
  await canary.run('backup', 'create', backup);
  await canary.check('Deleted topics', ['deleted', 'tiered'], 'accounted');
  await canary.check('Erased keys', ['erased'], 'accounted');

  const keys = path.join(root, 'keys');
  await writeFile(keys, `first=${Buffer.alloc(32, 7).toString('base64')}\n`, { mode: 0o600 });
  for (const broker of cluster.of('broker')) {
    await cluster.stop(broker);
    await cluster.startNode(broker, { set: { 'encryption.keys.location': keys } });
  }
  const isEncrypted = async (): Promise<boolean> =>
    (await filesWith(['Encrypted all databases'], path.join(root, 'logs'))).length === cluster.of('broker').length;
  await until(isEncrypted, { what: 'the encryption of all databases', ...WAIT });
  // A generation expires once two later runs agree on that.
  for (let run = 0; run < 3; run++)
    await canary.run('backup', 'create', backup, '--keep', '1ms', '--encryption-keys', keys);
  await canary.check('Encryption', NAMES, 'accounted');
  await canary.copies('remove', '--all', '--yes');
  await canary.check('Removed copies', NAMES, 'nothing');
  const out = await canary.run('consume', 'encrypted', '--from-beginning', '--exit-at-end');
  assert.deepEqual(out.match(/^[^.\n]+/gm), canary.marks.encrypted, 'The encrypted topic has lost records');
}

async function run(dataDir: string, injectsBug: boolean): Promise<number> {
  const cluster = await ProcessCluster.start({
    shape: { controllers: 1, brokers: 3, gateways: 1 },
    dataDir,
    logLevel: 'info',
    isDirect: true,
    set: { ...SETTINGS, 'remote.log.storage.location': path.join(dataDir, 'bucket') },
  });
  const canary = new Canary(cluster, dataDir);
  try {
    await liveThroughFaults(canary);
    await removeRecords(canary, injectsBug);
  } finally {
    await canary.client.close(0);
    await cluster.close();
  }
  console.log('GOOD: every marked record was accounted for, and none remains in plaintext');
  return 0;
}

endWith(() => {
  const { values } = parseArgs({ options: { 'inject-bug': { type: 'boolean' }, 'data-dir': { type: 'string' } } });
  return withDataDirectory(values['data-dir'], 'canary', (dataDir) =>
    run(path.resolve(dataDir), values['inject-bug'] === true),
  );
});
