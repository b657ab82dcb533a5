/** An image as plain, ordered data: for comparing images in tests. */
import type { MetadataImage } from '../image.js';
import type { PersistentMap } from '../persistent-map.js';

export function plainImage(image: MetadataImage) {
  const { offset, term, clusterId, nextProducerId } = image;
  return {
    offset,
    term,
    clusterId,
    nextProducerId,
    features: Object.fromEntries([...image.features].sort()),
    brokers: sortedEntries(image.brokers),
    topics: sortedEntries(image.topics.byId),
    idsByName: sortedEntries(image.topics.idsByName),
    namesByCollisionKey: sortedEntries(image.topics.namesByCollisionKey),
    topicConfigs: sortedEntries(image.configs.topics).map(([name, entries]) => [
      name,
      Object.fromEntries([...entries].sort()),
    ]),
    brokerConfigs: sortedEntries(image.configs.brokers).map(([id, entries]) => [
      id,
      Object.fromEntries([...entries].sort()),
    ]),
  };
}

function sortedEntries<K extends string | number, V>(map: PersistentMap<K, V>): (readonly [K, V])[] {
  return [...map].sort(([one], [other]) => (one < other ? -1 : 1));
}
