/** Command and option definitions for `barnabas share-groups …`. */
import { Option } from 'commander';
import type { Command } from 'commander';
import { dateTime, shareGroupStates } from '../../options/group-parsers.js';
import { gatherTopics } from '../../options/topic-selection.js';
import { csvColumns, groupName, repeatable, wholeNumber, yes } from '../../options/parsers.js';
import type { Run } from '../../context/command-context.js';

const actions = () => import('./actions.js');
const deadLetters = () => import('./dead-letters.js');

export function addShareGroupsCommands(program: Command, run: Run): void {
  const groups = program
    .command('share-groups')
    .description('manage share groups (queues): depth, retries and dead letters');
  groups
    .command('list')
    .description('list share groups')
    .option(
      '--state <states>',
      'only groups in these comma-separated states: Empty, Stable',
      repeatable(shareGroupStates),
    )
    .action(run(async () => (await actions()).listShareGroups));
  groups
    .command('describe')
    .description('show the numbers of remaining, in-flight and waiting records, or the consumers')
    .argument('[group...]')
    .option('--all-groups', 'all share groups')
    .addOption(new Option('--members', 'consumers and the number of records each holds').conflicts('state'))
    .option('--state', 'coordinator, state and number of consumers')
    .action(run(async () => (await actions()).describeShareGroups));
  groups
    .command('consume')
    .description('print and accept records from a share group; its other consumers do not receive them')
    .argument('<group>', 'the group; created if it does not exist', groupName)
    .argument('<topic...>')
    .option('-n, --max-messages <n>', 'exit after this many records', wholeNumber(1))
    .option('--timeout-ms <ms>', 'exit if no record arrives for this long', wholeNumber(1))
    .option(
      '-f, --format <format>',
      "fields as for consume, %d for the delivery count, or json, csv, tsv (default: '%v\\n')",
    )
    .addOption(csvColumns())
    .option('--decode', 'print keys and values that have a registered schema as JSON')
    .addOption(new Option('--release', 'release each record for redelivery after a delay').conflicts('reject'))
    .option('--reject', 'reject each record, making it a dead letter')
    .action(run(async () => (await import('./consume.js')).consumeShareGroup));
  groups
    .command('reset-offsets')
    .description('reset the offsets of a share group without consumers; a dry run unless --execute is given')
    .argument('<group>')
    .option(
      '-t, --topic <name[:partitions]>',
      'a topic, or some of its partitions: clicks:0,2; may be repeated (default: all topics the group has consumed)',
      gatherTopics,
    )
    .option('--all-topics', 'all topics the group has consumed (the default)')
    .option('--to-earliest', 'to the start of the log, redelivering all records')
    .option('--to-latest', 'to the end of the log, skipping the remaining records')
    .option(
      '--to-datetime <time>',
      'to the first record at or after 2026-07-01T12:00:00.000 (UTC unless it has a zone)',
      dateTime,
    )
    .option('--dry-run', 'change nothing (the default)')
    .option('--execute', 'apply the changes')
    .action(run(async () => (await actions()).resetShareGroup));
  groups
    .command('delete-offsets')
    .description(
      'delete the offsets of a group without consumers for some topics; it starts over if it consumes them again',
    )
    .argument('<group>')
    .requiredOption(
      '-t, --topic <name[:partitions]>',
      'a topic, or some of its partitions: clicks:0,2; may be repeated',
      gatherTopics,
    )
    .action(run(async () => (await actions()).deleteShareOffsets));
  groups
    .command('delete')
    .description('delete share groups without consumers, and their delivery state')
    .argument('[group...]')
    .option('--all-groups', 'all share groups')
    .addOption(yes())
    .action(run(async () => (await actions()).deleteShareGroups));
  groups
    .command('pause')
    .description('stop deliveries; consumers stay connected and can finish the records that they hold')
    .argument('<group>')
    .action(run(async () => (await actions()).pauseGroup));
  groups
    .command('resume')
    .description('resume the deliveries of a paused group')
    .argument('<group>')
    .action(run(async () => (await actions()).resumeGroup));
  groups
    .command('dead-letters')
    .description("list a group's dead letters that have not been redriven or discarded, with their reasons")
    .argument('<group>')
    .option('-n, --max-messages <n>', 'list at most this many (default: all)', wholeNumber(1))
    .option('--max-value-bytes <bytes>', 'truncate values to this size (default: 1024)', wholeNumber(0, 1_048_576))
    .action(run(async () => (await deadLetters()).showDeadLetters));
  groups
    .command('redrive')
    .description('deliver dead letters to their group again; other consumers do not see them')
    .argument('<group>')
    .argument('[id...]', 'dead letters as PARTITION:OFFSET, from dead-letters (default: all)')
    .option('--include-requests', 'also redrive requests whose callers have given up')
    .action(run(async () => (await deadLetters()).redrive));
  groups
    .command('discard')
    .description('close dead letters without delivering them')
    .argument('<group>')
    .argument('[id...]', 'dead letters as PARTITION:OFFSET, from dead-letters')
    .option('--all', "all of the group's dead letters")
    .addOption(yes())
    .action(run(async () => (await deadLetters()).discard));
}
