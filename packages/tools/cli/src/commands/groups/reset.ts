/**
 * `barnabas groups reset-offsets`: previews an offset reset, or applies it with --execute. reset-plan.ts
 * computes the new offsets. A group with active members is rejected, because their commits would overwrite the reset.
 */
import type { Admin, OffsetQuery, TopicPartition } from '@barnabas/client';
import { formatPartition } from '@barnabas/common';
import { count } from '@barnabas/common/quantities';
import type { Action, CommandContext } from '../../context/command-context.js';
import { CliError, EXIT_FAILED, EXIT_OK, UsageError, hasCode } from '../../terminal/errors.js';
import { formatOffsets, parseOffsets } from './reset-file.js';
import type { FileOffset } from './reset-file.js';
import { needsEnd, needsStart, planOffset } from './reset-plan.js';
import type { PartitionFacts, PlannedOffset, Reset } from './reset-plan.js';
import { partitionsOf } from '../../options/topic-selection.js';
import type { SelectedTopic } from '../../options/topic-selection.js';
import { readText } from '../../input/read-file.js';
import { namedGroups } from './actions.js';
import type { GroupsFlags } from './actions.js';

/** The reset target. Exactly one must be given. */
export interface TargetFlags {
  readonly toEarliest?: boolean;
  readonly toLatest?: boolean;
  readonly toCurrent?: boolean;
  readonly toOffset?: number;
  readonly toDatetime?: number;
  readonly byDuration?: number;
  readonly shiftBy?: number;
  readonly fromFile?: string;
}

interface ResetFlags extends GroupsFlags, TargetFlags {
  readonly topic?: readonly SelectedTopic[];
  readonly allTopics?: boolean;
  readonly dryRun?: boolean;
  readonly execute?: boolean;
  readonly export?: boolean;
}

/** A partition and the reset to apply to it. */
export interface ResetTarget extends TopicPartition {
  readonly reset: Reset;
}

interface GroupPlan {
  readonly groupId: string;
  readonly offsets: readonly PlannedOffset[];
}

export const resetOffsets: Action<ResetFlags> = async (context, args, flags) => {
  if (flags.dryRun === true && flags.execute === true)
    throw new UsageError('--dry-run and --execute are mutually exclusive');
  const scenario = scenarioOf(flags);
  checkScope(flags);
  return context.withClient(async (client) => {
    const admin = client.admin();
    const selectedGroups = await namedGroups(admin, args, flags);
    const file = flags.fromFile === undefined ? undefined : await fileOffsets(context, flags.fromFile);
    // Validate the file's partitions first, because an offset lookup for an unknown partition would block.
    if (file !== undefined)
      await partitionsOf(
        admin,
        file.map(({ topic, partition }) => ({ topic, partitions: [partition] })),
      );
    const unexpected = file?.find(({ groupId }) =>
      groupId === undefined ? selectedGroups.length > 1 : !selectedGroups.includes(groupId),
    );
    if (unexpected !== undefined) {
      const problem =
        unexpected.groupId === undefined
          ? 'a line has no group, but several groups are being reset'
          : `it contains offsets of group ${unexpected.groupId}, which was not specified`;
      throw new CliError(`${flags.fromFile}: ${problem}`);
    }
    // A group that the file does not mention is left unchanged, and may have members.
    const ids = selectedGroups.filter(
      (groupId) => file?.some((candidate) => (candidate.groupId ?? groupId) === groupId) ?? true,
    );
    if (ids.length === 0) context.note('no groups found; nothing to reset');
    const plans: GroupPlan[] = [];
    const missing: string[] = [];
    for (const groupId of ids) {
      if (!(await assertGroupEmpty(admin, groupId))) {
        // It was deleted after it was listed, and a reset would create it again.
        if (flags.allGroups === true) continue;
        missing.push(groupId);
      }
      const committed = await committedOf(admin, groupId);
      const own = file?.filter((item) => (item.groupId ?? groupId) === groupId);
      const targets =
        own?.map(
          ({ topic, partition, offset }): ResetTarget => ({ topic, partition, reset: { to: 'offset', offset } }),
        ) ??
        (await scope(admin, groupId, committed, flags)).map(
          (item): ResetTarget => ({ ...item, reset: scenario.reset }),
        );
      plans.push({ groupId, offsets: await plan(admin, targets, committed, scenario.timestamp) });
    }
    const warnings = plans.flatMap(({ offsets }) => offsets.map(({ warning }) => warning));
    for (const warning of warnings) if (warning !== undefined) context.note(`warning: ${warning}`);
    const isSingleGroup = args.length === 1;
    if (flags.execute !== true) {
      show(context, { plans, failures: [], isSingleGroup }, flags);
      for (const groupId of missing) context.note(`group ${groupId} does not exist; --execute would create it`);
      context.note('dry run: nothing was changed; add --execute to apply');
      return EXIT_OK;
    }
    const outcome = await execute(admin, plans);
    show(context, { ...outcome, isSingleGroup }, flags);
    for (const { groupId, error } of outcome.failures) context.note(`group ${groupId} was not reset: ${error.message}`);
    const made = outcome.plans.filter(({ groupId }) => missing.includes(groupId));
    if (!context.json) {
      for (const { groupId } of made)
        context.note(`created group ${groupId}; its first members will start at these offsets`);
      context.note(`reset ${count(outcome.plans.length, 'group')}`);
    }
    return outcome.failures.length === 0 ? EXIT_OK : EXIT_FAILED;
  });
};

interface Outcome {
  /** The plans that were applied. */
  readonly plans: readonly GroupPlan[];
  readonly failures: readonly { readonly groupId: string; readonly error: Error & { readonly errorName?: string } }[];
}

/** Continues after a group fails. If there is only one group, its failure fails the command. */
async function execute(admin: Admin, plans: readonly GroupPlan[]): Promise<Outcome> {
  const done: GroupPlan[] = [];
  const failures: Outcome['failures'][number][] = [];
  for (const plan of plans) {
    const { groupId, offsets } = plan;
    try {
      await admin.alterGroupOffsets(
        groupId,
        offsets.map(({ topic, partition, offset }) => ({ topic, partition, offset })),
      );
      done.push(plan);
    } catch (error) {
      if (plans.length === 1) throw error;
      failures.push({ groupId, error: error as Error });
    }
  }
  return { plans: done, failures };
}

export interface Scenario {
  readonly reset: Reset;
  /** The timestamp for a reset by time. */
  readonly timestamp: number | undefined;
}

export function scenarioOf(flags: TargetFlags, byDefault?: Reset): Scenario {
  const at = (reset: Reset, timestamp?: number): Scenario => ({ reset, timestamp });
  const { toOffset, toDatetime, byDuration, shiftBy } = flags;
  const specs = [
    flags.toEarliest === true ? at({ to: 'earliest' }) : undefined,
    flags.toLatest === true ? at({ to: 'latest' }) : undefined,
    flags.toCurrent === true ? at({ to: 'current' }) : undefined,
    toOffset === undefined ? undefined : at({ to: 'offset', offset: toOffset }),
    toDatetime === undefined ? undefined : at({ to: 'time' }, toDatetime),
    byDuration === undefined ? undefined : at({ to: 'time' }, Math.max(0, Date.now() - byDuration)),
    shiftBy === undefined ? undefined : at({ to: 'shift', by: shiftBy }),
    flags.fromFile === undefined ? undefined : at({ to: 'current' }),
  ].filter((item) => item !== undefined);
  if (specs.length === 0 && byDefault !== undefined) return at(byDefault);
  const [only] = specs;
  if (only === undefined || specs.length > 1) {
    const resetOptions =
      '--to-earliest, --to-latest, --to-offset, --to-datetime, --by-duration, --shift-by, --to-current, --from-file';
    throw new UsageError(`No reset target specified. Use one of ${resetOptions}.`);
  }
  return only;
}

function checkScope(flags: ResetFlags): void {
  const scopes = [flags.topic !== undefined, flags.allTopics === true, flags.fromFile !== undefined];
  if (scopes.filter(Boolean).length !== 1) {
    throw new UsageError(
      'Specify the partitions to reset with exactly one of --topic NAME[:PARTITION,…], --all-topics or --from-file',
    );
  }
}

async function scope(
  admin: Admin,
  groupId: string,
  committed: ReadonlyMap<string, TopicPartition>,
  { topic }: ResetFlags,
): Promise<readonly TopicPartition[]> {
  if (topic !== undefined) return partitionsOf(admin, topic);
  if (committed.size > 0) return [...committed.values()];
  throw new CliError(`Group ${groupId} has no committed offsets. Specify its topics with --topic.`);
}

/** Returns whether the group exists, since a reset may create it. Throws if the group has members. */
export async function assertGroupEmpty(admin: Admin, groupId: string): Promise<boolean> {
  try {
    const [group] = await admin.describeGroups([groupId]);
    if (group === undefined || group.members.length === 0) return group !== undefined && group.state !== 'Dead';
    const members = count(group.members.length, 'member');
    const remedy = `Stop them and wait until the group is Empty (it is ${group.state}); otherwise their commits would overwrite the new offsets.`;
    throw new CliError(
      `Cannot reset offsets: group ${groupId} has ${members}. ${remedy}`,
      undefined,
      'NON_EMPTY_GROUP',
    );
  } catch (error) {
    if (!hasCode(error, 'GROUP_ID_NOT_FOUND')) throw error;
    return false;
  }
}

export interface Committed extends TopicPartition {
  readonly offset: number;
}

export async function committedOf(admin: Admin, groupId: string): Promise<ReadonlyMap<string, Committed>> {
  const offsets = await admin.listGroupOffsets(groupId);
  const existing = offsets.filter(({ offset }) => offset >= 0);
  return new Map(
    existing.map(({ topic, partition, offset }) => [
      formatPartition({ topic, partition }),
      { topic, partition, offset },
    ]),
  );
}

export async function plan(
  admin: Admin,
  targets: readonly ResetTarget[],
  committed: ReadonlyMap<string, Committed>,
  timestamp: number | undefined,
): Promise<readonly PlannedOffset[]> {
  const committedOf = (target: ResetTarget) => committed.get(formatPartition(target))?.offset;
  /** Query only the leaders whose offsets are needed. A reset from a file needs none. */
  const listOffsets = async (spec: OffsetQuery['spec'], isSelected: (target: ResetTarget) => boolean) => {
    const requested = targets.filter(isSelected);
    const offsets = await admin.listOffsets(requested.map(({ topic, partition }) => ({ topic, partition, spec })));
    return new Map(requested.map((target, index) => [target, offsets[index]?.offset ?? -1]));
  };
  const [starts, ends, found] = await Promise.all([
    listOffsets('earliest', ({ reset }) => needsStart(reset)),
    listOffsets('latest', (target) => needsEnd(target.reset, committedOf(target))),
    timestamp === undefined ? new Map<ResetTarget, number>() : listOffsets({ timestamp }, () => true),
  ]);
  return targets.map((target) => {
    const { topic, partition, reset } = target;
    const at = found.get(target) ?? -1;
    const facts: PartitionFacts = {
      topic,
      partition,
      committed: committedOf(target),
      logStartOffset: starts.get(target) ?? 0,
      logEndOffset: ends.get(target) ?? 0,
      found: at < 0 ? undefined : at,
    };
    const planned = planOffset(reset, facts);
    if (planned !== undefined) return planned;
    throw new CliError(
      `Cannot shift ${topic}-${partition}: it has no committed offset. Specify other partitions or another reset option.`,
    );
  });
}

function show(
  context: CommandContext,
  { plans, failures, isSingleGroup }: Outcome & { readonly isSingleGroup: boolean },
  flags: ResetFlags,
): void {
  const all = plans.flatMap(({ groupId, offsets }) => offsets.map((offset) => ({ groupId, ...offset })));
  if (context.json) {
    const offsets = all.map(({ groupId, topic, partition, committed = null, offset }) => ({
      groupId,
      topic,
      partition,
      currentOffset: committed,
      newOffset: offset,
    }));
    const errors = failures.map(({ groupId, error: { errorName, message } }) => ({
      groupId,
      code: errorName ?? null,
      message,
    }));
    context.output.json({ executed: flags.execute === true, offsets, ...(errors.length > 0 && { errors }) });
  } else if (flags.export === true) {
    if (all.length > 0) context.output.line(formatOffsets(all, isSingleGroup));
  } else if (all.length > 0) {
    const rows = all.map(({ groupId, topic, partition, committed, offset }) => [
      ...[groupId, topic, String(partition), committed === undefined ? '-' : String(committed), String(offset)],
    ]);
    context.output.table(['group', 'topic', 'partition', 'current-offset', 'new-offset'], rows);
  }
}

export async function fileOffsets(context: CommandContext, file: string): Promise<readonly FileOffset[]> {
  const make = 'Create the file with "barnabas groups reset-offsets … --export".';
  const { text, where } = await readText(context, file, { what: 'the offsets file', make });
  return parseOffsets(text, where);
}
