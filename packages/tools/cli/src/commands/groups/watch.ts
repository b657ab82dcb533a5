/**
 * `barnabas groups watch`: shows consumer lag continuously. On a terminal it redraws one table; otherwise it prints one
 * line per group per refresh. Ctrl-C is the normal way to exit and is not a failure. Transient errors, such as a
 * coordinator move or an unreachable node, are reported and retried.
 */
import type { Admin, GroupLag } from '@barnabas/client';
import { sleepUnlessAborted } from '@barnabas/common/system';
import { count } from '@barnabas/common/quantities';
import type { Action, CommandContext } from '../../context/command-context.js';
import { EXIT_INTERRUPTED, EXIT_OK, hasCode } from '../../terminal/errors.js';
import { lagJson } from './group-json.js';
import { offsetsTable, totalsOf } from './lag-table.js';
import { fittedTable, shortened } from '../../terminal/fitted-table.js';
import { unlessAborted } from '../../terminal/interruption.js';
import { formatTable } from '../../terminal/table.js';
import { Screen } from '../../terminal/screen.js';
import { formatDuration } from '../../terminal/times.js';
import { forSelectedGroups, namedGroups } from './actions.js';
import type { GroupsFlags } from './actions.js';

/** A refresh that takes longer is reported as failed, so that the screen does not appear frozen. */
const REFRESH_TIMEOUT_MS = 10_000;

interface WatchFlags extends GroupsFlags {
  readonly intervalMs: number;
  readonly count?: number;
  /** Hidden alias of `count`. */
  readonly looks?: number;
}

export const watchGroups: Action<WatchFlags> = async (context, args, flags) => {
  const { interrupted } = context.terminal;
  const stop = AbortSignal.any([interrupted, context.output.closed]);
  await context.withClient(async (client) => {
    const admin = client.admin();
    const view = context.terminal.stdoutIsTerminal && !context.json ? screenView(context) : lineView(context);
    for (let looks = 1; ; looks++) {
      // Stopping the watch must not wait for a response, which can take a minute.
      const groups = await unlessAborted(refresh(context, admin, args, flags, looks === 1), stop);
      if (groups !== undefined) view(groups);
      context.output.push();
      if (stop.aborted || looks === (flags.count ?? flags.looks)) return;
      await sleepUnlessAborted(flags.intervalMs, stop);
      if (stop.aborted) return;
    }
  });
  return interrupted.aborted ? EXIT_INTERRUPTED : EXIT_OK;
};

/**
 * Returns undefined after a retriable failure. A failure of the first call ends the command: the arguments are wrong,
 * or no broker responds.
 */
async function refresh(
  context: CommandContext,
  admin: Admin,
  args: readonly string[],
  flags: WatchFlags,
  isFirst: boolean,
): Promise<readonly GroupLag[] | undefined> {
  try {
    const options = isFirst ? {} : { timeoutMs: REFRESH_TIMEOUT_MS };
    const ids = await namedGroups(admin, args, flags, options);
    const lagOf = (groupIds: readonly string[]) => admin.groupLag(groupIds, options);
    return await (isFirst ? forSelectedGroups(ids, flags, lagOf) : lagOf(ids));
  } catch (error) {
    const { retriable = false, message } = error as Error & { readonly retriable?: boolean };
    // A group may be deleted between being listed and being described.
    const isGone = flags.allGroups === true && hasCode(error, 'GROUP_ID_NOT_FOUND');
    if (isFirst || !(retriable || isGone)) throw error;
    context.note(`refresh failed: ${message}`);
    return undefined;
  }
}

type View = (groups: readonly GroupLag[]) => void;

function screenView(context: CommandContext): View {
  const screen = new Screen(context.terminal.stdout, (text) => context.output.text(text));
  return (groups) => {
    const { columns } = screen;
    const heads = groups.flatMap((group) => {
      const line = summary(group);
      const rest = line.slice(group.groupId.length);
      return line.length <= columns ? [line] : [shortened(group.groupId, columns), ` ${rest}`];
    });
    const [head, cells] = offsetsTable(groups);
    const rows = groups.some(({ partitions }) => partitions.length > 0)
      ? formatTable(...fittedTable(head, cells, columns)).split('\n')
      : [];
    screen.draw([new Date().toISOString(), ...heads, '', ...rows]);
  };
}

function lineView(context: CommandContext): View {
  return (groups) => {
    const time = new Date().toISOString();
    for (const group of groups) {
      if (context.json) context.output.json({ time, ...lagJson(group) });
      else context.output.line(`${time} ${summary(group)}`);
    }
  };
}

function summary({ groupId, state, members, partitions }: GroupLag): string {
  const { lag, lagMs, unknown } = totalsOf(partitions);
  const rest = unknown === 0 ? '' : `, ${count(unknown, 'partition')} unknown`;
  return `${groupId} ${state}, ${count(members.length, 'member')}, lag ${count(lag, 'record')}, ${formatDuration(lagMs)}${rest}`;
}
