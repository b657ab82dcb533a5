/** --config and --set are synonyms in every command. */
import { FakeClusterCli } from '../test-kit/fake-cluster-cli.js';

let cli: FakeClusterCli;
beforeEach(() => {
  cli = new FakeClusterCli({ topics: { t: 1 } });
});
afterEach(() => cli.close());

const VALUES = ['retention.ms=7d', 'retention.bytes=1GB'];

async function configOverrides(topic: string): Promise<Record<string, string>> {
  const { entries } = (await cli.json(['configs', 'describe', '--topic', topic])) as {
    readonly entries: readonly { readonly key: string; readonly value: string }[];
  };
  return Object.fromEntries(entries.map(({ key, value }) => [key, value]));
}

test.each([
  [['topics', 'create', 'new'], 'new'],
  [['topics', 'alter', 't'], 't'],
  [['configs', 'alter', '--topic', 't'], 't'],
])('the command %j accepts both --config and --set, with units in values', async (argv, topic) => {
  const [one = '', other = ''] = VALUES;
  expect(await cli.run([...argv, '--config', one, '--set', other])).toMatchObject({
    code: 0,
    err: expect.stringMatching(/deleted after 7 days\n.*newest 1.00 GB\n$/),
  });
  expect(await configOverrides(topic)).toEqual({ 'retention.ms': '604800000', 'retention.bytes': '1000000000' });
});

test.each([
  ['mirrors', 'create', 'x', '--source', 'a:1'],
  ['mirrors', 'alter', 'x'],
  ['tenants', 'create', 'x'],
  ['tenants', 'alter', 'x'],
  ['connect', 'create', 'x'],
])('the command %s %s accepts both --config and --set', async (...argv) => {
  for (const option of ['--config', '--set']) {
    const { err } = await cli.run([...argv, option, 'no value']);
    expect(err).toContain('Must be key=value');
  }
});
