/**
 * AdminService/DescribeReplicas for brokers and gateways. Only a partition's leader knows the progress of its replicas,
 * so the contacted node queries all leaders in parallel and describes the partitions that it leads itself. A forwarded
 * call is not forwarded again.
 *
 * Errors per partition: UNKNOWN_TOPIC_OR_PARTITION, INVALID_TOPIC_EXCEPTION, LEADER_NOT_AVAILABLE,
 * NOT_LEADER_OR_FOLLOWER (leadership just moved; retry), and any error from the call to the leader. The whole request
 * fails with INVALID_REQUEST (too many topics), with MESSAGE_TOO_LARGE (too many partitions without pages), or
 * with BROKER_NOT_AVAILABLE until this node has metadata.
 */
import { InvariantError } from '@barnabas/common';
import {
  BarnabasError,
  errorToProto,
  mergePages,
  pageSizeOf,
  pageSizePerNode,
  partitionPageKey,
  takePage,
  toBarnabasError,
  v1,
} from '@barnabas/protocol';
import type { Page, TopicPartition } from '@barnabas/protocol';
import type { CallContext, Connector } from '@barnabas/rpc';
import { assertLoaded, NO_LEADER } from '@barnabas/metadata';
import type { MetadataImage, MetadataSource, PartitionImage, TopicImage } from '@barnabas/metadata';
import { callBroker, isForwarded } from '../forwarding.js';
import { requireFit, topicsFrom } from '../metadata/topic-pages.js';
import { missingTopic } from '../metadata/views.js';

/** Describes the partitions that this broker leads. */
export interface LocalReplicas {
  /** node.id of this broker. */
  readonly brokerId: number;
  /**
   * Returns replica progress for the given partitions, in order. Every entry must list its partitions. A partition that
   * this broker does not lead gets NOT_LEADER_OR_FOLLOWER.
   */
  describe(
    topics: readonly v1.TopicPartitions[],
  ): readonly v1.DescribeReplicasResult[] | Promise<readonly v1.DescribeReplicasResult[]>;
}

export interface DescribeReplicasOptions {
  readonly source: MetadataSource;
  readonly connector: Connector;
  /** inter.broker.listener.name, if configured: the listener on which nodes reach brokers. */
  readonly interBrokerListener?: string | undefined;
  /** Absent on a gateway. */
  readonly replicas?: LocalReplicas | undefined;
}

const MAX_TOPICS = 10_000;

export async function describeReplicas(
  options: DescribeReplicasOptions,
  request: v1.DescribeReplicasRequest,
  context: CallContext,
): Promise<v1.DescribeReplicasResponse> {
  const { image } = options.source;
  assertLoaded(image);
  if (request.topics.length > MAX_TOPICS) {
    throw new BarnabasError(
      'INVALID_REQUEST',
      `A request can list at most ${MAX_TOPICS} topics. Leave the list empty for all topics.`,
    );
  }
  if (request.unwritableOnly === true) {
    const { items, nextPageToken } = await describeUnwritable(options, request, context);
    return { results: items, nextPageToken };
  }
  const { items, nextPageToken } = selectPage(image, request);
  const requested = partitionsOf(image, items);
  const here = isForwarded(context) ? requested.known : requested.known.filter(({ state }) => isOwn(options, state));
  const elsewhere = isForwarded(context) ? [] : requested.known.filter(({ state }) => !isOwn(options, state));
  const responses = await Promise.all([describeLocally(options, here), ...queryLeaders(options, elsewhere, context)]);
  return { results: [...requested.failed, ...responses.flat()].sort(byPartition), nextPageToken };
}

/** The partitions of the requested page. An entry without partitions stands for all of its topic. */
function selectPage(image: MetadataImage, request: v1.DescribeReplicasRequest): Page<v1.TopicPartitions> {
  const isPaged = pageSizeOf(request) < Infinity;
  if (!isPaged) requireAllFit(image, request.topics);
  if (isPaged || request.pageToken !== undefined) {
    const { items, nextPageToken } = takePage(sortedPartitions(image, request), request, partitionPageKey);
    return { items: byTopic(items), nextPageToken };
  }
  const items = request.topics.length > 0 ? request.topics : Array.from(image.topics.values(), wholeTopic);
  return { items, nextPageToken: undefined };
}

const wholeTopic = ({ name }: TopicImage): v1.TopicPartitions => ({ topic: name, partitions: [] });

function requireAllFit(image: MetadataImage, topics: readonly v1.TopicPartitions[]): void {
  const whole = new Set(
    topics.flatMap(({ topic, partitions }) => (partitions.length > 0 ? [] : (image.topics.named(topic) ?? []))),
  );
  requireFit(
    topics.length > 0 ? whole : image.topics.values(),
    ({ replicas }, { name }) => 6 + name.length + 4 * replicas.length,
  );
}

/** The requested partitions in order, from the topic of the page token on. An unknown topic has the partition -1. */
function* sortedPartitions(
  image: MetadataImage,
  { topics, pageToken = '' }: v1.DescribeReplicasRequest,
): Generator<TopicPartition, void, undefined> {
  const [from = ''] = pageToken.split(' ');
  if (topics.length === 0) {
    for (const { name, partitions } of topicsFrom(image, from))
      for (const partition of partitions.keys()) yield { topic: name, partition };
    return;
  }
  const lists = new Map<string, (readonly number[])[]>();
  for (const { topic, partitions } of topics) {
    if (topic >= from) (lists.get(topic) ?? lists.set(topic, []).get(topic))?.push(partitions);
  }
  for (const topic of [...lists.keys()].sort()) {
    const named = lists.get(topic) ?? [];
    const all = named.some(({ length }) => length === 0) ? (image.topics.named(topic)?.partitions.keys() ?? [-1]) : [];
    for (const partition of [...new Set([...all, ...named.flat()])].sort((one, other) => one - other))
      yield { topic, partition };
  }
}

/** Each broker checks the partitions that it leads, so only those with a problem cross the network. */
async function describeUnwritable(
  options: DescribeReplicasOptions,
  request: v1.DescribeReplicasRequest,
  context: CallContext,
): Promise<Page<v1.DescribeReplicasResult>> {
  if (request.topics.length > 0)
    throw new BarnabasError(
      'INVALID_REQUEST',
      'unwritable_only applies to all topics. Leave the list of topics empty.',
    );
  const { source, connector, interBrokerListener, replicas } = options;
  const { topics, brokers } = source.image;
  const leaders = [...brokers.values()].filter(
    ({ id }) => topics.index.ofBroker(id).leaders > 0 && (id === replicas?.brokerId || !isForwarded(context)),
  );
  const share = { ...request, pageSize: pageSizePerNode(request, leaders.length) };
  const pages = leaders.map(async (broker): Promise<Page<v1.DescribeReplicasResult>> => {
    if (broker.id === replicas?.brokerId) {
      const led = [...topics.index.partitionsOn(broker.id)]
        .filter(({ partition }) => partition.leader === broker.id)
        .map(({ topic, number }) => ({ topic: topic.name, partition: number }));
      return { items: (await replicas.describe(byTopic(led))).filter(isUnwritable), nextPageToken: undefined };
    }
    try {
      const { results, nextPageToken } = await callBroker(
        { connector, broker, interBrokerListener, context },
        v1.AdminServiceDefinition,
        (client, call) => client.describeReplicas(share, call),
      );
      // A broker of an earlier release describes all partitions.
      const isLed = ({ topic, partition }: TopicPartition): boolean =>
        topics.named(topic)?.partitions[partition]?.leader === broker.id;
      return { items: results.filter((result) => isUnwritable(result) && isLed(result)), nextPageToken };
    } catch (error) {
      if (error instanceof InvariantError) throw error;
      // A broker of an earlier release cannot describe a large cluster, which would hide its problems unnoticed.
      if (toBarnabasError(error).errorName === 'MESSAGE_TOO_LARGE') throw error;
      return { items: [], nextPageToken: undefined };
    }
  });
  return mergePages(await Promise.all(pages), request, partitionPageKey);
}

function isUnwritable({ error, writeError }: v1.DescribeReplicasResult): boolean {
  const { KAFKA_STORAGE_ERROR, LEADER_NOT_AVAILABLE } = v1.ErrorCode;
  return error?.code === KAFKA_STORAGE_ERROR || error?.code === LEADER_NOT_AVAILABLE || writeError !== undefined;
}

interface RequestedPartition {
  readonly topic: string;
  readonly partition: number;
  readonly state: PartitionImage;
}

/** Splits the requested partitions into known ones and error results for unknown ones. */
function partitionsOf(
  image: MetadataImage,
  topics: readonly v1.TopicPartitions[],
): { readonly known: readonly RequestedPartition[]; readonly failed: readonly v1.DescribeReplicasResult[] } {
  const known = new Map<string, RequestedPartition>();
  const rejected: v1.DescribeReplicasResult[] = [];
  for (const { topic, partitions } of topics) {
    const found = image.topics.named(topic);
    if (found === undefined) {
      const error = missingTopic(topic);
      for (const partition of partitions.length > 0 ? partitions : [-1])
        rejected.push(errorResult(topic, partition, error));
      continue;
    }
    for (const partition of partitions.length > 0 ? partitions : found.partitions.keys()) {
      const state = found.partitions[partition];
      if (state !== undefined) known.set(`${partition}/${topic}`, { topic, partition, state });
      else rejected.push(errorResult(topic, partition, missingPartition(topic, partition)));
    }
  }
  return { known: [...known.values()], failed: rejected };
}

function isOwn({ replicas }: DescribeReplicasOptions, { leader }: PartitionImage): boolean {
  return replicas !== undefined && leader === replicas.brokerId;
}

async function describeLocally(
  { replicas }: DescribeReplicasOptions,
  requested: readonly RequestedPartition[],
): Promise<readonly v1.DescribeReplicasResult[]> {
  if (requested.length === 0) return [];
  if (replicas !== undefined) return replicas.describe(byTopic(requested));
  return requested.map((asked) =>
    resultFromMetadata(
      asked,
      new BarnabasError('NOT_LEADER_OR_FOLLOWER', 'This node is not the leader of any partition'),
    ),
  );
}

function queryLeaders(
  options: DescribeReplicasOptions,
  requested: readonly RequestedPartition[],
  context: CallContext,
): readonly Promise<readonly v1.DescribeReplicasResult[]>[] {
  const byLeader = new Map<number, RequestedPartition[]>();
  for (const item of requested) {
    const { leader } = item.state;
    const group = byLeader.get(leader);
    if (group === undefined) byLeader.set(leader, [item]);
    else group.push(item);
  }
  return [...byLeader].map(([leader, group]) => queryLeader(options, leader, group, context));
}

async function queryLeader(
  { source, connector, interBrokerListener }: DescribeReplicasOptions,
  leader: number,
  requested: readonly RequestedPartition[],
  context: CallContext,
): Promise<readonly v1.DescribeReplicasResult[]> {
  const broker = source.image.brokers.get(leader);
  if (leader === NO_LEADER || broker === undefined) {
    const noLeader = new BarnabasError(
      'LEADER_NOT_AVAILABLE',
      'The partition has no leader. Check which brokers are running.',
    );
    return requested.map((asked) => resultFromMetadata(asked, noLeader));
  }
  try {
    const { results } = await callBroker(
      { connector, broker, interBrokerListener, context },
      v1.AdminServiceDefinition,
      (client, call) => client.describeReplicas({ topics: byTopic(requested) }, call),
    );
    return completed(requested, results);
  } catch (error) {
    if (error instanceof InvariantError) throw error;
    return requested.map((asked) => resultFromMetadata(asked, toBarnabasError(error)));
  }
}

/** Adds an error for each partition that the leader omitted, so that none is silently missing. */
function completed(
  requested: readonly RequestedPartition[],
  results: readonly v1.DescribeReplicasResult[],
): readonly v1.DescribeReplicasResult[] {
  const responded = new Set(results.map(({ topic, partition }) => `${partition}/${topic}`));
  const missing = requested.filter(({ topic, partition }) => !responded.has(`${partition}/${topic}`));
  const error = new BarnabasError('UNKNOWN_SERVER_ERROR', 'The leader omitted this partition from its response');
  return [...results, ...missing.map((asked) => resultFromMetadata(asked, error))];
}

function byTopic(requested: readonly TopicPartition[]): v1.TopicPartitions[] {
  const topics = new Map<string, number[]>();
  for (const { topic, partition } of requested) {
    const partitions = topics.get(topic);
    if (partitions === undefined) topics.set(topic, [partition]);
    else partitions.push(partition);
  }
  return [...topics].map(([topic, partitions]) => ({ topic, partitions }));
}

/** Builds an error result with what the metadata shows: the leader and the assigned replicas. */
function resultFromMetadata(
  { topic, partition, state }: RequestedPartition,
  error: BarnabasError,
): v1.DescribeReplicasResult {
  const replicas = state.replicas.map((brokerId) => ({
    brokerId,
    logEndOffset: -1,
    lag: -1,
    caughtUpMs: -1,
    inSync: state.isr.includes(brokerId),
  }));
  const { leader, leaderEpoch } = state;
  return { ...errorResult(topic, partition, error), leader, leaderEpoch, replicas };
}

function errorResult(topic: string, partition: number, error: BarnabasError): v1.DescribeReplicasResult {
  const unknown = { logStartOffset: -1, highWatermark: -1, logEndOffset: -1, replicas: [] };
  return { topic, partition, leader: NO_LEADER, leaderEpoch: -1, ...unknown, error: errorToProto(error) };
}

function missingPartition(topic: string, partition: number): BarnabasError {
  const text = `Topic ${topic} has no partition ${partition}`;
  return new BarnabasError('UNKNOWN_TOPIC_OR_PARTITION', text, { topic, partition });
}

function byPartition(one: v1.DescribeReplicasResult, other: v1.DescribeReplicasResult): number {
  if (one.topic !== other.topic) return one.topic < other.topic ? -1 : 1;
  return one.partition - other.partition;
}
