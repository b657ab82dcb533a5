/**
 * One group with members on Kafka's consumer protocol (by name and by pattern), the classic protocol, and gRPC. One
 * is killed, a static one restarts, and the coordinator and the gateways move. Every record must be read, and
 * the group's commits must reach the end.
 */
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { checkDelivery } from '../../support/delivery.js';
import { readLog } from '../../support/read-log.js';
import { isMetInTime } from '../../support/until.js';
import type { Cluster } from './cluster.js';
import { JavaProgram, runTool } from './java.js';

const [GROUP, TOPIC] = ['crowd', 'crowded'];
const PARTITIONS = 8;
const RECORDS = 2_000;
const BATCH = 40;
const PAUSE_MS = 400;
const ASSIGNED = /^\+crowded-/;

export async function joinTogether(cluster: Cluster, step: (text: string) => void): Promise<readonly string[]> {
  const { client, directory, kafka } = cluster;
  await client.admin().createTopics([{ name: TOPIC, partitions: PARTITIONS }]);
  const programs: JavaProgram[] = [];
  const begin = (name: string, topics: string, ...config: readonly string[]): JavaProgram => {
    const program = new JavaProgram('Member', [kafka, GROUP, topics, ...config], path.join(directory, `${name}.log`));
    programs.push(program);
    return program;
  };
  const startStatic = () => begin('static', TOPIC, 'group.instance.id=one', 'group.remote.assignor=uniform');
  let first = startStatic();
  const matching = begin('matching', '~crowd(ed|ing)');
  const classic = begin('classic', TOPIC, 'group.protocol=classic');
  const ownConsumer = client.consumer({ groupId: GROUP, autoOffsetReset: 'earliest' });
  const read: string[] = [];
  const readLoop = (async () => {
    ownConsumer.subscribe([TOPIC]);
    for await (const { value } of ownConsumer) read.push(value?.toString() ?? '');
  })();
  try {
    await Promise.all([first, matching, classic].map((item) => item.waitForLine(ASSIGNED)));
    step(`${GROUP}: members of three protocols have partitions`);
    const events = new Map<number, () => Promise<unknown>>([
      [RECORDS * 0.2, () => matching.end('SIGKILL')],
      [
        RECORDS * 0.4,
        async () => {
          await first.end('SIGTERM');
          first = startStatic();
        },
      ],
      [RECORDS * 0.6, () => cluster.restartCoordinator(GROUP)],
      [RECORDS * 0.8, () => cluster.restartServers()],
    ]);
    const producer = client.producer();
    for (let position = 0; position < RECORDS; position += BATCH) {
      const event = events.get(position);
      if (event !== undefined) await event();
      const values = Array.from({ length: BATCH }, (_, index) => `${position + index}`);
      await Promise.all(values.map((value) => producer.send({ topic: TOPIC, key: value, value })));
      await sleep(PAUSE_MS);
    }
    await producer.close();
    step(`${GROUP}: ${RECORDS} records are written`);
    const missingRecords = (): readonly string[] => {
      const values = programs.flatMap(({ lines }) => lines.filter((line) => line.startsWith('=')));
      const all = new Set([...values.map((line) => line.slice(1)), ...read]);
      return Array.from({ length: RECORDS }, (_, index) => `${index}`).filter((value) => !all.has(value));
    };
    const stored = async () => (await readLog(cluster.client, TOPIC)).map(({ value }) => String(value));
    const problems = await checkDelivery({ receiver: GROUP, missing: missingRecords, stored });
    const failures = programs.flatMap(({ lines }) => lines.filter((line) => line.startsWith('#')));
    problems.push(...failures.map((line) => `${GROUP}: a member has ended: ${line}`));
    return problems.length > 0 ? problems : await lagOf(cluster);
  } finally {
    await ownConsumer.close();
    await readLoop;
    await Promise.all(programs.map((program) => program.end('SIGTERM')));
  }
}

/** Checks the output of Kafka's group tool once every member, including the auto-committing ones, has caught up. */
async function lagOf({ kafka }: Cluster): Promise<readonly string[]> {
  const tool = 'org.apache.kafka.tools.consumer.group.ConsumerGroupCommand';
  let out = '';
  const isCommitted = await isMetInTime(async () => {
    ({ out } = await runTool(tool, '--bootstrap-server', kafka, '--describe', '--group', GROUP));
    return out.match(new RegExp(`^${GROUP} +${TOPIC} +\\d+ +(\\d+) +\\1 +0 +\\S{6,}`, 'gm'))?.length === PARTITIONS;
  });
  return isCommitted ? [] : [`${GROUP}: these commits do not reach the end:\n${out}`];
}
