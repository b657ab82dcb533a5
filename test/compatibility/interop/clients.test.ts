/**
 * The clients of examples/clients against real nodes. Each is generated from proto/ by the test, and uses only gRPC.
 * Languages that take minutes to build are skipped, unless `npm run suite -- interop` requests them.
 */
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { promisify } from 'node:util';
import { BarnabasClient } from '@barnabas/client';
import { ProcessCluster } from '../../support/process-cluster';
import { example, LANGUAGES, leftOut } from '../../support/examples';
import type { Language } from '../../support/examples';
import { GroupMember } from '../../support/group-member';
import type { GroupMemberOptions } from '../../support/group-member';
import { repository, Server } from '../../support/server';
import { NO_BROKER_TIMEOUTS } from '../../support/short-timeouts.js';
import { waitFor } from '../../support/until.js';

// Only ends a test that hangs.
jest.setTimeout(600_000);

const run = promisify(execFile);
/** Several minutes, for languages that download and build their dependencies. */
const FIRST_BUILD_MS = 900_000;

const present = LANGUAGES.filter((language) => leftOut(language) === undefined);
const absent = LANGUAGES.filter((language) => !present.includes(language));
const ifPresent = (language: Language) => (present.includes(language) ? it : it.skip);

/** Every quickstart prints ten records with three keys, in order within each key. */
function expectTenRecords(output: string): void {
  const read = [...output.matchAll(/^(\d+) (\d+) (key-\d) (hello \d)$/gm)].map(([, partition, offset, key, value]) => ({
    partition: Number(partition),
    offset: Number(offset),
    key,
    value,
  }));
  expect(read.map(({ value }) => value).sort()).toEqual(Array.from({ length: 10 }, (_, n) => `hello ${n}`));
  for (const key of ['key-0', 'key-1', 'key-2']) {
    const withKey = read.filter((record) => record.key === key);
    expect(new Set(withKey.map(({ partition }) => partition)).size).toBe(1);
    expect(withKey.map(({ value }) => value)).toEqual(
      Array.from({ length: 10 }, (_, n) => n)
        .filter((n) => `key-${n % 3}` === key)
        .map((n) => `hello ${n}`),
    );
  }
  expect(output).toMatch(/wrote to partition \d+ (from|at) offset \d+/);
}

describe('clients in other languages', () => {
  let server: Server;
  let dataDir: string;

  beforeAll(async () => {
    dataDir = fs.mkdtempSync(path.join(os.tmpdir(), 'barnabas-interop-'));
    server = await Server.start({ dataDir, set: { 'num.partitions': 4 } });
  });

  afterAll(async () => {
    await server?.stop();
    fs.rmSync(dataDir, { recursive: true, force: true });
  });

  /** The output of the example. */
  async function outputOf(language: Language, name: string, ...args: readonly string[]): Promise<string> {
    const program = await example(language, name);
    const env = { ...process.env, ...program.environment };
    return (await run(program.command, [...program.args, server.bootstrap, ...args], { env })).stdout;
  }

  ifPresent('python')(
    'the Python producer, consumer and group member examples work, each in fewer than 30 lines',
    async () => {
      for (const name of ['quickstart', 'subscribe']) {
        const script = path.join(repository, 'examples', 'clients', 'python', `${name}.py`);
        expect(fs.readFileSync(script, 'utf8').trimEnd().split('\n').length).toBeLessThan(30);
      }
      const consumed = await outputOf('python', 'quickstart', 'from-python');
      expectTenRecords(consumed);

      const sortedLines = (text: string) => text.trim().split('\n').sort();
      const pushed = await outputOf('python', 'subscribe', 'from-python');
      expect(sortedLines(pushed)).toEqual(sortedLines(consumed).filter((line) => !line.startsWith('wrote')));
    },
    FIRST_BUILD_MS,
  );

  for (const language of ['go', 'ruby', 'cpp'] as const) {
    ifPresent(language)(
      `the ${language} example client produces and consumes`,
      async () => expectTenRecords(await outputOf(language, 'quickstart', `from-${language}`)),
      FIRST_BUILD_MS,
    );
  }
});

const TOPIC = 'shared';
const PARTITIONS = 4;
/** Records per step. */
const RECORDS = 40;

/** The only member of a group, and its output. */
class Reader {
  readonly values = new Map<string, string>();
  readonly owned = new Set<number>();
  readonly unexpectedLines: string[] = [];
  joined: { readonly memberId: string; readonly address: string }[] = [];
  lost = 0;
  readonly process: GroupMember;

  constructor(options: Pick<GroupMemberOptions, 'program' | 'bootstrap' | 'group' | 'logFile'>) {
    this.process = new GroupMember({
      ...options,
      topic: TOPIC,
      listener: {
        onJoined: (memberId, address) => this.joined.push({ memberId, address }),
        onAssigned: (partition) => this.owned.add(partition),
        onGone: (partition, how) => {
          this.owned.delete(partition);
          if (how === 'lost') this.lost++;
        },
        onRecord: (partition, offset, value) => this.values.set(`${partition}@${offset}`, value),
        onUnexpectedLine: (line) => this.unexpectedLines.push(line),
      },
    });
  }

  get address(): string {
    return this.joined.at(-1)?.address ?? '';
  }
}

describe('group members in every language, on a cluster that loses nodes', () => {
  let dataDir: string;
  let cluster: ProcessCluster;
  let client: BarnabasClient;
  const readers = new Map<Language, Reader>();
  const written: string[] = [];

  /** Writes some records, and waits until every member has printed all records so far. */
  async function writeAndRead(): Promise<void> {
    const producer = client.producer({ acks: 'all' });
    const sent = Array.from({ length: RECORDS }, () => {
      const value = `record ${written.length}`;
      written.push(value);
      return producer.send({ topic: TOPIC, partition: written.length % PARTITIONS, value });
    });
    await Promise.all(sent);
    await producer.close();
    await waitFor('every record', () => [...readers.values()].every(({ values }) => values.size >= written.length));
    for (const { values } of readers.values()) expect([...values.values()].sort()).toEqual([...written].sort());
  }

  beforeAll(async () => {
    dataDir = fs.mkdtempSync(path.join(os.tmpdir(), 'barnabas-interop-'));
    cluster = await ProcessCluster.start({
      shape: { controllers: 1, brokers: 3, gateways: 2 },
      dataDir,
      logLevel: 'info',
      isDirect: true,
      set: { ...NO_BROKER_TIMEOUTS, 'offsets.topic.num.partitions': 3 },
      onUnexpectedExit: (node, how) => console.error(`${node.name} ${how}`),
    });
    client = new BarnabasClient({ bootstrap: cluster.bootstrap });
    const configs = { 'min.insync.replicas': '2' };
    await client.admin().createTopics([{ name: TOPIC, partitions: PARTITIONS, replicationFactor: 3, configs }]);
    await client.router.view.ensureTopic(TOPIC, { timeoutMs: 30_000, allowAutoTopicCreation: false });
  });

  afterAll(async () => {
    for (const { process } of readers.values()) process.signal('SIGKILL');
    await Promise.all([...readers.values()].map(({ process }) => process.exited));
    await client?.close(0);
    await cluster?.close();
    fs.rmSync(dataDir, { recursive: true, force: true });
  });

  // Reports the other languages as skipped.
  for (const language of absent) it.skip(`${language}: ${leftOut(language)}`, () => {});

  it.each(present)(
    'the %s member joins and is assigned every partition',
    async (language) => {
      const { bootstrap } = cluster;
      const logFile = path.join(dataDir, 'logs', `${language}.log`);
      const reader = new Reader({ program: await example(language, 'group'), bootstrap, group: language, logFile });
      readers.set(language, reader);
      await waitFor('every partition', () => reader.owned.size === PARTITIONS);
      expect(cluster.bootstrap).toContain(reader.address);
    },
    FIRST_BUILD_MS,
  );

  it('all members receive the produced records', writeAndRead);

  it('all members receive the produced records while a broker is down', async () => {
    const leader = client.router.view.topic(TOPIC)?.partitions[0]?.leader ?? -1;
    const broker = cluster.broker(leader);
    if (broker === undefined) throw new Error(`broker ${leader} leads and is not there`);
    await cluster.kill(broker);
    await writeAndRead();
    await cluster.startNode(broker);
  });

  it('members keep their identity when they fail over to another gateway', async () => {
    const [lost] = cluster.of('gateway');
    if (lost === undefined) throw new Error('there is a gateway');
    await cluster.kill(lost);
    await waitFor('the failover', () => [...readers.values()].every(({ address }) => address !== lost.address));
    await writeAndRead();
    for (const { joined, lost: times } of readers.values()) {
      expect(new Set(joined.map(({ memberId }) => memberId)).size).toBe(1);
      expect(times).toBe(0);
    }
  });

  it('members leave gracefully and commit every record that they printed', async () => {
    for (const { process } of readers.values()) process.signal('SIGTERM');
    for (const [language, { process, unexpectedLines }] of readers) {
      expect({ language, ...(await process.exited), unexpectedLines }).toEqual({
        language,
        code: 0,
        signal: null,
        unexpectedLines: [],
      });
      const lag = await client.admin().groupLag([language]);
      expect(lag.map(({ state, members }) => ({ state, members }))).toEqual([{ state: 'Empty', members: [] }]);
      const committed = lag.flatMap(({ partitions }) => partitions.map(({ committedOffset }) => committedOffset ?? 0));
      expect(committed.reduce((sum, offset) => sum + offset, 0)).toBe(written.length);
    }
  });
});
