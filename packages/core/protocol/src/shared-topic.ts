/**
 * Creates a topic that nodes share, such as `_schemas`, on its first write. The controller creates it only once,
 * however many nodes ask.
 */
import { errorFromProto } from './errors.js';
import type { CreateInternalTopicRequest, CreateInternalTopicResponse } from './messages/internal.js';

/**
 * The schema registry's topic. Nodes create it like an internal topic, but it is otherwise a regular one, so that a
 * mirror of a Kafka cluster can copy its schemas.
 */
export const SCHEMAS_TOPIC = '_schemas';

/** The topic that stores the definitions of SQL streams and tables (docs/sql.md). */
export const SQL_TOPIC = '_sql';

/** The topic that stores push subscriptions and registered services (docs/durable-calls.md). */
export const CALLS_TOPIC = '_barnabas_calls';

/** The topics that hold the only copy of the state that nodes share. */
export const SHARED_TOPICS: readonly string[] = [SCHEMAS_TOPIC, SQL_TOPIC, CALLS_TOPIC];

/** The topics in which nodes and, by default, Connect keep their state. */
export const STATE_TOPICS: ReadonlySet<string> = new Set([
  ...SHARED_TOPICS,
  'connect-configs',
  'connect-offsets',
  'connect-status',
]);

/** The replication of the audit topic and SHARED_TOPICS. Both values are lower while the cluster has too few brokers. */
export const SHARED_TOPIC_REPLICATION = { replicationFactor: 3, minInSyncReplicas: 2 } as const;

export interface SharedTopicParts {
  /** The node's view of the metadata log. */
  readonly source: {
    readonly image: { readonly topics: { named(name: string): unknown } };
    waitFor(condition: (image: { readonly offset: number }) => boolean, timeoutMs: number): Promise<boolean>;
  };
  readonly controller: {
    createInternalTopic(
      request: CreateInternalTopicRequest,
      options?: { readonly timeoutMs?: number },
    ): Promise<CreateInternalTopicResponse>;
  };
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
