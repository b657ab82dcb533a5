/**
 * The comparison's external dependencies: Kafka's jars from Maven, its Node clients from npm, and a small reader in Go.
 * They are installed once, under .cache/.
 */
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import { createRequire } from 'node:module';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { repository } from '../../support/node-process.js';

const source = path.join(repository, 'test/bench/kafka');
const cache = path.join(repository, '.cache/bench-kafka');
const jars = path.join(cache, 'jars');
const packages = { '@node-rs/crc32': '1.10.8', '@platformatic/kafka': '1.35.0', kafkajs: '2.2.4' };

export const classPath = path.join(jars, '*');
export const goReader = path.join(cache, 'consume');
export const log4jFile = path.join(source, 'log4j2.properties');

export function installPeers(): void {
  fs.mkdirSync(cache, { recursive: true });
  const run = (command: string, args: readonly string[], cwd: string): void => {
    console.error(`$ ${command} ${args.join(' ')}`);
    execFileSync(command, args, { cwd, stdio: ['ignore', 'inherit', 'inherit'] });
  };
  if (!fs.existsSync(jars)) {
    const copied = `${jars}.new`;
    const options = [`-DoutputDirectory=${copied}`, '-DincludeScope=runtime'];
    run('mvn', ['-q', '-B', 'dependency:copy-dependencies', ...options], source);
    fs.renameSync(copied, jars);
  }
  if (!fs.existsSync(path.join(cache, 'node_modules/kafkajs'))) {
    fs.writeFileSync(path.join(cache, 'package.json'), JSON.stringify({ private: true, dependencies: packages }));
    run('npm', ['install', '--no-audit', '--no-fund', '--loglevel=error'], cache);
  }
  if (!fs.existsSync(goReader)) run('go', ['build', '-o', goReader, '.'], path.join(source, 'go'));
}

export function versions(): string {
  const jar = fs.readdirSync(jars).find((file) => file.startsWith('kafka-clients-')) ?? '';
  const java = execFileSync('java', ['--version'], { encoding: 'utf8' }).split('\n')[0] ?? '';
  return [
    `Apache Kafka ${jar.slice('kafka-clients-'.length, -'.jar'.length)}`,
    java,
    `Node ${process.versions.node}`,
    `@platformatic/kafka ${packages['@platformatic/kafka']}`,
    `kafkajs ${packages.kafkajs}`,
  ].join(', ');
}

const requirePeer = createRequire(path.join(cache, 'package.json'));

/** The part of kafkajs that is used here. */
export interface Kafkajs {
  readonly Kafka: new (
    options: object,
  ) => { admin(): KafkaAdmin; producer(options: object): KafkajsProducer; consumer(options: object): KafkajsConsumer };
  readonly logLevel: { readonly NOTHING: number; readonly ERROR: number };
  readonly Partitioners: { readonly DefaultPartitioner: unknown };
}
export interface KafkaAdmin {
  connect(): Promise<void>;
  disconnect(): Promise<void>;
  describeCluster(): Promise<{ readonly brokers: readonly unknown[] }>;
  createTopics(request: object): Promise<boolean>;
  deleteTopics(request: { readonly topics: readonly string[] }): Promise<void>;
  fetchTopicOffsets(topic: string): Promise<readonly { readonly high: string }[]>;
}
export interface KafkajsProducer {
  connect(): Promise<void>;
  disconnect(): Promise<void>;
  send(request: object): Promise<unknown>;
}
export interface KafkajsConsumer {
  readonly events: { readonly GROUP_JOIN: string };
  connect(): Promise<void>;
  disconnect(): Promise<void>;
  subscribe(request: object): Promise<void>;
  on(event: string, listener: () => void): void;
  run(options: {
    autoCommit: boolean;
    eachBatchAutoResolve: boolean;
    eachBatch: (got: { batch: { messages: readonly { value: Buffer }[] } }) => Promise<void>;
  }): Promise<void>;
}
export const kafkajs = (): Kafkajs => requirePeer('kafkajs') as Kafkajs;

/** The part of @platformatic/kafka that is used here. */
export interface Platformatic {
  readonly Producer: new (options: object) => { send(request: object): Promise<unknown>; close(): Promise<void> };
  readonly Consumer: new (options: object) => PlatformaticConsumer;
}
export interface PlatformaticConsumer {
  consume(options: object): Promise<NodeJS.ReadableStream>;
  close(force?: boolean): Promise<void>;
}
export const platformatic = async (): Promise<Platformatic> =>
  (await import(pathToFileURL(requirePeer.resolve('@platformatic/kafka')).href)) as Platformatic;
