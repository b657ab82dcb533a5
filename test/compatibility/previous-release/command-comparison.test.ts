import { commandChanges } from './command-comparison.js';
import { readCommands } from './commands.js';
import { SourceTree } from './source-tree.js';

const SOURCES = JSON.stringify({
  'packages/common/package.json': '{ "name": "@barnabas/common", "exports": { "./exit": "./dist/exit.js" } }',
  'packages/node/package.json': '{ "name": "@barnabas/node" }',
  'packages/cli/package.json': '{ "name": "@barnabas/cli" }',
  'packages/common/src/exit.ts': `export const EXIT_OK = 0, EXIT_FAILED = 1, EXIT_USAGE = 2, EXIT_INTERRUPTED = 130;
    export class CliError { constructor(message, readonly exitCode = EXIT_FAILED) {} }
    export class UsageError extends CliError { constructor(message) { super(message, EXIT_USAGE); } }`,
  'packages/cli/src/program.ts': `const actions = () => import('./actions.js');
    export function addCommands(program, run) {
      const topics = program.command('topics');
      topics.command('list [name]').option('--all').action(run(async () => (await actions()).listTopics));
    }`,
  'packages/cli/src/actions.ts': `import { CliError, EXIT_FAILED, EXIT_INTERRUPTED, EXIT_OK, UsageError } from '@barnabas/common/exit';
    const HEAD = ['topic', 'size'];
    function partsOf(rows) { return [HEAD, rows]; }
    export const listTopics = async (context, flags) => {
      if (flags.all) throw new UsageError('Bad flag');
      if (flags.name) throw new CliError('No such topic');
      context.output.table(...partsOf([]));
      return context.isEmpty ? EXIT_FAILED : EXIT_OK;
    };`,
});

function commandsOf(json: string) {
  const files = JSON.parse(json) as Record<string, string>;
  return readCommands(new SourceTree(Object.keys(files), (file) => files[file] ?? ''));
}

const before = commandsOf(SOURCES);
function changesAfter(...edits: (readonly [string, string])[]): string[] {
  const edited = edits.reduce((text, [from, to]) => text.replaceAll(from, to), SOURCES);
  expect(edited).not.toBe(SOURCES);
  return commandChanges(before, commandsOf(edited)).map(({ test }) => test.replace('barnabas topics list: ', ''));
}

const optional = ["'size']", "'size', ...(flags.withIds ? ['id'] : [])]"] as const;

test.each([
  ['a renamed column', "'size'", "'bytes'", 'table [topic | size]'],
  ['reordered columns', "'topic', 'size'", "'size', 'topic'", 'table [topic | size]'],
  ['a column that no new option selects', ...optional, 'table [topic | size | id]'],
  ['another class of error', "UsageError('Bad", "CliError('Bad", 'exit status for "Bad flag"'],
  ['swapped statuses', 'EXIT_FAILED : EXIT_OK', 'EXIT_OK : EXIT_FAILED', 'exit status for "if context.isEmpty"'],
  ['a result that no longer fails', 'context.isEmpty ? EXIT_FAILED : EXIT_OK', 'undefined', 'exit status 1'],
  ['a new status', 'return context', 'if (stop) return EXIT_INTERRUPTED; return context', 'exit status 130'],
  ['another value of a constant', 'EXIT_USAGE = 2', 'EXIT_USAGE = 64', 'exit status 2'],
  ['a renamed command', 'list [name]', 'ls [name]', 'barnabas topics list'],
])('%s is reported', (_, from, to, change) => {
  expect(changesAfter([from, to])).toContain(change);
});

test('moved files, renamed functions, reworded errors and columns behind a new option are allowed', () => {
  const moves = [
    ['actions.', 'topics/list.'],
    ['listTopics', 'list'],
    ['Bad flag', 'Invalid flag'],
  ] as const;
  expect(changesAfter(...moves, optional, ["'--all')", "'--all').option('--with-ids')"])).toEqual([]);
});

test('a table that belongs to no command is an error', () => {
  expect(() => changesAfter(['.listTopics)', '.missing)'])).toThrow('Cannot find the command');
});
