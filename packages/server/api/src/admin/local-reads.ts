/** Serves the controller's read-only calls from this node's image while there is no controller quorum. */
import { describeFeatures, describeTenants } from '@barnabas/metadata';
import type { MetadataImage } from '@barnabas/metadata';
import type { v1 } from '@barnabas/protocol';

/** Only the active controller knows the tenants' usage. */
const NO_USAGE = { of: () => ({ storedBytes: 0, writeRate: 0, readRate: 0 }) };

export const LOCAL_READS: Readonly<Record<string, (image: MetadataImage, request: never) => object>> = {
  describeFeatures: (image): v1.DescribeFeaturesResponse => ({ features: describeFeatures(image) }),
  describeTenants: (image, request: v1.DescribeTenantsRequest): v1.DescribeTenantsResponse => ({
    tenants: describeTenants(image, request, NO_USAGE),
  }),
  listPartitionReassignments: (image, { topics }: v1.ListPartitionReassignmentsRequest) => ({
    reassignments: reassignmentsOf(image, topics),
  }),
};

function reassignmentsOf(image: MetadataImage, selection: readonly v1.TopicPartitions[]): v1.OngoingReassignment[] {
  const isSelected = (name: string, number: number): boolean =>
    selection.length === 0 ||
    selection.some(
      ({ topic, partitions }) => topic === name && (partitions.length === 0 || partitions.includes(number)),
    );
  return [...image.topics.index.topicsWith('reassigning')]
    .sort((one, other) => (one.name < other.name ? -1 : 1))
    .flatMap(({ name: topic, partitions }) =>
      partitions.flatMap(({ replicas, addingReplicas, removingReplicas }, partition) => {
        if (addingReplicas.length + removingReplicas.length === 0 || !isSelected(topic, partition)) return [];
        const changes = { addingReplicas: [...addingReplicas], removingReplicas: [...removingReplicas] };
        return [{ topic, partition, replicas: [...replicas], ...changes }];
      }),
    );
}
