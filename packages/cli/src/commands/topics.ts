/** `barnabas topics …`: names and options. */
import { Option } from 'commander';
import type { Command } from 'commander';
import { momentFlag } from '../consume/start.js';
import { gather, replicaAssignment, setting, takesBoth, uuid, wholeNumber, yes } from '../option-parsers.js';
import type { Run } from './run.js';

/** -1 and so on, as Kafka numbers them. */
const NAMED_TIMES = [
  ...['latest', 'earliest', 'max-timestamp'],
  ...['earliest-local', 'latest-tiered', 'earliest-pending-upload'],
] as const;

function offsetTime(text: string): (typeof NAMED_TIMES)[number] | { readonly timestamp: number } {
  const named = NAMED_TIMES.find((name, index) => text === name || text === `-${index + 1}`);
  return named ?? { timestamp: momentFlag(text) };
}

const actions = () => import('../actions/topics.js');

export function addTopicsCommands(program: Command, run: Run): void {
  const topics = program.command('topics').description('create, list, describe, change and delete topics');
  takesBoth(topics.command('create'), 'config')
    .description('create topics')
    .argument('<name...>')
    .option(
      '-p, --partitions <n>',
      "number of partitions (default: the cluster's num.partitions)",
      wholeNumber(1, 2 ** 31 - 1),
    )
    .option(
      '-r, --replication-factor <n>',
      "replicas of each partition (default: the cluster's default.replication.factor)",
      wholeNumber(1, 32_767),
    )
    .addOption(
      new Option(
        '--replica-assignment <list>',
        'brokers of each partition, the preferred leader first: 1:2,2:3 makes two partitions with two replicas',
      )
        .argParser(replicaAssignment)
        .conflicts(['partitions', 'replicationFactor']),
    )
    .option(
      '-c, --config <key=value>',
      'a configuration of the topic, such as retention.ms=7d or retention.bytes=10GB; may be repeated',
      setting,
    )
    .option('--if-not-exists', 'a topic that exists already is no error')
    .action(run(async () => (await actions()).createTopics));
  topics
    .command('list')
    .description('list topics')
    .argument('[name...]', "'orders.*' is a pattern")
    .option('--internal', 'include the internal topics of the cluster, the schema registry, SQL, streams and Connect')
    .action(run(async () => (await actions()).listTopics));
  topics
    .command('describe')
    .description('show partitions of topics: leaders, replicas, ISR, ELR, lag, offsets')
    .argument('[name...]', "all topics if none is named; 'orders.*' is a pattern")
    .option('--topic-id <id>', 'the topic that has this id, as logs and directories name it', uuid)
    .option('--with-overrides', 'show what is set for topics themselves, and only those that have something')
    .option('--under-replicated', 'only partitions of which a replica is not in sync')
    .option(
      '--unavailable',
      'only partitions that nobody can write to: no leader, or a disk that has failed or is full',
    )
    .option('--under-min-isr', 'only partitions with fewer replicas in sync than min.insync.replicas')
    .option('--at-min-isr', 'only partitions with just min.insync.replicas in sync')
    .addHelpText(
      'after',
      `
+ and - mark replicas that a reassignment adds and removes. LAG is that of the replica furthest behind. ? means that the
leader did not answer.`,
    )
    .action(run(async () => (await import('../actions/topics-describe.js')).describeTopics));
  topics
    .command('offsets')
    .description('print TOPIC:PARTITION:OFFSET for each partition: its end, its beginning, or where a time begins')
    .argument(
      '[topic...]',
      "topics, or some partitions of one: clicks:0,2; 'orders.*' is a pattern (default: all topics)",
    )
    .option(
      '--time <time>',
      'latest, earliest, max-timestamp (the record with the highest), or a time as for consume --since',
      offsetTime,
      'latest' as const,
    )
    .addHelpText(
      'after',
      `
Of topics with remote.storage.enable, --time also takes
  earliest-local           the first offset on the leader's disk
  latest-tiered            the last offset in the remote store
  earliest-pending-upload  the first offset that is yet to be copied there
Nothing stands for an offset that there is not. -1 to -6 mean what they mean to kafka-get-offsets.`,
    )
    .action(run(async () => (await import('../actions/topics-offsets.js')).topicOffsets));
  topics
    .command('verify-replicas')
    .description('compare what the replicas of partitions hold, by checksum, up to the high watermark')
    .argument('[name...]', "all topics if none is named; 'orders.*' is a pattern")
    .option('--since <time>', 'only from the first record at or after this time; times as for consume', momentFlag)
    .option('--timeout-ms <ms>', 'a replica that sends nothing for this long is behind', wholeNumber(1), 5000)
    .addHelpText(
      'after',
      `
Reads each replica in full from its own broker, so it needs READ on the topics and a route to every broker. Replicas of
a compacted topic must agree on the records that both have and on the latest value of every key. Exits with status 1
if a replica differs, is behind, or cannot be read.`,
    )
    .action(run(async () => (await import('../actions/topics-verify-replicas.js')).verifyReplicas));
  takesBoth(topics.command('copy'), 'config')
    .description('make a topic with the partitions, the configuration and all records of another one')
    .argument('<from>')
    .argument('<to>', 'the new topic')
    .option('-c, --config <key=value>', 'another configuration than that of the first; may be repeated', setting)
    .option('--since <time>', 'only records from then on; times as for consume', momentFlag)
    .addHelpText(
      'after',
      `
Records keep their keys, headers, times and partitions, and get new offsets. What comes while it copies is left out.`,
    )
    .action(run(async () => (await import('../actions/topics-copy.js')).copyTopic));
  takesBoth(topics.command('alter'), 'config')
    .description('add partitions or change the configuration of a topic')
    .argument('<name>')
    .option('-p, --partitions <n>', 'the new number of partitions; it can only grow', wholeNumber(1, 2 ** 31 - 1))
    .option(
      '--replica-assignment <list>',
      'with --partitions: brokers of each new partition, or of each there will be, the preferred leader first: 1:2,2:3',
      replicaAssignment,
    )
    .option(
      '-c, --config <key=value>',
      'set a configuration of the topic, such as retention.ms=7d; may be repeated',
      setting,
    )
    .option('--delete-config <key>', 'give a configuration back to its default; may be repeated', gather)
    .addOption(yes())
    .action(run(async () => (await actions()).alterTopic));
  topics
    .command('delete')
    .description('delete topics with their records')
    .argument('<name...>')
    .option('--if-exists', 'a topic that does not exist is no error')
    .addOption(yes())
    .action(run(async () => (await actions()).deleteTopics));
  topics
    .command('delete-records')
    .description('delete the oldest records of partitions: all before an offset, a time, or the end')
    .argument('[topic...]', 'topics, or some partitions of one: clicks:0,2')
    .option('--before-offset <n>', 'those before this offset, of one partition', wholeNumber(0))
    .addOption(
      new Option('--before <time>', 'those before the first record at or after this time; times as for consume --since')
        .argParser(momentFlag)
        .conflicts('beforeOffset'),
    )
    .addOption(new Option('--all', 'all records that there are now').conflicts(['beforeOffset', 'before']))
    .addOption(
      new Option('--from-file <file>', "what Kafka's kafka-delete-records takes; - reads standard input").conflicts([
        ...['beforeOffset', 'before', 'all'],
      ]),
    )
    .option('--dry-run', 'say what would be deleted, and delete nothing')
    .addOption(yes())
    .action(run(async () => (await import('../actions/topics-delete-records.js')).deleteRecords));
}
