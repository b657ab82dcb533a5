/**
 * Measures the gain from a second broker on the same machine. The client uses almost no CPU: it repeatedly sends the
 * same encoded request to the Kafka listener of each partition's leader.
 */
import fs from 'node:fs';
import { connect } from 'node:net';
import os from 'node:os';
import { performance } from 'node:perf_hooks';
import { BarnabasClient } from '@barnabas/client';
import { KEYS, readResponse, writeRequest } from '@barnabas/kafka/messages';
import { BatchBuilder, KafkaReader, KafkaWriter } from '@barnabas/protocol';
import { RawKafkaClient, toWrite } from '../compatibility/kafka-programs/responses/raw-kafka-client.js';
import { reserveRange } from '../support/ports.js';
import { Server } from '../support/server.js';
import { cpuSeconds, median, noise } from './measure.js';
import type { Bench } from './result-table.js';

const TOPIC = 'cores';
const BROKERS = [1, 2];
const PARTITIONS = 4;
const RECORD_BYTES = 1024;
/** `inFlight` is per partition. */
const LOADS = [
  { records: 1, inFlight: 16 },
  { records: 16, inFlight: 16 },
  { records: 256, inFlight: 4 },
] as const;
/** A Produce version that uses topic names and has no tagged fields in its header. */
const VERSION = 7;

type Load = (typeof LOADS)[number];

interface Run {
  readonly rate: number;
  readonly clientCores: number;
  /** For the whole machine. */
  readonly busyCores: number;
}

export async function benchCores({ rows, directory, scale }: Bench): Promise<void> {
  console.error(`Batches to ${PARTITIONS} partitions, sent as they are`);
  const rounds = Math.max(2, Math.round(4 * scale));
  const seconds = Math.max(0.5, 4 * scale);
  const runs = new Map<number, Run[][]>(BROKERS.map((count) => [count, []]));
  for (let round = 0; round < rounds; round++) {
    for (const count of round % 2 === 0 ? BROKERS : BROKERS.toReversed()) {
      runs.get(count)?.push(await runLoads(`${directory}/cores-${count}-${round}`, count, seconds));
    }
  }
  for (const [index, { records }] of LOADS.entries()) {
    const medianOf = (count: number, what: keyof Run) =>
      median((runs.get(count) ?? []).map((run) => run[index]?.[what] ?? 0));
    for (const count of BROKERS) {
      const cores = `${medianOf(count, 'busyCores').toFixed(2)} cores busy, ${medianOf(count, 'clientCores').toFixed(2)} by the client`;
      rows.add({
        name: `1 KiB records in batches of ${records} to ${count} broker${count === 1 ? '' : 's'} on this machine`,
        value: medianOf(count, 'rate'),
        unit: 'records/s',
        note: `${(medianOf(count, 'rate') / medianOf(1, 'rate')).toFixed(2)} × one; ${cores}`,
      });
    }
  }
}

/** A run for each of LOADS, after one that warms the brokers up. */
async function runLoads(dataDir: string, brokers: number, seconds: number): Promise<Run[]> {
  const address = `127.0.0.1:${await reserveRange(brokers)}`;
  const set = { 'kafka.listener': `PLAINTEXT://${address}` };
  const server = await Server.start({ dataDir, set, args: ['--brokers', `${brokers}`] });
  try {
    const leaders = await createTopic(server, address);
    await run(leaders, LOADS[0], 1.5 * seconds);
    const runs: Run[] = [];
    for (const load of LOADS) runs.push(await run(leaders, load, seconds));
    return runs;
  } finally {
    await server.stop();
    fs.rmSync(dataDir, { recursive: true });
  }
}

interface Leader {
  readonly host: string;
  readonly port: number;
}

/** Resolves with the leader of each partition, once they accept records. */
async function createTopic(server: Server, kafkaAddress: string): Promise<Leader[]> {
  const client = new BarnabasClient({ bootstrap: server.bootstrap });
  const kafkaClient = new RawKafkaClient(kafkaAddress);
  try {
    await client.admin().createTopics([{ name: TOPIC, partitions: PARTITIONS, replicationFactor: 1 }]);
    const producer = client.producer();
    for (let partition = 0; partition < PARTITIONS; partition++)
      await producer.send({ topic: TOPIC, partition, value: '' });
    const { brokers, topics } = await kafkaClient.request('metadata', { topics: [{ name: TOPIC }] });
    return (topics[0]?.partitions ?? []).flatMap(({ leaderId }) => brokers.filter(({ nodeId }) => nodeId === leaderId));
  } finally {
    kafkaClient.close();
    await client.close();
  }
}

async function run(leaders: readonly Leader[], { records, inFlight }: Load, seconds: number): Promise<Run> {
  const builder = new BatchBuilder({ maxBytes: Infinity });
  for (let n = 0; n < records; n++) {
    builder.tryAppend({ key: null, value: noise(RECORD_BYTES, n + 1), headers: [], timestamp: Date.now() });
  }
  const batch = builder.build();
  const [startedAt, cpu, busy] = [performance.now(), cpuSeconds(process.pid) ?? 0, busySeconds()];
  const end = startedAt + seconds * 1_000;
  const sent = await Promise.all(
    leaders.map((leader, partition) => send(leader, requestOf(partition, batch), inFlight, end)),
  );
  const elapsedSeconds = (performance.now() - startedAt) / 1_000;
  return {
    rate: (sent.reduce((sum, one) => sum + one, 0) * records) / elapsedSeconds,
    clientCores: ((cpuSeconds(process.pid) ?? 0) - cpu) / elapsedSeconds,
    busyCores: (busySeconds() - busy) / elapsedSeconds,
  };
}

const busySeconds = (): number =>
  os.cpus().reduce((sum, { times }) => sum + times.user + times.nice + times.sys + times.irq, 0) / 1_000;

function requestOf(partition: number, batch: Buffer): Buffer {
  const header = new KafkaWriter().int16(KEYS.produce).int16(VERSION).int32(0).string('bench');
  return new KafkaWriter()
    .bytes(writeRequest(KEYS.produce, VERSION, header, toWrite(TOPIC, partition, batch)).build())
    .build();
}

/** Runs until `end`, then waits for all responses. Resolves with the number of requests written. */
function send({ host, port }: Leader, request: Buffer, inFlight: number, end: number): Promise<number> {
  const requests = Buffer.concat(Array.from({ length: inFlight }, () => request));
  const socket = connect({ host, port, noDelay: true });
  return new Promise<number>((resolve, reject) => {
    let [sent, responded] = [inFlight, 0];
    let rest: Buffer = Buffer.alloc(0);
    socket
      .on('error', reject)
      .on('end', () => reject(new Error(`the broker at ${host}:${port} has closed the connection`)));
    socket.on('data', (piece: Buffer) => {
      for (
        rest = Buffer.concat([rest, piece]);
        rest.length >= 4 && rest.length >= 4 + rest.readInt32BE(0);
        responded++
      ) {
        const { responses } = readResponse(
          KEYS.produce,
          VERSION,
          new KafkaReader(rest.subarray(8, 4 + rest.readInt32BE(0))),
        );
        const errorCode = responses[0]?.partitionResponses[0]?.errorCode;
        if (errorCode !== 0)
          return reject(new Error(`the broker at ${host}:${port} rejected a batch with error ${errorCode}`));
        rest = rest.subarray(4 + rest.readInt32BE(0));
      }
      if (performance.now() >= end) return responded === sent ? resolve(responded) : undefined;
      socket.write(requests.subarray(0, (responded + inFlight - sent) * request.length));
      sent = responded + inFlight;
    });
    socket.write(requests);
  }).finally(() => socket.destroy());
}
