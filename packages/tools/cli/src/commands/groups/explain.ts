/** `barnabas groups explain`: samples groups twice and describes their status in plain language. */
import { explainLag } from '@barnabas/client';
import type { Admin, GroupLag, GroupPace, PartitionLag } from '@barnabas/client';
import { countPassedRecords } from '@barnabas/client/internals';
import { sleepUnlessAborted } from '@barnabas/common/system';
import type { Action } from '../../context/command-context.js';
import { totalsOf } from './lag-table.js';
import { forSelectedGroups, namedGroups } from './actions.js';
import type { GroupsFlags } from './actions.js';

interface ExplainFlags extends GroupsFlags {
  readonly watchMs: number;
}

export const explainGroups: Action<ExplainFlags> = async (context, args, flags) => {
  await context.withClient(async (client) => {
    const admin = client.admin();
    const ids = await namedGroups(admin, args, flags);
    if (ids.length === 0) context.note('no groups found');
    const sample = (selected: readonly string[]) =>
      forSelectedGroups(selected, flags, (groupIds) => admin.groupLag(groupIds));
    const before = await sample(ids);
    const startedAt = performance.now();
    // One sample is enough for a group that has no members or no lag.
    const laggingGroups = before
      .filter(({ members, partitions }) => members.length > 0 && totalsOf(partitions).lag > 0)
      .map(({ groupId }) => groupId);
    if (laggingGroups.length > 0) {
      if (context.terminal.stderrIsTerminal)
        context.note(`watching ${laggingGroups.join(', ')} for ${flags.watchMs / 1_000} s`);
      await sleepUnlessAborted(flags.watchMs, context.terminal.interrupted);
    }
    const now = new Map(
      (laggingGroups.length === 0 ? [] : await sample(laggingGroups)).map((group) => [group.groupId, group]),
    );
    const seconds = Math.max(1, performance.now() - startedAt) / 1_000;
    for (const [index, first] of before.entries()) {
      const group = now.get(first.groupId) ?? first;
      const rates = await paceOf(admin, first, group, seconds);
      const sentences = explainLag(group, rates).map(({ text }) => text);
      if (context.json) context.output.json({ groupId: group.groupId, lag: rates.lag, sentences });
      else context.output.line(`${index === 0 ? '' : '\n'}${group.groupId}: ${sentences.join('\n')}`);
    }
  });
};

/** The group's consume rate and its topics' produce rate between two samples. */
async function paceOf(admin: Admin, before: GroupLag, after: GroupLag, seconds: number): Promise<GroupPace> {
  const nameOf = ({ topic, partition }: PartitionLag) => `${topic}-${partition}`;
  const was = new Map(before.partitions.map((partition) => [nameOf(partition), partition]));
  const grown = async (key: 'committedOffset' | 'logEndOffset'): Promise<number> => {
    const ranges = after.partitions.flatMap((one) => {
      const { topic, partition, logEndOffset } = one;
      const [offset, to] = [was.get(nameOf(one))?.[key], one[key]];
      // Without an end offset, the partition has no leader that could count.
      return offset === undefined || to === undefined || to <= offset || logEndOffset === undefined
        ? []
        : [{ topic, partition, offset, to }];
    });
    const counts = await countPassedRecords((queries) => admin.listOffsets(queries), ranges);
    return counts.reduce<number>((sum, records) => sum + (records ?? 0), 0) / seconds;
  };
  const [read, written] = await Promise.all([grown('committedOffset'), grown('logEndOffset')]);
  return { lag: totalsOf(after.partitions).lag, read, written };
}
