/**
 * `npm run kafka-programs`: runs unmodified Apache Kafka programs against the brokers' Kafka listeners, with kills.
 * `-- --only streams` runs one part, `--at gateways` connects through gateways, and `--minutes 20` sets the duration of
 * the part `kills` (default 1). The parts `answers`, `replicas`, `exporter` and `console` always connect to brokers.
 * Needs Java 17 and Maven; `answers` and `exporter` need Go, `console` Python and tmux. Exits with status 1 on failure.
 */
import { parseArgs } from 'node:util';
import { requireTools } from '../../support/tools.js';
import { endWith } from '../../support/suite-helpers.js';
import { compareResponses } from './responses/compare.js';
import { Cluster } from './cluster.js';
import { moveLines } from './connect.js';
import { useConsole } from './console.js';
import { exportMetrics } from './exporter.js';
import { installFlink, runFlinkJob } from './flink.js';
import { installPrograms } from './java.js';
import { killBrokers } from './broker-kills.js';
import type { KillOptions } from './broker-kills.js';
import { loseGateway } from './gateway-failover.js';
import { joinTogether } from './mixed-group.js';
import { workTogether } from './queues.js';
import { moveReplicas } from './replicas.js';
import { restartMembers } from './static-member-restarts.js';
import { rewindOffsets } from './offset-rewinds.js';
import { runSpringBoot } from './spring-boot.js';
import { countWords } from './streams.js';
import { copyTopics } from './mirror-maker.js';
import { useStreamsTool } from './streams-tool.js';
import { useTools } from './tools.js';
import { transferOn } from './transactional-producer.js';

type Part = (cluster: Cluster, step: (text: string) => void, options: KillOptions) => Promise<readonly string[]>;

const PARTS: Readonly<Record<string, Part>> = {
  streams: async (cluster, step) => [
    ...(await countWords(cluster, 'at_least_once', step)),
    ...(await countWords(cluster, 'exactly_once_v2', step)),
  ],
  tasks: async (cluster, step) => [
    ...(await countWords(cluster, 'at_least_once', step, 'streams')),
    ...(await countWords(cluster, 'exactly_once_v2', step, 'streams')),
    ...(await useStreamsTool(cluster, step)),
  ],
  connect: moveLines,
  members: joinTogether,
  restarts: restartMembers,
  transfers: transferOn,
  rewinds: rewindOffsets,
  'lost-gateway': loseGateway,
  queues: workTogether,
  'mirror-maker': copyTopics,
  flink: runFlinkJob,
  'spring-boot': runSpringBoot,
  tools: useTools,
  answers: (_, step) => compareResponses(step),
  replicas: (_, step) => moveReplicas(step),
  exporter: (_, step) => exportMetrics(step),
  console: (_, step) => useConsole(step),
  kills: (_, step, options) => killBrokers(step, options),
};

/** The tools that a part needs besides Java and Maven. */
const TOOLS: Readonly<Record<string, readonly string[]>> = {
  answers: ['go'],
  exporter: ['go'],
  console: ['python', 'tmux'],
};

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      only: { type: 'string', default: Object.keys(PARTS).join(',') },
      minutes: { type: 'string', default: '1' },
      at: { type: 'string', default: 'brokers' },
    },
  });
  const { at } = values;
  if (at !== 'brokers' && at !== 'gateways') throw new Error('--at takes brokers and gateways');
  const minutes = Number(values.minutes);
  if (!(minutes >= 0)) throw new Error(`--minutes takes a number, not ${values.minutes}`);
  const parts = values.only.split(',').map((name) => {
    const part = PARTS[name];
    if (part === undefined) throw new Error(`there is no part ${name}: choose from ${Object.keys(PARTS).join(', ')}`);
    return part;
  });
  requireTools(...values.only.split(',').flatMap((name) => TOOLS[name] ?? []));
  installPrograms();
  if (parts.includes(runFlinkJob)) installFlink();
  const startedAt = performance.now();
  const step = (text: string) => console.log(`${((performance.now() - startedAt) / 1000).toFixed(0)} s: ${text}`);
  const cluster = new Cluster(at);
  const problems: string[] = [];
  try {
    await cluster.start();
    for (const part of parts) problems.push(...(await part(cluster, step, { at, minutes })));
  } catch (error) {
    problems.push(error instanceof Error ? (error.stack ?? error.message) : String(error));
  }
  for (const problem of problems) console.log(`BAD: ${problem}`);
  if (problems.length === 0) {
    await cluster.close();
    console.log('GOOD');
    return 0;
  }
  console.log(`logs are in ${cluster.directory}`);
  return 1;
}

endWith(main);
