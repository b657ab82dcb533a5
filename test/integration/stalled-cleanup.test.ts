/** A stalled background task shows in `barnabas cluster health`, and disappears from it once its cause is gone. */
import { Readable } from 'node:stream';
import { command } from '../support/command';
import { Nodes, until } from '../support/nodes';

const nodes = new Nodes();
afterAll(() => nodes.close());

test('cluster health reports stalled tiering on a broker without remote storage', async () => {
  const node = await nodes.start({ name: 'only', config: { 'remote.log.manager.task.interval.ms': 50 } });
  const barnabas = (line: string, stdin = Readable.from([])) =>
    command(line.split(' '), { bootstrap: node.bootstrap ?? '', stdin });
  const health = () => barnabas('cluster health');

  await barnabas('topics create visits --partitions 1 --config remote.storage.enable=true');
  await barnabas('produce visits', Readable.from([Buffer.from('one\n')]));
  await until(async () => (await health()).code === 1);
  expect((await health()).out).toMatch(
    /^degraded: .*\nwarning: 1 replica \(visits-0 on broker 1\) where tiering is stalled.*\n.*remote\.log\.storage\.location/,
  );

  await barnabas('topics alter visits --config remote.storage.enable=false');
  await until(async () => (await health()).code === 0);
});
