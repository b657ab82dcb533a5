/** ListPartitionReassignments, for the controller and for nodes that respond while there is no quorum. */
import { checkPartitionCount, partitionPageKey, takePage } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import type { MetadataImage } from './image.js';

/** Lists the ongoing reassignments of the requested partitions, or of all partitions if none is named. */
export function listReassignments(
  image: MetadataImage,
  request: v1.ListPartitionReassignmentsRequest,
): v1.ListPartitionReassignmentsResponse {
  const { items, nextPageToken } = takePage(sortedReassignments(image, request), request, partitionPageKey);
  return { reassignments: items, nextPageToken };
}

function* sortedReassignments(
  { topics: { index } }: MetadataImage,
  { topics, pageToken = '' }: v1.ListPartitionReassignmentsRequest,
): Generator<v1.OngoingReassignment, void, undefined> {
  const wholeTopics = new Set(topics.flatMap(({ topic, partitions }) => (partitions.length === 0 ? topic : [])));
  const named = new Set(topics.flatMap(({ topic, partitions }) => partitions.map((number) => `${number}/${topic}`)));
  checkPartitionCount(named.size);
  const [from = ''] = pageToken.split(' ');
  const reassigning = [...index.topicsWith('reassigning')].filter(({ name }) => name >= from);
  for (const { name: topic, partitions } of reassigning.sort((one, other) => (one.name < other.name ? -1 : 1))) {
    for (const [partition, { replicas, addingReplicas, removingReplicas }] of partitions.entries()) {
      if (addingReplicas.length + removingReplicas.length === 0) continue;
      if (topics.length > 0 && !wholeTopics.has(topic) && !named.has(`${partition}/${topic}`)) continue;
      const changes = { addingReplicas: [...addingReplicas], removingReplicas: [...removingReplicas] };
      yield { topic, partition, replicas: [...replicas], ...changes };
    }
  }
}
