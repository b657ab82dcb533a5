/** Serves the controller's read-only calls from this node's image while there is no controller quorum. */
import { describeFeatures, describeTenants, listReassignments } from '@barnabas/metadata';
import type { MetadataImage } from '@barnabas/metadata';
import type { v1 } from '@barnabas/protocol';

/** Only the active controller knows the tenants' usage. */
const NO_USAGE = { of: () => ({ storedBytes: 0, writeRate: 0, readRate: 0 }) };

export const LOCAL_READS: Readonly<Record<string, (image: MetadataImage, request: never) => object>> = {
  describeFeatures: (image): v1.DescribeFeaturesResponse => ({ features: describeFeatures(image) }),
  describeTenants: (image, request: v1.DescribeTenantsRequest): v1.DescribeTenantsResponse => ({
    tenants: describeTenants(image, request, NO_USAGE),
  }),
  listPartitionReassignments: listReassignments,
};
