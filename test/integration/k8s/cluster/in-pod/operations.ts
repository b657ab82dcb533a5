/**
 * One repeatable operation for each kind of client. Each depends on the broker that is about to fail: its topic has a
 * partition on every broker, and its group or transaction has that broker as its coordinator.
 */
import { EventEmitter, once } from 'node:events';
import fs from 'node:fs';
import type { BarnabasClient, ConsumerRecord } from '@barnabas/client';
import { v1 } from '@barnabas/protocol';
import { Client, Metadata, credentials } from '@grpc/grpc-js';
import { BASIC_AUTHORIZATION, CA_FILE } from './connection.js';

export interface Setup {
  readonly client: BarnabasClient;
  /** The gateways that the client bootstraps from. */
  readonly host: string;
  /** A new topic with three partitions. It is also the prefix of any other name. */
  readonly topic: string;
  readonly brokerId: number;
  readonly onError: (error: unknown) => void;
}

export type Operation = () => Promise<unknown>;

export const PARTITIONS = [0, 1, 2];
const CALL_TIMEOUT_MS = 60_000;

/** A plain gRPC channel, as a generated stub has. */
function channelTo(host: string): (method: string, request: Uint8Array) => Promise<Buffer> {
  const channel = new Client(`${host}:7600`, credentials.createSsl(fs.readFileSync(CA_FILE)));
  const metadata = new Metadata();
  metadata.set('authorization', BASIC_AUTHORIZATION);
  const same = (bytes: Buffer): Buffer => bytes;
  return (method, request) =>
    new Promise((resolve, reject) => {
      const options = { deadline: Date.now() + CALL_TIMEOUT_MS };
      channel.makeUnaryRequest(method, same, same, Buffer.from(request), metadata, options, (error, response) =>
        response === undefined ? reject(error) : resolve(response),
      );
    });
}

async function idOnBroker({ topic, brokerId }: Setup, coordinatorOf: (id: string) => Promise<number>): Promise<string> {
  for (let number = 0; number < 100; number++)
    if ((await coordinatorOf(`${topic}-${number}`)) === brokerId) return `${topic}-${number}`;
  throw new Error(`Broker ${brokerId} coordinates none of 100 ids`);
}

function groupOnBroker(setup: Setup): Promise<string> {
  const call = channelTo(setup.host);
  return idOnBroker(setup, async (id) => {
    const request = v1.FindCoordinatorRequest.encode({ groupIds: [id] }).finish();
    const response = await call('/barnabas.v1.GroupService/FindCoordinator', request);
    return v1.FindCoordinatorResponse.decode(response).coordinators[0]?.brokerId ?? -1;
  });
}

/** `roundTrip` writes to every partition, and waits until `receive` has been called with each record. */
function roundTrips({ client, topic }: Setup) {
  const [producer, deliveries] = [client.producer(), new EventEmitter()];
  let sent = 0;
  const deliver = (partition: number): Promise<unknown> => {
    const value = String(sent++);
    return Promise.all([once(deliveries, value), producer.send({ topic, partition, value })]);
  };
  return {
    roundTrip: (): Promise<unknown> => Promise.all(PARTITIONS.map(deliver)),
    receive: ({ value }: Pick<ConsumerRecord, 'value'>): void => void deliveries.emit(String(value)),
  };
}

export async function writes({ client, topic }: Setup): Promise<Operation> {
  const producer = client.producer();
  return () => Promise.all(PARTITIONS.map((partition) => producer.send({ topic, partition, value: 'record' })));
}

export async function groups(setup: Setup): Promise<Operation> {
  const { roundTrip, receive } = roundTrips(setup);
  const consumer = setup.client.consumer({ groupId: await groupOnBroker(setup), autoOffsetReset: 'earliest' });
  consumer.subscribe([setup.topic]);
  consumer.run({ eachRecord: receive }).catch(setup.onError);
  return () => roundTrip().then(() => consumer.commit());
}

export async function queues(setup: Setup): Promise<Operation> {
  const { client, topic, onError } = setup;
  const { roundTrip, receive } = roundTrips(setup);
  await client.admin().createTopics([{ name: `${topic}.dead`, partitions: 1 }]);
  const queue = client.queue(topic, { groupId: await groupOnBroker(setup) });
  queue.process(receive).done.catch(onError);
  return roundTrip;
}

export async function transactions(setup: Setup): Promise<Operation> {
  const { client, topic } = setup;
  const operationOf = (transactionalId: string): Operation => {
    const producer = client.producer({ transactionalId });
    return () =>
      producer.transaction(async (transaction) => {
        await Promise.all(PARTITIONS.map((partition) => transaction.send({ topic, partition, value: 'record' })));
      });
  };
  const coordinatorOf = async (id: string): Promise<number> => {
    await operationOf(id)();
    return (await client.admin().transactions().describe(id)).coordinatorId;
  };
  return operationOf(await idOnBroker(setup, coordinatorOf));
}

/** A change that the active controller commits, and a query of all brokers. */
export async function admin({ client, topic }: Setup): Promise<Operation> {
  const resource = { type: 'topic', name: topic } as const;
  let retentionMs = 86_400_000;
  return async () => {
    const ops = [{ key: 'retention.ms', value: String(retentionMs++) }];
    await Promise.all([client.admin().incrementalAlterConfigs([{ resource, ops }]), client.admin().listGroups()]);
  };
}

/** A durable call that waits for a queue worker's response. */
export async function calls(setup: Setup): Promise<Operation> {
  const { client, host, topic, onError } = setup;
  const name = topic.replaceAll('-', '_');
  const text = `syntax = "proto3"; package ${name}; message Text { string text = 1; } service Echo { rpc Say(Text) returns (Text); }`;
  const files = [{ path: 'echo.proto', text }];
  await client.admin().calls().registerService({ files, topic });
  const queue = client.queue(topic, { groupId: await groupOnBroker(setup) });
  queue.process(({ value }) => value ?? '').done.catch(onError);
  const call = channelTo(host);
  return () => Promise.all(PARTITIONS.map(() => call(`/${name}.Echo/Say`, Buffer.from('\n\x02hi'))));
}
