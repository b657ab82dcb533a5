/** Kafka's requests for topics, over a metadata service whose pages hold one topic each. */
import { takePage, v1 } from '@barnabas/protocol';
import type { Channel } from '@barnabas/rpc';
import { ClusterView } from '../cluster/cluster-view.js';
import { KEYS } from '../schema/gen/table.js';
import { sendRequest } from '../test-kit/send-request.js';
import { ADMIN_HANDLERS } from './admin-handlers.js';

const NAMES = ['a', 'b', 'b-1', 'c'];
const TOPICS = NAMES.map((name, index) =>
  v1.Topic.create({ name, topicId: `${index}`.padEnd(22, 'A'), partitions: [{ partition: 0 }, { partition: 1 }] }),
);
let served: string[];

async function getMetadata(request: v1.GetMetadataRequest) {
  const { items, nextPageToken } =
    request.topics.length > 0
      ? { items: TOPICS.filter(({ name }) => request.topics.includes(name)), nextPageToken: undefined }
      : takePage(request.brokersOnly ? [] : TOPICS, { ...request, pageSize: 1 }, ({ name }) => name);
  served.push(items.map(({ name }) => name).join());
  return v1.GetMetadataResponse.create({ topics: items, nextPageToken });
}

const metadata = {
  clusterId: () => 'cluster',
  entries: () => 1_000_000,
  topicName: () => undefined,
  leaderOf: () => undefined,
  partitionsOf: () => 10_000,
};
const ports = {
  channel: { client: () => ({ getMetadata }) } as unknown as Channel,
  cluster: new ClusterView({ host: 'here', port: 1 }, metadata),
  software: { name: 'apache-kafka-java', version: '4.4.0' },
  permits: () => true,
  nowMs: () => 0,
};

beforeEach(() => {
  served = [];
});

test('Metadata returns the topics of all pages', async () => {
  const { topics } = await sendRequest(ADMIN_HANDLERS, ports, KEYS.metadata, { topics: null });
  expect(topics.map(({ name }) => name)).toEqual(NAMES);
});

test.each([
  ['all topics', []],
  ['named topics', NAMES.toReversed().map((name) => ({ name }))],
])('DescribeTopicPartitions for %s reads only the pages from its cursor to its limit', async (_, topics) => {
  const request = { topics, responsePartitionLimit: 2, cursor: { topicName: 'b', partitionIndex: 1 } };
  const response = await sendRequest(ADMIN_HANDLERS, ports, KEYS.describeTopicPartitions, request);
  const described = response.topics.flatMap(({ name, partitions }) =>
    partitions.map((one) => `${name}/${one.partitionIndex}`),
  );
  expect(described).toEqual(['b/1', 'b-1/0']);
  expect(response.nextCursor).toEqual({ topicName: 'b-1', partitionIndex: 1 });
  expect(served).toEqual(['b', 'b-1']);
});
