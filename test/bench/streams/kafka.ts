/** Runs Apache Kafka locally, from Maven: one broker and the benchmark's Java program. Requires Java 17 and Maven. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import path from 'node:path';
import { reservePorts } from '../../support/ports.js';
import type { Kind } from './workloads.js';

const project = path.resolve(__dirname, '../../../../test/bench/streams/java');
const target = path.join(project, 'target');
const CLASS_PATH = `${target}/jars/*:${target}/classes`;
/** The JVM options of Kafka's own scripts. */
const BROKER = ['-Xmx1g', '-server', '-XX:+UseG1GC', '-XX:MaxGCPauseMillis=20'];

function compile(): void {
  const options = { cwd: project, stdio: 'inherit' } as const;
  if (!fs.existsSync(`${target}/jars`)) {
    execFileSync('mvn', ['-q', '-B', 'dependency:copy-dependencies', `-DoutputDirectory=${target}/jars`], options);
  }
  execFileSync('javac', ['-cp', `${target}/jars/*`, '-d', `${target}/classes`, 'Bench.java'], options);
}

export async function measureKafka(records: number, directory: string): Promise<Record<Kind, number>> {
  compile();
  const [port, controller] = await reservePorts(2);
  const bootstrap = `127.0.0.1:${port}`;
  const settings = {
    'process.roles': 'broker,controller',
    'node.id': 1,
    'controller.quorum.voters': `1@127.0.0.1:${controller}`,
    listeners: `PLAINTEXT://${bootstrap},CONTROLLER://127.0.0.1:${controller}`,
    'controller.listener.names': 'CONTROLLER',
    'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT',
    'log.dirs': path.join(directory, 'kafka'),
    'offsets.topic.replication.factor': 1,
    'transaction.state.log.replication.factor': 1,
    'transaction.state.log.min.isr': 1,
    'group.initial.rebalance.delay.ms': 0,
  };
  const file = path.join(directory, 'server.properties');
  fs.writeFileSync(
    file,
    Object.entries(settings)
      .map(([key, value]) => `${key}=${value}\n`)
      .join(''),
  );
  const format = ['kafka.tools.StorageTool', 'format', '-t', 'QmFybmFiYXNCZW5jaG1hcg', '-c', file];
  execFileSync('java', ['-cp', CLASS_PATH, ...format], { stdio: 'ignore' });
  const log = fs.openSync(path.join(directory, 'kafka.log'), 'a');
  const broker = spawn('java', [...BROKER, '-cp', CLASS_PATH, 'kafka.Kafka', file], { stdio: ['ignore', log, log] });
  const end = () => broker.kill('SIGKILL');
  process.once('exit', end);
  try {
    const bench = ['-cp', CLASS_PATH, 'Bench', bootstrap, String(records), path.join(directory, 'kafka-state')];
    const java = spawn('java', bench, { stdio: ['ignore', 'pipe', log] });
    let text = '';
    java.stdout?.on('data', (data) => (text += String(data)));
    const [code] = (await once(java, 'close')) as [number];
    const line = text.split('\n').find((candidate) => candidate.startsWith('{'));
    if (code !== 0 || line === undefined) {
      throw new Error(
        `The Kafka benchmark exited with ${code}: ${fs.readFileSync(path.join(directory, 'kafka.log'), 'utf8').slice(-2_000)}`,
      );
    }
    return JSON.parse(line) as Record<Kind, number>;
  } finally {
    const exited = once(broker, 'exit');
    end();
    await exited;
    process.removeListener('exit', end);
  }
}
