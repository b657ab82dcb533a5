/** `barnabas topics …`, except for the subcommands that have their own file. */
import type { Admin } from '@barnabas/client';
import { totalRecords } from '@barnabas/client/internals';
import { count } from '@barnabas/common/quantities';
import type { Action } from '../../context/command-context.js';
import { CliError, UsageError, hasCode } from '../../terminal/errors.js';
import { requireConfirmation } from '../../context/confirm.js';
import type { ConfirmFlags } from '../../context/confirm.js';
import { chosenSummaries } from '../../connection/resolve-topics.js';
import { confirmRecordLoss } from '../../retention/retention-loss.js';
import { noteRetention } from '../../retention/retention-description.js';

/** Time limit for counting records. A topic can be deleted without a count. */
const LOOKUP_TIMEOUT_MS = 2_000;

interface CreateFlags {
  readonly partitions?: number;
  readonly replicationFactor?: number;
  readonly replicaAssignment?: readonly (readonly number[])[];
  readonly config?: Readonly<Record<string, string>>;
  readonly ifNotExists?: boolean;
}

export const createTopics: Action<CreateFlags> = async (context, names, flags) => {
  const { partitions, replicationFactor, replicaAssignment, config, ifNotExists = false } = flags;
  const settings = {
    ...(partitions === undefined ? {} : { partitions }),
    ...(replicationFactor === undefined ? {} : { replicationFactor }),
    ...(replicaAssignment === undefined ? {} : { assignments: replicaAssignment }),
    ...(config === undefined ? {} : { configs: config }),
  };
  const outcomes = await context.withClient((client) =>
    oneByOne(
      names,
      async (name) => {
        const [created] = await client.admin().createTopics([{ name, ...settings }]);
        return { created: true, ...created };
      },
      ifNotExists ? 'TOPIC_ALREADY_EXISTS' : undefined,
    ),
  );
  for (const { name, result } of outcomes) {
    if (context.json) context.output.json(result ?? { name, created: false });
    else if (result === undefined) context.output.line(`${name} already exists`);
    else
      context.output.line(
        `created ${name}: ${count(result.partitions ?? 0, 'partition')}, replication factor ${result.replicationFactor}`,
      );
  }
  if (outcomes.some(({ result }) => result !== undefined)) noteRetention(context, config ?? {});
};

interface ListFlags {
  readonly internal?: boolean;
}

export const listTopics: Action<ListFlags> = async (context, names, { internal = false }) => {
  const topics = await context.withClient((client) => chosenSummaries(client.admin(), names, internal));
  const summaries = topics.map(({ name, topicId, partitionCount, replicationFactor }) => ({
    name,
    partitions: partitionCount,
    replicationFactor,
    topicId,
  }));
  if (context.json) context.output.json(summaries);
  else if (summaries.length === 0) context.note('no topics found; create one with "barnabas topics create NAME"');
  else {
    const rows = summaries.map((topic) => [
      topic.name,
      String(topic.partitions),
      String(topic.replicationFactor),
      topic.topicId,
    ]);
    context.output.table(['topic', 'partitions', 'replicas', 'topic id'], rows);
  }
};

interface AlterFlags extends ConfirmFlags {
  readonly partitions?: number;
  readonly replicaAssignment?: readonly (readonly number[])[];
  readonly config?: Readonly<Record<string, string>>;
  readonly deleteConfig?: readonly string[];
}

export const alterTopic: Action<AlterFlags> = async (context, [name = ''], flags) => {
  const { partitions, config = {}, deleteConfig = [] } = flags;
  const ops = [
    ...Object.entries(config).map(([key, value]) => ({ key, op: 'set' as const, value })),
    ...deleteConfig.map((key) => ({ key, op: 'delete' as const })),
  ];
  if (partitions === undefined && ops.length === 0) {
    throw new UsageError('Nothing to alter. Use --partitions, --config key=value or --delete-config key.');
  }
  if (flags.replicaAssignment !== undefined && partitions === undefined) {
    throw new UsageError(
      '--replica-assignment requires --partitions N. To move the replicas of existing partitions, use "barnabas reassign".',
    );
  }
  await context.withClient(async (client) => {
    const admin = client.admin();
    const resource = { type: 'topic', name } as const;
    const assignments = await newAssignments(admin, name, flags);
    // Validate both changes before applying either, so that an invalid command changes nothing.
    if (partitions !== undefined && ops.length > 0) {
      await admin.createPartitions([{ name, totalCount: partitions, ...assignments }], { validateOnly: true });
    }
    await confirmRecordLoss(context, admin, flags, [{ resource, ops }]);
    if (ops.length > 0) await admin.incrementalAlterConfigs([{ resource, ops }]);
    if (partitions !== undefined) await admin.createPartitions([{ name, totalCount: partitions, ...assignments }]);
  });
  if (context.json) context.output.json({ name, altered: true });
  else context.output.line(`altered ${name}`);
  noteRetention(context, ops);
};

/**
 * The assignments of the new partitions. Kafka's tool takes a list for all partitions and ignores the existing ones.
 */
async function newAssignments(
  admin: Admin,
  name: string,
  { partitions, replicaAssignment: given }: AlterFlags,
): Promise<{ readonly assignments?: readonly (readonly number[])[] }> {
  if (given === undefined) return {};
  const [topic] = await admin.describeTopics([name]);
  const currentCount = topic?.partitions.length ?? 0;
  return { assignments: given.length === partitions ? given.slice(currentCount) : given };
}

interface DeleteFlags extends ConfirmFlags {
  readonly ifExists?: boolean;
}

export const deleteTopics: Action<DeleteFlags> = async (context, names, { ifExists = false, yes = false }) => {
  const outcomes = await context.withClient(async (client) => {
    const admin = client.admin();
    await requireConfirmation(context, { yes }, async () => `delete ${await withRecords(admin, names)}`);
    return oneByOne(
      names,
      async (name) => {
        await admin.deleteTopics([name]);
        return { name, deleted: true };
      },
      ifExists ? 'UNKNOWN_TOPIC_OR_PARTITION' : undefined,
    );
  });
  for (const { name, result } of outcomes) {
    if (context.json) context.output.json(result ?? { name, deleted: false });
    else context.output.line(result === undefined ? `${name} does not exist` : `deleted ${name}`);
  }
  return undefined;
};

/** `clicks (3 partitions, 1,200 records), orders (…)`. A topic that cannot be inspected is listed by name only. */
function withRecords(admin: Admin, names: readonly string[]): Promise<string> {
  const described = names.map(async (name) => {
    const options = { timeoutMs: LOOKUP_TIMEOUT_MS };
    try {
      const [topic] = await admin.describeTopics([name]);
      const partitions = topic?.partitions ?? [];
      const starts = await admin.listOffsets(
        partitions.map(({ partition }) => ({ topic: name, partition, spec: 'earliest' })),
        options,
      );
      const ranges = starts.map((start) => ({ ...start, includesAborted: true }));
      const records = await totalRecords(admin, ranges, options);
      return `${name} (${count(partitions.length, 'partition')}, ${count(records, 'record')})`;
    } catch {
      return name;
    }
  });
  return Promise.all(described).then((texts) => texts.join(', '));
}

/**
 * Runs an operation on each topic, and stops at the first failure, reporting the progress. A tolerated code yields no
 * result.
 */
async function oneByOne<T>(
  names: readonly string[],
  work: (name: string) => Promise<T>,
  tolerated: string | undefined,
): Promise<readonly { readonly name: string; readonly result: T | undefined }[]> {
  const outcomes: { name: string; result: T | undefined }[] = [];
  for (const name of names) {
    try {
      outcomes.push({ name, result: await work(name) });
    } catch (error) {
      if (tolerated === undefined || !hasCode(error, tolerated))
        throw withProgress(error, outcomes.length, names.length);
      outcomes.push({ name, result: undefined });
    }
  }
  return outcomes;
}

function withProgress(error: unknown, done: number, all: number): unknown {
  if (all === 1 || !(error instanceof Error)) return error;
  const { errorName } = error as { errorName?: string };
  return new CliError(`${error.message} (${done} of ${count(all, 'topic')} succeeded)`, undefined, errorName);
}
