// The table of long test suites and benchmarks, which `npm run suite` lists and runs.
// An entry is a description and the arguments for `node`. Each program's header documents its options.

const program = (file) => [`test/dist/${file}.js`];
/** A larger young generation saves garbage collection in programs that allocate many short-lived objects. */
const YOUNG_HEAP = ['--min-semi-space-size=64', '--max-semi-space-size=64'];
const jest = (...args) => [...YOUNG_HEAP, 'node_modules/jest/bin/jest.js', ...args];

export const suites = {
  Integration: {
    integration: ['Jest tests that start real nodes', jest('--config', 'config/jest.integration.config.cjs')],
    snippets: ['the commands in the README and the examples', ['scripts/snippets.mjs']],
    packages: ['the packages, installed outside the clone', ['scripts/packages.mjs']],
    lts: ['the main paths on the current LTS release of Node.js', ['scripts/lts.mjs']],
    data: ['100 MB of real text, written and read back', program('integration/data/main')],
    console: ['the web console in Chromium', program('integration/console/main')],
    'sign-on': ["the console's single sign-on in Chromium, with a real provider", program('integration/sign-on/main')],
    'k8s:cluster': ['the chart on a real Kubernetes cluster, under load', program('integration/k8s/cluster/main')],
    'k8s:server': ['the chart against a Kubernetes API server', program('integration/k8s/main')],
    'k8s:operator': ['the operator against a Kubernetes API server', program('integration/k8s/operator')],
    containers: ['the image and compose.yaml in network namespaces', program('integration/containers/main')],
  },
  Faults: {
    sim: ['whole clusters in virtual time', [...YOUNG_HEAP, 'packages/tools/sim/dist/main.js']],
    'injected-bugs': ['the simulator detects each injected bug', [...YOUNG_HEAP, 'scripts/injected-bugs.mjs']],
    crash: ['acknowledged records survive SIGKILL', program('faults/crash/main')],
    fuzz: ['every parser and port under generated input', program('faults/fuzz/main')],
    'fuzz:large': ['how long the largest requests block the event loop', program('faults/fuzz/large-main')],
    recovery: ['the runbooks for lost controllers, and a careless operator', program('faults/recovery/disasters')],
    backups: ['backups and restores by a careless operator', program('faults/backups/main')],
    canary: ['deleted, erased and encrypted records are in no unlisted file', program('faults/canary/main')],
    power: ['power cuts on real ext4 and XFS, as root', program('faults/power/main')],
    healing: ['a broker is lost and another added, without an operator', program('faults/recovery/healing')],
    quorum: ['controllers while their leader is killed', program('faults/quorum/main')],
    model: ['founding, voter replacement and recovery, checked with Spin', program('faults/model/main')],
    repair: ['a different block is overwritten on each of three replicas', program('faults/repair/main')],
    'replace-disks': ['each disk in turn is replaced under load', program('faults/chaos/replace-disks')],
    'hung-disk': ['the disks of a leader and a controller hang under load', program('faults/hung-disk/main')],
    chaos: ['a cluster under process, network and disk faults', program('faults/chaos/main')],
    'chaos:transactions': [
      'transactions of kafkajs and librdkafka under delays',
      program('faults/chaos/kafka-transactions'),
    ],
    restarts: ['a rolling restart of all nodes under load', program('faults/chaos/restarts')],
    'exactly-once': ['a transactional pipeline under faults', program('faults/exactly-once/main')],
    groups: ['consumer groups under faults', program('faults/groups/main')],
    rolling: ["a rolling restart of a group's members", program('faults/groups/rolling-restart')],
    queues: ['share groups while workers and brokers are killed', program('faults/queues/main')],
    streams: ['a streams application while instances are killed', program('faults/streams/main')],
    connect: ['Connect while workers are killed', program('faults/connect/main')],
    connectors: ['the bundled connectors against real servers, under faults', program('faults/connectors/main')],
    mirrors: ['failover to a mirror cluster, and failback', program('faults/mirrors/main')],
    'ordinary-life': [
      'Streams, SQL and a sink through a deployment, added partitions and a failback',
      program('faults/ordinary-life/main'),
    ],
    security: ['securing a running cluster and renewing its certificates', program('faults/security/main')],
    overload: ["thousands of clients under the chart's memory limits, in cgroups", program('faults/overload/main')],
    alerts: ['each alert fires, and its runbook resolves it', program('faults/alerts/main')],
  },
  Compatibility: {
    libraries: ['linters, type checks and tests of the Python and Go libraries', program('conformance/libraries')],
    conformance: ['all client libraries under the same faults, also through nginx', program('conformance/main')],
    'fake-cluster': ['the conformance scenarios against FakeCluster', program('conformance/fake-cluster')],
    loader: ['a Python program loads PostgreSQL while both are killed', program('conformance/loader')],
    pipeline: ['a Python pipeline behind HAProxy while its gateways restart', program('conformance/pipeline')],
    interop: ['example clients in eight languages', ['scripts/interop.mjs']],
    'kafka-programs': ["Apache Kafka's tools and Java clients", program('compatibility/kafka-programs/main')],
    'kafka-suites': ['the test suites of Kafka client libraries', program('compatibility/kafka-suites/main')],
    gaps: ['six Kafka clients reading across offset gaps', program('compatibility/gaps/main')],
    'from-kafka': ['migrating a cluster from Apache Kafka', program('compatibility/from-kafka/main')],
    schemas: ["the schema registry with Confluent's serializers", program('compatibility/schemas/main')],
    'typed-values': [
      'generated schemas and values between all serializers',
      program('compatibility/typed-values/main'),
    ],
    sql: ['SQL results compared with PostgreSQL', program('compatibility/sql/main')],
    patterns: ['Java regular expressions compared with a JVM', program('compatibility/patterns/main')],
    'streams:oracle': ['streams results compared with Kafka Streams', program('compatibility/streams/main')],
    proxies: ['the configurations of docs/proxies.md against real proxies', program('compatibility/proxies/main')],
    s3: ['S3 requests against moto and SeaweedFS', program('compatibility/s3/main')],
    kerberos: ['authentication with tickets from MIT Kerberos', ['scripts/kerberos.mjs']],
    upgrade: ['rolling upgrades from earlier releases, and a rollback', program('compatibility/upgrade/main')],
    'previous-release': [
      "the last release's own tests against the current code",
      program('compatibility/previous-release/main'),
    ],
  },
  Benchmarks: {
    bench: ['throughput and latency, compared with the limits of the machine', program('bench/main')],
    'bench:kafka': ['Barnabas compared with Apache Kafka', program('bench/kafka/main')],
    'bench:counts': [
      'CPU time and memory by the number of users, groups, topics and more',
      program('bench/counts/main'),
    ],
    'bench:nats': ['Go services on Barnabas and on NATS JetStream', program('bench/nats/main')],
    'bench:queues': ['share groups compared with RabbitMQ', program('bench/queues/main')],
    'bench:streams': ['the streams library compared with Kafka Streams', program('bench/streams/main')],
    'bench:client-costs': [
      'what a filter saves, and the Python queue worker beside the TypeScript one',
      program('conformance/performance-comparisons'),
    ],
    'bench:clients': ['throughput of the Go and Python libraries', program('conformance/throughput')],
    'bench:test-server': ['the start and reset of a test server', program('bench/test-server')],
    'bench:restarts': [
      'pauses during a rolling restart of all nodes, limited to 2 s',
      [...program('faults/chaos/restarts'), '--pause-ms', '2000'],
    ],
    'bench:rolling': [
      "pauses during a rolling restart of a group's members, limited to 200 ms",
      [...program('faults/groups/rolling-restart'), '--check'],
    ],
    'bench:quorum': [
      'time until a new controller leads, limited to two election timeouts',
      [...program('faults/quorum/main'), '--check'],
    ],
    'bench:overload': [
      'latency beside 5,000 stalled consumers, limited to three times the usual',
      [...program('faults/overload/main'), '--check', '--loads', 'consumers'],
    ],
    failover: ['time until writes resume after a broker is lost', program('faults/chaos/failover')],
    disks: ['sync rate of file systems', program('bench/disks')],
    'queues:waiting': ['coordinator load time with many delayed records', program('faults/queues/delayed-records')],
  },
};

const JAVA = ['java', 'maven'];

/**
 * The tools of tools.cjs that a suite always needs. Its program requires those that depend on its options.
 * @type {Record<string, string[]>}
 */
export const toolsOf = {
  snippets: ['namespaces', 'python', 'go'],
  packages: ['git'],
  console: ['chromium', 'nginx', 'haproxy'],
  'sign-on': ['chromium'],
  'k8s:server': ['helm'],
  'k8s:operator': ['helm'],
  containers: ['namespaces'],
  model: ['spin', 'cc'],
  'hung-disk': ['cc'],
  'chaos:transactions': ['python'],
  alerts: ['prometheus', 'cc', 'strace', 'ext4'],
  libraries: ['python', 'go', 'cc'],
  conformance: ['python', 'go', 'nginx'],
  loader: ['python'],
  pipeline: ['python', 'haproxy'],
  interop: ['python', 'go', 'jq', 'grpcurl', 'openssl'],
  'kafka-programs': JAVA,
  'kafka-suites': ['python', 'go', 'cc', 'ssl-headers'],
  gaps: [...JAVA, 'python', 'go'],
  'from-kafka': [...JAVA, 'go'],
  schemas: ['python'],
  'typed-values': ['python', 'go'],
  sql: ['python'],
  patterns: ['java'],
  'streams:oracle': JAVA,
  s3: ['seaweedfs'],
  kerberos: ['kerberos', 'cc', 'python'],
  upgrade: ['git'],
  'previous-release': ['git'],
  'bench:kafka': [...JAVA, 'go'],
  'bench:nats': ['go'],
  'bench:queues': ['rabbitmq'],
  'bench:streams': JAVA,
};
