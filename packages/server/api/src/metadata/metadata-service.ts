/**
 * barnabas.v1.MetadataService for brokers and gateways. Requests are served from this node's metadata image. The
 * controller is contacted only to auto-create unknown topics.
 *
 *   GetMetadata      BROKER_NOT_AVAILABLE until this node has metadata; INVALID_REQUEST for too many names;
 *                    MESSAGE_TOO_LARGE for more partitions than fit into a response; per topic
 *                    UNKNOWN_TOPIC_OR_PARTITION, INVALID_TOPIC_EXCEPTION, and auto-creation errors
 *                    (LEADER_NOT_AVAILABLE: created, but not yet propagated to this node)
 *   WatchMetadata    see metadata-watch.ts
 *   DescribeCluster  BROKER_NOT_AVAILABLE
 */
import { TopicSummarizer } from '@barnabas/common';
import type { Clock } from '@barnabas/common';
import { BarnabasError, errorFromProto, takePage, toBarnabasError, v1 } from '@barnabas/protocol';
import type { AuthorizedList } from '@barnabas/protocol';
import { service } from '@barnabas/rpc';
import type { Handlers, ServiceRegistration } from '@barnabas/rpc';
import type { ControllerClient, ControllerDirectory } from '@barnabas/metadata/follower';
import type { MetadataImage, MetadataPublisher, MetadataSource, TopicImage } from '@barnabas/metadata';
import { assertLoaded, historyOf, topicNameProblem } from '@barnabas/metadata';
import { MetadataWatches } from './metadata-watch.js';
import { minPartitionBytes, requireFit, topicsFrom } from './topic-pages.js';
import {
  allBrokers,
  controllerMessages,
  listedTopic,
  missingTopic,
  topicError,
  topicHeader,
  topicMessage,
} from './views.js';

export interface MetadataServiceOptions {
  /** The image that this node follows. */
  readonly source: MetadataSource;
  /** Provides the voters for DescribeCluster. */
  readonly controllers: Pick<ControllerDirectory, 'voters'>;
  /** Auto-creates requested topics that do not exist. */
  readonly controller: Pick<ControllerClient, 'autoCreateTopics'>;
  /** Provides the server time, for clients whose own clock may be wrong. */
  readonly clock?: Pick<Clock, 'now'>;
}

export interface MetadataService {
  readonly registration: ServiceRegistration;
  /** Feeds the watches. The owner must add it to the metadata follower. */
  readonly publisher: MetadataPublisher;
  /** Ends all watches. */
  stop(): void;
}

/** Maximum topic names per request. A client that needs more requests all topics. */
const MAX_NAMES = 10_000;
/** This many partitions of a summary count as one item of a page. */
const SUMMARIZED_PER_ITEM = 20;
/** Maximum wait for a new topic to propagate to this node. */
const APPEARANCE_TIMEOUT_MS = 5_000;

export function createMetadataService(options: MetadataServiceOptions): MetadataService {
  const watches = new MetadataWatches(options.source);
  const { source, controllers } = options;
  const handlers: Handlers<typeof v1.MetadataServiceDefinition> = {
    getMetadata: (request, { caller }) => getMetadata(options, request, caller.listener),
    watchMetadata(request, stream, { caller }) {
      checkNames(request.topics);
      assertLoaded(source.image);
      watches.add(request.topics, stream, caller.listener);
    },
    describeCluster: async (_request, { caller }) => {
      const { image, controllerId } = source;
      assertLoaded(image);
      const branches = [...historyOf(image)];
      return {
        ...(branches.length > 0 && { history: { branches } }),
        clusterId: image.clusterId,
        controllerId,
        brokers: allBrokers(image, caller.listener),
        controllers: controllerMessages(controllers.voters),
        metadataOffset: image.offset,
      };
    },
  };
  return {
    registration: service(v1.MetadataServiceDefinition, handlers),
    publisher: watches,
    stop: () => watches.stop(),
  };
}

async function getMetadata(
  options: MetadataServiceOptions,
  request: AuthorizedList<v1.GetMetadataRequest>,
  listener: string,
): Promise<v1.GetMetadataResponse> {
  const { source } = options;
  checkNames(request.topics);
  assertLoaded(source.image);
  const names = request.brokersOnly ? [] : [...new Set(request.topics)];
  const unknown = names.filter((name) => source.image.topics.named(name) === undefined);
  const rejections =
    request.allowAutoTopicCreation && unknown.length > 0
      ? await autoCreate(options, unknown)
      : new Map<string, BarnabasError>();
  const { image } = source;
  const brokers = allBrokers(image, listener);
  const isList = !request.brokersOnly && names.length === 0;
  const page = isList ? pageOfTopics(image, request) : undefined;
  const summarizer = request.summaries === true ? new TopicSummarizer(brokers, request) : undefined;
  if (summarizer === undefined)
    requireFit(page?.items ?? names.flatMap((name) => image.topics.named(name) ?? []), minPartitionBytes);
  const describe = (topic: TopicImage): v1.Topic =>
    summarizer === undefined
      ? (isList ? listedTopic : topicMessage)(image, topic)
      : { ...topicHeader(image, topic), summary: summarizer.summarize(topic.partitions) };
  const describeNamed = (name: string): v1.Topic => {
    const topic = image.topics.named(name);
    return topic === undefined ? topicError(name, rejections.get(name) ?? missingTopic(name)) : describe(topic);
  };
  const topics = page?.items.map(describe) ?? names.map(describeNamed);
  return {
    clusterId: image.clusterId,
    controllerId: source.controllerId,
    brokers,
    topics,
    metadataOffset: image.offset,
    timeMs: options.clock?.now(),
    nextPageToken: page?.nextPageToken,
    brokerShares: summarizer && { brokers: summarizer.shares },
  };
}

function pageOfTopics(image: MetadataImage, request: AuthorizedList<v1.GetMetadataRequest>) {
  const sizeOf = ({ partitions: { length } }: TopicImage): number =>
    request.summaries === true ? 1 + Math.floor(length / SUMMARIZED_PER_ITEM) : length;
  return takePage(topicsFrom(image, request.pageToken, request.isVisible), request, ({ name }) => name, sizeOf);
}

/** Creates the topics and waits for them to appear in the image. Returns an error for each one that does not. */
async function autoCreate(
  { source, controller }: MetadataServiceOptions,
  unknown: readonly string[],
): Promise<Map<string, BarnabasError>> {
  const names = unknown.filter((name) => topicNameProblem(name) === undefined);
  const rejections = new Map<string, BarnabasError>();
  if (names.length === 0) return rejections;
  try {
    const { results, metadataOffset } = await controller.autoCreateTopics({ names: [...names] });
    for (const { name, error } of results) if (error !== undefined) rejections.set(name, errorFromProto(error));
    const here = await source.waitFor((image) => image.offset >= metadataOffset, APPEARANCE_TIMEOUT_MS);
    if (!here) for (const name of names) if (!rejections.has(name)) rejections.set(name, notHereYet(name));
  } catch (error) {
    for (const name of names) rejections.set(name, toBarnabasError(error));
  }
  return rejections;
}

function notHereYet(name: string): BarnabasError {
  return new BarnabasError(
    'LEADER_NOT_AVAILABLE',
    `Topic ${name} was created, but its metadata has not reached this node yet. Retry.`,
  );
}

function checkNames(names: readonly string[]): void {
  if (names.length <= MAX_NAMES) return;
  throw new BarnabasError(
    'INVALID_REQUEST',
    `The request lists ${names.length} topics, but at most ${MAX_NAMES} are allowed. Leave the list empty for all topics.`,
  );
}
