/**
 * A transactional producer and members of both group protocols bootstrap from one of two gateways, which is killed for
 * good. They must fail over to the other: no transaction fails, and both groups read every record.
 */
import path from 'node:path';
import { NodeProcess } from '../../support/node-process.js';
import { reservePorts } from '../../support/nodes.js';
import { isMetInTime } from '../../support/until.js';
import type { Cluster } from './cluster.js';
import { JavaProgram } from './java.js';

const TOPIC = 'lost-gateway';
const [PARTITIONS, TRANSACTIONS, RECORDS] = [16, 60, 10];

export async function loseGateway(cluster: Cluster, step: (text: string) => void): Promise<readonly string[]> {
  const { client, directory } = cluster;
  await client.admin().createTopics([{ name: TOPIC, partitions: PARTITIONS }]);
  const logOf = (name: string): string => path.join(directory, `${TOPIC}-${name}.log`);
  const ports = await reservePorts(2);
  const gateways = ports.map((port) => {
    const own = [`kafka.listener=127.0.0.1:${port}`, `kafka.gateway.set=${TOPIC}`];
    const set = [...own, `controller.quorum.voters=${cluster.voters}`].flatMap((item) => ['--set', item]);
    const args = ['start', '--json', '--stop-with-stdin', '--role', 'gateway', '--port', '0', '--http-port', '0'];
    return new NodeProcess({ args: [...args, ...set], logFile: logOf(`${port}`) });
  });
  const programs: JavaProgram[] = [];
  const begin = (name: string, main: string, ...args: readonly string[]): JavaProgram => {
    const program = new JavaProgram(main, [`127.0.0.1:${ports[0]}`, ...args], logOf(name));
    programs.push(program);
    return program;
  };
  try {
    await Promise.all(gateways.map(({ ready }) => ready));
    const members = ['consumer', 'classic'].map((protocol) =>
      begin(protocol, 'Member', `${TOPIC}-${protocol}`, TOPIC, `group.protocol=${protocol}`),
    );
    await Promise.all(members.map((member) => member.waitForLine(/^\+/)));
    const producer = begin('producer', 'Transfers', TOPIC, `${TRANSACTIONS}`);
    await producer.waitForLine('=10');
    await gateways[0]?.kill();
    step(`${TOPIC}: killing the bootstrap gateway of its clients`);
    await producer.waitForLine(/^(DONE|#)/);
    step(`${TOPIC}: the producer has ended`);
    const all = TRANSACTIONS * RECORDS;
    const valuesOf = ({ lines }: JavaProgram) => lines.filter((line) => line.startsWith('='));
    const readBy = (member: JavaProgram): number => new Set(valuesOf(member)).size;
    await isMetInTime(() => members.every((member) => readBy(member) === all), {
      progress: () => members.map(readBy).join(),
    });
    const failures = programs.flatMap(({ lines }) => lines.filter((line) => line.startsWith('#')));
    step(`${TOPIC}: the members have read ${members.map((member) => valuesOf(member).length).join(' and ')} records`);
    const short = members
      .filter((member) => readBy(member) !== all)
      .map((member) => `a member has read ${readBy(member)} of ${all}`);
    return [...failures, ...short].map((problem) => `${TOPIC}: ${problem}`);
  } finally {
    await Promise.all(programs.map((program) => program.end('SIGTERM')));
    await Promise.all(gateways.map((gateway) => gateway.kill()));
  }
}
