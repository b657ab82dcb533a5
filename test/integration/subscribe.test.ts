/**
 * Group members over Subscribe, while gateways and brokers are killed. A client that loses its node resumes at another
 * without a rebalance, and every produced record is read and committed. Uses real processes, so it needs a
 * build.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { BarnabasClient } from '@barnabas/client';
import { ERRORS, v1 } from '@barnabas/protocol';
import type { BarnabasError } from '@barnabas/protocol';
import { createConnector } from '@barnabas/rpc';
import type { Connector, MessageStream } from '@barnabas/rpc';
import { ProcessCluster } from '../support/process-cluster';
import { until } from '../support/nodes';

const TOPIC = 'shared';
const PARTITIONS = 6;
const SET = {
  'broker.session.timeout.ms': 1_500,
  'broker.heartbeat.interval.ms': 200,
  'offsets.topic.num.partitions': 4,
  'group.consumer.session.timeout.ms': 30_000,
  'group.consumer.heartbeat.interval.ms': 500,
};

let dataDir: string;
let cluster: ProcessCluster | undefined;
let client: BarnabasClient | undefined;
let connector: Connector;

beforeEach(() => {
  dataDir = mkdtempSync(path.join(tmpdir(), 'barnabas-subscribe-'));
  connector = createConnector();
});
afterEach(async () => {
  connector.close();
  await client?.close(0);
  await cluster?.close();
  rmSync(dataDir, { recursive: true, force: true });
});

/** A client as written in any language: reads, acknowledges, and resumes at the next node when its stream breaks. */
class Reader {
  readonly values = new Set<string>();
  readonly positions = new Map<number, v1.SubscribePosition>();
  readonly errors: (BarnabasError | undefined)[] = [];
  memberId = '';
  /** The number of assignment changes that it has received. */
  moves = 0;
  resumptions = 0;
  #epoch = 0;
  #incarnation = 0;
  #stream: MessageStream<v1.SubscribeResponse, v1.SubscribeRequest> | undefined;
  #isLeaving = false;
  isDone = false;

  constructor(private readonly addresses: string[]) {
    this.#open();
  }

  leave(): void {
    this.#isLeaving = true;
    this.#stream?.end();
  }

  #open(): void {
    const [address = ''] = this.addresses;
    const stream = connector.channel(address).client(v1.GroupServiceDefinition).subscribe();
    this.#stream = stream;
    stream.handle({
      onMessage: ({ response }) => this.#handleResponse(stream, response),
      onClose: (error) => this.#onClosed(error),
    });
    const owned = [...this.positions.values()];
    const resume = { memberId: this.memberId, memberEpoch: this.#epoch, incarnation: ++this.#incarnation, owned };
    const start = v1.SubscribeStart.create({
      groupId: 'g',
      topics: [TOPIC],
      autoOffsetReset: v1.AutoOffsetReset.EARLIEST,
      ...(this.memberId !== '' && { resume }),
    });
    stream.write({ request: { $case: 'start', start } });
  }

  #onClosed(error: BarnabasError | undefined): void {
    this.errors.push(error);
    if (this.#isLeaving) {
      this.isDone = true;
      return;
    }
    this.resumptions += 1;
    // Tries the next node.
    this.addresses.push(this.addresses.shift() ?? '');
    setTimeout(() => this.#open(), 20);
  }

  #handleResponse(
    stream: MessageStream<v1.SubscribeResponse, v1.SubscribeRequest>,
    response: v1.SubscribeResponse['response'],
  ): void {
    switch (response?.$case) {
      case 'joined':
        this.memberId = response.joined.memberId;
        this.#epoch = response.joined.memberEpoch;
        this.#incarnation = response.joined.incarnation;
        return;
      case 'assigned':
        this.#epoch = response.assigned.memberEpoch;
        for (const position of response.assigned.positions) {
          if (!this.positions.has(position.partition)) this.moves += 1;
          this.positions.set(position.partition, position);
        }
        return;
      case 'revoked':
        this.moves += 1;
        for (const { partition } of response.revoked.partitions) this.positions.delete(partition);
        return;
      case 'lost':
        this.moves += 1;
        this.positions.clear();
        return;
      case 'records': {
        const { partition, records, position } = response.records;
        for (const { value } of records) this.values.add(value?.toString() ?? '');
        if (position === undefined) return;
        this.positions.set(partition, position);
        stream.write({ request: { $case: 'ack', ack: { positions: [position] } } });
        return;
      }
      default:
    }
  }
}

test('subscribers resume elsewhere without a rebalance or loss when their gateway or broker is killed', async () => {
  const ended: string[] = [];
  const nodes = await ProcessCluster.start({
    shape: { controllers: 1, brokers: 3, gateways: 2 },
    dataDir,
    set: SET,
    logLevel: 'warn',
    isDirect: true,
    onUnexpectedExit: (node, how) => ended.push(`${node.name} ${how}`),
  });
  cluster = nodes;
  client = new BarnabasClient({ bootstrap: nodes.bootstrap });
  const assignments = Array.from({ length: PARTITIONS }, (_, index) => [1, 2, 3].map((id) => ((id + index) % 3) + 1));
  await client.admin().createTopics([{ name: TOPIC, assignments, configs: { 'min.insync.replicas': '2' } }]);
  const [one, two] = nodes.of('gateway');
  if (one === undefined || two === undefined) throw new Error('there are two gateways');
  const [broker] = nodes.of('broker');
  if (broker === undefined) throw new Error('there are brokers');

  const producer = client.producer({ acks: 'all' });
  const produced: string[] = [];
  let isProducing = true;
  const producing = (async () => {
    for (let count = 0; isProducing; count += 1) {
      const value = `value ${count}`;
      await producer.send({ topic: TOPIC, partition: count % PARTITIONS, value });
      produced.push(value);
    }
  })();
  const readers = [new Reader([one.address, two.address]), new Reader([two.address, one.address])];
  const [first, second] = readers as [Reader, Reader];
  const values = () => new Set(readers.flatMap((reader) => [...reader.values]));
  const waitForProgress = async () => {
    const before = values().size;
    await until(() => Promise.resolve(values().size > before + 30));
  };
  await until(() => Promise.resolve(first.positions.size === 3 && second.positions.size === 3));
  await waitForProgress();

  // Its gateway is killed.
  const moves = first.moves + second.moves;
  const { memberId } = first;
  await nodes.kill(one);
  await until(() => Promise.resolve(first.resumptions > 0));
  await waitForProgress();
  expect(first.moves + second.moves).toBe(moves);
  expect(first.memberId).toBe(memberId);
  expect(first.positions.size).toBe(3);

  // Stops a broker that leads partitions and coordinates groups.
  await nodes.startNode(one);
  await nodes.kill(broker);
  await waitForProgress();
  await nodes.startNode(broker);
  await waitForProgress();
  expect(first.moves + second.moves).toBe(moves);

  // After a graceful stop, the client is told immediately to resume elsewhere.
  await nodes.stop(two);
  await until(() => Promise.resolve(first.resumptions > 1 && second.resumptions > 0));
  expect(second.errors[0]?.errorName).toBe('BROKER_NOT_AVAILABLE');
  await waitForProgress();
  expect(first.moves + second.moves).toBe(moves);

  isProducing = false;
  await producing;
  await until(() => Promise.resolve(produced.every((value) => first.values.has(value) || second.values.has(value))));
  first.leave();
  second.leave();
  await until(() => Promise.resolve(first.isDone && second.isDone));

  const groups = connector.channel(one.address).client(v1.GroupServiceDefinition);
  const { offsets } = await groups.fetchOffsets(v1.FetchOffsetsRequest.create({ groupId: 'g' }));
  expect(offsets.reduce((sum, { offset }) => sum + offset, 0)).toBe(produced.length);
  const listed = await groups.listGroups({ states: [] });
  expect(listed).toMatchObject({ groups: [{ groupId: 'g', state: v1.GroupState.EMPTY, members: 0 }], errors: [] });
  const described = await groups.describeGroups({ groupIds: ['g', 'nobody'] });
  expect(described.groups.map(({ groupId, error }) => [groupId, error?.code])).toEqual([
    ['g', undefined],
    ['nobody', ERRORS.GROUP_ID_NOT_FOUND.code],
  ]);
  expect((await groups.deleteGroups({ groupIds: ['g'] })).results).toEqual([{ groupId: 'g', error: undefined }]);
  expect(ended).toEqual([]);
}, 300_000);
