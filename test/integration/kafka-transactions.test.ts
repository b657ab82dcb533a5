/**
 * Kafka producers that keep their epoch, request by request, through two gateways. Each request uses a new connection,
 * so a test can send one late or to either gateway.
 */
import { once } from 'node:events';
import { connect } from 'node:net';
import type { BarnabasClient } from '@barnabas/client';
import { KEYS, readResponse, writeRequest } from '@barnabas/kafka/messages';
import type { MessageInput, Requests, Responses } from '@barnabas/kafka/messages';
import { BatchBuilder, KafkaReader, KafkaWriter, v1 } from '@barnabas/protocol';
import { addressOf, Nodes, reservePorts, until } from '../support/nodes.js';

const { ErrorCode } = v1;
const RETRIED = new Set([
  'COORDINATOR_NOT_AVAILABLE',
  'COORDINATOR_LOAD_IN_PROGRESS',
  'CONCURRENT_TRANSACTIONS',
  'NOT_ENOUGH_REPLICAS',
  'UNKNOWN_TOPIC_OR_PARTITION',
]);
const nodes = new Nodes();
let client: BarnabasClient;
let [first, second] = [0, 0];

beforeAll(async () => {
  const node = await nodes.start({ name: 'cluster', roles: ['controller', 'broker'] });
  client = nodes.client(node);
  [first = 0, second = 0] = await reservePorts(2);
  for (const port of [first, second]) {
    const config = {
      'controller.quorum.voters': `1@${addressOf(node, 'controller')}`,
      'kafka.listener': `127.0.0.1:${port}`,
    };
    await nodes.start({ name: `gateway-${port}`, roles: ['gateway'], config });
  }
}, 60_000);

afterAll(() => nodes.close());

/** `version` must be one without tagged fields in its headers, unless `isFlexible` is set. */
async function call<Key extends keyof Requests & keyof Responses>(
  port: number,
  key: Key,
  version: number,
  request: MessageInput<Requests[Key]>,
  isFlexible = false,
): Promise<Responses[Key]> {
  const writer = new KafkaWriter().int16(key).int16(version).int32(1).int16(-1);
  const body = writeRequest(key, version, isFlexible ? writer.flexible().end() : writer, request).build();
  const socket = connect(port, '127.0.0.1');
  socket.write(Buffer.concat([new KafkaWriter().int32(body.length).build(), body]));
  let received = Buffer.alloc(0);
  socket.on('data', (bytes: Buffer) => (received = Buffer.concat([received, bytes])));
  while (received.length < 4 || received.length < 4 + received.readInt32BE(0)) await once(socket, 'data');
  socket.destroy();
  const reader = new KafkaReader(received.subarray(8));
  if (isFlexible) reader.flexible().end();
  return readResponse(key, version, reader);
}

/** Retries as a client does, and returns the name of the final error. */
async function outcome(attempt: () => Promise<number | undefined>): Promise<string> {
  let name = '';
  await until(async () => !RETRIED.has((name = ErrorCode[(await attempt()) ?? -1] ?? '')));
  return name;
}

/** The name is the transactional id, the topic and the group. */
class Producer {
  identity = { producerId: -1, producerEpoch: -1 };

  constructor(readonly name: string) {}

  static async start(name: string): Promise<Producer> {
    await client.admin().createTopics([{ name, partitions: 1 }]);
    const producer = new Producer(name);
    expect(await producer.init(first)).toBe('NONE');
    return producer;
  }

  get #who() {
    return { transactionalId: this.name, ...this.identity };
  }

  init(port: number, claim = this.identity): Promise<string> {
    return outcome(async () => {
      const request = { transactionalId: this.name, transactionTimeoutMs: 600_000, ...claim };
      const { errorCode, producerId, producerEpoch } = await call(port, KEYS.initProducerId, 4, request, true);
      if (errorCode === 0) this.identity = { producerId, producerEpoch };
      return errorCode;
    });
  }

  add(port: number): Promise<string> {
    const request = {
      v3AndBelowTransactionalId: this.name,
      v3AndBelowProducerId: this.identity.producerId,
      v3AndBelowProducerEpoch: this.identity.producerEpoch,
      v3AndBelowTopics: [{ name: this.name, partitions: [0] }],
    };
    return outcome(
      async () =>
        (await call(port, KEYS.addPartitionsToTxn, 2, request)).resultsByTopicV3AndBelow[0]?.resultsByPartition[0]
          ?.partitionErrorCode,
    );
  }

  send(port: number, baseSequence: number, value: string, transactionalId: string | null = this.name): Promise<string> {
    const builder = new BatchBuilder({ maxBytes: 100 });
    builder.tryAppend({ key: null, value: Buffer.from(value), headers: [], timestamp: 1_000 + baseSequence });
    const records = builder.build({ ...this.identity, baseSequence, isTransactional: true });
    const request = {
      transactionalId,
      acks: -1,
      timeoutMs: 30_000,
      topicData: [{ name: this.name, partitionData: [{ index: 0, records }] }],
    };
    return outcome(
      async () => (await call(port, KEYS.produce, 7, request)).responses[0]?.partitionResponses[0]?.errorCode,
    );
  }

  addGroup(port: number): Promise<string> {
    return outcome(
      async () => (await call(port, KEYS.addOffsetsToTxn, 2, { ...this.#who, groupId: this.name })).errorCode,
    );
  }

  sendOffset(port: number, committedOffset: number): Promise<string> {
    const request = {
      ...this.#who,
      groupId: this.name,
      topics: [{ name: this.name, partitions: [{ partitionIndex: 0, committedOffset }] }],
    };
    return outcome(
      async () => (await call(port, KEYS.txnOffsetCommit, 2, request)).topics[0]?.partitions[0]?.errorCode,
    );
  }

  end(port: number, committed: boolean): Promise<string> {
    return outcome(async () => (await call(port, KEYS.endTxn, 2, { ...this.#who, committed })).errorCode);
  }

  /** The committed values, up to and including `last`. */
  async readUpTo(last: string): Promise<string[]> {
    const consumer = client.consumer({ isolationLevel: 'read_committed' });
    await consumer.assign([{ topic: this.name, partition: 0, position: 'earliest' }]);
    const values: string[] = [];
    for await (const { value } of consumer) if (values.push(String(value)) > 0 && String(value) === last) break;
    await consumer.close();
    return values;
  }
}

async function succeed(...steps: readonly (() => Promise<string>)[]): Promise<void> {
  for (const [index, step] of steps.entries()) expect([index, await step()]).toEqual([index, 'NONE']);
}

test('a transaction continues on another node, which recognizes a retried batch', async () => {
  const p = await Producer.start('moving');
  await succeed(
    () => p.add(first),
    () => p.send(first, 0, 'a'),
    () => p.end(second, true),
    () => p.add(second),
    () => p.send(first, 1, 'b'),
    () => p.send(first, 2, 'c'),
    () => p.send(second, 2, 'c'),
    () => p.send(second, 3, 'd'),
    () => p.end(first, true),
  );
  expect(await p.readUpTo('d')).toEqual(['a', 'b', 'c', 'd']);
}, 60_000);

test('late batches and offsets of an aborted transaction do not join the next one', async () => {
  const p = await Producer.start('late');
  await succeed(
    () => p.add(first),
    () => p.addGroup(first),
    () => p.send(first, 0, 'aborted'),
    () => p.end(second, false),
  );
  for (const port of [first, second]) {
    expect(await p.send(port, 1, 'late')).toBe('INVALID_TXN_STATE');
    expect(await p.sendOffset(port, 5)).toBe('INVALID_PRODUCER_EPOCH');
  }
  await succeed(() => p.add(second));
  expect(await p.send(first, 0, 'aborted')).toBe('INVALID_TXN_STATE');
  expect(await p.sendOffset(first, 5)).toBe('INVALID_PRODUCER_EPOCH');
  expect(await p.send(first, 1, 'anonymous', null)).toBe('TRANSACTIONAL_ID_AUTHORIZATION_FAILED');
  await succeed(
    () => p.send(first, 1, 'committed'),
    () => p.end(second, true),
  );
  expect(await p.readUpTo('committed')).toEqual(['committed']);
  expect(await client.admin().listGroupOffsets('late')).toEqual([]);
}, 60_000);

test('every node reports the outcome of a commit whose response was lost', async () => {
  const p = await Producer.start('lost');
  await succeed(
    () => p.add(first),
    () => p.send(first, 0, 'a'),
    () => p.end(first, true),
    () => p.end(second, true),
  );
  expect([await p.end(first, false), await p.end(second, false)]).toEqual(['INVALID_TXN_STATE', 'INVALID_TXN_STATE']);
}, 60_000);

test('a producer bumps its epoch on any node, and is fenced once another one has started', async () => {
  const p = await Producer.start('bumped');
  await succeed(
    () => p.add(first),
    () => p.send(first, 0, 'a'),
    () => p.end(first, true),
    () => p.add(first),
    () => p.send(first, 1, 'aborted'),
  );
  const before = p.identity;
  await succeed(() => p.init(second));
  const bumped = p.identity;
  await succeed(() => p.init(second, before));
  expect(p.identity).toEqual(bumped);
  await succeed(
    () => p.add(first),
    () => p.send(first, 0, 'b'),
    () => p.end(first, true),
    () => p.add(first),
  );
  await succeed(() => new Producer('bumped').init(second));
  expect(await p.send(first, 1, 'zombie')).toBe('INVALID_PRODUCER_EPOCH');
  expect([await p.add(first), await p.end(first, true), await p.init(first)]).toEqual(Array(3).fill('PRODUCER_FENCED'));
  expect(await p.readUpTo('b')).toEqual(['a', 'b']);
}, 60_000);

test('a producer that started below transaction.version 6 continues after the feature level is raised', async () => {
  const setLevel = async (level: number): Promise<void> => {
    await client.admin().updateFeatures([{ name: 'transaction.version', level, allowDowngrade: true }]);
    // The broker has applied the level once it leads a topic that was created after it.
    await client.admin().createTopics([{ name: `level-${level}`, partitions: 1 }]);
    await client.producer().send({ topic: `level-${level}`, value: '' });
  };
  await setLevel(5);
  const p = await Producer.start('upgraded');
  await succeed(
    () => p.add(first),
    () => p.send(second, 0, 'a'),
    () => p.end(first, true),
    () => p.add(first),
    () => p.send(second, 1, 'b'),
  );
  await setLevel(6);
  await succeed(
    () => p.send(second, 2, 'c'),
    () => p.end(first, true),
    () => p.add(first),
    () => p.send(second, 3, 'd'),
    () => p.end(first, true),
  );
  expect(await p.readUpTo('d')).toEqual(['a', 'b', 'c', 'd']);
}, 60_000);
