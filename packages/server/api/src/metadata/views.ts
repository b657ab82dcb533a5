/** Converts metadata images to MetadataService messages. */
import type { QuorumVoter } from '@barnabas/common/config';
import { BarnabasError, errorToProto } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import {
  clientEndpointOf,
  isDamagedReplica,
  isInternalTopic,
  lastGrowth,
  lineageMessage,
  lostReplicaMessages,
  topicNameProblem,
} from '@barnabas/metadata';
import type { BrokerImage, MetadataImage, TopicImage } from '@barnabas/metadata';
import { topicsFrom } from './topic-pages.js';

const converted = new WeakMap<TopicImage, v1.Topic>();
const NONE: never[] = [];

/** The growth of a topic is recorded together with its partitions, so it can be cached with them. */
export function topicMessage(image: MetadataImage, topic: TopicImage): v1.Topic {
  const known = converted.get(topic);
  if (known !== undefined) return known;
  const message = listedTopic(image, topic);
  converted.set(topic, message);
  return message;
}

/** Like `topicMessage`, but not cached: the messages of all topics are several times as large as the image. */
export function listedTopic(image: MetadataImage, topic: TopicImage): v1.Topic {
  // The message shares the image's lists. It is only encoded.
  const partitions = topic.partitions.map((state, partition) => ({
    partition,
    leader: state.leader,
    leaderEpoch: state.leaderEpoch,
    replicas: state.replicas as number[],
    isr: state.isr as number[],
    eligibleLeaderReplicas: state.eligibleLeaderReplicas as number[],
    addingReplicas: state.addingReplicas as number[],
    removingReplicas: state.removingReplicas as number[],
    partitionEpoch: state.partitionEpoch,
    lostReplicas: state.lostReplicas ? lostReplicaMessages(state.lostReplicas.filter(isDamagedReplica)) : NONE,
    ...(topic.mirror && { lineage: lineageMessage(topic, state) }),
  }));
  return { ...topicHeader(image, topic), partitions };
}

/** Returns all topics, sorted by name. */
export function allTopics(image: MetadataImage): v1.Topic[] {
  return Array.from(topicsFrom(image), (topic) => listedTopic(image, topic));
}

/** Describes a topic without its partitions. */
export function topicHeader(image: MetadataImage, { name, id }: TopicImage): v1.Topic {
  const internal = isInternalTopic(name);
  return { name, topicId: id, internal, partitions: [], error: undefined, lastGrowth: lastGrowth(image, id) };
}

/** Returns the entry for a topic that cannot be described. */
export function topicError(name: string, error: BarnabasError): v1.Topic {
  return { name, topicId: '', internal: false, partitions: [], error: errorToProto(error) };
}

/** Returns the error for a topic name that does not exist or is invalid. */
export function missingTopic(name: string): BarnabasError {
  const problem = topicNameProblem(name);
  return problem === undefined
    ? new BarnabasError(
        'UNKNOWN_TOPIC_OR_PARTITION',
        `Topic ${name} does not exist. Create it or, if it was just created, wait for the metadata to reach this node.`,
        { topic: name },
      )
    : new BarnabasError('INVALID_TOPIC_EXCEPTION', problem);
}

/** `listener` is the listener that the client connected to. It selects the broker's address. */
export function brokerMessage(broker: BrokerImage, listener: string): v1.Broker {
  const { host, port } = clientEndpointOf(broker, listener) ?? { host: '', port: 0 };
  const { id, rack, fenced, inControlledShutdown, decommissioning, machine, epoch } = broker;
  return { id, host, port, rack, fenced, inControlledShutdown, decommissioning, machine, epoch };
}

/** Returns all registered brokers, sorted by id. */
export function allBrokers(image: MetadataImage, listener: string): v1.Broker[] {
  const brokers = [...image.brokers.values()].sort((one, other) => one.id - other.id);
  return brokers.map((broker) => brokerMessage(broker, listener));
}

export function controllerMessages(voters: readonly QuorumVoter[]): v1.ControllerNode[] {
  return voters.map(({ id, host, port }) => ({ id, host, port }));
}
