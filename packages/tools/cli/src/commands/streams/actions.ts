/**
 * `barnabas streams describe|reset`. A @barnabas/streams application is a group named after the application id. Its
 * committed offsets identify its input topics, and the names of its internal topics start with that id.
 */
import type { Admin, TopicPartition } from '@barnabas/client';
import { countRecordsFrom, listTopicSummaries } from '@barnabas/client/internals';
import { count } from '@barnabas/common/quantities';
import type { Action } from '../../context/command-context.js';
import { CliError, UsageError, hasCode } from '../../terminal/errors.js';
import type { FileOffset } from '../groups/reset-file.js';
import { partitionsOf } from '../../options/topic-selection.js';
import type { SelectedTopic } from '../../options/topic-selection.js';
import { committedOf, fileOffsets, assertGroupEmpty, plan, scenarioOf } from '../groups/reset.js';
import type { ResetTarget, TargetFlags } from '../groups/reset.js';

type Kind = 'input' | 'repartition' | 'changelog';

/** Returns undefined if the topic is not an internal topic of the application. */
function internalKind(applicationId: string, topic: string): 'repartition' | 'changelog' | undefined {
  if (!topic.startsWith(`${applicationId}-`)) return undefined;
  if (topic.endsWith('-changelog')) return 'changelog';
  const isJoinTopic = /-KTABLE-FK-JOIN-SUBSCRIPTION-(REGISTRATION|RESPONSE)-\d{10}-topic$/.test(topic);
  return topic.endsWith('-repartition') || isJoinTopic ? 'repartition' : undefined;
}

async function internalTopics(admin: Admin, applicationId: string) {
  return (await listTopicSummaries(admin)).flatMap(({ name }) => {
    const kind = internalKind(applicationId, name);
    return kind === undefined ? [] : [{ name, kind }];
  });
}

interface TopicRow {
  readonly topic: string;
  readonly kind: Kind;
  readonly partitions: number;
  /** The number of offsets between the start and the end of the logs. */
  readonly records: number;
  /** The number of records after the committed offsets. Null for changelogs, which are read only to restore state. */
  readonly lag: number | null;
}

export const describeApplication: Action<object> = async (context, [applicationId = '']) => {
  await context.withClient(async (client) => {
    const admin = client.admin();
    const internal = await internalTopics(admin, applicationId);
    const [group] = await admin.groupLag([applicationId]);
    if (group === undefined) throw new CliError(`Application ${applicationId} does not exist`);
    const lags = new Map<string, number>();
    for (const { topic, lag = 0 } of group.partitions) lags.set(topic, (lags.get(topic) ?? 0) + lag);
    const inputs = [...lags.keys()].filter((topic) => internalKind(applicationId, topic) === undefined);
    const named = [...inputs.map((name) => ({ name, kind: 'input' as const })), ...internal];
    const described = await admin.describeTopics(named.map(({ name }) => name));
    const topics = await Promise.all(
      named.map(async ({ name, kind }, index): Promise<TopicRow> => {
        const partitions = described[index]?.partitions.length ?? 0;
        const starts = await admin.listOffsets(
          Array.from({ length: partitions }, (_, partition) => ({ topic: name, partition, spec: 'earliest' })),
        );
        const records = (await countRecordsFrom(admin, starts)).reduce((sum, count) => sum + count, 0);
        const lag = kind === 'changelog' ? null : (lags.get(name) ?? 0);
        return { topic: name, kind, partitions, records, lag };
      }),
    );
    const { state, members } = group;
    if (context.json) {
      context.output.json({ applicationId, state, members: members.length, topics });
      return;
    }
    const rows = topics.map(({ topic, kind, partitions, records, lag }) => [
      ...[topic, kind, String(partitions), String(records), lag === null ? '-' : String(lag)],
    ]);
    context.output.table(['topic', 'kind', '#partitions', 'records', 'lag'], rows);
    context.note(`application ${applicationId} is ${state}, with ${count(members.length, 'instance')}`);
  });
};

interface ResetFlags extends TargetFlags {
  readonly inputTopics?: readonly string[];
  readonly internalTopics?: readonly string[];
  readonly force?: boolean;
  readonly dryRun?: boolean;
  readonly execute?: boolean;
}

export const resetApplication: Action<ResetFlags> = async (context, [applicationId = ''], flags) => {
  const { dryRun = false, execute = false, force = false } = flags;
  if (dryRun && execute) throw new UsageError('--dry-run and --execute are mutually exclusive');
  const scenario = scenarioOf(flags, { to: 'earliest' });
  await context.withClient(async (client) => {
    const admin = client.admin();
    const file = flags.fromFile === undefined ? undefined : await fileOffsets(context, flags.fromFile);
    const members = force ? await membersOf(admin, applicationId) : 0;
    if (!force) await assertGroupEmpty(admin, applicationId);
    const committed = await committedOf(admin, applicationId);
    const internal = await internalTopics(admin, applicationId);
    const isNamed = flags.inputTopics !== undefined || file !== undefined;
    if (committed.size === 0 && internal.length === 0 && !isNamed) {
      throw new CliError(`Application ${applicationId} has no committed offsets and no internal topics`);
    }
    const fileTargets = file === undefined ? undefined : targetsFromFile(applicationId, file, flags);
    const selected =
      fileTargets?.map(({ topic, partition }) => ({ topic, partitions: [partition] })) ??
      flags.inputTopics?.map((topic) => ({ topic, partitions: undefined }));
    const inputs = await inputPartitions(admin, applicationId, committed, selected);
    const targets = fileTargets ?? inputs.map((item): ResetTarget => ({ ...item, reset: scenario.reset }));
    const deleted = topicsToDelete(applicationId, internal, flags.internalTopics);
    const offsets = await plan(admin, targets, committed, scenario.timestamp);
    for (const { warning } of offsets) if (warning !== undefined) context.note(`warning: ${warning}`);
    if (execute) {
      if (members > 0) await admin.removeGroupMembers(applicationId);
      // Reset offsets first, so that an application that starts between the steps reads from the new offsets.
      await admin.alterGroupOffsets(
        applicationId,
        offsets.map(({ topic, partition, offset }) => ({ topic, partition, offset })),
      );
      const done = [...committed.values()].filter(({ topic }) => deleted.includes(topic));
      if (done.length > 0) await admin.deleteGroupOffsets(applicationId, done);
      if (deleted.length > 0) await admin.deleteTopics(deleted);
    }
    if (context.json) {
      const changes = offsets.map(({ topic, partition, committed: currentOffset = null, offset: newOffset }) => ({
        topic,
        partition,
        currentOffset,
        newOffset,
      }));
      context.output.json({ applicationId, executed: execute, offsets: changes, deletedTopics: deleted });
    } else {
      const rows = offsets.map(({ topic, partition, committed: before, offset }) => [
        ...[topic, String(partition), before === undefined ? '-' : String(before), String(offset)],
      ]);
      if (rows.length > 0) context.output.table(['topic', 'partition', 'current-offset', 'new-offset'], rows);
      for (const name of deleted) context.output.line(`${execute ? 'deleted' : 'delete'} ${name}`);
    }
    if (members > 0) context.note(`${execute ? 'removed' : 'remove'} ${count(members, 'member')} of the group`);
    if (!execute) context.note('dry run: nothing was changed; add --execute to apply');
  });
};

async function membersOf(admin: Admin, applicationId: string): Promise<number> {
  try {
    const [group] = await admin.describeGroups([applicationId]);
    return group?.members.length ?? 0;
  } catch (error) {
    if (hasCode(error, 'GROUP_ID_NOT_FOUND')) return 0;
    throw error;
  }
}

/** Throws if a line refers to another application, or to a topic that is not in --input-topics. */
function targetsFromFile(
  applicationId: string,
  file: readonly FileOffset[],
  { fromFile, inputTopics }: ResetFlags,
): readonly ResetTarget[] {
  return file.map(({ groupId = applicationId, topic, partition, offset }) => {
    if (groupId !== applicationId) throw new CliError(`${fromFile} contains offsets of another group: ${groupId}`);
    if (inputTopics?.includes(topic) === false) {
      throw new CliError(`${fromFile} contains offsets of topic ${topic}, which is not listed in --input-topics`);
    }
    return { topic, partition, reset: { to: 'offset', offset } };
  });
}

/** Named topics must exist. The default is all topics with committed offsets, except internal topics. */
async function inputPartitions(
  admin: Admin,
  applicationId: string,
  committed: ReadonlyMap<string, TopicPartition>,
  selected: readonly SelectedTopic[] | undefined,
): Promise<readonly TopicPartition[]> {
  if (selected === undefined) {
    return [...committed.values()].filter(({ topic }) => internalKind(applicationId, topic) === undefined);
  }
  const internal = selected.find(({ topic }) => internalKind(applicationId, topic) !== undefined);
  if (internal !== undefined) {
    throw new CliError(`${internal.topic} is an internal topic of ${applicationId}, which a reset deletes`);
  }
  return partitionsOf(admin, selected);
}

function topicsToDelete(
  applicationId: string,
  internal: readonly { readonly name: string }[],
  named: readonly string[] | undefined,
): string[] {
  const all = internal.map(({ name }) => name);
  const unexpected = named?.find((name) => !all.includes(name));
  if (unexpected === undefined) return named === undefined ? all : [...new Set(named)];
  const choice = all.length === 0 ? 'It has none.' : `Choose from ${all.join(', ')}.`;
  throw new CliError(`${unexpected} is not an internal topic of ${applicationId}. ${choice}`);
}
