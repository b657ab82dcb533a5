/** `barnabas consume TOPIC`: names and options. */
import { Option } from 'commander';
import type { Command } from 'commander';
import { momentFlag, offsetFlag } from '../consume/start.js';
import { csvColumns, groupName, partitionList, repeatable, wholeNumber } from '../option-parsers.js';
import type { Run } from './run.js';

export function addConsumeCommand(program: Command, run: Run): void {
  program
    .command('consume')
    .description('print the records of topics, from now on unless told otherwise')
    .argument('<topic...>', "topics, or some partitions of one: clicks:0,2; 'orders.*' is a pattern")
    .option('--from-beginning', 'begin with the oldest record; with --group where nothing is committed')
    .addOption(
      new Option('-o, --offset <n>', 'begin at this offset, with -N so many before the end, or at: beginning, end')
        .argParser(offsetFlag)
        .conflicts('fromBeginning'),
    )
    .addOption(
      new Option(
        '--since <time>',
        'begin with the first record at or after 2026-07-01T12:00 (UTC), seconds or ms since 1970, or -1h30m',
      )
        .argParser(momentFlag)
        .conflicts(['fromBeginning', 'offset']),
    )
    .addOption(
      new Option('--last <n>', 'begin with the newest records, so many in all; with -e end after them')
        .argParser(wholeNumber(1, 1_000_000))
        .conflicts(['fromBeginning', 'offset', 'since']),
    )
    .option(
      '-p, --partition <list>',
      'only these partitions, with commas between (default: all)',
      repeatable(partitionList),
    )
    .addOption(
      new Option('-g, --group <id>', 'as a member of this group: go on where it has committed, commit what is printed')
        .argParser(groupName)
        .conflicts(['partition', 'offset', 'since', 'last', 'exitAtEnd']),
    )
    .option(
      '--group-instance-id <id>',
      'a static member: nothing moves while it is away for less than a session',
      groupName,
    )
    .addOption(
      new Option('-k, --key <text>', 'the records of this key that are there now, oldest first').conflicts([
        'group',
        'last',
        'since',
      ]),
    )
    .option('-n, --max-messages <n>', 'end after this many records', wholeNumber(1))
    .option('--timeout-ms <ms>', 'end when no record came for this long', wholeNumber(1))
    .option('-e, --exit-at-end', 'end at the records that are there now')
    .option(
      '-f, --format <format>',
      "fields %t %p %o %k %v %h %T, escapes \\n \\t \\xHH, or json, csv, tsv (default: '%v\\n')",
    )
    .addOption(csvColumns())
    .option(
      '--decode',
      'print as JSON what has a registered schema, and the records of __consumer_offsets and other coordinators',
    )
    .addOption(
      new Option('--isolation-level <level>', 'whether to read records of open transactions')
        .choices(['read_uncommitted', 'read_committed'])
        .default('read_uncommitted'),
    )
    .addHelpText(
      'after',
      `
Examples:
  barnabas consume clicks --last 10 -e        the last ten records
  barnabas consume clicks --since -1h -e      those of the last hour
  barnabas consume clicks --from-beginning    all records, and those to come

Formats:
  %t topic, %p partition, %o offset, %T timestamp in ms, %k key, %v value, %h headers as key=value,key=value,
  %% a per cent sign; null is nothing
  \\n, \\t, \\r, \\0, \\\\ and \\xHH (a byte)
  json: a line for each record; keys and values that are not UTF-8 are in keyBase64 and valueBase64
  csv, tsv: a column for each field of JSON values; an apostrophe precedes text that a spreadsheet would run as a formula`,
    )
    .action(run(async () => (await import('../actions/consume.js')).consume));
}
