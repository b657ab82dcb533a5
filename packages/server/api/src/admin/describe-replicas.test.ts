/** DescribeReplicas on an in-process network with a gateway, two leaders, and one broker that is down. */
import { MemoryBudget, VirtualTime } from '@barnabas/common';
import { BarnabasError, errorToProto, partitionPageKey, readPages, v1 } from '@barnabas/protocol';
import type { internal, PageRequest } from '@barnabas/protocol';
import { broker, ScriptedSource, TestNetwork, topic } from '@barnabas/metadata/testing';
import type { AdminController } from '@barnabas/metadata/follower';
import { adminForwarder } from './admin-forwarder.js';
import type { LocalReplicas } from './describe-replicas.js';

const { ErrorCode } = v1;

let network: TestNetwork;
let source: ScriptedSource;
/** The partitions that were requested from each broker. */
let requested: string[];

beforeEach(() => {
  network = new TestNetwork();
  source = new ScriptedSource();
  source.write({ $case: 'clusterId', clusterId: { clusterId: 'cluster' } });
  source.write(broker(1, false), broker(2, false), broker(3, false));
  source.write(...topic('a', 3), ...topic('b', 1));
  lead('a', 0, 1);
  lead('a', 1, 2);
  lead('a', 2, -1);
  lead('b', 0, 2);
  requested = [];
});
afterEach(() => network.close());

function lead(name: string, partition: number, leader: number): void {
  const topicId = source.image.topics.named(name)?.id ?? '';
  const change = { topicId, partition, leader, replicas: { ids: [1, 2] }, isr: { ids: [1] } };
  source.write({ $case: 'partitionChange', partitionChange: change as internal.PartitionChangeRecord });
}

function serve(address: string, brokerId?: number) {
  const replicas: LocalReplicas | undefined =
    brokerId === undefined
      ? undefined
      : {
          brokerId,
          describe: (topics) =>
            topics.flatMap((topic) => topic.partitions.map((p) => replicaResult(brokerId, topic.topic, p))),
        };
  const registration = adminForwarder({
    memory: MemoryBudget.unlimited(new VirtualTime()),
    source,
    controller: {} as AdminController,
    connector: network.connector,
    ...(replicas === undefined ? {} : { replicas }),
  });
  network.serve(address, registration);
  return network.connector.channel(address).client(v1.AdminServiceDefinition);
}

function replicaResult(brokerId: number, name: string, partition: number): v1.DescribeReplicasResult {
  requested.push(`${name}-${partition}@${brokerId}`);
  const isLeader = source.image.topics.named(name)?.partitions[partition]?.leader === brokerId;
  const error = new BarnabasError('NOT_LEADER_OR_FOLLOWER', 'not here');
  return v1.DescribeReplicasResult.create({
    topic: name,
    partition,
    leader: brokerId,
    logEndOffset: 7,
    ...(isLeader ? {} : { error: errorToProto(error) }),
  });
}

const short = ({ topic: name, partition, leader, error }: v1.DescribeReplicasResult) =>
  `${name}-${partition} ${error === undefined ? `told by ${leader}` : ErrorCode[error.code]}`;

test.each([
  ['a gateway', 'node:1', undefined],
  ['a broker that is also a leader', 'broker-1:7701', 1],
])('%s queries each leader once for its partitions', async (_, address, own) => {
  if (own === undefined) serve('broker-1:7701', 1);
  serve('broker-2:7701', 2);
  const { results } = await serve(address, own).describeReplicas({ topics: [] });
  expect(results.map(short)).toEqual(['a-0 told by 1', 'a-1 told by 2', 'a-2 LEADER_NOT_AVAILABLE', 'b-0 told by 2']);
  expect(requested.sort()).toEqual(['a-0@1', 'a-1@2', 'b-0@2']);
  // Without a leader, the result still has the information from the metadata log.
  expect(results[2]).toMatchObject({
    leader: -1,
    replicas: [
      { brokerId: 1, logEndOffset: -1, lag: -1, caughtUpMs: -1, inSync: true },
      { brokerId: 2, logEndOffset: -1, lag: -1, caughtUpMs: -1, inSync: false },
    ],
  });
});

test('DescribeReplicas reports a separate error for each partition', async () => {
  serve('broker-2:7701', 2);
  const topics = [
    { topic: 'a', partitions: [1, 0, 9, 1] },
    { topic: 'none', partitions: [] },
    { topic: '/', partitions: [4] },
  ];
  const { results } = await serve('node:1').describeReplicas({ topics });
  expect(results.map(short)).toEqual([
    '/-4 INVALID_TOPIC_EXCEPTION',
    // No node listens at broker 1's address.
    'a-0 NETWORK_EXCEPTION',
    'a-1 told by 2',
    'a-9 UNKNOWN_TOPIC_OR_PARTITION',
    'none--1 UNKNOWN_TOPIC_OR_PARTITION',
  ]);
});

test('does not forward DescribeReplicas a second time after a leader change', async () => {
  // This node still considers broker 1 the leader. Broker 1 has newer metadata, and does not forward the call.
  serve('broker-2:7701', 2);
  const brokerOne = serve('broker-1:7701', 1);
  const headers = { 'barnabas-forwarded': '1' };
  const { results } = await brokerOne.describeReplicas({ topics: [{ topic: 'b', partitions: [] }] }, { headers });
  expect([results.map(short), requested]).toEqual([['b-0 NOT_LEADER_OR_FOLLOWER'], ['b-0@1']]);
});

test('DescribeReplicas reports an error for a partition that is missing from the leader’s response', async () => {
  serve('broker-1:7701', 1);
  const silent = adminForwarder({
    memory: MemoryBudget.unlimited(new VirtualTime()),
    source,
    controller: {} as AdminController,
    connector: network.connector,
    replicas: { brokerId: 2, describe: () => [] },
  });
  network.serve('broker-2:7701', silent);
  const { results } = await serve('node:1').describeReplicas({ topics: [{ topic: 'b', partitions: [0] }] });
  expect(results.map(short)).toEqual(['b-0 UNKNOWN_SERVER_ERROR']);
});

test('rejects DescribeReplicas for too many topics, or on a node without metadata', async () => {
  const client = serve('node:1');
  const topics = Array.from({ length: 10_001 }, () => ({ topic: 'a', partitions: [] }));
  await expect(client.describeReplicas({ topics })).rejects.toMatchObject({ errorName: 'INVALID_REQUEST' });
  source.image = new ScriptedSource().image;
  await expect(client.describeReplicas({ topics: [] })).rejects.toMatchObject({ errorName: 'BROKER_NOT_AVAILABLE' });
});

async function pagesOf(client: ReturnType<typeof serve>, request: v1.DescribeReplicasRequest, pageSize: number) {
  const fetchPage = async (page: PageRequest) => {
    const { results, nextPageToken } = await client.describeReplicas({ ...request, ...page });
    return { items: results, nextPageToken };
  };
  const pages = [];
  for await (const page of readPages(fetchPage, partitionPageKey, pageSize))
    pages.push(page.map((result) => `${result.topic}-${result.partition}`).join());
  return pages;
}

test('DescribeReplicas divides all partitions, or the named ones, into pages', async () => {
  const client = serve('node:1');
  expect(await pagesOf(client, { topics: [] }, 2)).toEqual(['a-0,a-1', 'a-2,b-0']);
  const topics = [
    { topic: 'none', partitions: [] },
    { topic: 'a', partitions: [10, 1] },
    { topic: 'a', partitions: [] },
  ];
  expect(await pagesOf(client, { topics }, 2)).toEqual(['a-0,a-1', 'a-2,a-10', 'none--1']);
});

test('DescribeReplicas can return only the partitions that reject writes', async () => {
  const writeError = errorToProto(new BarnabasError('KAFKA_STORAGE_ERROR', 'full'));
  serve('broker-1:7701', 1);
  const full = adminForwarder({
    memory: MemoryBudget.unlimited(new VirtualTime()),
    source,
    controller: {} as AdminController,
    connector: network.connector,
    replicas: {
      brokerId: 2,
      describe: (topics) =>
        topics.flatMap((one) => one.partitions.map((p) => ({ ...replicaResult(2, one.topic, p), writeError }))),
    },
  });
  network.serve('broker-2:7701', full);
  expect(await pagesOf(serve('node:1'), { topics: [], unwritableOnly: true }, 1)).toEqual(['a-1', 'b-0']);
});

test('DescribeReplicas asks for pages, before it queries any leader, if the response cannot fit', async () => {
  for (let index = 0; index < 7; index++) source.write(...topic(`${index}`.padEnd(249, 'x'), 10_000));
  const client = serve('broker-1:7701', 1);
  const error = { errorName: 'MESSAGE_TOO_LARGE', message: expect.stringContaining('page_size') };
  await expect(client.describeReplicas({ topics: [] })).rejects.toMatchObject(error);
  expect(requested).toEqual([]);
  expect((await client.describeReplicas({ topics: [], pageSize: 3 })).results).toHaveLength(3);
});
