/** Groups of users from the command line and from `apply`, and the doctor's warnings, on a secured node. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { reservePort } from '../../../../../../test/support/ports.js';
import { passwordOf, SecuredNode } from '../../../../../../test/support/secured-node.js';
import { until } from '../../../../../../test/support/until.js';
import { run } from '../../test-kit/captured-terminal.js';

const directory = mkdtempSync(path.join(tmpdir(), 'barnabas-groups-'));
const profile = path.join(directory, 'admin.properties');
let secured: SecuredNode;

beforeAll(async () => {
  secured = await SecuredNode.start({
    config: {
      'kafka.listener': `PLAINTEXT://127.0.0.1:${await reservePort()}`,
      'postgres.listener': `CLIENT://127.0.0.1:${await reservePort()}`,
    },
  });
  const login = ['security.protocol=SASL_PLAINTEXT', 'sasl.username=admin', `sasl.password=${passwordOf('admin')}`];
  writeFileSync(profile, [`bootstrap.servers=${secured.node.bootstrap}`, ...login].join('\n'));
});
afterAll(async () => {
  await secured.stop();
  rmSync(directory, { recursive: true });
});

const barnabas = (...words: string[]) => run([...words, '--profile', profile]);
/** The command may ask the broker or the gateway, which follow the metadata separately. */
const prints = (pattern: RegExp, ...words: string[]) =>
  until(async () => pattern.test((await barnabas(...words)).out), `${words.join(' ')} prints ${pattern}`);

test('a user is authorized by the ACLs of the user groups that it belongs to', async () => {
  const explain = ['acls', 'explain', '--operation', 'read', '--topic', 'leads', '--principal'];
  await barnabas('acls', 'add', '--principal', 'Group:sales', '--operation', 'read', '--topic', 'leads');
  expect((await barnabas('users', 'groups', 'ann', '--add', 'sales', '--add', 'eu')).out).toBe(
    'groups of ann: eu, sales\n',
  );
  await prints(/may READ.*Group:sales/, ...explain, 'User:ann');
  await prints(/may not READ/, ...explain, 'User:bob');
  await prints(/may READ/, ...explain, 'User:bob', '--member-of', 'sales');
  await prints(/ann +eu, sales/, 'users', 'list');
  expect((await barnabas('users', 'groups', 'ann', '--remove', 'sails')).err).toMatch(/is not in group "sails"/);
  await barnabas('users', 'groups', 'ann', '--clear');
  await prints(/may not READ/, ...explain, 'User:ann');
});

test('apply puts a user in exactly the declared user groups', async () => {
  const file = path.join(directory, 'user.yaml');
  for (const groups of ['b, a', 'c']) {
    writeFileSync(
      file,
      `apiVersion: barnabas.internal/v1\nkind: User\nmetadata: { name: carl }\nspec: { password: { none: true }, groups: [${groups}] }\n`,
    );
    expect(await barnabas('apply', '-f', file)).toMatchObject({ code: 0 });
    await prints(new RegExp(`: ${groups.split(', ').sort().join(', ')}\\n`), 'users', 'groups', 'carl');
  }
  await prints(/unchanged/, 'apply', '-f', file);
});

test('doctor warns that metrics are served without authentication', async () => {
  expect((await barnabas('doctor', '--data-dir', directory)).out).toMatch(
    /warning: security: .*\n.*http.metrics.require.credentials/,
  );
});

test('doctor names the listeners that need no credentials, except internal ones on the loopback address', async () => {
  const { out } = await barnabas('doctor', '--data-dir', directory);
  expect(out).toMatch(/warning: security: .* reach them: kafka.listener\n/);
});
