/** `barnabas sql`: names and options. */
import { Option } from 'commander';
import type { Command } from 'commander';
import type { Run } from './run.js';

export function addSqlCommand(program: Command, run: Run): void {
  program
    .command('sql')
    .description('query topics with SQL, and keep streams and tables up to date; without a statement it asks for them')
    .argument('[statement...]', "such as 'SELECT page, count(*) FROM clicks GROUP BY page'; several end with ; each")
    .option('-f, --file <file>', 'run the statements of a file; - is standard input')
    .addOption(
      new Option('--format <format>', 'output format (default: table)').choices(['table', 'csv', 'tsv', 'json']),
    )
    .option('--from-beginning', 'EMIT CHANGES begins with what is there already')
    .action(run(async () => (await import('../actions/sql.js')).sql));
}
