/** The status of a queue's delivery, for the lists and descriptions of subscriptions and services. */
import { listDeadLetters } from '@barnabas/client';
import type { Admin, PushSubscriptionDescription, PushTarget } from '@barnabas/client';
import { messageOf } from '@barnabas/common/values';
import type { CommandContext } from '../context/command-context.js';
import { hasCode } from '../terminal/errors.js';
import { printable } from '../terminal/printable.js';

/** A figure is null if it is unknown. */
export interface QueueStatus {
  readonly paused: boolean;
  readonly depth: number | null;
  /** Counted up to MAX_COUNTED, because each one must be read. */
  readonly deadLetters: number | null;
}

interface Delivery extends QueueStatus, Partial<Pick<PushSubscriptionDescription, 'state' | 'problem'>> {
  readonly target: PushTarget | undefined;
}

const MAX_COUNTED = 1_000;

/** A queue that cannot be read does not hide the others. */
export async function queueStatus({ note, terminal }: CommandContext, admin: Admin, id: string): Promise<QueueStatus> {
  const unknown = (error: unknown): null => {
    if (terminal.interrupted.aborted) throw error;
    if (!hasCode(error, 'GROUP_ID_NOT_FOUND')) note(printable(`cannot read queue ${id}: ${messageOf(error)}`));
    return null;
  };
  const [group] = (await admin.shareGroups().describe([id]).catch(unknown)) ?? [];
  if (group === undefined) return { paused: false, depth: null, deadLetters: null };
  const depths = group.partitions.map(({ depth }) => depth);
  return {
    paused: group.paused === true,
    depth: depths.some((depth) => depth < 0) ? null : depths.reduce((sum, depth) => sum + depth, 0),
    deadLetters: await countDeadLetters(admin, id).catch(unknown),
  };
}

async function countDeadLetters(admin: Admin, id: string): Promise<number> {
  let count = 0;
  for await (const _ of listDeadLetters(admin, id, { maxValueBytes: 1 })) if (++count === MAX_COUNTED) break;
  return count;
}

export const STATUS_COLUMNS = ['target', 'state', 'depth', 'dead-letters'] as const;

export function statusCells({ target, state, paused, depth, deadLetters }: Delivery): string[] {
  return [
    printable(target?.url ?? '-'),
    paused && (state ?? 'RUNNING') === 'RUNNING' ? 'PAUSED' : (state ?? '-'),
    String(depth ?? '-'),
    deadLetters === MAX_COUNTED ? `${MAX_COUNTED}+` : String(deadLetters ?? '-'),
  ];
}

export function noteProblems({ note }: CommandContext, all: readonly (Delivery & { readonly name: string })[]): void {
  for (const { name, problem } of all) if (problem) note(printable(`${name}: ${problem}`));
}

/** Prints one line for each field that has a value, followed by the status. */
export function printDescription(
  { output }: CommandContext,
  fields: Readonly<Record<string, string>>,
  delivery: Delivery,
): void {
  const cells = statusCells(delivery);
  const { target, problem } = delivery;
  const lines = Object.entries({
    ...fields,
    ...Object.fromEntries(STATUS_COLUMNS.map((column, index) => [column, cells[index]])),
    timeout: target && `${target.timeoutMs} ms`,
    'max-concurrency': target && String(target.maxConcurrency),
    problem,
  });
  for (const [name, value] of lines) if (value) output.line(`${name.padEnd(16)} ${printable(value)}`);
}
