/**
 * Writes the first records of a cluster: its id, and the feature levels that determine which record types the log may
 * hold.
 */
import {
  METADATA_VERSION,
  QUEUE_VERSION,
  STORAGE_VERSION,
  STREAMS_VERSION,
  SUPPORTED_METADATA_VERSION,
  SUPPORTED_QUEUE_VERSION,
  SUPPORTED_STORAGE_VERSION,
  SUPPORTED_STREAMS_VERSION,
  SUPPORTED_TRANSACTION_VERSION,
  TRANSACTION_VERSION,
} from '@barnabas/metadata';
import type { MetadataImage } from '@barnabas/metadata';
import { internal } from '@barnabas/protocol';
import { Plan, reply } from './decision.js';
import type { Decision } from './decision.js';

const { ConfigRecordResourceType } = internal;

/** A user created at bootstrap, before any client can authenticate to add one (KIP-900). */
export interface FirstUser {
  readonly name: string;
  /** SCRAM-SHA-512, for example. */
  readonly mechanism: string;
  /** The credential in the format that `barnabas users` writes. It does not contain the password. */
  readonly credential: string;
}

/** Does nothing if the cluster already has an id. */
export function bootstrapCluster(
  image: MetadataImage,
  clusterId: string,
  firstUsers: readonly FirstUser[] = [],
): Decision<void> {
  if (image.clusterId !== '') return reply(undefined);
  const plan = new Plan(image);
  plan.add([
    { record: { $case: 'clusterId', clusterId: { clusterId } } },
    featureLevelRecord(METADATA_VERSION, SUPPORTED_METADATA_VERSION),
    // On an existing cluster, this feature is enabled once every node supports it.
    featureLevelRecord(TRANSACTION_VERSION, SUPPORTED_TRANSACTION_VERSION),
    featureLevelRecord(STORAGE_VERSION, SUPPORTED_STORAGE_VERSION),
    featureLevelRecord(STREAMS_VERSION, SUPPORTED_STREAMS_VERSION),
    featureLevelRecord(QUEUE_VERSION, SUPPORTED_QUEUE_VERSION),
    ...firstUsers.map(userRecord),
  ]);
  return plan.decide(undefined);
}

function userRecord({ name, mechanism, credential }: FirstUser): internal.MetadataRecord {
  const resourceType = ConfigRecordResourceType.USER;
  return {
    record: { $case: 'config', config: { resourceType, resourceName: name, key: mechanism, value: credential } },
  };
}

function featureLevelRecord(name: string, to: number): internal.MetadataRecord {
  return { record: { $case: 'featureLevel', featureLevel: { name, level: to } } };
}
