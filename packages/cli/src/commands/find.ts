/** `barnabas find`: names and options. */
import { Option } from 'commander';
import type { Command } from 'commander';
import { momentFlag } from '../consume/start.js';
import { csvColumns, wholeNumber } from '../option-parsers.js';
import type { Run } from './run.js';

export function addFindCommand(program: Command, run: Run): void {
  program
    .command('find')
    .description('find records of a topic by what is in their key, value or headers')
    .argument('<topic>', "a topic, or some of its partitions: clicks:0,2; 'orders.*' is a pattern")
    .argument('<text>', 'what a record has to contain')
    .option('-i, --ignore-case', 'take capitals and small letters for the same')
    .option('-n, --max-messages <n>', 'end after this many', wholeNumber(1))
    .option('--since <time>', 'look only from then on: 2026-07-01T12:00, or -1h30m (default: all records)', momentFlag)
    .option('-f, --format <format>', 'how to print them, as for consume', '%t-%p %o %k %v\\n')
    .addOption(csvColumns())
    .option('--decode', 'look in, and print, the JSON of records that have a registered schema')
    .addOption(
      new Option('--isolation-level <level>', 'whether to read records of open transactions')
        .choices(['read_uncommitted', 'read_committed'])
        .default('read_uncommitted'),
    )
    .addHelpText(
      'after',
      `
Prints the topic with the partition, the offset, the key and the value of each. Ends with 1 if there is none, like grep.
More conditions: barnabas sql "SELECT * FROM clicks WHERE page = '/' AND ms > 20".`,
    )
    .action(run(async () => (await import('../actions/find.js')).find));
}
