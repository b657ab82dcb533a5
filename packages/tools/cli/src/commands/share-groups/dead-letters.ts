/** `barnabas share-groups dead-letters`, `redrive` and `discard`. */
import { discardDeadLetters, listDeadLetters, redriveDeadLetters } from '@barnabas/client';
import type { DeadLetter, DeadLetterPosition, DeadLetterResult, SkippedDeadLetter } from '@barnabas/client';
import { count } from '@barnabas/common/quantities';
import type { Action, CommandContext } from '../../context/command-context.js';
import { requireConfirmation } from '../../context/confirm.js';
import type { ConfirmFlags } from '../../context/confirm.js';
import { CliError, UsageError, hasCode } from '../../terminal/errors.js';
import { printable } from '../../terminal/printable.js';

const SKIP_REASONS: Readonly<Record<SkippedDeadLetter['reason'], string>> = {
  UNSPECIFIED: 'the server gave no known reason',
  NOT_OPEN: 'already redriven, discarded or deleted, or not a dead letter of this group',
  CALLER_GAVE_UP: 'the caller of the request has given up; add --include-requests to run it again',
  CONTENT_OMITTED: 'the record was too large for the dead letter topic; read it from its own topic',
  UNKNOWN_PARTITION: 'the group does not consume the original partition',
  IN_PROGRESS: 'the same record is already being redriven',
  TOO_MANY_REDRIVEN: 'too many redriven records are waiting; try again once the consumers have caught up',
};
const MAX_NAMED_IDS = 10;
const MAX_CELL_CHARACTERS = 80;

const idOf = ({ partition, offset }: DeadLetterPosition): string => `${partition}:${offset}`;

function positionOf(id: string): DeadLetterPosition {
  if (!/^\d{1,9}:\d{1,15}$/.test(id))
    throw new UsageError(`"${id}" is not the id of a dead letter. Use PARTITION:OFFSET, as listed by dead-letters.`);
  const [partition = 0, offset = 0] = id.split(':').map(Number);
  return { partition, offset };
}

interface ListFlags {
  readonly maxMessages?: number;
  readonly maxValueBytes?: number;
}

export const showDeadLetters: Action<ListFlags> = async (context, [groupId = ''], flags) => {
  const letters: DeadLetter[] = [];
  await context.withClient(async (client) => {
    for await (const letter of listDeadLetters(client.admin(), groupId, flags))
      if (letters.push(letter) === flags.maxMessages) break;
  });
  if (context.json) context.output.json(letters.map(toJson));
  else if (letters.length === 0) context.note(`group ${groupId} has no dead letters`);
  else
    context.output.table(
      ['id', 'topic', 'partition', 'offset', 'attempts', 'time', 'key', 'reason'],
      letters.map(toRow),
    );
};

const textOf = (bytes: Uint8Array | null): string | null => bytes && Buffer.from(bytes).toString();

function toJson(letter: DeadLetter): object {
  const headers = letter.headers.map(({ key, value }) => ({ key, value: textOf(value) }));
  return { id: idOf(letter.position), ...letter, key: textOf(letter.key), value: textOf(letter.value), headers };
}

function toRow({ position, topic, partition, offset, attempts, timestamp, key, reason }: DeadLetter): string[] {
  const time = new Date(timestamp).toJSON() ?? '-';
  const shortKey = printable(textOf(key) ?? '-').slice(0, MAX_CELL_CHARACTERS);
  return [
    idOf(position),
    printable(topic),
    ...[partition, offset, attempts].map(String),
    time,
    shortKey,
    printable(reason),
  ];
}

export const redrive: Action<{ readonly includeRequests?: boolean }> = async (
  context,
  [groupId = '', ...ids],
  flags,
) => {
  const selection = ids.length === 0 ? 'all' : ids.map(positionOf);
  const result = await context.withClient(async (client) => {
    try {
      return await redriveDeadLetters(client.admin(), groupId, selection, flags);
    } catch (error) {
      if (!hasCode(error, 'UNSUPPORTED_VERSION') || ids.length > 0 || flags.includeRequests === true) throw error;
      return { count: await client.admin().shareGroups().redrive(groupId), skipped: [] };
    }
  });
  report(context, groupId, 'redrove', result, ids);
};

export const discard: Action<ConfirmFlags & { readonly all?: boolean }> = async (
  context,
  [groupId = '', ...ids],
  flags,
) => {
  if (ids.length > 0 === (flags.all === true)) throw new UsageError('Name the dead letters to discard, or use --all.');
  const selection = ids.length === 0 ? 'all' : ids.map(positionOf);
  const what = ids.length === 0 ? 'all dead letters' : count(ids.length, 'dead letter');
  await requireConfirmation(context, flags, `discard ${what} of group ${groupId}`);
  const result = await context.withClient((client) => discardDeadLetters(client.admin(), groupId, selection));
  report(context, groupId, 'discarded', result, ids);
};

/** Fails if a dead letter that was named has been skipped. */
function report(
  context: CommandContext,
  groupId: string,
  verb: string,
  { count: records, skipped }: DeadLetterResult,
  ids: readonly string[],
): void {
  const entries = skipped.map(({ position, reason }) => ({ id: idOf(position), reason }));
  if (context.json) context.output.json({ groupId, records, ...(entries.length > 0 && { skipped: entries }) });
  else {
    context.note(`${verb} ${count(records, 'dead letter')}`);
    for (const reason of new Set(entries.map((entry) => entry.reason))) {
      const alike = entries.filter((entry) => entry.reason === reason).map(({ id }) => id);
      const named = alike.slice(0, MAX_NAMED_IDS).join(', ') + (alike.length > MAX_NAMED_IDS ? ', …' : '');
      context.note(`skipped ${count(alike.length, 'dead letter')} (${named}): ${SKIP_REASONS[reason]}`);
    }
  }
  if (ids.length > 0 && skipped.length > 0) throw new CliError(`Skipped ${skipped.length} of the named dead letters`);
}
