/** `barnabas share-groups …`: names and options. */
import { Option } from 'commander';
import type { Command } from 'commander';
import { dateTime, shareGroupStates } from '../groups/option-parsers.js';
import { gatherTopics } from '../groups/topic-selection.js';
import { csvColumns, groupName, repeatable, wholeNumber, yes } from '../option-parsers.js';
import type { Run } from './run.js';

const actions = () => import('../actions/share-groups.js');

export function addShareGroupsCommands(program: Command, run: Run): void {
  const groups = program
    .command('share-groups')
    .description('share groups, which queues are kept as: depth, retries, dead letters');
  groups
    .command('list')
    .description('list the share groups that there are')
    .option(
      '--state <states>',
      'only groups in these states, with commas between: Empty, Stable',
      repeatable(shareGroupStates),
    )
    .action(run(async () => (await actions()).listShareGroups));
  groups
    .command('describe')
    .description('show how many records are left, with consumers, and waiting; or the consumers')
    .argument('[group...]')
    .option('--all-groups', 'all share groups that there are')
    .addOption(new Option('--members', 'consumers, and how many records each has').conflicts('state'))
    .option('--state', 'coordinator, state and number of consumers')
    .action(run(async () => (await actions()).describeShareGroups));
  groups
    .command('consume')
    .description('print records that the group delivers, and accept each; others of the group do not get them')
    .argument('<group>', 'the group; made where there is none', groupName)
    .argument('<topic...>')
    .option('-n, --max-messages <n>', 'end after this many records', wholeNumber(1))
    .option('--timeout-ms <ms>', 'end when no record came for this long', wholeNumber(1))
    .option(
      '-f, --format <format>',
      "fields as for consume, %d which delivery it is, or json, csv, tsv (default: '%v\\n')",
    )
    .addOption(csvColumns())
    .option('--decode', 'print keys and values that have a registered schema as JSON')
    .addOption(new Option('--release', 'have each record delivered again, after a pause').conflicts('reject'))
    .option('--reject', 'make each record a dead letter')
    .action(run(async () => (await import('../actions/share-groups-consume.js')).consumeShareGroup));
  groups
    .command('reset-offsets')
    .description('set where a group without consumers goes on; shows what would change unless --execute is given')
    .argument('<group>')
    .option(
      '-t, --topic <name[:partitions]>',
      'a topic, or some of its partitions: clicks:0,2; may be repeated. Default: all that the group has consumed',
      gatherTopics,
    )
    .option('--all-topics', 'all that the group has consumed (the default)')
    .option('--to-earliest', 'to the start of the log: everything is delivered again')
    .option('--to-latest', 'to the end of the log: what is left is skipped')
    .option(
      '--to-datetime <time>',
      'to the first record at or after 2026-07-01T12:00:00.000 (UTC unless it has a zone)',
      dateTime,
    )
    .option('--dry-run', 'change nothing (the default)')
    .option('--execute', 'do it')
    .action(run(async () => (await actions()).resetShareGroup));
  groups
    .command('delete-offsets')
    .description(
      'forget how far a group without consumers is with topics; it begins them anew if it consumes them again',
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
    .description('forget groups without consumers, and what they are done with')
    .argument('[group...]')
    .option('--all-groups', 'all share groups that there are')
    .addOption(yes())
    .action(run(async () => (await actions()).deleteShareGroups));
  groups
    .command('redrive')
    .description('send the dead letters of a group back to the topics that they came from')
    .argument('<group>')
    .action(run(async () => (await actions()).redriveDeadLetters));
}
