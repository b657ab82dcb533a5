/** The advice of `barnabas cluster health` about shared and lost machines works when it is followed literally. */
import { writeFileSync } from 'node:fs';
import type { Finding } from '@barnabas/client/health';
import { command } from '../support/command.js';
import { Nodes, reservePorts, until } from '../support/nodes.js';

const nodes = new Nodes();
let ports: readonly number[];
let bootstrap = '';
afterAll(() => nodes.close());

const shared = () => ({
  'cluster.id': 'CCCCCCCCQAAAgAAAAAAAAA',
  'controller.quorum.voters': ports.map((port, index) => `${index + 1}@127.0.0.1:${port}`).join(),
  'broker.heartbeat.interval.ms': 200,
  'broker.session.timeout.ms': 5_000,
  'min.insync.replicas': 2,
});

/** A node has an empty data directory on each new machine. */
function start(role: 'controller' | 'broker', id: number, machine: string) {
  const listener = role === 'controller' && { 'controller.listeners': `CONTROLLER://127.0.0.1:${ports[id - 1]}` };
  const config = { ...shared(), ...listener, 'node.id': id, 'barnabas.machine': machine };
  return nodes.start({ name: `${id}-${machine}`, roles: [role], config });
}

const run = (line: string) => command(line.split(' '), { bootstrap });

async function findings(): Promise<readonly Finding[]> {
  return (JSON.parse((await run('cluster health --json')).out) as { findings: Finding[] }).findings;
}

/** The nodes share this process, so faster polling would delay them. */
const POLLING = { intervalMs: 500, retryErrors: true };
const finding = (check: string): Promise<Finding> =>
  until(async () => (await findings()).find((one) => one.check === check), { what: check, ...POLLING });
const healthy = () =>
  until(
    async () => {
      expect(await findings()).toEqual([]);
      return true;
    },
    { what: 'health', ...POLLING },
  );

/** Runs every command in the advice. */
async function follow({ advice }: Finding): Promise<void> {
  const commands = [...advice.matchAll(/"barnabas ([^">]+?)(?: > (\S+))?"/g)];
  expect(commands).not.toEqual([]);
  for (const [, line = '', file] of commands) {
    const { code, out, err } = await run(line.replace('plan.json', nodes.directory('plan.json')));
    expect({ line, code, err }).toMatchObject({ code: 0 });
    if (file !== undefined) writeFileSync(nodes.directory(file), out);
  }
}

test('each remedy makes the cluster healthy', async () => {
  ports = await reservePorts(3);
  await Promise.all(['a', 'a', 'b'].map((machine, index) => start('controller', index + 1, machine)));
  const [broker] = await Promise.all(['a', 'a', 'b'].map((machine, index) => start('broker', index + 11, machine)));
  bootstrap = broker?.bootstrap ?? '';
  expect(await run('topics create orders --partitions 3 --replication-factor 3')).toMatchObject({ code: 0 });
  expect((await run(`doctor --data-dir ${nodes.root}`)).out).not.toContain('tolerates');

  const quorum = await finding('quorum-placement');
  expect(quorum.text).toContain('on machine a');
  const moved = Number(/stop controller (\d)/.exec(quorum.advice)?.[1]);
  await nodes.stop(`${moved}-a`);
  await start('controller', moved, 'c');
  const replicas = await finding('replica-placement');
  expect(replicas.advice).toContain('add 1 broker, on a machine without a broker');
  await start('broker', 14, 'c');
  await follow(replicas);
  await healthy();
  // A controller that takes over a second to respond has an unknown machine.
  await until(
    async () => (await run(`doctor --data-dir ${nodes.root}`)).out.includes('tolerates the loss of any one machine'),
    POLLING,
  );

  await Promise.all([nodes.stop('3-b', 0), nodes.stop('13-b', 0)]);
  expect((await finding('controllers')).advice).toContain('the same node id and an empty data directory');
  await until(async () => / 3 +\S+ +unreachable\n/.test((await run('cluster describe')).out), POLLING);
  const lost = await finding('fenced-brokers');
  expect(lost.advice).toContain('the same node id and an empty data directory');
  await Promise.all([start('controller', 3, 'd'), start('broker', 13, 'd')]);
  await healthy();

  expect(await run('quorum remove-voter 3')).toMatchObject({ code: 0 });
  await follow(await finding('missing-voters'));
  await healthy();

  await start('broker', 15, 'e');
  await nodes.stop('13-d', 0);
  await follow(await finding('fenced-brokers'));
  await healthy();
}, 240_000);
