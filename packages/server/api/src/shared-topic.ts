/**
 * Creates a topic that nodes share, such as `_schemas`, on its first write. The controller creates it only once,
 * however many nodes ask.
 */
import { errorFromProto } from '@barnabas/protocol';
import type { ControllerClient } from '@barnabas/metadata/follower';
import type { MetadataSource } from '@barnabas/metadata';
import { SCHEMAS_TOPIC, SHARED_TOPIC_REPLICATION } from '@barnabas/metadata';

export interface SharedTopicParts {
  readonly source: Pick<MetadataSource, 'image' | 'waitFor'>;
  readonly controller: Pick<ControllerClient, 'createInternalTopic'>;
}

const TIMEOUT_MS = 30_000;
const { replicationFactor, minInSyncReplicas } = SHARED_TOPIC_REPLICATION;
const CONFIGS = { 'cleanup.policy': 'compact', 'min.insync.replicas': String(minInSyncReplicas) };

export async function makeSharedTopic(name: string, { source, controller }: SharedTopicParts): Promise<void> {
  if (source.image.topics.named(name) !== undefined) return;
  const request = { name, partitions: 1, replicationFactor, configs: CONFIGS };
  const { result, metadataOffset } = await controller.createInternalTopic(request, { timeoutMs: TIMEOUT_MS });
  if (result?.error !== undefined) throw errorFromProto(result.error);
  await source.waitFor((image) => image.offset >= metadataOffset, TIMEOUT_MS);
}

/** Creates the schema registry's topic. */
export const makeSchemasTopic = (parts: SharedTopicParts): Promise<void> => makeSharedTopic(SCHEMAS_TOPIC, parts);
