/** Commands against a real in-process node, with gRPC and LevelDB. */
import { existsSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { BarnabasClient } from '@barnabas/client';
import { CONSUMER_OFFSETS_TOPIC, coordinatorPartition, v1 } from '@barnabas/protocol';
import { callSchemaHeader } from '@barnabas/schemas/services';
import { levelStoreFactory } from '@barnabas/store';
import type { RunningNode } from '@barnabas/node';
import { until } from '../../../../../test/support/until.js';
import { startTestNode } from '../../../../../test/support/test-node.js';
import { run } from '../test-kit/captured-terminal.js';
import type { RunOptions } from '../test-kit/captured-terminal.js';

let root: string;
let node: RunningNode;
let client: BarnabasClient | undefined;
beforeAll(async () => {
  root = mkdtempSync(path.join(tmpdir(), 'barnabas-cli-'));
  node = await startTestNode({
    dataDir: root,
    // The tests of `log dump` copy single partitions of the running node, so records must be in the partition's files.
    config: { 'barnabas.log.journal.bytes': 0 },
  });
});
afterEach(async () => {
  await client?.close(1000);
  client = undefined;
});
afterAll(async () => {
  await node.stop(5000);
  rmSync(root, { recursive: true, force: true });
});

const barnabas = (argv: readonly string[], options: RunOptions = {}) =>
  run([...argv, '--bootstrap', node.bootstrap ?? ''], options);

test('the topics command creates, lists, describes, alters and deletes a topic', async () => {
  expect(await barnabas(['topics', 'create', 'life', '-p', '2', '-c', 'retention.ms=1000'])).toMatchObject({
    code: 0,
    out: 'created life: 2 partitions, replication factor 1\n',
  });
  expect((await barnabas(['topics', 'list'])).out).toMatch(
    /^TOPIC +PARTITIONS +REPLICAS +TOPIC ID\n(.*\n)*life +2 +1 +\S+\n/,
  );
  expect((await barnabas(['topics', 'alter', 'life', '-p', '3', '--delete-config', 'retention.ms'])).code).toBe(0);
  const [described] = JSON.parse((await barnabas(['topics', 'describe', 'life', '--json'])).out) as {
    partitions: unknown[];
  }[];
  expect(described?.partitions).toHaveLength(3);
  expect(described?.partitions[2]).toMatchObject({
    partition: 2,
    leader: 1,
    replicas: [1],
    isr: [1],
    beginningOffset: 0,
    endOffset: 0,
  });
  const place = (count: string, list: string) =>
    barnabas(['topics', 'alter', 'life', '-p', count, '--replica-assignment', list]);
  expect(await place('4', '1')).toMatchObject({ code: 0 });
  expect(await place('5', '1,1,1,1,1')).toMatchObject({ code: 0 });
  expect((await place('7', '1')).code).toBe(1);
  expect((await barnabas(['topics', 'alter', 'life', '--replica-assignment', '1'])).code).toBe(2);
  expect((await barnabas(['configs', 'describe', '--topic', 'life'])).err).toContain('no overrides');
  expect(await barnabas(['topics', 'delete', 'life'])).toMatchObject({ code: 0, out: 'deleted life\n' });
  expect((await barnabas(['topics', 'list', '--json'])).out).not.toContain('life');
});

test('doctor finds no problems with a healthy local node', async () => {
  const { out } = await barnabas(['doctor', '--data-dir', root, '--json']);
  const { examined, findings } = JSON.parse(out) as {
    readonly examined: readonly string[];
    readonly findings: readonly { readonly area: string }[];
  };
  expect(examined).toEqual(['machine', 'bootstrap', 'brokers', 'cluster', 'configuration']);
  // This machine may have a full disk.
  expect(findings.filter(({ area }) => area !== 'machine')).toEqual([]);
});

test('the topics commands explain common usage mistakes', async () => {
  await barnabas(['topics', 'create', 'there']);
  const errors: readonly (readonly [readonly string[], string])[] = [
    [['topics', 'create', 'there'], 'Choose another name, or add --if-not-exists. [TOPIC_ALREADY_EXISTS]'],
    [['topics', 'create', 'no/slash'], '[INVALID_TOPIC_EXCEPTION]'],
    [['topics', 'create', 'new', '-c', 'retention.m=1'], 'the nearest known key is retention.ms [INVALID_CONFIG]'],
    [['topics', 'create', 'new', '-r', '3'], '[INVALID_REPLICATION_FACTOR]'],
    [['topics', 'delete', 'gone'], '[UNKNOWN_TOPIC_OR_PARTITION]'],
    [['topics', 'alter', 'there', '-p', '1'], '[INVALID_PARTITIONS]'],
    [['configs', 'describe', '--broker', '9'], 'See "barnabas brokers list". [BROKER_ID_NOT_REGISTERED]'],
  ];
  for (const [argv, message] of errors) {
    const { code, out, err } = await barnabas(argv);
    expect({ argv, err }).toEqual({ argv, err: expect.stringContaining(message) as string });
    expect(err).toMatch(/^barnabas: [^\n]+ \[[A-Z_]+\]\n$/);
    expect([code, out]).toEqual([1, '']);
  }
  expect(await barnabas(['topics', 'create', 'there', '--if-not-exists'])).toMatchObject({
    code: 0,
    out: 'there already exists\n',
  });
  expect(await barnabas(['topics', 'delete', 'gone', '--if-exists'])).toMatchObject({
    code: 0,
    out: 'gone does not exist\n',
  });
});

test('the configs command shows overrides with their source, and every key with --all', async () => {
  await barnabas(['topics', 'create', 'configured']);
  const alter = ['configs', 'alter', '--topic', 'configured', '--set', 'retention.ms=7', '--set', 'flush.ms=9'];
  expect((await barnabas(alter)).code).toBe(0);
  expect((await barnabas(['configs', 'alter', '--topic', 'configured', '--delete', 'flush.ms'])).code).toBe(0);
  expect((await barnabas(['configs', 'describe', '--topic', 'configured'])).out).toMatch(
    /^KEY +VALUE +SOURCE\nretention\.ms +7 +dynamic topic\n$/,
  );
  expect((await barnabas(['configs', 'describe', '--topic', 'configured', '--all'])).out).toMatch(
    /^cleanup\.policy +delete +default$/m,
  );
  expect((await barnabas(['configs', 'describe', '--broker', '1'])).out).toMatch(
    /^listeners +CLIENT:\S+ +static broker +read only$/m,
  );
});

test('the configs command reads settings from a properties file', async () => {
  await barnabas(['topics', 'create', 'by-file']);
  const stdin = [Buffer.from('# for a week\nretention.ms=1\nretention.ms=604800000\nflush.ms = 9\n')];
  const argv = ['configs', 'alter', '--topic', 'by-file', '--add-config-file', '-'];
  expect((await barnabas(argv, { stdin })).out).toBe('altered topic by-file: retention.ms, flush.ms\n');
  expect((await barnabas(['configs', 'describe', '--topic', 'by-file'])).out).toMatch(/\nretention\.ms +604800000 /);
});

test('the acls command adds the ACLs that a producer and a consumer need', async () => {
  const change = (verb: string, ...more: readonly string[]) =>
    barnabas(['acls', verb, '--principal', 'User:ann', '--topic', 'bills', ...more]);
  const names = async () =>
    (JSON.parse((await barnabas(['acls', 'list', '--json'])).out) as { resourceType: string; operation: string }[])
      .map(({ resourceType, operation }) => `${operation} ${resourceType}`)
      .sort();
  expect((await change('add', '--producer', '--transactional-id', 'x')).out).toBe('5 ACLs are in effect\n');
  expect(await names()).toEqual([
    ...['CREATE TOPIC', 'DESCRIBE TOPIC', 'DESCRIBE TRANSACTIONAL_ID', 'WRITE TOPIC', 'WRITE TRANSACTIONAL_ID'],
  ]);
  await change('remove', '--producer', '--transactional-id', 'x');
  expect((await change('add', '--consumer')).err).toContain('--group');
  expect((await change('add')).err).toContain('--producer');
  await change('add', '--consumer', '--group', 'g');
  expect(await names()).toEqual(['DESCRIBE TOPIC', 'READ GROUP', 'READ TOPIC']);
  await change('remove', '--consumer', '--group', 'g');
  expect(await names()).toEqual([]);
});

test('cluster describe shows the running node', async () => {
  const { out } = await barnabas(['cluster', 'describe']);
  expect(out).toContain(`cluster ${node.clusterId}`);
  expect(out).toMatch(/BROKER +ADDRESS +STATE.*\n +1 +127\.0\.0\.1:\d+ +serving/);
  expect(out).toMatch(/CONTROLLER +ADDRESS +STATE\n +1 +127\.0\.0\.1:\d+ +active/);
});

test.each(['none', 'gzip', 'snappy', 'lz4', 'zstd'])(
  'consume returns the produced bytes with compression %s',
  async (compression) => {
    const lines = Array.from({ length: 2000 }, (_, index) => `${index} ${'x'.repeat(index % 300)}`);
    const input = Buffer.from(`${lines.join('\n')}\n`);
    const topic = `bytes-${compression}`;
    expect((await barnabas(['produce', topic, '--compression', compression], { stdin: [input] })).code).toBe(0);
    const { code, bytes } = await barnabas(['consume', topic, '--from-beginning', '--exit-at-end']);
    expect(code).toBe(0);
    expect(bytes.equals(input)).toBe(true);
  },
);

test('consume exits when the log ends with a transaction marker', async () => {
  const client = new BarnabasClient({ bootstrap: node.bootstrap ?? '' });
  const producer = client.producer({ transactionalId: 'ledger' });
  await producer.transaction(async (transaction) => {
    await transaction.send({ topic: 'ledger', value: 'one' });
  });
  await client.close();
  const consume = (...flags: string[]) => barnabas(['consume', 'ledger', ...flags, '--exit-at-end']);
  expect(await consume('--from-beginning')).toMatchObject({ code: 0, out: 'one\n' });
  expect(await consume('--last', '2')).toMatchObject({ code: 0, out: 'one\n' });
});

test('consume decodes the records of coordinator topics', async () => {
  client = new BarnabasClient({ bootstrap: node.bootstrap ?? '' });
  await barnabas(['topics', 'create', 'kept']);
  await client.admin().alterGroupOffsets('keeper', [{ topic: 'kept', partition: 0, offset: 0, metadata: 'mine' }]);
  const argv = ['consume', '__consumer_offsets', '--from-beginning', '--exit-at-end', '--decode'];
  const { out, err } = await barnabas(argv);
  expect(err).toBe('');
  const commits = out
    .split('\n')
    .filter((line) => line.includes('"groupId":"keeper"') && line.includes('offsetCommit'));
  expect(commits.map((line) => JSON.parse(line) as object)).toMatchObject([
    { type: 'offsetCommit', key: { groupId: 'keeper', partition: 0 }, value: { offset: 0, metadata: 'mine' } },
  ]);
});

test('the first member of a new group starts at offsets that were set in advance', async () => {
  await barnabas(['produce', 'planned'], { stdin: [Buffer.from('a\nb\nc\n')] });
  const reset = ['groups', 'reset-offsets', 'planned-readers', '-t', 'planned', '--to-offset', '2'];
  expect((await barnabas(reset)).err).toBe(
    'group planned-readers does not exist; --execute would create it\ndry run: nothing was changed; add --execute to apply\n',
  );
  expect((await barnabas(['groups', 'list'])).out).not.toContain('planned-readers');
  expect(await barnabas([...reset, '--execute'])).toMatchObject({
    code: 0,
    err: 'created group planned-readers; its first members will start at these offsets\nreset 1 group\n',
  });
  const read = await barnabas(['consume', 'planned', '--group', 'planned-readers', '-n', '1']);
  expect(read.out).toBe('c\n');
  expect((await barnabas([...reset, '--execute'])).err).toBe('reset 1 group\n');
});

test('bench produces payloads from a file and consumes as a group member', async () => {
  const file = path.join(root, 'payloads.txt');
  writeFileSync(file, 'one;four');
  const payloads = ['--payload-file', file, '--payload-delimiter', ';'];
  const produce = ['bench', 'produce', '-t', 'payloads', '--warmup-records', '5', '--print-metrics', '--json'];
  const { out } = await barnabas([...produce, '-n', '20', ...payloads]);
  const produced = JSON.parse(out) as { readonly bytes: number };
  expect(produced).toMatchObject({ records: 20, metrics: { recordSendTotal: 25, recordErrorTotal: 0 } });
  const { out: values } = await barnabas(['consume', 'payloads', '--from-beginning', '--exit-at-end']);
  expect(new Set(values.trim().split('\n'))).toEqual(new Set(['one', 'four']));
  const consume = ['bench', 'consume', '-t', 'payloads', '--group', 'bench', '-n', '25', '--print-metrics'];
  expect((await barnabas(consume)).out).toMatch(/^ +25 (.*\n)*METRIC +VALUE\n(.*\n)*assignedPartitions +1$/m);
  const inTransactions = [...produce, '-n', '20', '--transactional-id', 'bench', '--transaction-duration-ms', '1'];
  const committed = JSON.parse((await barnabas(inTransactions)).out) as { readonly transactions: number };
  expect(committed.transactions).toBeGreaterThan(0);
  const list = ['transactions', 'list', '--id-pattern'];
  expect((await barnabas([...list, 'be.*'])).out).toMatch(/^bench +1 +\d+ +CompleteCommit$/m);
  expect((await barnabas([...list, 'be'])).err).toBe('no transactional id matches\n');
  const missing = [...produce, '--payload-file', path.join(root, 'none')];
  expect(await barnabas(missing)).toMatchObject({ code: 1, err: expect.stringContaining('(ENOENT)') as string });
  expect((await barnabas([...produce, ...payloads, '-s', '5'])).code).toBe(2);
  for (const alone of [
    ['--payload-delimiter', ';'],
    ['--transaction-duration-ms', '5'],
  ])
    expect((await barnabas([...produce, ...alone])).err).toContain(`${alone[0]} requires --`);
});

test('bench prints its measurements as one JSON object', async () => {
  const produced = await barnabas(['bench', 'produce', '-n', '500', '-s', '10', '--acks', '1', '--json']);
  expect(JSON.parse(produced.out)).toMatchObject({ records: 500, bytes: 5000 });
  const consumed = await barnabas(['bench', 'consume', '--json']);
  expect(JSON.parse(consumed.out)).toMatchObject({ records: 500, bytes: 5000 });
  const endToEnd = await barnabas(['bench', 'e2e', '--rate', '200', '--seconds', '1', '--json']);
  const { records, latencyMs } = JSON.parse(endToEnd.out) as { records: number; latencyMs: Record<string, number> };
  expect(records).toBe(200);
  expect(latencyMs['p50']).toBeGreaterThan(0);
  expect(latencyMs['max']).toBeGreaterThanOrEqual(latencyMs['p50'] ?? Number.POSITIVE_INFINITY);
});

describe('log dump', () => {
  const partition = (topic: string) => {
    const logs = path.join(root, 'broker');
    return path.join(logs, readdirSync(logs).find((name) => name.startsWith(`${topic}-0.`)) ?? 'missing');
  };

  test('log dump prints batches and records while a broker has the log open', async () => {
    await barnabas(['produce', 'dumped', '--key-separator', ':'], { stdin: [Buffer.from('k:one\nk:two\n')] });
    const text = await run(['log', 'dump', partition('dumped'), '--records']);
    expect(text.out).toMatch(/\(dumped-0, topic id \S+\)/);
    expect(text.out).toMatch(/^0-1 {2}records 2 .* crc ok$/m);
    expect(text.out).toMatch(/^ {2}1 {2}time \d+ {2}key "k" {2}value "two"$/m);
    expect(text.out).toMatch(/1 batches, 2 records, .*: all CRCs are valid\n$/);
    expect([text.code, text.err]).toEqual([0, '']);
    const json = await run(['log', 'dump', partition('dumped'), '--records', '--json']);
    const kinds = json.out
      .trim()
      .split('\n')
      .map((line) => (JSON.parse(line) as { kind: string }).kind);
    expect(kinds.filter((kind) => kind !== 'segmentEnd')).toEqual(['log', 'batch', 'record', 'record', 'summary']);
  });

  test('log dump prints the batches around an offset, and verifies all batches', async () => {
    for (const line of ['a', 'b', 'c', 'd'])
      await barnabas(['produce', 'long'], { stdin: [Buffer.from(`${line}1\n${line}2\n`)] });
    const { out } = await run(['log', 'dump', partition('long'), '--offset', '3', '--max-batches', '2', '--records']);
    expect(out.match(/^\d+-\d+/gm)).toEqual(['2-3', '4-5']);
    expect(out.match(/value "\w+"/g)).toEqual(['value "b1"', 'value "b2"', 'value "c1"', 'value "c2"']);
    expect(out).toMatch(/\n4 batches, 8 records, .*: all CRCs are valid\n$/);
    const metadata = await run(['log', 'dump', path.join(root, 'controller'), '--offset', '3']);
    expect([metadata.code, metadata.err]).toEqual([2, expect.stringContaining('--offset')]);
  });

  test('log dump reports a corrupt batch and fails', async () => {
    await barnabas(['produce', 'damaged'], { stdin: [Buffer.from('needle-in-the-log\n')] });
    const directory = partition('damaged');
    const copy = path.join(root, path.basename(directory));
    await corrupt(directory, copy, 'needle-in-the-log');
    const { code, out, err } = await run(['log', 'dump', copy]);
    expect(out).toMatch(/^CORRUPT at 0: /m);
    expect(err).toContain('1 corrupt, 0 gaps');
    expect(err).toMatch(/\[CORRUPT_MESSAGE\]\n$/);
    expect(code).toBe(1);
  });

  test('log dump prints the records of internal topics as JSON, and continues after a record that it cannot decode', async () => {
    await barnabas(['produce', 'foreign'], { stdin: [Buffer.from('one\ntwo\n')] });
    client = new BarnabasClient({ bootstrap: node.bootstrap ?? '' });
    await client.admin().alterGroupOffsets('dumpers', [{ topic: 'foreign', partition: 0, offset: 1 }]);
    const logs = path.join(root, 'broker');
    const offsets = `${CONSUMER_OFFSETS_TOPIC}-${coordinatorPartition('dumpers', 3)}.`;
    const log = readdirSync(logs).find((name) => name.startsWith(offsets)) ?? 'missing';
    const dumped = await run(['log', 'dump', path.join(logs, log), '--records']);
    const lines = dumped.out.split('\n').filter((line) => line.includes('"offsetCommit"'));
    expect(lines).toEqual([
      expect.stringMatching(
        /^ {2}\d+ {2}time \d+ {2}\{"type":"offsetCommit","key":\{"groupId":"dumpers",.*"offset":1,/,
      ),
    ]);
    const copy = path.join(root, `__consumer_offsets-0.${'A'.repeat(22)}`);
    await copyLog(partition('foreign'), copy);
    const { code, out, err } = await run(['log', 'dump', copy, '--records']);
    expect(out.match(/^ {2}UNREADABLE at [01]: it has no key$/gm)).toHaveLength(2);
    expect(out).toContain('value "two"');
    expect([code, err]).toEqual([1, expect.stringContaining('2 records of') as string]);
  });

  test('log dump prints the metadata log entries of a controller directory', async () => {
    const { code, out } = await run(['log', 'dump', path.join(root, 'controller'), '--records']);
    expect(out).toMatch(/^\S+ \(metadata log of controller 1, cluster \S+\)\nsnapshot /);
    expect(out).toMatch(/^ {2}\d+ {2}\{"type":"clusterId","data":\{"clusterId":"\S+"\}\}$/m);
    expect(code).toBe(0);
    const json = await run(['log', 'dump', path.join(root, 'controller'), '--json']);
    expect(JSON.parse(json.out.trim().split('\n').at(-1) ?? '')).toMatchObject({ kind: 'summary', corrupt: 0 });
  });

  test('log dump explains which path is expected when a directory has no log', async () => {
    const { code, err } = await run(['log', 'dump', root]);
    expect(err).toContain('does not contain a partition log. Specify a directory such as DATA-DIR/broker/TOPIC-0.');
    expect(code).toBe(1);
    expect(existsSync(path.join(root, 'CURRENT'))).toBe(false);
  });
});

/** Copies a log through the store, changing one byte of the batch with `text`. LevelDB's own checksums stay valid. */
const corrupt = (from: string, to: string, text: string) => copyLog(from, to, text);

async function copyLog(from: string, to: string, text?: string): Promise<void> {
  const source = await levelStoreFactory.openReadOnly(from);
  const target = await levelStoreFactory.open(to);
  for await (const entries of source.read({ chunkBytes: 1 << 20 })) {
    const operations = entries.map(({ key, value }) => {
      const position = text === undefined ? -1 : value.indexOf(text);
      if (position !== -1) value[position] = (value[position] ?? 0) ^ 1;
      return { type: 'put', key, value } as const;
    });
    await target.write(operations, { sync: true });
  }
  await source.close();
  await target.close();
}

test('a share group receives records of open transactions only while its isolation level allows that', async () => {
  const isolation = (level: string) =>
    barnabas(['configs', 'alter', '--group', 'dirty', '--set', `share.isolation.level=${level}`]);
  expect((await isolation('read_uncommitted')).code).toBe(0);
  client = new BarnabasClient({ bootstrap: node.bootstrap ?? '' });
  const queue = client.queue('dirty');
  const producer = client.producer({ transactionalId: 'undecided' });
  await producer.initTransactions();
  const aborted = async (value: string, meanwhile: () => Promise<unknown>) => {
    producer.beginTransaction();
    await producer.send({ topic: 'dirty', value });
    await meanwhile();
    await producer.abortTransaction();
  };
  const values: string[] = [];
  const worker = queue.process(({ value }) => void values.push(String(value)));
  const waitForValues = async (count: number) => {
    await until(() => values.length >= count);
  };
  await queue.send({ value: 'first' });
  await aborted('open', () => waitForValues(2));
  await isolation('read_committed');
  await aborted('hidden', () => queue.send({ value: 'last' }));
  await waitForValues(3);
  await worker.close();
  expect(values).toEqual(['first', 'open', 'last']);
  expect((await barnabas(['share-groups', 'delete', 'dirty'])).code).toBe(0);
});

test('share group configs override the settings that its consumers request', async () => {
  const runConfigs = (action: string, ...more: string[]) =>
    barnabas(['configs', action, '--entity-type', 'groups', '--entity-name', 'parcels', ...more]);
  const added = 'share.delivery.count.limit=3,share.auto.offset.reset=latest,barnabas.share.retry.backoff.ms=0';
  expect((await runConfigs('alter', '--add-config', added)).out).toMatch(/^altered group parcels: /);
  expect((await runConfigs('alter', '--delete', 'share.auto.offset.reset')).code).toBe(0);
  client = new BarnabasClient({ bootstrap: node.bootstrap ?? '' });
  const queue = client.queue('parcels', { deliveryCountLimit: 1, recordLockDurationMs: 7_000 });
  const deliveries: number[] = [];
  const worker = queue.process(({ deliveryCount }) => {
    deliveries.push(deliveryCount);
    throw new Error('down');
  });
  await queue.send({ value: 'a' });
  await until(() => deliveries.length >= 3);
  await worker.close();
  expect(deliveries).toEqual([1, 2, 3]);
  expect((await runConfigs('describe')).out).toMatch(
    /^KEY +VALUE +SOURCE\nshare\.delivery\.count\.limit +3 +group\nbarnabas\.share\.retry\.backoff\.ms +0 +group\n$/,
  );
  expect((await runConfigs('describe', '--key', 'share.record.lock.duration.ms')).out).toMatch(
    /^share\.record\.lock\.duration\.ms +7000 +consumers or default$/m,
  );
  for (const wrong of ['share.auto.offset.reset=middle', 'share.delivery.count.limit=0', 'retention.ms=1']) {
    expect((await runConfigs('alter', '--set', wrong)).code).toBe(2);
  }
  await barnabas(['share-groups', 'delete', 'parcels']);
});

test('share-groups lists, discards and redrives selected dead letters, and pauses a group', async () => {
  client = new BarnabasClient({ bootstrap: node.bootstrap ?? '' });
  const groups = (...args: string[]) => barnabas(['share-groups', ...args]);
  const queue = client.queue('mail', { deliveryCountLimit: 1 });
  const worker = queue.process(() => Promise.reject(new Error('down')));
  for (const value of ['a', 'b']) await queue.send({ key: 'k', value });
  await until(async () => /^0:1 +mail +0 +1 +1 +\S+ +k +.*down$/m.test((await groups('dead-letters', 'mail')).out));
  expect((await groups('pause', 'mail')).err).toBe('paused group mail\n');
  const settings = [
    'barnabas.share.max.records.per.second=0.5',
    'barnabas.share.filter={"key":"k","headers":{"a":"1"}}',
  ];
  for (const setting of settings) await barnabas(['configs', 'alter', '--group', 'mail', '--set', setting]);
  expect((await client.admin().shareGroups().describe(['mail']))[0]?.config).toEqual({
    paused: true,
    maxRecordsPerSecond: 0.5,
    filter: { key: 'k', headers: { a: '1' } },
  });
  expect((await groups('discard', 'mail')).code).toBe(2);
  expect((await groups('discard', 'mail', '0:0')).err).toBe('discarded 1 dead letter\n');
  expect(JSON.parse((await groups('dead-letters', 'mail', '--json')).out)).toMatchObject([{ id: '0:1', value: 'b' }]);
  expect(await groups('redrive', 'mail', '0:0', '0:1')).toMatchObject({
    code: 1,
    err: expect.stringMatching(/^redrove 1 dead letter\nskipped 1 dead letter \(0:0\): already/) as string,
  });
  await worker.close();
  expect((await groups('resume', 'mail')).err).toBe('resumed group mail\n');
  await groups('delete', 'mail', 'mail.redrive');
});

test('share-groups shows queue depth, redrives dead letters, and resets and deletes a group', async () => {
  client = new BarnabasClient({ bootstrap: node.bootstrap ?? '' });
  const queue = client.queue('jobs', { deliveryCountLimit: 1 });
  let isDown = true;
  const done: string[] = [];
  const worker = queue.process(({ value }) => {
    if (isDown) throw new Error('down');
    done.push(String(value));
  });
  for (const value of ['a', 'b']) await queue.send({ value });
  const depth = async (): Promise<number> => {
    const { out } = await barnabas(['share-groups', 'describe', 'jobs', '--json']);
    const [group] = JSON.parse(out || '[]') as { readonly partitions: readonly { readonly depth: number }[] }[];
    return group?.partitions.length === 1 ? (group.partitions[0]?.depth ?? -1) : -1;
  };
  await until(async () => (await depth()) === 0);
  isDown = false;
  expect((await barnabas(['share-groups', 'describe', 'jobs', '--members'])).out).toMatch(/^jobs +\S+ +- +jobs +0$/m);
  expect(await barnabas(['share-groups', 'redrive', 'jobs'])).toMatchObject({
    code: 0,
    err: 'redrove 2 dead letters\n',
  });
  await until(() => done.length >= 2);
  expect([...done].sort()).toEqual(['a', 'b']);
  expect(await barnabas(['share-groups', 'redrive', 'jobs', '--json'])).toMatchObject({
    code: 0,
    out: expect.stringContaining('"records":0') as string,
  });
  expect((await barnabas(['share-groups', 'delete', 'jobs'])).err).toMatch(/active consumers \(1\)/);
  await worker.close();
  const reset = ['share-groups', 'reset-offsets', 'jobs', '--to-earliest'];
  expect((await barnabas(reset)).err).toBe('dry run: nothing was changed; add --execute to apply\n');
  expect((await barnabas([...reset, '--execute'])).out).toMatch(/^jobs +0 +2 +0$/m);
  expect(await depth()).toBe(2);
  expect((await barnabas(['share-groups', 'list'])).out).toMatch(/^jobs +0$/m);
  expect((await barnabas(['share-groups', 'list', '--state', 'stable'])).err).toBe('no share group is Stable\n');
  expect((await barnabas(['share-groups', 'describe', '--all-groups', '--state'])).out).toMatch(/^jobs +1 +Empty +0$/m);
  const forget = ['share-groups', 'delete-offsets', 'jobs', '--topic', 'jobs'];
  expect((await barnabas(forget)).err).toBe('deleted the offsets of group jobs for 1 partition\n');
  expect((await barnabas(forget)).err).toContain('Group jobs has no offsets for jobs');
  expect((await barnabas([...reset, '--topic', 'jobs', '--execute'])).out).toMatch(/^jobs +0 +- +0$/m);
  expect((await barnabas(['share-groups', 'delete', 'jobs', 'jobs.redrive'])).err).toBe('deleted 2 groups\n');
  expect((await barnabas(['share-groups', 'list'])).err).toBe('no share groups found\n');
  expect((await barnabas(['share-groups', 'describe', 'jobs'])).code).toBe(1);
});

test('share-groups consume prints records and accepts, releases or rejects them', async () => {
  client = new BarnabasClient({ bootstrap: node.bootstrap ?? '' });
  const queue = client.queue('letters', { deliveryCountLimit: 7, retryBackoffMs: 0 });
  for (const value of ['a', 'b', 'c']) await queue.send({ key: 'k', value });
  // The first consumer determines the group's settings.
  const consumer = queue.consumer({ maxRecords: 1 });
  await consumer[Symbol.asyncIterator]().next();
  await consumer.close();

  const consume = (...more: readonly string[]) => barnabas(['share-groups', 'consume', 'letters', 'letters', ...more]);
  expect(await consume('-n', '1', '--release', '-f', '%v%d ')).toMatchObject({ code: 0, out: 'a1 ', err: '' });
  expect(await consume('-n', '2', '-f', '%v%d ')).toMatchObject({ code: 0, out: 'a2 b1 ', err: '' });
  const rejected = JSON.parse((await consume('-n', '1', '--reject', '--json')).out) as object;
  expect(rejected).toMatchObject({ topic: 'letters', offset: 2, key: 'k', value: 'c', deliveryCount: 1 });
  const { out } = await barnabas(['consume', 'letters.dead', '--from-beginning', '-n', '1']);
  expect(out).toBe('c\n');
  const described = await barnabas([
    'configs',
    'describe',
    '--group',
    'letters',
    '--key',
    'share.delivery.count.limit',
  ]);
  expect(described.out).toMatch(/^share\.delivery\.count\.limit +7 /m);
  expect((await consume('--reject', '--release')).code).toBe(2);
  expect((await barnabas(['share-groups', 'consume', 'letters', 'unknown'])).err).toContain('topics list');
  await barnabas(['share-groups', 'delete', 'letters']);
});

test('the CLI registers a schema, produces and consumes JSON with it, and rejects records that do not match', async () => {
  const field = (name: string, type: string) => ({ name, type });
  const file = (...fields: readonly object[]) => [Buffer.from(JSON.stringify({ type: 'record', name: 'R', fields }))];
  const stdin = file(field('id', 'long'), field('ratio', 'double'));
  expect(await barnabas(['schemas', 'register', 'typed-value', '-'], { stdin })).toMatchObject({
    code: 0,
    out: 'typed-value version 1 has id 1\n',
  });
  const check = ['schemas', 'check', 'typed-value', '-', '--type', 'avro'];
  expect(await barnabas(check, { stdin: file(field('id', 'long'), field('name', 'string')) })).toMatchObject({
    code: 1,
    out: 'field name of the new schema has no default value and is missing in version 1\n',
  });
  const lines = [Buffer.from('{"id":9007199254740993,"ratio":0.5}\n{"id":"x"}\n')];
  const produced = await barnabas(['produce', 'typed', '--value-schema', 'typed-value'], { stdin: lines });
  expect(produced.code).toBe(1);
  expect(produced.err).toContain('line 2 does not match version 1 of schema typed-value: field id must be an integer');
  // Also a record without a schema, and one whose schema is not registered.
  for (const value of ['plain', '\0\0\0\x01\0x']) await barnabas(['produce', 'typed'], { stdin: [Buffer.from(value)] });
  const consumed = await barnabas(['consume', 'typed', '--from-beginning', '--exit-at-end', '--decode']);
  expect(consumed).toMatchObject({ code: 0, out: '{"id":9007199254740993,"ratio":0.5}\nplain\n\0\0\0\x01\0x\n' });
  expect(consumed.err).toContain('schema id 256 not found');
  expect((await barnabas(['schemas', 'list'])).out).toMatch(/^typed-value +1 +1$/m);
  expect((await barnabas(['schemas', 'get', '1'])).out).toContain('"name": "ratio"');
  expect((await barnabas(['schemas', 'config', 'typed-value', '-c', 'full'])).out).toContain('compatibility FULL');
  expect((await barnabas(['schemas', 'delete', 'typed-value'])).out).toBe('deleted typed-value version 1\n');
  expect((await barnabas(['schemas', 'get', 'typed-value'])).err).toContain('[RESOURCE_NOT_FOUND]');
});

test('an administrator can remove group members and fence transactional producers', async () => {
  const { bootstrap } = node;
  client ??= new BarnabasClient({ bootstrap: bootstrap ?? '', route: 'bootstrap' });
  const admin = client.admin();
  await admin.createTopics([{ name: 'removals' }]);
  const consumer = client.consumer({ groupId: 'removals', autoOffsetReset: 'earliest' });
  consumer.subscribe('removals');
  const records = consumer[Symbol.asyncIterator]();
  const producer = client.producer({ transactionalId: 'removals' });
  await producer.transaction(async (transaction) => void transaction.send({ topic: 'removals', value: 'one' }));
  expect((await records.next()).value?.value?.toString()).toBe('one');
  const [memberId] = await admin.removeGroupMembers('removals');
  expect(memberId).toEqual(expect.any(String));

  const open = await producer.transaction();
  await admin.transactions().fence(['removals']);
  void open.send({ topic: 'removals', value: 'lost' });
  await expect(open.commit()).rejects.toMatchObject({
    errorName: expect.stringMatching(/FENCED|INVALID_PRODUCER_EPOCH/),
  });
  await client.producer().send({ topic: 'removals', value: 'two' });
  const seen: string[] = [];
  while (seen.at(-1) !== 'two') seen.push(String((await records.next()).value?.value));
  await consumer.close();

  // Members that use client-side assignment.
  const [groupId, name] = ['removals-classic', 'own'];
  await client.router.callAnyNode((channel, call) => {
    const member = { groupId, memberId: 'm', begins: true, protocolType: 'consumer', sessionTimeoutMs: 60_000 };
    const protocols = [{ name, metadata: Buffer.alloc(0) }];
    const request = { ...member, rebalanceTimeoutMs: 60_000, protocols };
    return channel.client(v1.GroupServiceDefinition).joinGroup(v1.JoinGroupRequest.create(request), call);
  });
  expect(await admin.removeGroupMembers(groupId)).toEqual(['m']);
  await expect(admin.describeGroups([groupId])).rejects.toMatchObject({ errorName: 'GROUP_ID_NOT_FOUND' });

  // Instances of a stream processor, to which the coordinator assigns tasks.
  const application = 'removals-streams';
  const subtopology = v1.Subtopology.create({ subtopologyId: '0', sourceTopics: ['removals'] });
  await client.router.callAnyNode((channel, call) => {
    const topology = { epoch: 0, subtopologies: [subtopology] };
    const joining = { groupId: application, memberId: 'm', rebalanceTimeoutMs: 60_000, topology };
    const request = v1.StreamsGroupHeartbeatRequest.create(joining);
    return channel.client(v1.GroupServiceDefinition).streamsGroupHeartbeat(request, call);
  });
  expect(await admin.describeGroups([application])).toMatchObject([
    { protocolType: 'streams', members: [{ memberId: 'm', subscription: { topics: ['removals'] } }] },
  ]);
  expect(await admin.removeGroupMembers(application)).toEqual(['m']);
  expect(await admin.describeGroups([application])).toMatchObject([{ state: 'Empty', members: [] }]);
});

test('consume decodes the calls of a registered service', async () => {
  client = new BarnabasClient({ bootstrap: node.bootstrap ?? '' });
  const text = 'syntax = "proto3"; message First {} message Second { string id = 1; }';
  const { id } = await client.admin().schemas().register('calls-value', { type: 'PROTOBUF', text });
  const value = Buffer.from('\n\u0001a');
  const headers = { 'barnabas.call.schema': callSchemaHeader(id, 'Second', value) };
  await barnabas(['topics', 'create', 'calls']);
  await client.producer().send({ topic: 'calls', key: '\0\0\0\0\u0001', value, headers });
  const consumed = await barnabas(['consume', 'calls', '--from-beginning', '--exit-at-end', '--decode']);
  expect(consumed).toMatchObject({ code: 0, out: '{"id":"a"}\n' });
});
