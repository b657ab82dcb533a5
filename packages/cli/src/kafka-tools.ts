/**
 * Maps Apache Kafka's command-line tools to the equivalent Barnabas commands. This is plain data without imports,
 * because the help and error messages of every command use it.
 */
export interface KafkaTool {
  /** Without `.sh`. */
  readonly name: string;
  /** The command, or undefined where no command is needed. */
  readonly command?: string;
  /** How the usual calls are written here, or what to use instead. */
  readonly meaning: string;
}

const tool = (name: string, command: string, meaning: string): KafkaTool => ({ name, command, meaning });
const none = (name: string, meaning: string): KafkaTool => ({ name, meaning });

const PERF_TEST = 'the topic is --topic, --num-records is --records, --throughput is --rate';
const SERVER_STOP = 'send SIGTERM to "barnabas start": it hands its leaderships over first';
const NO_ZOOKEEPER = 'there is no ZooKeeper here: controllers keep the metadata; see "barnabas quorum describe"';

export const KAFKA_TOOLS: readonly KafkaTool[] = [
  tool(
    'kafka-topics',
    'topics',
    '--describe --topic T is "topics describe T"; --create, --list, --alter, --delete alike',
  ),
  tool(
    'kafka-consumer-groups',
    'groups',
    '--describe --group G is "groups describe G"; --reset-offsets, --delete alike',
  ),
  tool(
    'kafka-configs',
    'configs',
    'with --entity-type, --entity-name, --add-config; passwords are set by "barnabas users"',
  ),
  tool('kafka-console-producer', 'produce', '--topic T is "produce T"; lines of standard input become records'),
  tool(
    'kafka-console-consumer',
    'consume',
    '--topic T is "consume T"; --from-beginning, --group, --partition, --offset alike',
  ),
  tool('kafka-acls', 'acls', '--add, --list and --remove are "acls add", "acls list" and "acls remove"'),
  tool('kafka-get-offsets', 'topics offsets', '--topic T --time -2 is "topics offsets T --time earliest"'),
  tool('kafka-reassign-partitions', 'reassign', 'with the same plans; --reassignment-json-file is --plan'),
  tool('kafka-leader-election', 'leader-election', '--election-type is --type, --path-to-json-file is --from-file'),
  tool('kafka-preferred-replica-election', 'leader-election', 'add --type preferred --all'),
  tool('kafka-log-dirs', 'log-dirs', '--describe is "log-dirs describe"; --topic-list names are arguments'),
  tool('kafka-delete-records', 'topics delete-records', '--offset-json-file is --from-file'),
  tool(
    'kafka-replica-verification',
    'topics verify-replicas',
    'compares once and ends; --topics-include P is an argument, --time is --since',
  ),
  tool('kafka-dump-log', 'log dump', 'takes a directory instead of --files; --print-data-log is --records'),
  tool(
    'kafka-transactions',
    'transactions',
    'list, describe, describe-producers, find-hanging and abort have the same names',
  ),
  tool('kafka-metadata-quorum', 'quorum', 'describe --status and --replication alike; add-controller is add-voter'),
  tool('kafka-metadata-shell', 'quorum shell', '--directory names the data directory of a stopped controller'),
  tool('kafka-features', 'features', 'describe, upgrade and downgrade have the same names'),
  tool('kafka-storage', 'storage', 'format, info and random-uuid have the same names'),
  tool('kafka-cluster', 'cluster', 'cluster-id is "cluster describe", unregister is "brokers unregister"'),
  tool(
    'kafka-delegation-tokens',
    'delegation-tokens',
    '--create, --describe, --renew, --expire are create, list, renew, expire',
  ),
  tool('kafka-client-metrics', 'configs', 'add --client-metrics NAME; "explain client-metrics" lists the keys'),
  tool('kafka-share-groups', 'share-groups', '--describe --group G is "share-groups describe G"'),
  tool('kafka-streams-groups', 'streams', '--describe --group G is "streams describe G"'),
  tool('kafka-groups', 'groups list', 'share groups are in "barnabas share-groups list"'),
  tool('kafka-console-share-consumer', 'share-groups consume', '--topic T --group G is "share-groups consume G T"'),
  tool('kafka-streams-application-reset', 'streams reset', '--application-id A is "streams reset A"'),
  tool('kafka-producer-perf-test', 'bench produce', PERF_TEST),
  tool('kafka-consumer-perf-test', 'bench consume', 'the topic is --topic, --messages is --records'),
  tool('kafka-e2e-latency', 'bench e2e', 'measures from send to receipt at a fixed rate'),
  tool(
    'kafka-verifiable-producer',
    'verifiable produce',
    'prints the same events, a JSON line each; --topic T is "verifiable produce T"',
  ),
  tool(
    'kafka-verifiable-consumer',
    'verifiable consume',
    'prints the same events, a JSON line each; --group-id is --group',
  ),
  tool('kafka-server-start', 'start', '"start --config server.properties" reads a configuration of Kafka'),
  tool(
    'kafka-mirror-maker',
    'mirrors',
    '"mirrors import connect-mirror-maker.properties" takes its configuration over',
  ),
  tool(
    'connect-mirror-maker',
    'mirrors',
    '"mirrors import connect-mirror-maker.properties" takes its configuration over',
  ),
  tool('connect-distributed', 'connect start', 'workers with the same group.id share the connectors'),
  tool('connect-standalone', 'connect start', 'add --standalone, and the files of its connectors'),
  tool('kafka-avro-console-producer', 'produce', 'add --value-schema SUBJECT'),
  tool('kafka-avro-console-consumer', 'consume', 'add --decode'),
  tool('kafka-json-schema-console-producer', 'produce', 'add --value-schema SUBJECT'),
  tool('kafka-json-schema-console-consumer', 'consume', 'add --decode'),
  tool('kafka-protobuf-console-producer', 'produce', 'add --value-schema SUBJECT'),
  tool('kafka-protobuf-console-consumer', 'consume', 'add --decode'),
  tool('ksql', 'sql', 'most statements of ksqlDB'),
  none(
    'kafka-broker-api-versions',
    '"barnabas features describe" tells what the nodes support; this tool itself works over the Kafka port',
  ),
  none(
    'kafka-jmx',
    'every process shows its metrics at GET /metrics; "barnabas explain NAME" finds one by its name in JMX',
  ),
  none('kafka-server-stop', SERVER_STOP),
  none('trogdor', 'no agents: "barnabas bench" makes load, "barnabas verifiable" checks it'),
  none('zookeeper-shell', NO_ZOOKEEPER),
  none('zookeeper-server-start', NO_ZOOKEEPER),
];
