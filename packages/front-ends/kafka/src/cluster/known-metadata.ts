/** Adapts the metadata that a node follows to the view that Kafka clients need. */
import { endpointOf, KAFKA_ENDPOINT } from '@barnabas/metadata';
import type { BrokerImage, MetadataImage, MetadataSource } from '@barnabas/metadata';
import type { KafkaBrokers, KafkaMetadata, KafkaNode } from './cluster-view.js';

/** `own` is the local broker, if it has a Kafka listener. */
export function knownMetadata(source: Pick<MetadataSource, 'image'>, own?: KafkaBrokers['own']): KafkaMetadata {
  const partitionsOf = (topic: string) => source.image.topics.named(topic)?.partitions ?? [];
  return {
    clusterId: () => source.image.clusterId,
    entries: () => source.image.topics.size + source.image.topics.index.size,
    topicName: (topicId) => source.image.topics.withId(topicId)?.name,
    leaderOf(topic, partition) {
      const found = partitionsOf(topic)[partition];
      return found && { id: found.leader, epoch: found.leaderEpoch };
    },
    partitionsOf: (topic) => partitionsOf(topic).length,
    brokers: own && brokersOf(source, own),
  };
}

function brokersOf(source: Pick<MetadataSource, 'image'>, own: KafkaBrokers['own']): KafkaBrokers {
  let known:
    | { readonly brokers: MetadataImage['brokers']; readonly nodes: readonly KafkaNode[]; isComplete: boolean }
    | undefined;
  const current = () => {
    const { brokers } = source.image;
    if (known?.brokers === brokers) return known;
    const serving = [...brokers.values()].filter(({ fenced }) => !fenced);
    const nodes = serving.flatMap(withPort);
    known = { brokers, nodes, isComplete: nodes.length === serving.length };
    return known;
  };
  const fenced = () => [...source.image.brokers.values()].filter((broker) => broker.fenced).flatMap(withPort);
  return { own, all: () => current().nodes, fenced, isComplete: () => current().isComplete };
}

function withPort(broker: BrokerImage): readonly KafkaNode[] {
  const endpoint = endpointOf(broker, KAFKA_ENDPOINT);
  return endpoint === undefined ? [] : [{ id: broker.id, rack: broker.rack, host: endpoint.host, port: endpoint.port }];
}
