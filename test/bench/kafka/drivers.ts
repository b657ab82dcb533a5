/** A common interface for the Node clients, so that all of them are measured by the same code. */
import { setTimeout as sleep } from 'node:timers/promises';
import { BarnabasClient } from '@barnabas/client';
import type { Consumer, Producer } from '@barnabas/client';
import { kafkajs, platformatic } from './external-dependencies.js';
import type { KafkajsConsumer, PlatformaticConsumer } from './external-dependencies.js';

export interface ProducePlan {
  readonly topic: string;
  /** 256 values, used round-robin. */
  readonly values: readonly Buffer[];
  readonly records: number;
  /** `warm` is called before the record with this number, where the measurement starts. */
  readonly warmUp: number;
  readonly warm: () => void;
  readonly batchBytes: number;
}
/** Returns whether to keep consuming. */
export type OnRecords = (values: readonly Buffer[]) => boolean;

export interface Driver {
  /** Produces at full speed, and resolves when all records are acknowledged. */
  produce(plan: ProducePlan): Promise<void>;
  /** Consumes from the beginning until `onRecords` returns false. */
  consume(topic: string, onRecords: OnRecords): Promise<void>;
  /** Sends one record without lingering. */
  sendNow(topic: string, value: Buffer): Promise<unknown>;
  close(): Promise<void>;
}

/** Requests in flight: the default of Kafka's Java client and of the Barnabas client. */
const IN_FLIGHT = 5;

export const DRIVERS = { barnabas: barnabasDriver, platformatic: platformaticDriver, kafkajs: kafkajsDriver };
export type DriverName = keyof typeof DRIVERS;

function barnabasDriver(bootstrap: string): Promise<Driver> {
  const client = new BarnabasClient({ bootstrap, clientId: 'bench' });
  let single: Producer | undefined;
  let consumer: Consumer | undefined;
  return Promise.resolve({
    async produce({ topic, values, records, warmUp, warm, batchBytes }) {
      const producer = client.producer({ acks: 'all', batchSize: batchBytes });
      const failures: unknown[] = [];
      for (let index = 0; index < records && failures.length === 0; index++) {
        if (index === warmUp) warm();
        producer.send({ topic, value: values[index & 255] ?? null }).catch((error: unknown) => failures.push(error));
        if (!producer.writable) await producer.drained();
      }
      await producer.flush();
      if (failures.length > 0) throw failures[0] as Error;
    },
    async consume(topic, onRecords) {
      consumer = client.consumer();
      await consumer.assign([{ topic, partition: 0, position: 'earliest' }]);
      for await (const batch of consumer.batches()) {
        const values: Buffer[] = [];
        for (const { value } of batch.records) values.push(value as Buffer);
        if (!onRecords(values)) break;
      }
    },
    sendNow(topic, value) {
      single ??= client.producer({ acks: 'all', lingerMs: 0 });
      return single.send({ topic, value });
    },
    async close() {
      await consumer?.close();
      await client.close();
    },
  });
}

type Send = (topic: string, values: readonly Buffer[]) => Promise<unknown>;

/** The Node clients for Kafka send one request per call and do not batch, so they are given whole batches. */
async function inBatches(send: Send, plan: ProducePlan): Promise<void> {
  const { topic, values, records, warmUp, warm, batchBytes } = plan;
  const perBatch = Math.max(1, Math.floor(batchBytes / ((values[0]?.length ?? 0) + 10)));
  let next = 0;
  const worker = async (): Promise<void> => {
    while (next < records) {
      const from = next;
      const count = Math.min(perBatch, records - from);
      next += count;
      if (from <= warmUp && warmUp < next) warm();
      await send(
        topic,
        Array.from({ length: count }, (_, index) => values[(from + index) & 255] as Buffer),
      );
    }
  };
  await Promise.all(Array.from({ length: IN_FLIGHT }, worker));
}

/** A record is sent immediately, unless IN_FLIGHT requests are pending. It then joins the next request. */
function sendingNow(send: Send): Driver['sendNow'] {
  let waiting: { readonly value: Buffer; readonly done: (result: Promise<unknown>) => void }[] = [];
  let inFlight = 0;
  const pump = (topic: string): void => {
    if (waiting.length === 0 || inFlight >= IN_FLIGHT) return;
    const batch = waiting;
    waiting = [];
    inFlight += 1;
    const sent = send(
      topic,
      batch.map(({ value }) => value),
    ).finally(() => {
      inFlight -= 1;
      pump(topic);
    });
    for (const { done } of batch) done(sent);
  };
  return (topic, value) =>
    new Promise((done) => {
      waiting.push({ value, done });
      if (waiting.length === 1) queueMicrotask(() => pump(topic));
    });
}

async function platformaticDriver(bootstrap: string): Promise<Driver> {
  const { Producer: PeerProducer, Consumer: PeerConsumer } = await platformatic();
  const base = { clientId: 'bench', bootstrapBrokers: bootstrap.split(','), timeout: 30_000 };
  const producer = new PeerProducer(base);
  const send: Send = (topic, values) =>
    producer.send({ acks: -1, messages: values.map((value) => ({ topic, value, partition: 0 })) });
  let consumer: PlatformaticConsumer | undefined;
  const open = async (topic: string): Promise<NodeJS.ReadableStream> => {
    // A broker that has just started doesn't know its groups yet (NOT_COORDINATOR), and this client then gives up.
    for (let tries = 1; ; tries++) {
      consumer = new PeerConsumer({ ...base, groupId: `g-${process.pid}-${Date.now()}`, highWaterMark: 4096 });
      try {
        return await consumer.consume({ topics: [topic], mode: 'earliest', autocommit: false, maxWaitTime: 500 });
      } catch (error) {
        if (tries === 20) throw error;
        await consumer.close(true).catch(() => undefined);
        await sleep(500);
      }
    }
  };
  return {
    produce: (plan) => inBatches(send, plan),
    async consume(topic, onRecords) {
      const stream = await open(topic);
      await new Promise<void>((resolve, reject) => {
        stream.on('error', reject);
        stream.on('data', ({ value }: { readonly value: Buffer }) => {
          if (!onRecords([value])) resolve();
        });
      });
    },
    sendNow: sendingNow(send),
    async close() {
      await consumer?.close(true);
      await producer.close();
    },
  };
}

async function kafkajsDriver(bootstrap: string): Promise<Driver> {
  const { Kafka, logLevel, Partitioners } = kafkajs();
  const kafka = new Kafka({ clientId: 'bench', brokers: bootstrap.split(','), logLevel: logLevel.ERROR });
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
  await producer.connect();
  const send: Send = (topic, values) =>
    producer.send({ topic, acks: -1, messages: values.map((value) => ({ value, partition: 0 })) });
  let consumer: KafkajsConsumer | undefined;
  return {
    produce: (plan) => inBatches(send, plan),
    async consume(topic, onRecords) {
      const reader = kafka.consumer({ groupId: `g-${process.pid}-${Date.now()}`, maxWaitTimeInMs: 500 });
      consumer = reader;
      await reader.connect();
      await reader.subscribe({ topics: [topic], fromBeginning: true });
      await new Promise<void>((resolve, reject) => {
        const eachBatch = ({ batch }: { batch: { messages: readonly { value: Buffer }[] } }): Promise<void> => {
          if (!onRecords(batch.messages.map(({ value }) => value))) resolve();
          return Promise.resolve();
        };
        reader.run({ autoCommit: false, eachBatchAutoResolve: true, eachBatch }).catch(reject);
      });
    },
    sendNow: sendingNow(send),
    async close() {
      await consumer?.disconnect();
      await producer.disconnect();
    },
  };
}
