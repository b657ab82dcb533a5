/**
 * The messages for common first mistakes: a wrong address, an unknown name, failed authentication, and empty listings.
 * Each message names the problem and a command that helps.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { formatAddress } from '@barnabas/common/config';
import type { RunningNode } from '@barnabas/node';
import { reservePort } from '../../../../test/support/ports.js';
import { startTestNode } from '../../../../test/support/test-node.js';
import { run } from './test-kit/captured-terminal.js';

const directory = mkdtempSync(path.join(tmpdir(), 'barnabas-says-'));
let node: RunningNode;
/** A listener without authentication. */
let open: string;

beforeAll(async () => {
  node = await startTestNode({
    dataDir: directory,
    config: {
      'gateway.listeners': 'GATE://127.0.0.1:0',
      'listener.security.protocol.map': 'GATE:SASL_PLAINTEXT',
      'barnabas.sasl.plain.users': 'ann:right',
    },
  });
  const broker = node.addresses.get('broker');
  open = broker === undefined ? '' : formatAddress(broker);
});
afterAll(async () => {
  await node.stop(2_000);
  rmSync(directory, { recursive: true });
});

const words = (line: string): string[] => line.split(' ');

/** Commands of each kind: those that call any node, leaders, coordinators or controllers. */
const COMMANDS = [
  ...['topics list', 'topics describe t', 'topics create t', 'topics delete t', 'topics copy t u', 'consume t'],
  ...[
    'consume t --group g',
    'produce t',
    'find t x',
    'sql SHOW',
    'groups list',
    'groups explain g',
    'share-groups list',
  ],
  ...['configs describe --topic t', 'cluster describe', 'brokers list', 'quorum describe', 'acls list', 'users list'],
  ...['schemas list', 'tenants list', 'mirrors list', 'transactions list', 'streams describe a', 'log-dirs list'],
];

test.each(COMMANDS)('the command %s explains a failed connection', async (line) => {
  const unusedPort = await reservePort();
  const address = `127.0.0.1:${unusedPort}`;
  expect(await run([...words(line), '-b', address], { stdin: [Buffer.from('x\n')] })).toEqual({
    code: 1,
    out: '',
    bytes: Buffer.alloc(0),
    err: `barnabas: Cannot connect to ${address} (ECONNREFUSED). Start a node with "barnabas start", or specify another address with --bootstrap host:port. [NETWORK_EXCEPTION]\n`,
  });
});

test.each(COMMANDS)('the command %s explains that the listener requires authentication', async (line) => {
  const { code, err } = await run([...words(line), '-b', node.bootstrap ?? ''], { stdin: [Buffer.from('x\n')] });
  expect(err).toBe(
    'barnabas: This listener requires authentication. Check security.protocol, sasl.username and sasl.password in the file given with --profile. [SASL_AUTHENTICATION_FAILED]\n',
  );
  expect(code).toBe(1);
});

test('a wrong password gives an error that names the profile keys to check', async () => {
  const profile = path.join(directory, 'client.properties');
  const keys = ['security.protocol=SASL_PLAINTEXT', 'sasl.username=ann', 'sasl.password=wrong'];
  writeFileSync(profile, [`bootstrap.servers=${node.bootstrap}`, ...keys].join('\n'));
  const { code, err } = await run(['topics', 'list', '--profile', profile]);
  expect([code, err]).toEqual([
    1,
    expect.stringMatching(/sasl\.password in the file given with --profile\. \[SASL_AUTH/) as string,
  ]);
});

test.each([
  ...[
    'topics describe gone',
    'topics delete gone',
    'topics alter gone -p 3',
    'topics offsets gone',
    'topics copy gone x',
  ],
  ...[
    'topics delete-records gone --all',
    'consume gone',
    'consume gone --key x',
    'consume gone --group g',
    'find gone x',
  ],
  ...['configs describe --topic gone', 'configs alter --topic gone --set retention.ms=1', 'log-dirs describe gone'],
  ...['leader-election --type preferred --topic gone', 'share-groups consume g gone'],
])('the command %s explains that the topic does not exist', async (line) => {
  const { code, out, err } = await run([...words(line), '-b', open]);
  expect(err).toMatch(
    /^barnabas: [Tt]opic "?gone"? does not exist\. See "barnabas topics list", or create it with "barnabas topics create NAME"\. \[UNKNOWN_TOPIC_OR_PARTITION\]\n$/,
  );
  expect([code, out]).toEqual([1, '']);
});

test.each([
  ['groups describe gone', 'groups'],
  ['groups explain gone', 'groups'],
  ['share-groups describe gone', 'share-groups'],
  ['transactions describe gone', 'transactions'],
  ['schemas get gone', 'schemas'],
  ['tenants describe gone', 'tenants'],
  ['mirrors describe gone', 'mirrors'],
  ['users remove gone', 'users'],
])('the command %s suggests the list command for an unknown name', async (line, command) => {
  const { code, err } = await run([...words(line), '-b', open]);
  expect([code, err]).toEqual([1, expect.stringContaining(`See "barnabas ${command} list"`) as string]);
});

test.each([
  ['topics list', 'no topics found; create one with "barnabas topics create NAME"'],
  ['topics describe', 'no topics found'],
  ['topics offsets', 'no topics found'],
  ['groups list', 'no groups found'],
  ['groups describe --all-groups', 'no groups found'],
  ['groups explain --all-groups', 'no groups found'],
  ['share-groups list', 'no share groups found'],
  ['transactions list', 'no transactional ids found'],
  ['schemas list', 'no schemas found; add one with "barnabas schemas register"'],
  ['tenants list', 'no tenants found; see "barnabas tenants create --help"'],
  ['mirrors list', 'no mirror links found; see "barnabas mirrors create --help"'],
  ['mirrors describe', 'no mirror links found; see "barnabas mirrors create --help"'],
  ['users list', 'no users with passwords found; add one with "barnabas users set NAME"'],
  ['acls list', 'no ACLs found; add one with "barnabas acls add"'],
  ['reassign list', 'no reassignment is in progress'],
])('the command %s prints a notice when there is nothing to list', async (line, text) => {
  expect(await run([...words(line), '-b', open])).toMatchObject({ code: 0, err: `${text}\n` });
});
