/** The migration: writes data to Kafka, mirrors it, and compares both clusters. */
import fs from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { KafkaServer } from '../../bench/kafka/servers.js';
import { classPath, kafkajs } from '../../bench/kafka/external-dependencies.js';
import { runClient } from '../../bench/kafka/processes.js';
import { NodeProcess, program } from '../../support/node-process.js';
import { reservePorts } from '../../support/ports.js';
import { isMetInTime } from '../../support/until.js';

const CODECS = ['none', 'gzip', 'snappy', 'lz4', 'zstd'];
const RECORDS_PER_CODEC = 2_000;
const PASSWORD = 'let me in';

interface Message {
  readonly partition: number;
  readonly key: string | null;
  readonly value: string | null;
  readonly headers?: Readonly<Record<string, string>>;
}
interface Producing {
  send(request: object): Promise<unknown>;
}
/** The part of kafkajs that is needed in addition to the benchmark's. */
interface Client {
  producer(options: object): Producing & {
    connect(): Promise<void>;
    disconnect(): Promise<void>;
    transaction(): Promise<Producing & { commit(): Promise<void>; abort(): Promise<void> }>;
  };
  admin(): {
    connect(): Promise<void>;
    disconnect(): Promise<void>;
    createTopics(request: object): Promise<unknown>;
    setOffsets(request: object): Promise<void>;
  };
}

export class Move {
  readonly #kafka: KafkaServer;
  readonly #problems: string[] = [];
  readonly #startedAt = performance.now();
  #node: NodeProcess | undefined;
  #bootstrap = '127.0.0.1:7600';
  /** Kafka's listener with TLS and SASL. */
  #secured = '';

  constructor(private readonly directory: string) {
    this.#kafka = new KafkaServer(path.join(directory, 'kafka'), 1, (client, controller) => {
      const secured = `SECURED://${this.#secured}`;
      const listenerPrefix = 'listener.name.secured';
      const modules = 'org.apache.kafka.common.security';
      return {
        listeners: `PLAINTEXT://${client},${secured},CONTROLLER://${controller}`,
        'advertised.listeners': `PLAINTEXT://${client},${secured}`,
        'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,SECURED:SASL_SSL,CONTROLLER:PLAINTEXT',
        [`${listenerPrefix}.ssl.keystore.type`]: 'PEM',
        [`${listenerPrefix}.ssl.keystore.location`]: path.join(directory, 'certs/node.pem'),
        [`${listenerPrefix}.sasl.enabled.mechanisms`]: 'PLAIN,SCRAM-SHA-512',
        [`${listenerPrefix}.plain.sasl.jaas.config`]: `${modules}.plain.PlainLoginModule required user_mirror="${PASSWORD}";`,
        [`${listenerPrefix}.scram-sha-512.sasl.jaas.config`]: `${modules}.scram.ScramLoginModule required;`,
      };
    });
  }

  async run(): Promise<readonly string[]> {
    try {
      fs.mkdirSync(path.join(this.directory, 'kafka'), { recursive: true });
      fs.writeFileSync(path.join(this.directory, 'password'), `${PASSWORD}\n`);
      const [port = 0] = await reservePorts(1);
      this.#secured = `127.0.0.1:${port}`;
      await this.#barnabas('certs', 'dev', '--directory', path.join(this.directory, 'certs'));
      await this.#kafka.launch();
      await this.#kafka.serving();
      this.#step('Apache Kafka serves');
      const client = new (kafkajs().Kafka)({
        clientId: 'move',
        brokers: this.#kafka.bootstrap.split(','),
        logLevel: kafkajs().logLevel.NOTHING,
      }) as unknown as Client;
      await this.#write(client);
      await this.#follow();
      await this.#writeMore(client);
      await this.#caughtUp();
      await this.#compare();
      await this.#promote();
    } catch (error) {
      this.#problems.push(error instanceof Error ? (error.stack ?? error.message) : String(error));
    } finally {
      await this.#node?.stop();
      await this.#kafka.stop();
    }
    return this.#problems;
  }

  /** Data that is written before the link exists. */
  async #write(client: Client): Promise<void> {
    const admin = client.admin();
    await admin.connect();
    const entries = (settings: Readonly<Record<string, string>>) =>
      Object.entries(settings).map(([name, value]) => ({ name, value }));
    const compacted = { 'cleanup.policy': 'compact', 'segment.ms': '1000', 'min.cleanable.dirty.ratio': '0.01' };
    await admin.createTopics({
      waitForLeaders: true,
      topics: [
        { topic: 'orders', numPartitions: 3, replicationFactor: 1, configEntries: entries({ 'retention.ms': '-1' }) },
        { topic: 'codecs', numPartitions: 1, replicationFactor: 1 },
        { topic: 'table', numPartitions: 1, replicationFactor: 1, configEntries: entries(compacted) },
      ],
    });
    const producer = client.producer({ allowAutoTopicCreation: false });
    await producer.connect();
    const order = (at: number): Message => ({
      partition: at % 3,
      key: at % 10 === 0 ? null : `customer-${at % 7}`,
      value: at % 11 === 0 ? null : `order ${at}`,
      ...(at % 4 === 0 && { headers: { source: 'shop', at: String(at) } }),
    });
    for (let position = 0; position < 300; position += 30) {
      await producer.send({
        topic: 'orders',
        messages: Array.from({ length: 30 }, (_, index) => order(position + index)),
      });
      await producer.send({ topic: 'table', messages: [{ key: `k${position % 60}`, value: `${position}` }] });
    }
    await producer.disconnect();
    await this.#transactions(client, 'before');
    for (const codec of CODECS) await this.#perf(codec);
    await sleep(1_500);
    // Rolls the previous segment, because only closed segments are compacted.
    const last = client.producer({});
    await last.connect();
    await last.send({ topic: 'table', messages: [{ key: 'last', value: 'one' }] });
    await last.disconnect();
    const cut = path.join(this.directory, 'cut.json');
    fs.writeFileSync(cut, JSON.stringify({ version: 1, partitions: [{ topic: 'orders', partition: 0, offset: 7 }] }));
    const servers = ['--bootstrap-server', this.#kafka.bootstrap];
    const user = ['--entity-type', 'users', '--entity-name', 'mirror'];
    const password = ['--add-config', `SCRAM-SHA-512=[password=${PASSWORD}]`];
    await this.#java('org.apache.kafka.tools.ConfigCommand', [...servers, '--alter', ...user, ...password]);
    await this.#java('org.apache.kafka.tools.DeleteRecordsCommand', [...servers, '--offset-json-file', cut]);
    const positions = [
      { partition: 0, offset: '20' },
      { partition: 1, offset: '11' },
    ];
    await admin.setOffsets({ groupId: 'billing', topic: 'orders', partitions: positions });
    await admin.disconnect();
    this.#step('Kafka has its records and the group billing');
  }

  async #transactions(client: Client, name: string): Promise<void> {
    const producer = client.producer({ transactionalId: `move-${name}`, idempotent: true, maxInFlightRequests: 1 });
    await producer.connect();
    for (const outcome of ['commit', 'abort', 'commit'] as const) {
      const transaction = await producer.transaction();
      const messages = Array.from({ length: 5 }, (_, index) => ({ key: 'tx', value: `${name} ${outcome} ${index}` }));
      await transaction.send({ topic: 'orders', messages });
      await transaction[outcome]();
    }
    await producer.disconnect();
  }

  /** Kafka's own producer. */
  async #perf(codec: string): Promise<void> {
    const properties = [`bootstrap.servers=${this.#kafka.bootstrap}`, `compression.type=${codec}`, 'linger.ms=5'];
    const load = ['--topic', 'codecs', '--num-records', `${RECORDS_PER_CODEC}`, '--record-size', '200'];
    const args = [...load, '--throughput', '-1', '--producer-props', ...properties];
    await this.#java('org.apache.kafka.tools.ProducerPerformance', args);
  }

  #java(tool: string, args: readonly string[]): Promise<string> {
    return runClient('java', ['-Xmx256m', '-cp', classPath, tool, ...args], path.join(this.directory, 'tools.log'));
  }

  async #follow(): Promise<void> {
    const ports = ['--port', '--http-port', '--broker-port', '--controller-port'].flatMap((name) => [name, '0']);
    this.#node = new NodeProcess({
      args: ['start', '--json', ...ports, '--data-dir', path.join(this.directory, 'barnabas')],
      logFile: path.join(this.directory, 'barnabas.log'),
    });
    this.#bootstrap = (await this.#node.ready).bootstrap;
    const security = {
      'security.protocol': 'SASL_SSL',
      'ssl.truststore.location': path.join(this.directory, 'certs/ca.pem'),
      'sasl.username': 'mirror',
      'sasl.password.location': path.join(this.directory, 'password'),
    };
    const settings = Object.entries(security).flatMap(([key, value]) => ['--set', `${key}=${value}`]);
    await this.#barnabas('mirrors', 'create', 'from-kafka', '--source', this.#secured, '--from-kafka', ...settings);
    await this.#until('mirrors by PLAIN', ({ topics }) => topics.length === 3);
    await this.#barnabas('mirrors', 'alter', 'from-kafka', '--set', 'sasl.mechanism=SCRAM-SHA-512');
    this.#step('the link is there');
  }

  #barnabas(...args: string[]): Promise<string> {
    const log = path.join(this.directory, 'tools.log');
    return runClient(process.execPath, [program, ...args, '--bootstrap', this.#bootstrap], log);
  }

  /** Data that is written while mirroring. */
  async #writeMore(client: Client): Promise<void> {
    await this.#transactions(client, 'after');
    for (const codec of CODECS) await this.#perf(codec);
    const admin = client.admin();
    await admin.connect();
    await admin.setOffsets({ groupId: 'billing', topic: 'orders', partitions: [{ partition: 2, offset: '9' }] });
    await admin.disconnect();
  }

  async #caughtUp(): Promise<void> {
    await this.#until('mirrors that are level', ({ links, topics }) => {
      const partitions = topics.flatMap(({ partitions: own }) => own);
      const isLevel = partitions.length === 5 && partitions.every(({ progress }) => progress?.lag === 0);
      return isLevel && links.every(({ problems }) => problems.length === 0);
    });
    this.#step('the mirrors have everything');
    const levelAt = performance.now();
    await this.#until('newer committed offsets', ({ links }, askedAt) =>
      links.every(({ commitsAgeMs = Infinity }) => askedAt - commitsAgeMs > levelAt),
    );
  }

  async #until(what: string, condition: (described: Described, askedAt: number) => boolean): Promise<void> {
    let described = '';
    const isMet = async (): Promise<boolean> => {
      const askedAt = performance.now();
      described = await this.#barnabas('mirrors', 'describe', '--json');
      return condition(JSON.parse(described) as Described, askedAt);
    };
    if (!(await isMetInTime(isMet, { intervalMs: 500 })))
      throw new Error(`Timed out waiting for ${what}: ${described}`);
  }

  /** Reads with Kafka's console consumer and with ours, in the same format. */
  async #compare(): Promise<void> {
    for (const topic of ['orders', 'codecs', 'table']) {
      for (const isolation of ['read_uncommitted', 'read_committed']) {
        const [theirs, ours] = [await this.#readKafka(topic, isolation), await this.#readBarnabas(topic, isolation)];
        if (theirs.length === 0) this.#problems.push(`${topic}: Kafka's consumer read nothing`);
        const position = theirs.findIndex((line, index) => line !== ours[index]);
        if (position >= 0 || ours.length !== theirs.length) {
          const pair = `${JSON.stringify(theirs[position])} at Kafka, ${JSON.stringify(ours[position])} here`;
          this.#problems.push(`${topic}, ${isolation}: ${theirs.length} and ${ours.length} records, ${pair}`);
        }
        this.#step(`${topic}, ${isolation}: ${theirs.length} records compared`);
      }
    }
    const committed = JSON.parse(await this.#barnabas('groups', 'describe', 'billing', '--json')) as unknown;
    const committedJson = JSON.stringify(committed);
    for (const [partition, offset] of [
      [0, 20],
      [1, 11],
      [2, 9],
    ]) {
      if (!new RegExp(`"partition":${partition}[^}]*"committed(Offset)?":${offset}\\b`).test(committedJson)) {
        this.#problems.push(`billing is not at offset ${offset} of partition ${partition}: ${committedJson}`);
      }
    }
  }

  async #readKafka(topic: string, isolation: string): Promise<readonly string[]> {
    const columns = ['partition', 'offset', 'timestamp', 'headers', 'key'].map((name) => `print.${name}=true`);
    const formatter = [...columns, 'null.literal=NULL'].flatMap((property) => ['--formatter-property', property]);
    const output = await this.#java('org.apache.kafka.tools.consumer.ConsoleConsumer', [
      ...['--bootstrap-server', this.#kafka.bootstrap, '--topic', topic, '--from-beginning', '--timeout-ms', '20000'],
      ...['--isolation-level', isolation, ...formatter],
    ]);
    const form = /^(?:CreateTime|LogAppendTime):(\d+)\tPartition:(\d+)\tOffset:(\d+)\t(.*)$/;
    const lines = output.split('\n').flatMap((line) => {
      const match = form.exec(line);
      return match === null
        ? []
        : [`${match[2]} ${match[3]} ${match[1]} ${(match[4] ?? '').replace('NO_HEADERS', '')}`];
    });
    return sortLines(lines);
  }

  async #readBarnabas(topic: string, isolation: string): Promise<readonly string[]> {
    const output = await this.#barnabas(
      ...['consume', topic, '--from-beginning', '--exit-at-end', '--isolation-level', isolation, '--format', 'json'],
    );
    const records = output.split('\n').flatMap((line) => (line === '' ? [] : [JSON.parse(line) as PrintedRecord]));
    return sortLines(
      records.map(({ partition, offset, timestamp, headers = [], key, value }) => {
        const displayed = headers.map((header) => `${header.key}:${header.value}`).join(',');
        return `${partition} ${offset} ${timestamp} ${displayed}\t${key ?? 'NULL'}\t${value ?? 'NULL'}`;
      }),
    );
  }

  async #promote(): Promise<void> {
    await this.#barnabas('mirrors', 'promote', 'from-kafka');
    this.#step('promoted');
  }

  #step(text: string): void {
    console.log(`${((performance.now() - this.#startedAt) / 1000).toFixed(0)} s: ${text}`);
  }
}

interface PrintedRecord {
  readonly partition: number;
  readonly offset: number;
  readonly timestamp: number;
  readonly headers?: readonly { readonly key: string; readonly value: string }[];
  readonly key: string | null;
  readonly value: string | null;
}

interface Described {
  readonly links: readonly { readonly problems: readonly string[]; readonly commitsAgeMs?: number }[];
  readonly topics: readonly {
    readonly topic: string;
    readonly partitions: readonly { readonly progress?: { readonly lag: number } }[];
  }[];
}

/** Sorted by partition and offset. */
function sortLines(lines: readonly string[]): readonly string[] {
  const place = (line: string): readonly number[] => line.split(' ', 2).map(Number);
  return [...lines].sort((one, other) => {
    const [a, b] = [place(one), place(other)];
    return (a[0] ?? 0) - (b[0] ?? 0) || (a[1] ?? 0) - (b[1] ?? 0);
  });
}
