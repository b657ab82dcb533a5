import { FakeClusterCli } from '../../test-kit/fake-cluster-cli.js';

let cli: FakeClusterCli;
beforeEach(async () => {
  cli = new FakeClusterCli({ brokers: 1, topics: { t: 2 } });
  const input = '0\n1\n2\n3\n';
  for (const partition of ['0', '1']) {
    await cli.run(['produce', 't', '-p', partition, '--linger-ms', '0'], { stdin: [Buffer.from(input)] });
  }
});
afterEach(() => cli.close());

const starts = async (...argv: readonly string[]) => {
  const { partitions } = (await cli.json(['topics', 'delete-records', ...argv])) as {
    readonly partitions: readonly { readonly partition: number; readonly logStartOffset: number }[];
  };
  return partitions.map(({ partition, logStartOffset }) => `${partition}:${logStartOffset}`);
};
const left = async () => (await cli.run(['consume', 't', '--from-beginning', '--exit-at-end'])).out.length / 2;

test('delete-records deletes records before an offset, a timestamp or the log end', async () => {
  expect(await starts('t:0', '--before-offset', '3', '--dry-run')).toEqual(['0:3']);
  expect(await left()).toBe(8);
  expect(await starts('t:0', '--before-offset', '3')).toEqual(['0:3']);
  expect(await left()).toBe(5);
  expect(await starts('t', '--before', '-1h')).toEqual(['0:3', '1:0']);
  expect(await starts('t', '--all')).toEqual(['0:4', '1:4']);
  expect(await left()).toBe(0);
});

test('delete-records reads a kafka-delete-records JSON file from standard input', async () => {
  const file = '{"partitions":[{"topic":"t","partition":1,"offset":2}],"version":1}';
  const { out } = await cli.run(['topics', 'delete-records', '--from-file', '-'], { stdin: [Buffer.from(file)] });
  expect(out).toBe('TOPIC  PARTITION  FIRST-OFFSET  NOW\nt              1             0    2\n');
  expect(await left()).toBe(6);
});

test.each([
  [['t', '--before-offset', '1'], 2, '--before-offset requires a single partition'],
  [['t'], 2, 'the records to delete'],
  [[], 2, 'No topics specified'],
  [
    ['t:0', '--before-offset', '9'],
    1,
    'Offset 9 is beyond the end of t-0 (offset 4), so nothing was deleted [OFFSET_OUT_OF_RANGE]',
  ],
  [['t:7', '--all'], 1, 'Topic t has no partition 7'],
  [['--from-file', '/nowhere'], 1, 'Cannot read the file /nowhere (ENOENT)'],
])('delete-records rejects the invalid arguments %j', async (argv, wanted, message) => {
  const { code, err } = await cli.run(['topics', 'delete-records', ...argv]);
  expect(err).toContain(message);
  expect(code).toBe(wanted);
});

test.each([
  ['{"partitions":[{"topic":"t","partition":0}]}', 'at partitions.0.offset'],
  ['[]', 'at the top'],
  ['{"dryRun":true,"partitions":[{"topic":"t","partition":0,"offset":1}]}', 'dryRun'],
  ['{"partitions":[{"topic":"t","partition":0,"offset":-1,"timestamp":5}]}', 'timestamp'],
  ['{"partitions":[{"topic":"t","partition":0,"offset":1,"offset":-1}]}', 'has the key "offset" twice'],
  ['{"partitions":[{"topic":"t","partition":0,"offset":1},{"topic":"t","partition":0,"offset":1}]}', 'twice'],
])('delete-records rejects the invalid offsets file %s', async (text, message) => {
  const { code, err } = await cli.run(['topics', 'delete-records', '--from-file', '-'], { stdin: [Buffer.from(text)] });
  expect(err).toContain(message);
  expect(code).toBe(1);
});

test('delete-records ignores extra keys that cannot limit the deletion', async () => {
  const entry = { topic: 't', partition: 0, offset: 1, timestamp: 5, requestedBy: 'ann' };
  const stdin = [Buffer.from(JSON.stringify({ ticket: 'OPS-1', partitions: [entry] }))];
  await cli.run(['topics', 'delete-records', '--from-file', '-'], { stdin });
  expect(await left()).toBe(7);
});
