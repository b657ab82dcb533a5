import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { VERSION } from '@barnabas/common/version';
import { reservePort } from '../../../../test/support/ports.js';
import { run } from './test-kit/captured-terminal.js';

const COMMANDS = [
  ...['start', 'up', 'topics', 'produce', 'consume', 'cluster', 'brokers', 'reassign', 'leader-election'],
  ...['quorum', 'features', 'storage', 'configs', 'log', 'bench'],
];

describe('usage', () => {
  test('help lists every command and exits with status 0', async () => {
    const { code, out, err } = await run(['--help']);
    expect([code, err]).toEqual([0, '']);
    for (const command of COMMANDS) {
      expect(out).toMatch(new RegExp(`^  ${command} `, 'm'));
    }
  });

  test.each([
    [['topics'], ['create', 'list', 'describe', 'alter', 'delete']],
    [['configs'], ['describe', 'alter']],
    [['cluster'], ['describe']],
    [['brokers'], ['list', 'decommission', 'unregister']],
    [['reassign'], ['generate', 'execute', 'verify', 'cancel', 'list']],
    [['quorum'], ['describe', 'add-voter', 'remove-voter', 'transfer-leader']],
    [['storage'], ['format', 'info', 'random-uuid']],
    [['features'], ['describe', 'upgrade', 'downgrade']],
    [['share-groups'], ['list', 'describe', 'reset-offsets', 'delete', 'redrive']],
    [['transactions'], ['list', 'describe', 'abort', 'find-hanging']],
    [['log'], ['dump']],
    [['bench'], ['produce', 'consume', 'e2e']],
  ])('%j without a subcommand lists the subcommands and is a usage error', async (argv, commands) => {
    const { code, err } = await run(argv);
    expect(code).toBe(2);
    for (const command of commands) expect(err).toMatch(new RegExp(`^  ${command}`, 'm'));
  });

  test('the CLI prints the version of its package', async () => {
    const { code, out } = await run(['--version']);
    expect([code, out.replace(/\+[0-9a-f]{12}/, '')]).toEqual([0, `${VERSION}\n`]);
  });

  test.each([
    [['consum'], 'unknown command \'consum\' (Did you mean consume?); see "barnabas --help"'],
    [['topics', 'creat'], 'unknown command \'creat\' (Did you mean create?); see "barnabas topics --help"'],
    [['produce', 't', '--aks', '1'], 'unknown option \'--aks\' (Did you mean --acks?); see "barnabas produce --help"'],
    [['produce', 't', '--acks', '2'], 'Must be all, 1 or 0; see'],
    [['produce', 't', '--compression', 'rar'], 'Allowed choices are none, gzip, snappy, lz4, zstd; see'],
    [['produce', 't', '--partition', '-1'], 'Must be a whole number from 0'],
    [['produce'], "missing required argument 'topic'"],
    [
      ['consume', 't', '--offset', '1.5'],
      'Must be an offset, -N for N offsets before the end, "beginning" or "end"; see',
    ],
    [['consume', 't', '--offset', '99999999999999999999'], 'Must be an offset'],
    [['consume', 't', '--max-messages', '0'], 'Must be a whole number, at least 1; see'],
    [['consume', 't', '--max-messages', '9'.repeat(20)], 'Must be a whole number, at most 9007199254740991; see'],
    [['groups', 'reset-offsets', 'g', '--shift-by', 'x'], 'Must be a whole number; see'],
    [['consume', 't', '--group', ''], 'Must have 1 to 255 characters; see'],
    [['consume', 't', '--group', 'g'.repeat(256)], 'Must have 1 to 255 characters; see'],
    [['consume', 't', '--offset', '1', '--from-beginning'], 'cannot be used with option'],
    [['topics', 'list', '--bootstrap', 'nonsense'], 'list of host:port addresses'],
    [['topics', 'create', 't', '--config', 'retention.ms'], 'Must be key=value; see'],
    [['configs', 'describe'], 'No entity specified. Use --topic NAME, --broker ID, --group ID, --user NAME'],
    [['configs', 'alter', '--topic', 't'], 'Nothing to alter. Use --set'],
    [['topics', 'alter', 't'], 'Nothing to alter. Use --partitions'],
    [['consume', 't', '--format', '%y'], '--format: %y is not a record field'],
    [['start', '--role', 'king'], 'Unknown --role king. Valid roles: controller, broker, gateway'],
    [['up', '--base-port', '65500'], '--base-port must be at most'],
  ])('the CLI rejects the arguments %j with a one-line reason', async (argv, message) => {
    const { code, out, err } = await run(argv);
    expect(err).toContain(message);
    expect(err).toMatch(/^barnabas: [^\n]+\n$/);
    expect([code, out]).toEqual([2, '']);
  });

  test.each([[['consum']], [['consume', 't', '--offset', '-1x']], [['produce']], [['consume', 't', '--format', '%y']]])(
    'the CLI rejects the arguments %j with a JSON error under --json',
    async (argv) => {
      const { code, out, err } = await run([...argv, '--json']);
      expect(JSON.parse(err)).toMatchObject({ error: { code: null, message: expect.stringMatching(/\w/) as string } });
      expect([code, out]).toEqual([2, '']);
    },
  );
});

describe('an unreachable cluster', () => {
  let address: string;
  beforeAll(async () => {
    // No process listens on a reserved port.
    address = `127.0.0.1:${await reservePort()}`;
  });

  test('a command fails immediately, with a remedy, if the cluster is unreachable', async () => {
    const { code, err } = await run(['topics', 'list', '--bootstrap', address]);
    expect(code).toBe(1);
    expect(err).toBe(
      `barnabas: Cannot connect to ${address} (ECONNREFUSED). Start a node with "barnabas start", or specify another address with --bootstrap host:port. [NETWORK_EXCEPTION]\n`,
    );
  });

  test('with --json, the error for an unreachable cluster is printed as JSON', async () => {
    const { code, err } = await run(['topics', 'list', '--json', '--bootstrap', address]);
    expect(code).toBe(1);
    expect(JSON.parse(err)).toMatchObject({ error: { code: 'NETWORK_EXCEPTION' } });
  });
});

describe('start', () => {
  let root: string;
  beforeEach(() => {
    root = mkdtempSync(path.join(tmpdir(), 'barnabas-main-'));
  });
  afterEach(() => rmSync(root, { recursive: true, force: true }));
  const start = (argv: readonly string[], environment = {}) =>
    run(['start', '--data-dir', path.join(root, 'data'), '--log-level', 'silent', ...argv], { environment });

  test.each([
    [
      ['--set', 'log.retention.m=1'],
      {},
      'Unknown configuration key "log.retention.m" in --set: the nearest known key is log.retention.ms',
    ],
    [['--set', 'log.retention.ms'], {}, '--set "log.retention.ms" must be key=value'],
    [
      [],
      { BARNABAS_NUM_PARTITION: '3' },
      'Unknown environment variable BARNABAS_NUM_PARTITION: the nearest known variable is BARNABAS_NUM_PARTITIONS',
    ],
    [
      [],
      { BARNABAS_NUM_PARTITIONS: 'many' },
      'Configuration key num.partitions must be a whole number, at least 1, not "many" (environment variable BARNABAS_NUM_PARTITIONS)',
    ],
    [['--config', '/nowhere/node.yaml'], {}, 'Configuration file /nowhere/node.yaml does not exist'],
    [['--role', 'broker'], {}, 'key controller.quorum.voters must be set'],
  ])('start rejects %j with the environment %j before anything starts', async (argv, environment, message) => {
    const { code, err } = await start(argv, environment);
    expect(err).toContain(message);
    expect(err).toMatch(/ \[INVALID_CONFIG\]\n$/);
    expect(code).toBe(2);
  });

  test('an error in a configuration file names the file', async () => {
    const file = path.join(root, 'node.yaml');
    writeFileSync(file, 'num:\n  partitions: 0\n');
    const { code, err } = await start(['--config', file]);
    expect(err).toContain(`num.partitions must be a whole number, at least 1, not "0" (file ${file})`);
    expect(code).toBe(2);
  });
});
