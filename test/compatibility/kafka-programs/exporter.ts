/** The OpenTelemetry Collector's Kafka metrics receiver, configured as in its README (exporter/main.go). Needs Go. */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';
import { repository } from '../../support/node-process.js';
import type { Cluster } from './cluster.js';
import { isMetInTime } from '../../support/until.js';
import { COMMITTED, GROUP, OLDEST, PARTITIONS, TOPIC, watchOutage } from './monitoring-fixture.js';
import type { Monitor, Stage } from './monitoring-fixture.js';

const program = path.join(repository, '.cache/kafka-programs/exporter');
/** Off by default. */
const OPTIONAL = ['broker.log_retention_period', 'topic.log_retention_period', 'topic.replication_factor'];
const WEEK_SECONDS = 604_800;

export async function exportMetrics(step: (text: string) => void): Promise<readonly string[]> {
  const cwd = path.join(repository, 'test/compatibility/kafka-programs/exporter');
  await promisify(execFile)('go', ['build', '-o', program, '.'], { cwd });
  return await watchOutage('exporter', step, startExporter);
}

function startExporter({ kafka, directory }: Cluster): Monitor {
  const config = {
    brokers: kafka.split(','),
    scrapers: ['brokers', 'topics', 'consumers'],
    collection_interval: '2s',
    metrics: Object.fromEntries(OPTIONAL.map((name) => [`kafka.${name}`, { enabled: true }])),
  };
  const child = spawn(program, [JSON.stringify(config)]);
  child.stderr.pipe(fs.createWriteStream(path.join(directory, 'exporter.log')));
  const closed = once(child, 'close');
  let newest: ReadonlyMap<string, number> = new Map();
  createInterface({ input: child.stdout }).on('line', (line) => (newest = valuesOf(JSON.parse(line) as Collection)));
  return {
    async checkOutput(stage) {
      const wrong = () => expectedAt(stage).filter(([name, value]) => newest.get(name) !== value);
      await isMetInTime(() => wrong().length === 0);
      return wrong().map(([name, value]) => `${name} is ${newest.get(name)}, not ${value}`);
    },
    async close() {
      child.kill('SIGTERM');
      await closed;
    },
  };
}

function expectedAt({ brokers, end }: Stage): readonly (readonly [name: string, value: number])[] {
  return [
    ['kafka.brokers', brokers.length],
    ...brokers.map((id) => [`kafka.broker.log_retention_period ${id}`, WEEK_SECONDS] as const),
    [`kafka.topic.partitions ${TOPIC}`, PARTITIONS.length],
    [`kafka.topic.replication_factor ${TOPIC}`, 3],
    [`kafka.topic.log_retention_period ${TOPIC}`, WEEK_SECONDS],
    [`kafka.consumer_group.members ${GROUP}`, 0],
    [`kafka.consumer_group.lag_sum ${GROUP} ${TOPIC}`, PARTITIONS.length * (end - COMMITTED)],
    ...PARTITIONS.flatMap((partition): readonly (readonly [string, number])[] => [
      [`kafka.partition.replicas ${TOPIC} ${partition}`, 3],
      [`kafka.partition.replicas_in_sync ${TOPIC} ${partition}`, brokers.length],
      [`kafka.partition.oldest_offset ${TOPIC} ${partition}`, OLDEST],
      [`kafka.partition.current_offset ${TOPIC} ${partition}`, end],
      [`kafka.consumer_group.offset ${GROUP} ${TOPIC} ${partition}`, COMMITTED],
      [`kafka.consumer_group.lag ${GROUP} ${TOPIC} ${partition}`, end - COMMITTED],
    ]),
  ];
}

interface Points {
  readonly dataPoints: readonly {
    readonly asInt: string;
    readonly attributes?: readonly { readonly value: { readonly stringValue?: string; readonly intValue?: string } }[];
  }[];
}

/** The OTLP JSON format. */
interface Collection {
  readonly resourceMetrics?: readonly {
    readonly scopeMetrics: readonly {
      readonly metrics: readonly { readonly name: string; readonly gauge?: Points; readonly sum?: Points }[];
    }[];
  }[];
}

/** Keyed by the metric name, followed by the values of its attributes. */
function valuesOf({ resourceMetrics = [] }: Collection): ReadonlyMap<string, number> {
  const all = resourceMetrics.flatMap(({ scopeMetrics }) => scopeMetrics.flatMap(({ metrics }) => metrics));
  return new Map(
    all.flatMap(({ name, gauge, sum }) =>
      ((gauge ?? sum)?.dataPoints ?? []).map(({ asInt, attributes = [] }) => {
        const words = attributes.map(({ value }) => value.stringValue ?? value.intValue);
        return [[name, ...words].join(' '), Number(asInt)] as const;
      }),
    ),
  );
}
