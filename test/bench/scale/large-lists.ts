/** The commands and console pages that cover the whole cluster, against a gateway whose brokers serve no calls. */
import { execFile } from 'node:child_process';
import path from 'node:path';
import { Kafka, logLevel } from 'kafkajs';
import { MiB } from '../measure.js';
import type { ProbedNodes } from './probed-nodes.js';

const CLI = path.join(process.cwd(), 'bin', 'barnabas');

export interface Gateway {
  readonly address: string;
  readonly httpPort: number;
  readonly kafkaPort: number;
}

/** Returns the output, whatever the exit status: health fails here, because the brokers cannot be queried. */
function run({ address }: Gateway, command: string): Promise<string> {
  const args = ['--max-old-space-size=512', CLI, ...command.split(' '), '--bootstrap', address];
  return new Promise((resolve) => {
    execFile(process.execPath, args, { maxBuffer: 64 * MiB }, (_error, out, errors) => resolve(out + errors));
  });
}

async function get({ httpPort }: Gateway, page: string): Promise<string> {
  return (await fetch(`http://127.0.0.1:${httpPort}${page}`)).text();
}

/** Sends a Metadata request for all topics. */
async function listWithKafka({ kafkaPort }: Gateway): Promise<string> {
  const options = { brokers: [`127.0.0.1:${kafkaPort}`], logLevel: logLevel.NOTHING, enforceRequestTimeout: false };
  const admin = new Kafka(options).admin();
  try {
    await admin.connect();
    return (await admin.listTopics()).join('\n');
  } finally {
    await admin.disconnect();
  }
}

function measure(nodes: ProbedNodes, step: string, output: () => Promise<string>, expected: RegExp): Promise<void> {
  return nodes.measure(step, 'gateway', async () => {
    const text = await output();
    if (!expected.test(text)) throw new Error(`The output of ${step} lacks ${expected}:\n${text.slice(0, 2_000)}`);
  });
}

export async function measureLists(nodes: ProbedNodes, gateway: Gateway, partitions: number): Promise<void> {
  const commands = {
    'cluster health': new RegExp(` ${partitions} partitions\n`),
    doctor: /: configuration: /,
    'topics list': /^large +10000 +3 /m,
    'topics describe --under-replicated': /no partition is under-replicated/,
    'cluster describe': /serving +[1-9]\d* +[1-9]\d* +zone-1/,
  };
  for (const [command, expected] of Object.entries(commands))
    await measure(nodes, command, () => run(gateway, command), expected);
  const pages = {
    '/console/api/overview': new RegExp(`"partitions":${partitions},`),
    '/console/api/topics': /"name":"large"/,
    '/metrics': /^barnabas_/m,
  };
  for (const [page, expected] of Object.entries(pages)) await measure(nodes, page, () => get(gateway, page), expected);
  await measure(nodes, "Kafka's Metadata for all topics", () => listWithKafka(gateway), /^large$/m);
}

/** Every partition has lost a replica with the zone. */
export function measureHealthWithoutZone(nodes: ProbedNodes, gateway: Gateway, partitions: number): Promise<void> {
  const expected = new RegExp(`warning: ${partitions} partitions \\(.{1,300}\\) with out-of-sync replicas`);
  return measure(nodes, 'cluster health without a zone', () => run(gateway, 'cluster health'), expected);
}
