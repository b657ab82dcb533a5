/** `barnabas mirrors …`: names and options. */
import type { Command } from 'commander';
import { gather, setting, takesBoth, yes } from '../option-parsers.js';
import type { Run } from './run.js';

const actions = () => import('../actions/mirrors.js');

export function addMirrorsCommands(program: Command, run: Run): void {
  const mirrors = program
    .command('mirrors')
    .description('topics that follow those of another cluster, at the same offsets');
  takesBoth(mirrors.command('create <link>'), 'set')
    .description('follow another cluster from now on')
    .requiredOption('--source <addresses>', 'where the other cluster answers: host:port, with commas between')
    .option('--from-kafka', 'the other cluster is one of Apache Kafka')
    .option('--topics <pattern>', 'which topics (default: all)')
    .option('--groups <pattern>', 'whose committed offsets are copied (default: all)')
    .option('--prefix <text>', 'put before the names of mirrored topics')
    .option('--set <key=value>', 'another setting, such as security.protocol=SSL; may be repeated', setting)
    .action(run(async () => (await actions()).create));
  takesBoth(mirrors.command('import <file>'), 'set')
    .description('make links of the flows to this cluster in a file of MirrorMaker 2')
    .option('--into <alias>', 'what the file calls this cluster; needed where it mirrors to several')
    .option('--set <key=value>', 'a setting of the links, whatever the file says; may be repeated', setting)
    .option('--dry-run', 'only say what the links would be')
    .action(run(async () => (await import('../actions/mirrors-import.js')).importFile));
  takesBoth(mirrors.command('alter <link>'), 'set')
    .description('change the settings of a link')
    .option('--set <key=value>', 'set a key; may be repeated', setting)
    .option('--delete <key>', 'give a key back to its default; may be repeated', gather)
    .action(run(async () => (await actions()).alter));
  mirrors
    .command('list')
    .description('list links with their topics, lag and problems')
    .action(run(async () => (await actions()).list));
  mirrors
    .command('describe [link]')
    .description('show each mirror partition: how far it is, in records and seconds, and what keeps it back')
    .action(run(async () => (await actions()).describe));
  mirrors
    .command('promote <link> [topics...]')
    .description('stop following and take records of producers: some topics, or all of the link')
    .action(run(async () => (await actions()).promote));
  mirrors
    .command('reverse <link> <topics...>')
    .description('make topics here follow their promoted mirrors: cuts off what those never had, and tells how much')
    .addOption(yes())
    .action(run(async () => (await actions()).reverse));
  mirrors
    .command('pause <link> [topics...]')
    .description('stop following for now; producers stay refused')
    .action(run(async () => (await actions()).pause));
  mirrors
    .command('resume <link> [topics...]')
    .description('follow again')
    .action(run(async () => (await actions()).resume));
  mirrors
    .command('delete <link>')
    .description('forget a link whose topics are promoted or deleted')
    .action(run(async () => (await actions()).remove));
}
