/** `barnabas apply` and `barnabas diff`: names and options. */
import { Option } from 'commander';
import type { Command } from 'commander';
import { gather, yes } from '../option-parsers.js';
import type { Run } from './run.js';

const actions = () => import('../actions/apply.js');

export function addApplyCommands(program: Command, run: Run): void {
  declared(program.command('apply'))
    .description('bring the cluster to what YAML documents declare: topics, schemas, users with their rules')
    .option('--dry-run', 'only show what would change')
    .addOption(yes())
    .action(run(async () => (await actions()).apply));
  declared(program.command('diff'))
    .description('show what "apply" would change; ends with 1 if there is anything')
    .action(run(async () => (await actions()).diff));
}

/** For documents of the kind Connector. */
export function connectUrl(): Option {
  return new Option('--connect-url <url>', 'where a Connect worker answers, for connectors')
    .env('BARNABAS_CONNECT_URL')
    .default('http://127.0.0.1:8083');
}

function declared(command: Command): Command {
  return command
    .requiredOption(
      '-f, --filename <file>',
      'a file, a directory with all below it, or - for standard input; may be repeated',
      gather,
    )
    .option('--prune', 'delete what an earlier apply has made and no document declares any more')
    .option('--delete-records', 'with --prune: topics may go with their records')
    .option('--owner <name>', 'whose documents these are, where several repositories use --prune', 'default')
    .addOption(connectUrl())
    .option('--reset-passwords', 'set passwords again that cannot be compared with those in the cluster');
}
