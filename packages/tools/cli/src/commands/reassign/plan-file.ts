/** Reassignment plan files in the format of kafka-reassign-partitions. That tool's output is also accepted as input. */
import { z } from 'zod';
import { nearNames } from '@barnabas/common/config';
import type { PartitionReplicas } from '@barnabas/metadata/placement';
import { parseJson } from '@barnabas/file-formats/json-document';
import { CliError } from '../../terminal/errors.js';
import { knownKeys } from '../../input/json-file.js';

/** Lets the broker choose the directory. */
export const ANY_DIRECTORY = 'any';

const id = z
  .int()
  .min(0)
  .max(2 ** 31 - 1);
const partitionSchema = knownKeys(
  {
    topic: z.string().min(1),
    partition: id,
    replicas: z.array(id).min(1),
    /** The target log directory of each replica, or ANY_DIRECTORY. */
    log_dirs: z.array(z.string().min(1)).optional(),
    /** Confluent's tool always writes it. */
    observers: z.array(id).max(0, 'observers are not supported').optional(),
  },
  // A misspelled optional key would drop its directories or replicas.
  (name, _partition, value) =>
    nearNames(name, Array.isArray(value) ? ['logdirs', 'observers'] : ['logdirs'], 1).some(
      (near) => near[0] === name[0],
    ),
);
const planSchema = knownKeys({ version: z.literal(1).default(1), partitions: z.array(partitionSchema).min(1) });

export function formatPlan(partitions: readonly PartitionReplicas[]): string {
  return JSON.stringify({
    version: 1,
    partitions: partitions.map(({ topic, partition, replicas }) => ({ topic, partition, replicas })),
  });
}

/** `where` identifies the file in error messages. Throws only CliError. */
export function parsePlan(text: string, where: string): readonly PartitionReplicas[] {
  const { partitions } = parseJson(planText(text), planSchema, (problem) => formatError(where, problem));
  const seen = new Set<string>();
  for (const { topic, partition, replicas, log_dirs: logDirs = replicas } of partitions) {
    const name = `${topic}-${partition}`;
    if (seen.has(name)) throw formatError(where, `${name} appears twice`);
    seen.add(name);
    if (new Set(replicas).size < replicas.length)
      throw formatError(where, `${name} lists a broker twice: ${replicas.join(',')}`);
    if (logDirs.length !== replicas.length) {
      throw formatError(where, `${name} has ${replicas.length} replicas but ${logDirs.length} log_dirs`);
    }
  }
  return partitions.map(({ topic, partition, replicas, log_dirs: logDirs = [] }) => ({
    topic,
    partition,
    replicas,
    ...(logDirs.some((directory) => directory !== ANY_DIRECTORY) ? { logDirs } : {}),
  }));
}

/** Kafka's tool prints the current and the proposed assignment, each under a heading. */
const PROPOSED_HEADING = /^Proposed partition reassignment configuration[ \t]*$/m;
const CURRENT = /^Current partition replica assignment[ \t]*$/m;

/** Extracts the plan from the output of Kafka's `--generate`. Any other text is returned unchanged. */
function planText(text: string): string {
  const title = PROPOSED_HEADING.exec(text) ?? CURRENT.exec(text);
  return title === null ? text : text.slice(title.index + title[0].length);
}

function formatError(where: string, problem: string): CliError {
  const form = '{"version":1,"partitions":[{"topic":"t","partition":0,"replicas":[1,2]}]}';
  return new CliError(
    `${where} is not a valid plan: ${problem}. The expected format is ${form}, as printed by "barnabas reassign generate".`,
  );
}
