/** The operator's side of self-healing on real nodes. The simulator's `healing` scenario checks its rules. */
import { command } from '../support/command.js';
import { addressOf, Nodes, readAll, until } from '../support/nodes.js';

const nodes = new Nodes();
afterAll(() => nodes.close());

test('an upgraded cluster self-heals once self-healing is enabled, and moves manually placed replicas only when allowed', async () => {
  const settings = { 'barnabas.healing.delay.ms': 1_000, 'barnabas.healing.disk.usage.percentage': 100 };
  const first = await nodes.start({ name: '1', config: settings });
  const join = (id: number) => {
    const config = { 'node.id': id, 'controller.quorum.bootstrap.servers': addressOf(first, 'controller') };
    return nodes.start({ name: String(id), roles: ['broker'], config });
  };
  const client = nodes.client(first);
  const admin = client.admin();
  const healingCommand = (...words: string[]) => command(['healing', ...words], { bootstrap: first.bootstrap ?? '' });
  const replicasOf = async (topic: string) =>
    (await admin.listTopics())
      .find(({ name }) => name === topic)
      ?.partitions[0]?.replicas.toSorted((a, b) => a - b)
      .join();

  expect((await admin.describeHealing()).mode).toBe('on');
  await admin.updateFeatures([{ name: 'metadata.version', level: 7, allowDowngrade: true }]);
  expect(await healingCommand('resume')).toMatchObject({
    code: 1,
    err: expect.stringContaining('features upgrade') as string,
  });
  await admin.updateFeatures([{ name: 'metadata.version', level: 8 }]);
  expect((await admin.describeHealing()).mode).toBe('off');

  await join(2);
  await admin.createTopics([
    { name: 'automatic', partitions: 1, replicationFactor: 2 },
    { name: 'manual', assignments: [[1, 2]] },
  ]);
  await client.producer().send({ topic: 'automatic', value: 'kept' });
  await nodes.stop('2');
  await join(3);
  expect(await replicasOf('automatic')).toBe('1,2');

  await healingCommand('resume');
  await until(async () => (await replicasOf('automatic')) === '1,3');
  await until(async () => (await healingCommand('status')).out.includes('manual-0 was placed by hand'));
  expect(await replicasOf('manual')).toBe('1,2');
  expect(await healingCommand('release', 'missing')).toMatchObject({ code: 1 });
  await healingCommand('release', 'manual');
  await until(async () => (await replicasOf('manual')) === '1,3');
  expect(await readAll(client, 'automatic', 1)).toMatchObject([{ value: 'kept' }]);
  await until(async () =>
    /automatic-0 +2 +3 +done .* restores the replication factor/.test((await healingCommand('status')).out),
  );
}, 120_000);
