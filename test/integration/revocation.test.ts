/**
 * Revoking access ends its use on every stream of a real node. The gRPC streams are listed from the service
 * definitions, so a new streaming method fails this test until it has a scenario.
 */
import { keda, otlp, v1 } from '@barnabas/protocol';
import type { BarnabasError } from '@barnabas/protocol';
import type { Channel, MessageStream, ServiceDefinition } from '@barnabas/rpc';
import { Kafka, logLevel } from 'kafkajs';
import { Client } from 'pg';
import { reservePort } from '../support/ports.js';
import { basic, passwordOf, SecuredNode } from '../support/secured-node.js';
import { until } from '../support/until.js';

const STREAMING = [v1, keda, otlp]
  .flatMap((messages) => Object.entries(messages))
  .filter(([name]) => /(Service|Scaler)Definition$/.test(name))
  .flatMap(([, service]) => Object.values((service as unknown as ServiceDefinition).methods))
  .filter(({ requestStream, responseStream }) => requestStream || responseStream)
  .map(({ name }) => name);

/** An open stream of any front end. */
interface Opened {
  /** Whether it has shown that it works. */
  isWorking(): boolean | Promise<boolean>;
  /** Whether it has ended, or has shown that it lost access. */
  isRevoked(): boolean | Promise<boolean>;
  /** Everything that it has received. */
  text(): string;
  close(): unknown;
}

interface Subject {
  readonly user: string;
  /** The topic, and the prefix of the user's other resources. */
  readonly topic: string;
  /** Unique to the stream. */
  readonly id: string;
  readonly channel: Channel;
}

let secured: SecuredNode;
let kafkaPort: number;

beforeAll(async () => {
  kafkaPort = await reservePort();
  secured = await SecuredNode.start({
    config: { 'kafka.listener': `127.0.0.1:${kafkaPort}`, 'postgres.listener': '127.0.0.1:0' },
  });
});
afterAll(() => secured.stop());

/** Collects a gRPC stream. By default it works once it has the first record, and is revoked once it has failed. */
function watchStream<In, Out>(stream: MessageStream<In, Out>, first?: Out, more: Partial<Opened> = {}): Opened {
  let text = '';
  let failure: BarnabasError | undefined;
  const readable = (_: string, value: { type?: string; data?: number[] } | null): unknown =>
    value?.type === 'Buffer' ? Buffer.from(value.data ?? []).toString('latin1') : value;
  stream.handle({
    onMessage: (message) => void (text += JSON.stringify(message, readable)),
    onClose: (error) => void (failure = error),
  });
  if (first !== undefined) stream.write(first);
  return {
    isWorking() {
      if (failure !== undefined) throw failure;
      return text.includes('early');
    },
    isRevoked: () => failure !== undefined,
    text: () => text,
    close: () => stream.cancel(),
    ...more,
  };
}

const recordOf = (value: string) => v1.Record.create({ value: Buffer.from(value) });
const EARLIEST = { position: { $case: 'earliest', earliest: true } } as const;

/** By method name. `onBrokers` is false for the services that only gateways have. */
const GRPC: Readonly<Record<string, { readonly onBrokers: boolean; open(subject: Subject): Opened }>> = {
  Consume: {
    onBrokers: true,
    open: ({ channel, topic }) =>
      watchStream(
        channel.client(v1.LogServiceDefinition).consume(v1.ConsumeRequest.create({ topic, start: EARLIEST })),
      ),
  },
  Fetch: {
    onBrokers: true,
    open({ channel, topic }) {
      const stream = channel.client(v1.LogServiceDefinition).fetch();
      const subscribe = { subscriptionId: 1, topic, partition: 0 };
      const opened = watchStream(stream, v1.FetchRequest.create({ request: { $case: 'subscribe', subscribe } }));
      stream.write(v1.FetchRequest.create({ request: { $case: 'credit', credit: { bytes: 1_000_000 } } }));
      return opened;
    },
  },
  Subscribe: {
    onBrokers: true,
    open({ channel, topic, id }) {
      const start = { groupId: id, topics: [topic], autoOffsetReset: v1.AutoOffsetReset.EARLIEST };
      const first = v1.SubscribeRequest.create({ request: { $case: 'start', start } });
      return watchStream(channel.client(v1.GroupServiceDefinition).subscribe(), first);
    },
  },
  ShareConsume: {
    onBrokers: true,
    open({ channel, topic, id }) {
      const first = v1.ShareConsumeRequest.create({
        request: { $case: 'start', start: { groupId: id, topics: [topic] } },
      });
      return watchStream(channel.client(v1.ShareServiceDefinition).shareConsume(), first);
    },
  },
  ProduceStream: {
    onBrokers: true,
    open({ channel, topic }) {
      const stream = channel.client(v1.LogServiceDefinition).produceStream();
      const payload = { $case: 'records' as const, records: { records: [recordOf('{}')] } };
      const request = { entries: [v1.ProduceEntry.create({ topic: `${topic}.out`, partition: 0, payload })] };
      const message = v1.ProduceStreamRequest.create({ correlationId: 1, request });
      const opened = watchStream(stream, message);
      let correlationId = 1;
      const isRevoked = async (): Promise<boolean> => {
        if (await opened.isRevoked()) return true;
        stream.write({ ...message, correlationId: ++correlationId });
        return false;
      };
      return { ...opened, isWorking: () => opened.text().includes('baseOffset'), isRevoked };
    },
  },
  TransactStream: {
    onBrokers: true,
    open({ channel, topic, id }) {
      const records = [{ topic: `${topic}.out`, partition: 0, records: [recordOf('{}')] }];
      const first = v1.TransactRequest.create({ transactionalId: id, records });
      const isWorking = async (): Promise<boolean> => {
        const { transactions } = await channel
          .client(v1.TransactionServiceDefinition)
          .describeTransactions({ transactionalIds: [id] });
        return transactions[0] !== undefined && transactions[0].error === undefined;
      };
      return watchStream(channel.client(v1.TransactionServiceDefinition).transactStream(), first, { isWorking });
    },
  },
  WatchMetadata: {
    onBrokers: true,
    open({ channel, topic, id }) {
      const opened = watchStream(
        channel.client(v1.MetadataServiceDefinition).watchMetadata(v1.WatchMetadataRequest.create()),
      );
      // The stream stays open but filtered. It has missed the first topic once it reports the second.
      let created: Promise<unknown> | undefined;
      const admin = secured.client().admin();
      const isRevoked = async (): Promise<boolean> => {
        if (topic.startsWith('removed')) return opened.isRevoked();
        await (created ??= admin
          .createTopics([{ name: `${id}.late` }])
          .then(() => admin.createTopics([{ name: `public.${id}` }])));
        return opened.text().includes(`public.${id}`);
      };
      return { ...opened, isWorking: () => opened.text().includes(topic), isRevoked };
    },
  },
  Execute: {
    onBrokers: false,
    open: ({ channel, topic }) =>
      watchStream(
        channel
          .client(v1.SqlServiceDefinition)
          .execute(v1.ExecuteRequest.create({ sql: select(topic), fromBeginning: true })),
      ),
  },
  StreamIsActive: {
    onBrokers: false,
    open({ channel, topic, id }) {
      const scaled = keda.ScaledObjectRef.create({ scalerMetadata: { consumerGroup: id, topic } });
      const opened = watchStream(channel.client(keda.ExternalScalerDefinition).streamIsActive(scaled));
      return { ...opened, isWorking: () => opened.text() !== '' };
    },
  },
};

const select = (topic: string): string => `SELECT word FROM "${topic}" EMIT CHANGES`;

function overHttp(user: string, path: string, body?: string): Opened {
  const closing = new AbortController();
  let [text, hasEnded] = ['', false];
  const read = async (): Promise<void> => {
    const response = await secured.fetch(user, path, body, { signal: closing.signal });
    for await (const chunk of response.body ?? []) text += Buffer.from(chunk as Uint8Array).toString();
  };
  const markEnded = () => void (hasEnded = true);
  read().then(markEnded, markEnded);
  return {
    isWorking: () => text.includes('early'),
    isRevoked: () => hasEnded,
    text: () => text,
    close: () => closing.abort(),
  };
}

const OTHER_FRONT_ENDS: Readonly<Record<string, (subject: Subject) => Opened | Promise<Opened>>> = {
  'HTTP records': ({ user, topic }) => overHttp(user, `/v1/topics/${topic}/records?follow=true&from=earliest`),
  'HTTP SQL': ({ user, topic }) => overHttp(user, '/v1/sql?from=earliest', select(topic)),
  async PostgreSQL({ user, topic }) {
    const client = new Client({ ...secured.node.postgres, user, password: passwordOf(user), database: 'barnabas' });
    let [text, hasEnded] = ['', false];
    client.on('error', () => void (hasEnded = true));
    await client.connect();
    client.connection.on('dataRow', ({ fields }: { fields: string[] }) => void (text += fields.join()));
    client.query(select(topic)).catch(() => void (hasEnded = true));
    // The query starts at the end of the topic.
    const isWorking = async (): Promise<boolean> => text.includes('early') || (await put(topic, 'early'), false);
    return { isWorking, isRevoked: () => hasEnded, text: () => text, close: () => client.end() };
  },
  async Kafka({ user, topic, id }) {
    const sasl = { mechanism: 'scram-sha-256', username: user, password: passwordOf(user) } as const;
    const kafka = new Kafka({
      brokers: [`127.0.0.1:${kafkaPort}`],
      sasl,
      logLevel: logLevel.NOTHING,
      retry: { retries: 8, maxRetryTime: 300 },
    });
    const consumer = kafka.consumer({
      groupId: id,
      maxWaitTimeInMs: 200,
      retry: { retries: 8, maxRetryTime: 300, restartOnFailure: async () => false },
    });
    let [text, hasEnded] = ['', false];
    consumer.on(consumer.events.CRASH, () => void (hasEnded = true));
    await consumer.subscribe({ topic, fromBeginning: true });
    await consumer.run({ autoCommit: false, eachMessage: async ({ message }) => void (text += String(message.value)) });
    return {
      isWorking: () => text.includes('early'),
      isRevoked: () => hasEnded,
      text: () => text,
      close: () => consumer.disconnect(),
    };
  },
};

const put = (topic: string, word: string) =>
  secured.text('admin', `/v1/topics/${topic}/records`, JSON.stringify({ word }));

test('every streaming RPC is covered by an access revocation test', () => {
  expect(Object.keys(GRPC).sort()).toEqual(STREAMING.sort());
});

const admin = () => secured.client().admin();
/** By user. The user has its rights on topics through the group of the same name. */
const REVOCATIONS: Readonly<Record<string, (user: string) => Promise<unknown>>> = {
  'without-acl': (user) =>
    admin()
      .acls()
      .delete([{ principal: `Group:${user}` }]),
  'without-group': (user) => admin().users().setGroups(user, []),
  removed: (user) => admin().users().delete(user),
};

test.each(Object.entries(REVOCATIONS))(
  'every open stream of the user "%s" loses access when that user’s access is revoked',
  async (user, revoke) => {
    const topic = `${user}.words`;
    const all = { patternType: 'PREFIXED', resourceName: user, operation: 'ALL' } as const;
    await admin().users().setPassword(user, passwordOf(user), { mechanism: 'SCRAM-SHA-256' });
    await admin().users().setGroups(user, [user]);
    await admin()
      .acls()
      .create([
        { ...all, resourceType: 'TOPIC', principal: `Group:${user}` },
        { ...all, resourceType: 'TOPIC', principal: `User:${user}`, resourceName: 'public.' },
        { ...all, resourceType: 'GROUP', principal: `User:${user}` },
        { ...all, resourceType: 'TRANSACTIONAL_ID', principal: `User:${user}` },
      ]);
    await admin().createTopics([topic, `${topic}.out`].map((name) => ({ name, partitions: 1 })));
    await put(topic, 'early');
    const channels = { gateway: secured.channel(basic(user)), broker: secured.channel(basic(user), 'broker') };
    // The gateway and the broker follow the metadata separately.
    const listing = v1.ListOffsetsRequest.create({
      entries: [{ topic: `${topic}.out`, spec: { $case: 'latest', latest: true } }],
    });
    await until(
      async () =>
        (await channels.broker.client(v1.LogServiceDefinition).listOffsets(listing)).results[0]?.error === undefined,
      { retryErrors: true },
    );

    const streams = new Map<string, Opened>();
    const subject = (role: keyof typeof channels): Subject => ({
      user,
      topic,
      id: `${user}.${streams.size}`,
      channel: channels[role],
    });
    try {
      for (const [name, scenario] of Object.entries(GRPC)) {
        streams.set(`${name} on the gateway`, scenario.open(subject('gateway')));
        if (scenario.onBrokers) streams.set(`${name} on the broker`, scenario.open(subject('broker')));
      }
      for (const [name, open] of Object.entries(OTHER_FRONT_ENDS)) streams.set(name, await open(subject('gateway')));
      for (const [name, stream] of streams)
        await until(() => stream.isWorking(), { what: `${name} works`, intervalMs: 50 });

      await revoke(user);
      // Idle streams must end too, so nothing is written until they have.
      for (const [name, stream] of streams)
        await until(() => stream.isRevoked(), { what: `${name} is revoked`, intervalMs: 50 });
      await put(topic, 'late');
      expect(
        [...streams]
          .filter(([, stream]) => /\blate\b/.test(stream.text().replaceAll(/public\.[\w.-]+/g, '')))
          .map(([name]) => name),
      ).toEqual([]);
    } finally {
      for (const stream of streams.values()) await stream.close();
    }
  },
  180_000,
);
