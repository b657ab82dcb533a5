/**
 * Compares the commands of the old release with the current ones. These changes fail:
 *
 * - A command is removed.
 * - A table loses, gains, renames or reorders a column, unless the change depends on a new option of the command.
 * - An error with the same message, or a result under the same condition, has a different exit status.
 * - A command returns a status that it never returned, or no longer has one that it had.
 *
 * New commands, tables and errors are allowed. If a condition is rewritten, only the old tests can show its effect.
 */
import { readCommands } from './commands.js';
import type { CommandFacts, Exit } from './commands.js';
import type { Failure, Part } from './part.js';

export const compareCommands: Part = async ({ old, current }) => {
  const before = readCommands(old);
  const facts = [...before.values()];
  const [tables, exits] = [facts.flatMap((item) => item.tables).length, facts.flatMap((item) => item.exits).length];
  if (tables === 0 || exits === 0) throw new Error('Found no table or no exit status in the old command line.');
  console.log(`  ${before.size - 1} commands, with ${tables} tables and ${exits} exits`);
  return commandChanges(before, readCommands(current));
};

type Commands = ReadonlyMap<string, CommandFacts>;

export function commandChanges(before: Commands, after: Commands): Failure[] {
  return [...before].flatMap(([command, old]) => {
    const current = after.get(command);
    if (current === undefined) return [{ test: command, detail: 'The command no longer exists.' }];
    const changes = [...tableChanges(old, current), ...exitChanges(old.exits, current.exits)];
    return [...new Map(changes)].map(([subject, detail]) => ({ test: `${command}: ${subject}`, detail }));
  });
}

type Change = readonly [subject: string, detail: string];

const unique = (items: readonly string[]): string[] => [...new Set(items)].sort();
const columnsOf = ({ tables }: CommandFacts): string[] => unique(tables.flat().map(({ columns }) => columns));

function tableChanges(old: CommandFacts, current: CommandFacts): Change[] {
  const [before, after] = [columnsOf(old), columnsOf(current)];
  const added = after.filter((columns) => !before.includes(columns)).map((columns) => `[${columns}]`);
  const removed = before
    .filter((columns) => !after.includes(columns))
    .map((columns): Change => [`table [${columns}]`, `It is no longer printed. New: ${added.join(', ') || 'none'}`]);
  const newOptions = current.options.filter((option) => !old.options.includes(option));
  const isOptIn = (conditions: string): boolean =>
    newOptions.some((option) => conditions.toLowerCase().includes(option.replace(/^no-|-/g, '')));
  const extended = current.tables
    .filter((headers) => headers.some(({ columns }) => before.includes(columns)))
    .flat()
    .filter(({ columns, conditions }) => !before.includes(columns) && !isOptIn(conditions))
    .map(({ columns }): Change => [`table [${columns}]`, 'These columns are new, and do not depend on a new option.']);
  return [...removed, ...extended];
}

function exitChanges(before: readonly Exit[], after: readonly Exit[]): Change[] {
  const statusesOf = (exits: readonly Exit[], isSelected: (exit: Exit) => boolean): string[] =>
    unique(exits.filter(isSelected).map(({ status }) => status));
  const changes: Change[] = [];
  for (const cause of unique(before.map((exit) => exit.cause)).filter((text) => /\w/.test(text))) {
    const [was = [], is = []] = [before, after].map((exits) => statusesOf(exits, (exit) => exit.cause === cause));
    if (is.length > 0 && was.join() !== is.join()) {
      changes.push([`exit status for "${cause}"`, `It was ${was.join(' or ')}, and is ${is.join(' or ')}.`]);
    }
  }
  // An action that returns nothing exits with status 0, so only the other statuses are always explicit.
  const [returnedBefore = [], returned = []] = [before, after].map((exits) =>
    statusesOf(exits, ({ isError, status }) => !isError && status !== '0'),
  );
  const thrown = statusesOf(after, ({ isError }) => isError);
  const lost = [
    ...returnedBefore.filter((status) => !returned.includes(status)),
    ...statusesOf(before, ({ isError, status }) => isError && !thrown.includes(status)),
  ];
  for (const status of lost) changes.push([`exit status ${status}`, 'A result or error no longer has this status.']);
  for (const status of returned.filter((item) => !returnedBefore.includes(item))) {
    changes.push([`exit status ${status}`, 'The command returns this status, which it did not before.']);
  }
  return changes;
}
