/** `barnabas share-groups …`. */
import { pauseShareGroup, resumeShareGroup } from '@barnabas/client';
import type { Admin, OffsetSpec, ShareGroupAdmin, ShareGroupDescription, TopicPartition } from '@barnabas/client';
import { formatPartition } from '@barnabas/common';
import { count } from '@barnabas/common/quantities';
import type { Action } from '../../context/command-context.js';
import { CliError, UsageError, hasCode } from '../../terminal/errors.js';
import type { ShareGroupState } from '../../options/group-parsers.js';
import { partitionsOf } from '../../options/topic-selection.js';
import type { SelectedTopic } from '../../options/topic-selection.js';
import { requireConfirmation } from '../../context/confirm.js';
import type { ConfirmFlags } from '../../context/confirm.js';
import type { TableParts } from '../../terminal/table.js';
import { forSelectedGroups } from '../groups/actions.js';
import type { GroupsFlags } from '../groups/actions.js';

interface ListFlags {
  readonly state?: readonly ShareGroupState[];
}

export const listShareGroups: Action<ListFlags> = async (context, _args, { state }) => {
  const all = await context.withClient((client) => client.admin().shareGroups().list());
  const matches = all.filter(({ consumers }) => state?.includes(stateOf(consumers)) ?? true);
  if (context.json) context.output.json(matches);
  else if (matches.length === 0)
    context.note(state === undefined ? 'no share groups found' : `no share group is ${state.join(' or ')}`);
  else {
    const rows = matches.map(({ groupId, consumers }) => [groupId, String(consumers)]);
    context.output.table(['group', 'consumers'], rows);
  }
};

const stateOf = (consumers: number): ShareGroupState => (consumers === 0 ? 'Empty' : 'Stable');

interface DescribeFlags extends GroupsFlags {
  readonly members?: boolean;
  readonly state?: boolean;
}

export const describeShareGroups: Action<DescribeFlags> = async (context, args, flags) => {
  const { members = false, state = false } = flags;
  const result = await context.withClient(async (client) => {
    const admin = client.admin().shareGroups();
    return forSelectedGroups(await namedShareGroups(admin, args, flags), flags, (ids) => admin.describe(ids));
  });
  if (context.json) context.output.json(result);
  else if (result.length === 0) context.note('no share groups found');
  else context.output.table(...(state ? stateTable(result) : members ? memberTable(result) : partitionTable(result)));
  for (const { groupId, paused } of context.json ? [] : result)
    if (paused === true) context.note(`group ${groupId} is paused; "barnabas share-groups resume" resumes it`);
  return undefined;
};

/** The named share groups, or all of them. */
async function namedShareGroups(
  admin: ShareGroupAdmin,
  args: readonly string[],
  { allGroups = false }: GroupsFlags,
): Promise<readonly string[]> {
  if (args.length > 0 === allGroups) throw new UsageError('No groups specified. Name them, or use --all-groups.');
  return allGroups ? (await admin.list()).map(({ groupId }) => groupId) : args;
}

function stateTable(groups: readonly ShareGroupDescription[]): TableParts {
  const rows = groups.map(({ groupId, coordinatorId, members }) => [
    ...[groupId, String(coordinatorId), stateOf(members.length), String(members.length)],
  ]);
  return [['group', 'coordinator', 'state', '#members'], rows];
}

function partitionTable(groups: readonly ShareGroupDescription[]): TableParts {
  const formatNumber = (number: number): string => (number < 0 ? '-' : String(number));
  const rows = groups.flatMap(({ groupId, partitions }) =>
    partitions.map((partition) => [
      ...[
        groupId,
        partition.topic,
        String(partition.partition),
        String(partition.startOffset),
        formatNumber(partition.endOffset),
        formatNumber(partition.depth),
      ],
      ...[String(partition.inFlight), String(partition.waiting), age(partition.oldestTimestamp)],
    ]),
  );
  const head = ['group', 'topic', 'partition', 'start-offset', 'end-offset', 'depth', 'in-flight', 'waiting', 'oldest'];
  return [head, rows];
}

function memberTable(groups: readonly ShareGroupDescription[]): TableParts {
  const rows = groups.flatMap(({ groupId, members }) =>
    members.map(({ memberId, clientId, topics, inFlight }) => [
      ...[groupId, memberId, clientId || '-', topics.join(', '), String(inFlight)],
    ]),
  );
  return [['group', 'consumer', 'client-id', 'topics', 'in-flight'], rows, ['consumer']];
}

function age(timestamp: number): string {
  return timestamp < 0 ? '-' : `${Math.max(0, Math.round((Date.now() - timestamp) / 1_000))} s`;
}

interface ResetFlags {
  readonly allTopics?: boolean;
  readonly dryRun?: boolean;
  readonly topic?: readonly SelectedTopic[];
  readonly toEarliest?: boolean;
  readonly toLatest?: boolean;
  readonly toDatetime?: number;
  readonly execute?: boolean;
}

export const resetShareGroup: Action<ResetFlags> = async (context, [groupId = ''], flags) => {
  const spec = specOf(flags);
  if (flags.dryRun === true && flags.execute === true)
    throw new UsageError('--dry-run and --execute are mutually exclusive');
  if (flags.allTopics === true && flags.topic !== undefined)
    throw new UsageError('Specify the partitions to reset with either --topic NAME[:PARTITION,…] or --all-topics');
  await context.withClient(async (client) => {
    const admin = client.admin();
    const before = await consumedOf(admin, groupId);
    const partitions = flags.topic === undefined ? before : await partitionsOf(admin, flags.topic);
    if (partitions.length === 0)
      throw new UsageError(`Group ${groupId} has not consumed any topic. Specify topics with --topic.`);
    const questions = partitions.map(({ topic, partition }) => ({ topic, partition, spec }));
    const offsets = await admin.listOffsets(questions);
    // If no record is that recent, use the end offset.
    const ends = offsets.some(({ offset }) => offset < 0)
      ? await admin.listOffsets(questions.map((item) => ({ ...item, spec: 'latest' as const })))
      : offsets;
    const starts = partitions.map(({ topic, partition }, index) => {
      const offset = offsets[index]?.offset ?? -1;
      return { topic, partition, startOffset: offset < 0 ? (ends[index]?.offset ?? 0) : offset };
    });
    if (flags.execute === true) await admin.shareGroups().alterOffsets(groupId, starts);
    if (context.json) context.output.json({ executed: flags.execute === true, offsets: starts });
    else {
      const current = new Map(before.map((item) => [`${item.topic}-${item.partition}`, String(item.startOffset)]));
      const rows = starts.map(({ topic, partition, startOffset }) => [
        ...[topic, String(partition), current.get(`${topic}-${partition}`) ?? '-', String(startOffset)],
      ]);
      context.output.table(['topic', 'partition', 'start-offset', 'new-start-offset'], rows);
    }
    if (flags.execute !== true) context.note('dry run: nothing was changed; add --execute to apply');
  });
};

function specOf({ toEarliest = false, toLatest = false, toDatetime }: ResetFlags): OffsetSpec {
  const specs: OffsetSpec[] = [
    ...(toEarliest ? ['earliest' as const] : []),
    ...(toLatest ? ['latest' as const] : []),
    ...(toDatetime === undefined ? [] : [{ timestamp: toDatetime }]),
  ];
  const [only] = specs;
  if (only !== undefined && specs.length === 1) return only;
  throw new UsageError('No reset target specified. Use one of --to-earliest, --to-latest, --to-datetime.');
}

async function consumedOf(
  admin: Admin,
  groupId: string,
): Promise<readonly (TopicPartition & { readonly startOffset: number })[]> {
  try {
    const [group] = await admin.shareGroups().describe([groupId]);
    return group?.partitions ?? [];
  } catch (error) {
    // A reset may create the group.
    if (hasCode(error, 'GROUP_ID_NOT_FOUND')) return [];
    throw error;
  }
}

interface DeleteOffsetsFlags {
  readonly topic: readonly SelectedTopic[];
}

/** The offset that deletes a group's state for a partition. */
const FORGOTTEN = -1;

export const deleteShareOffsets: Action<DeleteOffsetsFlags> = async (context, [groupId = ''], { topic }) => {
  const forgotten = await context.withClient(async (client) => {
    const admin = client.admin();
    const [group] = await admin.shareGroups().describe([groupId]);
    const known = new Set(group?.partitions.map(formatPartition));
    const partitions = (await partitionsOf(admin, topic)).filter((item) => known.has(formatPartition(item)));
    const names = topic.map((item) => item.topic).join(', ');
    if (partitions.length === 0) throw new CliError(`Group ${groupId} has no offsets for ${names}`);
    const offsets = partitions.map((partition) => ({ ...partition, startOffset: FORGOTTEN }));
    await admin.shareGroups().alterOffsets(groupId, offsets);
    return partitions;
  });
  if (context.json) context.output.json({ groupId, deleted: forgotten });
  else context.note(`deleted the offsets of group ${groupId} for ${count(forgotten.length, 'partition')}`);
  return undefined;
};

export const deleteShareGroups: Action<GroupsFlags & ConfirmFlags> = async (context, args, flags) => {
  const groupIds = await context.withClient(async (client) => {
    const admin = client.admin().shareGroups();
    const ids = await namedShareGroups(admin, args, flags);
    if (ids.length === 0) return ids;
    await requireConfirmation(context, flags, `delete these share groups and their delivery state: ${ids.join(', ')}`);
    await forSelectedGroups(ids, flags, (existing) => admin.delete(existing).then(() => []));
    return ids;
  });
  if (context.json) context.output.json({ deleted: groupIds });
  else context.note(`deleted ${count(groupIds.length, 'group')}`);
  return undefined;
};

export const pauseGroup: Action<object> = async (context, [groupId = '']) => {
  await context.withClient((client) => pauseShareGroup(client.admin(), groupId));
  if (context.json) context.output.json({ groupId, paused: true });
  else context.note(`paused group ${groupId}`);
};

export const resumeGroup: Action<object> = async (context, [groupId = '']) => {
  await context.withClient((client) => resumeShareGroup(client.admin(), groupId));
  if (context.json) context.output.json({ groupId, paused: false });
  else context.note(`resumed group ${groupId}`);
};
