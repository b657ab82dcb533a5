/**
 * Kafka clients read across every kind of offset gap, at both isolation levels, from a broker and from a gateway. Once they
 * are at the end, each topic gets another record, which they must read without repeating any.
 */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { ISOLATION_LEVELS, appendVisible, startGappedCluster } from '../../support/gapped-topics.js';
import type { GappedCluster, IsolationLevel } from '../../support/gapped-topics.js';
import { Nodes } from '../../support/nodes.js';
import { chosen, endWith } from '../../support/suite-helpers.js';
import { isMetInTime } from '../../support/until.js';
import { runProgram } from '../kafka-suites/programs.js';
import { problemsIn } from './checker.js';
import { CLIENTS } from './clients.js';

const NAMES = CLIENTS.map(({ name }) => name);
const HELP = `Usage: npm run suite -- gaps [--only ${NAMES.join(',')}]\nNeeds Java 17, Maven, Go and Python.`;
const TIMEOUT_MS = 180_000;

// Each reader adds an exit listener.
process.setMaxListeners(64);

interface Reader {
  readonly title: string;
  readonly level: IsolationLevel;
  readonly reportsPosition: boolean;
  readonly log: string;
  hasExited: boolean;
}

async function check(stage: string, readers: readonly Reader[], { client, topics }: GappedCluster): Promise<boolean> {
  const ends = await client.admin().listOffsets(topics.map(({ topic }) => ({ topic, partition: 0, spec: 'latest' })));
  const problemsOf = ({ level, reportsPosition, log, hasExited }: Reader): string[] => {
    const output = readFileSync(log, 'utf8');
    if (hasExited) return [`exited after this output:\n${output.slice(-1_000)}`];
    const expected = topics.map(({ topic, offsets }, index) => ({
      topic,
      offsets: offsets[level],
      endOffset: reportsPosition ? ends[index]?.offset : undefined,
    }));
    return problemsIn(output, expected);
  };
  await isMetInTime(() => readers.every((reader) => reader.hasExited || problemsOf(reader).length === 0), {
    timeoutMs: TIMEOUT_MS,
  });
  const problems = readers.flatMap((reader) => problemsOf(reader).map((problem) => `${reader.title}: ${problem}`));
  console.log(
    [`${stage}: ${readers.length} readers of ${topics.length} topics, ${problems.length} problems`, ...problems].join(
      '\n  ',
    ),
  );
  return problems.length === 0;
}

endWith(async () => {
  const { values } = parseArgs({ options: { only: { type: 'string' }, help: { type: 'boolean' } } });
  if (values.help === true) {
    console.log(HELP);
    return 0;
  }
  const names = chosen(values.only ?? NAMES.join(','), NAMES, 'client');
  const clients = CLIENTS.filter(({ name }) => names.includes(name)).map((one) => ({ ...one, command: one.install() }));
  const nodes = new Nodes();
  try {
    const cluster = await startGappedCluster(nodes);
    const topics = cluster.topics.map(({ topic }) => topic);
    const readers: Reader[] = [];
    let hasReachedEnd = true;
    for (const { name, reportsPosition, command } of clients) {
      const [program = '', ...args] = command;
      const first = readers.length;
      for (const [role, address] of Object.entries(cluster.kafka)) {
        for (const level of ISOLATION_LEVELS) {
          const log = path.join(nodes.root, `reader-${readers.length}.log`);
          const reader = { title: `${name}, ${level}, ${role}`, level, reportsPosition, log, hasExited: false };
          readers.push(reader);
          void runProgram(program, [...args, address, level, ...topics], { cwd: nodes.root, env: {}, log }).then(
            () => (reader.hasExited = true),
          );
        }
      }
      if (!(await check(`Reading to the end with ${name}`, readers.slice(first), cluster))) hasReachedEnd = false;
    }
    const producer = cluster.client.producer();
    for (const topic of cluster.topics) await appendVisible(producer, topic);
    return (await check('Reading a later record', readers, cluster)) && hasReachedEnd ? 0 : 1;
  } finally {
    await nodes.close();
  }
});
