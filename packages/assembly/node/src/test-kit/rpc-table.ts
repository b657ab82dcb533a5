/**
 * Every RPC with a sample request and its required permissions, following Kafka's table of operations. It is written
 * independently of required-permissions.ts in @barnabas/access, so that a test can compare the two. The compiler requires
 * a row for each method of a service, and the test requires rows for each service.
 *
 * All resources are called `secret-…`. Requests are harmless: most name resources that do not exist.
 */
import { internal, keda, otlp, v1 } from '@barnabas/protocol';
import type { ServiceDefinition } from '@barnabas/rpc';

export type Permission = `${string} ${'TOPIC' | 'GROUP' | 'CLUSTER' | 'TRANSACTIONAL_ID'}`;

export interface Row {
  readonly request: object;
  /** Operation and type of resource, each of which must be allowed. Empty: any authenticated caller may do it. */
  readonly needs: readonly Permission[];
  /** For calls that filter instead of rejecting: a name that the response omits if the permission is missing. */
  readonly lists?: string;
  /** Whether the call is served without credentials, because it is used to obtain them. */
  readonly isOpen: boolean;
}

interface Described {
  readonly fullName: string;
  readonly methods: Readonly<Record<string, { readonly requestType: { create(base?: never): unknown } }>>;
}
type RowOf<M> = M extends { requestType: { create(base?: infer Request): unknown } }
  ? readonly [request: Request, needs?: Permission | readonly Permission[], lists?: string]
  : never;

type RowsOf<S extends Described> = { readonly [K in keyof S['methods']]: RowOf<S['methods'][K]> };

function rows<S extends Described>(service: S, given: RowsOf<S>): readonly (readonly [string, Row])[] {
  return special(service, '', given);
}

/** Variants of the same methods that require other permissions. */
function special<S extends Described>(
  { fullName, methods }: S,
  what: string,
  given: Partial<RowsOf<S>>,
): readonly (readonly [string, Row])[] {
  return Object.entries(given).map(([method, row]) => {
    const [request, needs = [], lists] = row as readonly [unknown, (Permission | readonly Permission[])?, string?];
    const message = methods[method]?.requestType.create(request as never) as object;
    const isOpen = method === 'authenticate';
    const name = `${fullName}/${method}${what}`;
    return [name, { request: message, needs: [needs].flat(), isOpen, ...(lists && { lists }) }];
  });
}

export const TOPIC = 'secret-topic';
export const GROUP = 'secret-group';
export const ID = 'secret-id';
export const TENANT = 'secret-team';
const [QUEUE, GONE] = ['secret-queue', 'secret-gone'];
const SUBJECT = `${TOPIC}-value`;
const schema = v1.Schema.create({ type: v1.SchemaType.AVRO, text: '"int"' });
const NODE = 99;
const [topic, partition] = [TOPIC, 0];
const topicPartition = { topic, partition };
const records = [{ value: Buffer.from('x') }];
const produce = v1.ProduceRequest.create({
  entries: [{ ...topicPartition, payload: { $case: 'records', records: { records } } }],
});
const clusterRequest = { clusterId: 'another' };
const asNode = 'CLUSTER_ACTION CLUSTER';
const configsRequest = (type: v1.ConfigResourceType) => ({ resources: [{ type }] });
const alterConfigs = (type: v1.ConfigResourceType) => ({ resources: [{ resource: { type } }] });
const transaction = { transactionalId: GONE, producerId: NODE };
const scaled = { scalerMetadata: { consumerGroup: GROUP, topic } };
/** One empty item, which all three services accept. Their topic is configured as TOPIC. */
const telemetry = { resources: [Buffer.from([0x12, 2, 0x12, 0])] };

/** Keyed by service and method, such as `barnabas.v1.LogService/produce`, plus the request's variant. */
export const RPCS: ReadonlyMap<string, Row> = new Map([
  ...rows(v1.LogServiceDefinition, {
    produce: [produce, 'WRITE TOPIC'],
    produceStream: [{ correlationId: 1, request: produce }, 'WRITE TOPIC'],
    fetch: [{ request: { $case: 'subscribe', subscribe: { subscriptionId: 1, ...topicPartition } } }, 'READ TOPIC'],
    consume: [{ topic, start: { position: { $case: 'earliest', earliest: true } }, stopAtEnd: true }, 'READ TOPIC'],
    listOffsets: [{ entries: [{ ...topicPartition, spec: { $case: 'latest', latest: true } }] }, 'DESCRIBE TOPIC'],
    initProducerId: [{}],
    deleteRecords: [{ entries: [{ ...topicPartition, beforeOffset: 0 }] }, 'DELETE TOPIC'],
    readKey: [{ topic, key: Buffer.from('k') }, 'READ TOPIC'],
  }),
  ...rows(v1.TelemetryServiceDefinition, {
    pushTelemetry: [{ clientInstanceId: 'one' }],
    listClientMetricsResources: [{}, 'DESCRIBE_CONFIGS CLUSTER'],
  }),
  ...rows(v1.HistoryServiceDefinition, { describeHistory: [{}, 'DESCRIBE CLUSTER'] }),
  ...rows(v1.GroupServiceDefinition, {
    subscribe: [
      { request: { $case: 'start', start: { groupId: 'secret-readers', topics: [topic] } } },
      ['READ GROUP', 'READ TOPIC'],
    ],
    consumerGroupHeartbeat: [
      { groupId: GONE, memberId: 'm', memberEpoch: 7, subscription: { topics: [topic] } },
      ['READ GROUP', 'READ TOPIC'],
    ],
    commitOffsets: [
      { groupId: GROUP, offsets: [{ partition: topicPartition, offset: 0 }] },
      ['READ GROUP', 'READ TOPIC'],
    ],
    fetchOffsets: [{ groupId: GROUP, partitions: [topicPartition] }, ['DESCRIBE GROUP', 'DESCRIBE TOPIC']],
    deleteOffsets: [{ groupId: GONE, partitions: [topicPartition] }, ['DELETE GROUP', 'READ TOPIC']],
    listGroups: [{}, 'DESCRIBE GROUP', GROUP],
    describeGroups: [{ groupIds: [GROUP] }, 'DESCRIBE GROUP'],
    deleteGroups: [{ groupIds: [GONE] }, 'DELETE GROUP'],
    findCoordinator: [{ groupIds: [GROUP] }, 'DESCRIBE GROUP'],
    joinGroup: [{ groupId: GONE, memberId: 'm' }, 'READ GROUP'],
    syncGroup: [{ groupId: GONE, memberId: 'm' }, 'READ GROUP'],
    heartbeat: [{ groupId: GONE, memberId: 'm' }, 'READ GROUP'],
    leaveGroup: [{ groupId: GONE, memberId: 'm' }, 'READ GROUP'],
    streamsGroupHeartbeat: [
      { groupId: GONE, memberId: 'm', topology: { subtopologies: [{ subtopologyId: '0', sourceTopics: [topic] }] } },
      ['READ GROUP', 'DESCRIBE TOPIC'],
    ],
    describeStreamsGroups: [{ groupIds: [GROUP] }, 'DESCRIBE GROUP'],
  }),
  ...rows(v1.ShareServiceDefinition, {
    shareConsume: [
      { request: { $case: 'start', start: { groupId: QUEUE, topics: [topic] } } },
      ['READ GROUP', 'READ TOPIC'],
    ],
    listShareGroups: [{}, 'DESCRIBE GROUP', QUEUE],
    describeShareGroups: [{ groupIds: [QUEUE] }, 'DESCRIBE GROUP'],
    alterShareGroupOffsets: [{ groupId: GONE, offsets: [topicPartition] }, ['READ GROUP', 'READ TOPIC']],
    alterShareGroupConfig: [{ groupId: GONE }, 'ALTER_CONFIGS GROUP'],
    deleteShareGroups: [{ groupIds: [GONE] }, 'DELETE GROUP'],
    pauseShareGroup: [{ groupId: GONE }, 'ALTER_CONFIGS GROUP'],
    listDeadLetters: [{ groupId: GONE }, 'DESCRIBE GROUP'],
    redriveDeadLetters: [{ groupId: GONE, selection: { all: true } }, 'READ GROUP'],
    discardDeadLetters: [{ groupId: GONE, selection: { all: true } }, 'READ GROUP'],
    readShareGroupState: [{ groupId: QUEUE }, 'DESCRIBE GROUP'],
    writeShareGroupState: [{ state: { groupId: GONE, partitions: [topicPartition] } }, ['READ GROUP', 'READ TOPIC']],
  }),
  ...rows(v1.SchemaServiceDefinition, {
    registerSchema: [{ subject: SUBJECT, schema }, 'WRITE TOPIC'],
    lookupSchema: [{ subject: SUBJECT, schema }, 'DESCRIBE TOPIC'],
    // The schema is already registered. Reading it requires permission to describe its topic.
    getSchema: [{ id: 1 }, 'DESCRIBE TOPIC'],
    getSchemaVersion: [{ subject: SUBJECT }, 'DESCRIBE TOPIC'],
    listSubjects: [{}, 'DESCRIBE TOPIC', SUBJECT],
    checkCompatibility: [{ subject: SUBJECT, schema }, 'DESCRIBE TOPIC'],
    deleteSchemas: [{ subject: GONE }, 'DELETE TOPIC'],
    getSchemaConfig: [{ subject: SUBJECT }, 'DESCRIBE TOPIC'],
    alterSchemaConfig: [{ subject: GONE }, 'ALTER_CONFIGS TOPIC'],
  }),
  ...rows(v1.SqlServiceDefinition, { execute: [{ sql: 'SHOW STREAMS' }] }),
  ...special(v1.CallServiceDefinition, '', {
    // Without a target, the request is rejected after it has been authorized.
    putPushSubscription: [{ subscription: { name: GONE, topic } }, ['READ GROUP', 'READ TOPIC']],
    listPushSubscriptions: [{}],
    deletePushSubscription: [{ name: GONE }, 'DESCRIBE GROUP'],
    // The permissions depend on the service that the files define, or that is stored.
    registerService: [{}],
    listRegisteredServices: [{}],
    unregisterService: [{ name: GONE }],
  }),
  ...rows(keda.ExternalScalerDefinition, {
    isActive: [scaled, ['DESCRIBE GROUP', 'DESCRIBE TOPIC']],
    streamIsActive: [scaled, ['DESCRIBE GROUP', 'DESCRIBE TOPIC']],
    getMetricSpec: [{ scalerMetadata: { consumerGroup: GROUP } }],
    getMetrics: [{ scaledObjectRef: scaled }, ['DESCRIBE GROUP', 'DESCRIBE TOPIC']],
  }),
  ...rows(otlp.LogsServiceDefinition, { export: [telemetry, 'WRITE TOPIC'] }),
  ...rows(otlp.MetricsServiceDefinition, { export: [telemetry, 'WRITE TOPIC'] }),
  ...rows(otlp.TraceServiceDefinition, { export: [telemetry, 'WRITE TOPIC'] }),
  ...special(keda.ExternalScalerDefinition, ' of a share group', {
    isActive: [{ scalerMetadata: { shareGroup: QUEUE, topic } }, ['DESCRIBE GROUP', 'DESCRIBE TOPIC']],
  }),
  ...special(v1.SchemaServiceDefinition, ' of all', {
    getSchemaConfig: [{}],
    alterSchemaConfig: [{}, 'ALTER_CONFIGS CLUSTER'],
  }),
  ...special(v1.SchemaServiceDefinition, ' with references', {
    registerSchema: [
      { subject: GONE, schema: { ...schema, references: [{ name: 'x', subject: SUBJECT, version: 1 }] } },
      ['WRITE TOPIC', 'DESCRIBE TOPIC'],
    ],
  }),
  ...rows(v1.TransactionServiceDefinition, {
    initTransactions: [{ transactionalId: 'secret-writes', transactionTimeoutMs: 60_000 }, 'WRITE TRANSACTIONAL_ID'],
    addParticipants: [
      { transactionalId: GONE, producerId: NODE, partitions: [topicPartition] },
      ['WRITE TRANSACTIONAL_ID', 'WRITE TOPIC'],
    ],
    endTransaction: [{ transactionalId: GONE, producerId: NODE, commit: true }, 'WRITE TRANSACTIONAL_ID'],
    prepareTransaction: [{ transactionalId: GONE, producerId: NODE }, 'WRITE TRANSACTIONAL_ID'],
    completeTransaction: [{ transactionalId: GONE }, 'WRITE TRANSACTIONAL_ID'],
    transact: [
      { transactionalId: 'secret-writes', records: [{ ...topicPartition, records }], commit: true },
      ['WRITE TRANSACTIONAL_ID', 'WRITE TOPIC'],
    ],
    transactStream: [
      { transactionalId: 'secret-writes', records: [{ ...topicPartition, records }], commit: true },
      ['WRITE TRANSACTIONAL_ID', 'WRITE TOPIC'],
    ],
    listTransactions: [{}, 'DESCRIBE TRANSACTIONAL_ID', ID],
    describeTransactions: [{ transactionalIds: [ID] }, 'DESCRIBE TRANSACTIONAL_ID'],
    describeProducers: [{ partitions: [topicPartition] }, 'READ TOPIC'],
    abortTransaction: [{ transactionalId: GONE }, 'ALTER CLUSTER'],
  }),
  ...rows(v1.MetadataServiceDefinition, {
    getMetadata: [{}, 'DESCRIBE TOPIC', TOPIC],
    watchMetadata: [{}, 'DESCRIBE TOPIC', TOPIC],
    describeCluster: [{}],
  }),
  ...rows(v1.AdminServiceDefinition, {
    createTopics: [{ topics: [{ name: TOPIC }] }, 'CREATE TOPIC'],
    deleteTopics: [{ names: [GONE] }, 'DELETE TOPIC'],
    createPartitions: [{ topics: [{ name: GONE, totalCount: 2 }] }, 'ALTER TOPIC'],
    describeConfigs: [{ resources: [{ type: v1.ConfigResourceType.TOPIC, name: TOPIC }] }, 'DESCRIBE_CONFIGS TOPIC'],
    incrementalAlterConfigs: [
      { resources: [{ resource: { type: v1.ConfigResourceType.TOPIC, name: GONE } }] },
      'ALTER_CONFIGS TOPIC',
    ],
    describeClientQuotas: [{}, 'DESCRIBE_CONFIGS CLUSTER'],
    describeTenants: [{}, 'DESCRIBE TOPIC', TENANT],
    alterPartitionReassignments: [{ partitions: [{ topic: GONE }] }, 'ALTER CLUSTER'],
    listPartitionReassignments: [{}, 'DESCRIBE CLUSTER'],
    electLeaders: [{ topics: [{ topic: GONE, partitions: [0] }] }, 'ALTER CLUSTER'],
    describeReplicas: [{}, 'DESCRIBE CLUSTER'],
    decommissionBroker: [{ brokerId: NODE }, 'ALTER CLUSTER'],
    unregisterBroker: [{ brokerId: NODE }, 'ALTER CLUSTER'],
    describeHealing: [{}, 'DESCRIBE CLUSTER'],
    alterHealing: [{ releaseTopics: [GONE] }, 'ALTER CLUSTER'],
    describeQuorum: [{}, 'DESCRIBE CLUSTER'],
    addVoter: [{ id: -1 }, 'ALTER CLUSTER'],
    removeVoter: [{ id: NODE }, 'ALTER CLUSTER'],
    transferQuorumLeadership: [{ to: NODE }, 'ALTER CLUSTER'],
    describeNodes: [{}, 'DESCRIBE CLUSTER'],
    describeFeatures: [{}],
    updateFeatures: [{ updates: [{ name: GONE, level: 1 }] }, 'ALTER CLUSTER'],
    alterMirrors: [{ link: GONE, topics: [GONE], action: v1.MirrorAction.PAUSE }, 'ALTER CLUSTER'],
    describeMirrors: [{}, 'DESCRIBE CLUSTER'],
    describeLogDirs: [{}, 'DESCRIBE CLUSTER'],
    alterReplicaLogDirs: [{}, 'ALTER CLUSTER'],
    startScrub: [{ nodeIds: [NODE] }, 'ALTER CLUSTER'],
    describeScrub: [{}, 'DESCRIBE CLUSTER'],
    describeMemory: [{}, 'DESCRIBE CLUSTER'],
  }),
  ...rows(v1.AuthenticationServiceDefinition, {
    authenticate: [{ mechanism: 'SCRAM-SHA-512', message: 'n,,n=a,r=b' }],
    describeUsers: [{}, 'DESCRIBE CLUSTER'],
  }),
  ...rows(v1.DelegationTokenServiceDefinition, {
    createDelegationToken: [{}],
    renewDelegationToken: [{ tokenId: GONE }],
    expireDelegationToken: [{ tokenId: GONE }],
    describeDelegationTokens: [{}],
  }),
  ...rows(v1.SecurityServiceDefinition, {
    describeSecurity: [{}, 'DESCRIBE CLUSTER'],
    reportConnectEvent: [{ action: 'PauseConnector', name: GONE }, 'WRITE TOPIC'],
  }),
  ...rows(internal.LoginServiceDefinition, { redeemScramExchange: [{ issuedAtMs: 2 ** 50 }, asNode] }),
  ...rows(internal.AuditServiceDefinition, { appendAuditRecords: [{ requestId: GONE }, asNode] }),
  ...rows(v1.AuthorizationServiceDefinition, {
    describeAcls: [{}, 'DESCRIBE CLUSTER'],
    explainAccess: [
      { principal: 'User:a', host: '*', operation: 'READ', resourceType: 'TOPIC', resourceName: TOPIC },
      'DESCRIBE CLUSTER',
    ],
  }),
  ...rows(internal.ReplicationServiceDefinition, {
    replicate: [{ parts: [{ part: { $case: 'hello', hello: clusterRequest } }] }, asNode],
    inspectLogs: [clusterRequest, asNode],
    readRange: [clusterRequest, asNode],
    findSourceTopic: [{ link: GONE, topic: GONE }, asNode],
    scrubReplicas: [clusterRequest, asNode],
  }),
  ...rows(internal.TransactionParticipantServiceDefinition, {
    addToTransaction: [{ transactionalId: GONE }, asNode],
    endParts: [{ transactionalId: GONE }, asNode],
    expireTransactions: [{}, asNode],
  }),
  ...rows(internal.ControllerServiceDefinition, {
    registerBroker: [{ brokerId: NODE, ...clusterRequest }, asNode],
    brokerHeartbeat: [{ brokerId: NODE }, asNode],
    watchBroker: [{ brokerId: NODE }, asNode],
    followMetadata: [{ nodeId: NODE }, asNode],
    allocateProducerIds: [{ brokerId: NODE }, asNode],
    autoCreateTopics: [{}, asNode],
    createInternalTopic: [{ name: GONE }, asNode],
    alterPartition: [{ brokerId: NODE }, asNode],
    reportOfflineReplicas: [{ brokerId: NODE }, asNode],
    alterMirrorPartition: [{ brokerId: NODE }, asNode],
    reportAuditStatus: [{}, asNode],
    storeSessionState: [{ key: 'ended/none' }, asNode],
    gatewayHeartbeat: [{ incarnationId: 'one', address: { host: 'gateway', port: 1 } }, asNode],
    describeQuorum: [{}, asNode],
    scrubMetadataLog: [{}, asNode],
  }),
  ...rows(internal.RaftServiceDefinition, {
    connect: [{ part: { $case: 'hello', hello: clusterRequest } }, asNode],
  }),
  ...special(v1.LogServiceDefinition, ' in a transaction', {
    produce: [{ ...produce, transactionalId: GONE }, ['WRITE TOPIC', 'WRITE TRANSACTIONAL_ID']],
  }),
  ...special(v1.DelegationTokenServiceDefinition, ' of others', {
    createDelegationToken: [{ owner: 'User:other' }, 'ALTER CLUSTER'],
    expireDelegationToken: [{ tokenId: GONE, anyOwner: true }, 'ALTER CLUSTER'],
    describeDelegationTokens: [{ all: true }, 'DESCRIBE CLUSTER'],
  }),
  ...special(v1.GroupServiceDefinition, ' in a transaction', {
    commitOffsets: [
      { groupId: GONE, offsets: [{ partition: topicPartition }], transaction },
      ['READ GROUP', 'READ TOPIC', 'WRITE TRANSACTIONAL_ID'],
    ],
  }),
  ...special(v1.GroupServiceDefinition, ' that commits', {
    subscribe: [{ request: { $case: 'commit', commit: { positions: [topicPartition] } } }, 'READ TOPIC'],
  }),
  ...special(v1.ShareServiceDefinition, ' with dead letters', {
    shareConsume: [
      { request: { $case: 'start', start: { groupId: QUEUE, topics: [topic], settings: { deadLetterTopic: GONE } } } },
      ['READ GROUP', 'READ TOPIC', 'WRITE TOPIC'],
    ],
  }),
  ...special(v1.AdminServiceDefinition, ' of a mirror', {
    createTopics: [{ topics: [{ name: GONE, mirror: { link: GONE, topic } }] }, ['CREATE TOPIC', 'ALTER CLUSTER']],
  }),
  ...special(v1.AdminServiceDefinition, ' of brokers', {
    describeConfigs: [configsRequest(v1.ConfigResourceType.BROKER), 'DESCRIBE_CONFIGS CLUSTER'],
    incrementalAlterConfigs: [alterConfigs(v1.ConfigResourceType.BROKER), 'ALTER_CONFIGS CLUSTER'],
  }),
  ...[
    v1.ConfigResourceType.USER,
    v1.ConfigResourceType.ACL,
    v1.ConfigResourceType.MIRROR,
    v1.ConfigResourceType.TENANT,
  ].flatMap((type) =>
    special(v1.AdminServiceDefinition, ` of type ${type}`, {
      describeConfigs: [configsRequest(type), 'ALTER CLUSTER'],
      incrementalAlterConfigs: [alterConfigs(type), 'ALTER CLUSTER'],
    }),
  ),
]);

/** Every method in the service descriptors. */
export const SERVICES: readonly ServiceDefinition[] = [v1, internal, keda, otlp].flatMap((messages) =>
  Object.entries(messages).flatMap(([name, value]) =>
    /(Service|Scaler)Definition$/.test(name) ? [value as unknown as ServiceDefinition] : [],
  ),
);
