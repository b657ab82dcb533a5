/** `barnabas groups list|describe|delete|delete-offsets`. See reset.ts for resets and watch.ts for live lag. */
import type { Admin, AdminCallOptions, GroupState } from '@barnabas/client';
import { forExistingGroups } from '@barnabas/client/internals';
import { count } from '@barnabas/common/quantities';
import type { Action, CommandContext } from '../../context/command-context.js';
import { CliError, EXIT_FAILED, EXIT_OK, hasCode, UsageError } from '../../terminal/errors.js';
import { lagJson } from './group-json.js';
import { membersTable, offsetsTable, statesTable } from './lag-table.js';
import { partitionsOf } from '../../options/topic-selection.js';
import type { SelectedTopic } from '../../options/topic-selection.js';
import { requireConfirmation } from '../../context/confirm.js';
import type { ConfirmFlags } from '../../context/confirm.js';
import type { TableParts } from '../../terminal/table.js';

interface ListFlags {
  readonly state?: readonly GroupState[];
}

export const listGroups: Action<ListFlags> = async (context, _args, { state }) => {
  const options = state === undefined ? {} : { states: state };
  const groups = await context.withClient((client) => client.admin().listGroups(options));
  if (context.json) context.output.json(groups);
  else if (groups.length === 0)
    context.note(state === undefined ? 'no groups found' : `no group is ${state.join(' or ')}`);
  else {
    // Show the group type only if needed, since few clusters have groups of other types.
    const kinds = groups.some(({ protocolType }) => protocolType !== '') ? ['assigned-by'] : [];
    const rows = groups.map(({ groupId, state: groupState, members, coordinatorId, protocolType }) => [
      ...[groupId, groupState, String(members), String(coordinatorId)],
      ...kinds.map(() => (protocolType === '' ? 'coordinator' : `members (${protocolType})`)),
    ]);
    context.output.table(['group', 'state', '#members', 'coordinator', ...kinds], rows);
  }
};

export interface GroupsFlags {
  readonly allGroups?: boolean;
}

interface DescribeFlags extends GroupsFlags {
  readonly members?: boolean;
  readonly offsets?: boolean;
  readonly state?: boolean;
}

export const describeGroups: Action<DescribeFlags> = async (context, args, flags) => {
  const requested = [flags.members, flags.offsets, flags.state].filter((flag) => flag === true).length;
  if (requested > 1) throw new UsageError('--offsets, --members and --state are mutually exclusive');
  await context.withClient(async (client) => {
    const admin = client.admin();
    const ids = await namedGroups(admin, args, flags);
    if (ids.length === 0 && !context.json) context.note('no groups found');
    if (flags.members === true || flags.state === true) {
      const groups = await forSelectedGroups(ids, flags, (groupIds) => admin.describeGroups(groupIds));
      if (context.json) context.output.json(groups);
      else if (flags.state === true) print(context, groups, statesTable);
      else
        print(
          context,
          groups.filter(({ members }) => members.length > 0),
          membersTable,
        );
      if (!context.json) noteEmpty(context, groups);
      return;
    }
    const groups = await forSelectedGroups(ids, flags, (groupIds) => admin.groupLag(groupIds));
    if (context.json) context.output.json(groups.map(lagJson));
    else {
      print(
        context,
        groups.filter(({ partitions }) => partitions.length > 0),
        offsetsTable,
      );
      noteEmpty(context, groups);
      for (const { groupId, partitions } of groups) {
        if (partitions.length === 0)
          context.note(`group ${groupId} has no committed offsets and no assigned partitions`);
        for (const { topic, partition, error } of partitions) {
          if (error !== undefined) context.note(`cannot query the leader of ${topic}-${partition}: ${error.message}`);
        }
      }
    }
  });
};

function print<T>(context: CommandContext, groups: readonly T[], table: (groups: readonly T[]) => TableParts): void {
  if (groups.length > 0) context.output.table(...table(groups));
}

function noteEmpty(
  context: CommandContext,
  groups: readonly { readonly groupId: string; readonly members: readonly unknown[] }[],
): void {
  for (const { groupId, members } of groups) {
    if (members.length === 0) context.note(`group ${groupId} has no active members`);
  }
}

/** The groups named on the command line, or all groups. */
export async function namedGroups(
  admin: Admin,
  args: readonly string[],
  { allGroups = false }: GroupsFlags,
  options: AdminCallOptions = {},
): Promise<readonly string[]> {
  if (args.length > 0 === allGroups) throw new UsageError('No groups specified. Name them, or use --all-groups.');
  if (!allGroups) return [...new Set(args)];
  return (await admin.listGroups(options)).map(({ groupId }) => groupId);
}

/** A named group must exist, whereas --all-groups skips a group that was deleted after it was listed. */
export function forSelectedGroups<T>(
  groupIds: readonly string[],
  { allGroups = false }: GroupsFlags,
  call: (groupIds: readonly string[]) => Promise<readonly T[]>,
): Promise<readonly T[]> {
  return allGroups ? forExistingGroups(groupIds, call) : call(groupIds);
}

/** Continues after a failure, so that one group with members does not block the others. */
export const deleteGroups: Action<GroupsFlags & ConfirmFlags> = async (context, args, flags) => {
  return context.withClient(async (client) => {
    const admin = client.admin();
    const ids = await namedGroups(admin, args, flags);
    if (ids.length === 0) context.note('no groups found; nothing was deleted');
    else
      await requireConfirmation(context, flags, `delete these groups and their committed offsets: ${ids.join(', ')}`);
    const outcomes = await Promise.all(
      ids.map(async (groupId) => {
        try {
          await admin.deleteGroups([groupId]);
          return { groupId, error: undefined };
        } catch (error) {
          if (flags.allGroups === true && hasCode(error, 'GROUP_ID_NOT_FOUND')) return { groupId, error: undefined };
          // If there is only one group, its failure fails the command.
          if (ids.length === 1) throw error;
          return { groupId, error: error as Error & { readonly errorName?: string } };
        }
      }),
    );
    for (const { groupId, error } of outcomes) {
      if (context.json) {
        const failure = error && { error: { code: error.errorName ?? null, message: error.message } };
        context.output.json({ groupId, deleted: error === undefined, ...failure });
      } else if (error === undefined) context.output.line(`deleted ${groupId}`);
      else context.note(`cannot delete ${groupId}: ${error.message} [${error.errorName ?? 'failed'}]`);
    }
    return outcomes.some(({ error }) => error !== undefined) ? EXIT_FAILED : EXIT_OK;
  });
};

interface DeleteOffsetsFlags {
  readonly topic: readonly SelectedTopic[];
}

export const deleteOffsets: Action<DeleteOffsetsFlags> = async (context, [groupId = ''], { topic }) => {
  await context.withClient(async (client) => {
    const admin = client.admin();
    const partitions = await partitionsOf(admin, topic);
    const committed = await admin.listGroupOffsets(groupId, { partitions });
    const existing = committed.filter(({ offset }) => offset >= 0);
    // A nonexistent group has no offsets either. Describing it raises the right error.
    if (existing.length === 0) await admin.describeGroups([groupId]);
    if (existing.length === 0)
      throw new CliError(
        `Group ${groupId} has no committed offsets for these partitions. See "barnabas groups describe ${groupId}".`,
      );
    await admin.deleteGroupOffsets(groupId, existing);
    const deleted = existing.map(({ topic: name, partition, offset }) => ({ topic: name, partition, offset }));
    if (context.json) context.output.json({ groupId, deleted });
    else context.output.line(`deleted ${count(deleted.length, 'offset')} of group ${groupId}`);
  });
};
