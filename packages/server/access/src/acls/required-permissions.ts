/**
 * The permissions that each public API call requires, modelled on Kafka's table of operations. A method without an
 * entry is denied to everyone except super users. A test checks that every method has an entry.
 */
import { keda, otlp, v1 } from '@barnabas/protocol';
import { ADMIN_CALLS, cluster, each, group, nothing, on, topics } from '@barnabas/metadata/admin';
import type { TopicsImage } from '@barnabas/metadata';
import { AUDIT_TOPIC, topicOfSubject } from '@barnabas/metadata';
import type { Access } from '@barnabas/metadata/acls';
import type { Needs, Operation } from '@barnabas/metadata/admin';

/** A pattern subscription requires READ on all topics, because its matches are not known in advance. */
const subscription = ({ topics: names, pattern }: v1.GroupSubscription): Access[] =>
  each('READ', 'TOPIC', pattern === '' ? names : [...names, '*']);

/** Permissions on topics, identified by id if present and by name otherwise. A deleted topic requires none. */
function identified(
  operation: Operation,
  partitions: Iterable<Pick<v1.GroupPartition, 'topic' | 'topicId'> | undefined>,
  known: TopicsImage,
): Access[] {
  const names = Array.from(partitions, (one) => {
    if (one === undefined) return undefined;
    return one.topicId === '' ? one.topic : known.withId(one.topicId)?.name;
  });
  return each(
    operation,
    'TOPIC',
    names.filter((name) => name !== undefined),
  );
}

/** The share group's coordinator writes to the dead letter topic on behalf of the caller that configures it. */
const deadLetters = (settings: v1.ShareGroupSettings | undefined): Access[] =>
  each('WRITE', 'TOPIC', settings === undefined || settings.deadLetterTopic === '' ? [] : [settings.deadLetterTopic]);

const redrivenFrom = ({ redriven }: v1.ShareGroupPartitionState): string[] =>
  redriven?.records.map(({ deadLetterTopic }) => deadLetterTopic) ?? [];

function produce({ entries, transactionalId }: v1.ProduceRequest): Access[] {
  const id = transactionalId ?? '';
  return [...topics('WRITE', entries), ...(id === '' ? [] : each('WRITE', 'TRANSACTIONAL_ID', [id]))];
}

const LOG: Record<keyof typeof v1.LogServiceDefinition.methods, Needs> = {
  produce,
  produceStream: ({ request }: v1.ProduceStreamRequest) => (request === undefined ? [] : produce(request)),
  fetch: ({ request }: v1.FetchRequest) =>
    request?.$case === 'subscribe' ? each('READ', 'TOPIC', [request.subscribe.topic]) : [],
  consume: ({ topic }: v1.ConsumeRequest) => each('READ', 'TOPIC', [topic]),
  readKey: ({ topic }: v1.ReadKeyRequest) => each('READ', 'TOPIC', [topic]),
  listOffsets: ({ entries }: v1.ListOffsetsRequest) => topics('DESCRIBE', entries),
  initProducerId: nothing,
  deleteRecords: ({ entries }: v1.DeleteRecordsRequest) => topics('DELETE', entries),
};

const topicsOfSubtopology = (subtopology: v1.Subtopology): string[] => [
  ...subtopology.sourceTopics,
  ...subtopology.repartitionSinkTopics,
  ...[...subtopology.repartitionSourceTopics, ...subtopology.stateChangelogTopics].map(({ name }) => name),
];

const GROUP: Record<keyof typeof v1.GroupServiceDefinition.methods, Needs> = {
  subscribe: ({ request }: v1.SubscribeRequest, known) => {
    if (request?.$case === 'commit') return identified('READ', request.commit.positions, known);
    if (request?.$case === 'start') return [...group('READ', request.start.groupId), ...subscription(request.start)];
    return request?.$case === 'change' ? subscription(request.change) : [];
  },
  // Kafka requires DESCRIBE. READ is needed here because a heartbeat can add topics to a Subscribe stream, which pushes
  // records.
  consumerGroupHeartbeat: ({ groupId, subscription: wanted }: v1.ConsumerGroupHeartbeatRequest) => [
    ...group('READ', groupId),
    ...(wanted === undefined ? [] : subscription(wanted)),
  ],
  commitOffsets: ({ groupId, offsets, transaction }: v1.CommitOffsetsRequest, known) => [
    ...group('READ', groupId),
    ...identified(
      'READ',
      offsets.map(({ partition }) => partition),
      known,
    ),
    ...(transaction === undefined ? [] : each('WRITE', 'TRANSACTIONAL_ID', [transaction.transactionalId])),
  ],
  fetchOffsets: ({ groupId, partitions }: v1.FetchOffsetsRequest, known) => [
    ...group('DESCRIBE', groupId),
    ...identified('DESCRIBE', partitions, known),
  ],
  deleteOffsets: ({ groupId, partitions }: v1.DeleteOffsetsRequest, known) => [
    ...group('DELETE', groupId),
    ...identified('READ', partitions, known),
  ],
  listGroups: nothing,
  describeGroups: ({ groupIds }: v1.DescribeGroupsRequest) => each('DESCRIBE', 'GROUP', groupIds),
  deleteGroups: ({ groupIds }: v1.DeleteGroupsRequest) => each('DELETE', 'GROUP', groupIds),
  findCoordinator: ({ groupIds }: v1.FindCoordinatorRequest) => each('DESCRIBE', 'GROUP', groupIds),
  joinGroup: ({ groupId }: v1.JoinGroupRequest) => group('READ', groupId),
  syncGroup: ({ groupId }: v1.SyncGroupRequest) => group('READ', groupId),
  heartbeat: ({ groupId }: v1.HeartbeatRequest) => group('READ', groupId),
  leaveGroup: ({ groupId }: v1.LeaveGroupRequest) => group('READ', groupId),
  // The member fetches records and creates topics with separate calls, which are authorized on their own.
  streamsGroupHeartbeat: ({ groupId, topology }: v1.StreamsGroupHeartbeatRequest) => [
    ...group('READ', groupId),
    ...each('DESCRIBE', 'TOPIC', topology?.subtopologies.flatMap(topicsOfSubtopology) ?? []),
  ],
  describeStreamsGroups: ({ groupIds }: v1.DescribeStreamsGroupsRequest) => each('DESCRIBE', 'GROUP', groupIds),
};

const METADATA: Record<keyof typeof v1.MetadataServiceDefinition.methods, Needs> = {
  getMetadata: nothing,
  watchMetadata: nothing,
  describeCluster: nothing,
};

const ADMIN = Object.fromEntries(Object.entries(ADMIN_CALLS).map(([method, { needs }]) => [method, needs]));

function transact({ transactionalId, records, offsets }: v1.TransactRequest, known: TopicsImage): Access[] {
  const id = transactionalId === '' ? [] : each('WRITE', 'TRANSACTIONAL_ID', [transactionalId]);
  const groups = offsets.map(({ groupId }) => groupId);
  const positions = offsets.flatMap((offset) => offset.positions);
  return [
    ...id,
    ...topics('WRITE', records),
    ...each('READ', 'GROUP', groups),
    ...identified('READ', positions, known),
  ];
}

const TRANSACTION: Record<keyof typeof v1.TransactionServiceDefinition.methods, Needs> = {
  initTransactions: ({ transactionalId }: v1.InitTransactionsRequest) =>
    each('WRITE', 'TRANSACTIONAL_ID', [transactionalId]),
  addParticipants: ({ transactionalId, partitions, groups }: v1.AddParticipantsRequest) => [
    ...each('WRITE', 'TRANSACTIONAL_ID', [transactionalId]),
    ...topics('WRITE', partitions),
    ...each('READ', 'GROUP', groups),
  ],
  endTransaction: ({ transactionalId }: v1.EndTransactionRequest) =>
    each('WRITE', 'TRANSACTIONAL_ID', [transactionalId]),
  prepareTransaction: ({ transactionalId }: v1.PrepareTransactionRequest) =>
    each('WRITE', 'TRANSACTIONAL_ID', [transactionalId]),
  completeTransaction: ({ transactionalId }: v1.CompleteTransactionRequest) =>
    each('WRITE', 'TRANSACTIONAL_ID', [transactionalId]),
  transact,
  transactStream: transact,
  listTransactions: nothing,
  describeTransactions: ({ transactionalIds }: v1.DescribeTransactionsRequest) =>
    each('DESCRIBE', 'TRANSACTIONAL_ID', transactionalIds),
  describeProducers: ({ partitions }: v1.DescribeProducersRequest) => topics('READ', partitions),
  abortTransaction: on('ALTER'),
};

const SHARE: Record<keyof typeof v1.ShareServiceDefinition.methods, Needs> = {
  shareConsume: ({ request }: v1.ShareConsumeRequest) => {
    if (request?.$case !== 'start') return [];
    const { groupId, topics: names, settings } = request.start;
    return [...group('READ', groupId), ...each('READ', 'TOPIC', names), ...deadLetters(settings)];
  },
  listShareGroups: nothing,
  describeShareGroups: ({ groupIds }: v1.DescribeShareGroupsRequest) => each('DESCRIBE', 'GROUP', groupIds),
  alterShareGroupOffsets: ({ groupId, offsets }: v1.AlterShareGroupOffsetsRequest) => [
    ...group('READ', groupId),
    ...topics('READ', offsets),
  ],
  alterShareGroupConfig: ({ groupId, config }: v1.AlterShareGroupConfigRequest) => [
    ...group('ALTER_CONFIGS', groupId),
    ...deadLetters(config),
  ],
  deleteShareGroups: ({ groupIds }: v1.DeleteShareGroupsRequest) => each('DELETE', 'GROUP', groupIds),
  readShareGroupState: ({ groupId }: v1.ReadShareGroupStateRequest) => group('DESCRIBE', groupId),
  writeShareGroupState: ({ state }: v1.WriteShareGroupStateRequest) =>
    state === undefined
      ? []
      : [
          ...group('READ', state.groupId),
          ...(state.config === undefined ? [] : group('ALTER_CONFIGS', state.groupId)),
          ...topics('READ', state.partitions),
          ...deadLetters(state.settings),
          ...deadLetters(state.config),
          ...each('READ', 'TOPIC', [...new Set(state.partitions.flatMap(redrivenFrom))]),
        ],
  pauseShareGroup: ({ groupId }: v1.PauseShareGroupRequest) => group('ALTER_CONFIGS', groupId),
  // Their other permissions depend on the group's topics (dead-letter-access.ts).
  listDeadLetters: ({ groupId }: v1.ListDeadLettersRequest) => group('DESCRIBE', groupId),
  redriveDeadLetters: ({ groupId }: v1.RedriveDeadLettersRequest) => group('DESCRIBE', groupId),
  discardDeadLetters: ({ groupId }: v1.DiscardDeadLettersRequest) => group('DESCRIBE', groupId),
};

const DELEGATION_TOKEN: Record<keyof typeof v1.DelegationTokenServiceDefinition.methods, Needs> = {
  createDelegationToken: ({ owner }: v1.CreateDelegationTokenRequest) => (owner === '' ? [] : cluster('ALTER')),
  renewDelegationToken: nothing,
  expireDelegationToken: ({ anyOwner }: v1.ExpireDelegationTokenRequest) => (anyOwner ? cluster('ALTER') : []),
  describeDelegationTokens: ({ all }: v1.DescribeDelegationTokensRequest) => (all ? cluster('DESCRIBE') : []),
};

const TELEMETRY: Record<keyof typeof v1.TelemetryServiceDefinition.methods, Needs> = {
  pushTelemetry: nothing,
  listClientMetricsResources: on('DESCRIBE_CONFIGS'),
};

const subject = (operation: Operation, name: string): Access[] => each(operation, 'TOPIC', [topicOfSubject(name)]);

/** Referenced schemas can appear in responses, so they require DESCRIBE. */
const withReferences = (
  operation: Operation,
  request: { readonly subject: string; readonly schema?: v1.Schema | undefined },
): Access[] => [
  ...subject(operation, request.subject),
  ...(request.schema?.references ?? []).flatMap((reference) => subject('DESCRIBE', reference.subject)),
];

const SCHEMA: Record<keyof typeof v1.SchemaServiceDefinition.methods, Needs> = {
  registerSchema: (request: v1.RegisterSchemaRequest) => withReferences('WRITE', request),
  lookupSchema: (request: v1.LookupSchemaRequest) => withReferences('DESCRIBE', request),
  // Records carry only schema ids, so the subjects are checked in the response (response-filter.ts).
  getSchema: nothing,
  getSchemaVersion: (request: v1.GetSchemaVersionRequest) => subject('DESCRIBE', request.subject),
  listSubjects: nothing,
  checkCompatibility: (request: v1.CheckCompatibilityRequest) => withReferences('DESCRIBE', request),
  deleteSchemas: (request: v1.DeleteSchemasRequest) => subject('DELETE', request.subject),
  getSchemaConfig: (request: v1.GetSchemaConfigRequest) =>
    request.subject === '' ? [] : subject('DESCRIBE', request.subject),
  alterSchemaConfig: (request: v1.AlterSchemaConfigRequest) =>
    request.subject === '' ? cluster('ALTER_CONFIGS') : subject('ALTER_CONFIGS', request.subject),
};

/** A statement runs as API calls on the caller's behalf, and each of those is authorized. */
const SQL: Record<keyof typeof v1.SqlServiceDefinition.methods, Needs> = { execute: nothing };

/** The handlers check the permissions that depend on the stored definitions, and filter the lists. */
const CALLS: Record<keyof typeof v1.CallServiceDefinition.methods, Needs> = {
  putPushSubscription: ({ subscription: given }: v1.PutPushSubscriptionRequest) => {
    const { name, topic } = v1.PushSubscription.create(given);
    return [...group('READ', name), ...each('READ', 'TOPIC', [topic || name])];
  },
  listPushSubscriptions: nothing,
  deletePushSubscription: ({ name }: v1.DeletePushSubscriptionRequest) => group('DESCRIBE', name),
  registerService: nothing,
  listRegisteredServices: nothing,
  unregisterService: nothing,
};

/** KEDA requests also run as calls on the caller's behalf. They require DESCRIBE on the group and its topics. */
const SCALER: Record<keyof typeof keda.ExternalScalerDefinition.methods, Needs> = {
  isActive: nothing,
  streamIsActive: nothing,
  getMetricSpec: nothing,
  getMetrics: nothing,
};

/** Telemetry is produced on the caller's behalf, which requires WRITE on its topic. */
const OTLP: Record<'export', Needs> = { export: nothing };

const SECURITY: Record<keyof typeof v1.SecurityServiceDefinition.methods, Needs> = {
  describeSecurity: on('DESCRIBE'),
  reportConnectEvent: () => each('WRITE', 'TOPIC', [AUDIT_TOPIC]),
};

const SERVICES: readonly (readonly [string, Readonly<Record<string, Needs>>])[] = [
  [v1.LogServiceDefinition.fullName, LOG],
  [v1.GroupServiceDefinition.fullName, GROUP],
  [v1.MetadataServiceDefinition.fullName, METADATA],
  [v1.AdminServiceDefinition.fullName, ADMIN],
  [v1.TransactionServiceDefinition.fullName, TRANSACTION],
  [v1.ShareServiceDefinition.fullName, SHARE],
  [v1.SchemaServiceDefinition.fullName, SCHEMA],
  [v1.SqlServiceDefinition.fullName, SQL],
  [v1.CallServiceDefinition.fullName, CALLS],
  [keda.ExternalScalerDefinition.fullName, SCALER],
  ...Object.values(otlp.SERVICES).map(({ fullName }) => [fullName, OTLP] as const),
  [v1.AuthenticationServiceDefinition.fullName, { authenticate: nothing, describeUsers: on('DESCRIBE') }],
  [v1.DelegationTokenServiceDefinition.fullName, DELEGATION_TOKEN],
  [v1.TelemetryServiceDefinition.fullName, TELEMETRY],
  [v1.HistoryServiceDefinition.fullName, { describeHistory: on('DESCRIBE') }],
  [v1.SecurityServiceDefinition.fullName, SECURITY],
  [v1.AuthorizationServiceDefinition.fullName, { describeAcls: on('DESCRIBE'), explainAccess: on('DESCRIBE') }],
];

/**
 * The only streams that stay open when a permission that they have used is revoked, because each of their messages
 * stands alone and is authorized or filtered by itself. Closing ProduceStream would lose acknowledgements.
 */
export const AUTHORIZED_PER_MESSAGE: ReadonlySet<string> = new Set([
  `${v1.LogServiceDefinition.fullName}/produceStream`,
  `${v1.MetadataServiceDefinition.fullName}/watchMetadata`,
]);

/**
 * The permissions that a Subscribe response requires. The coordinator may assign topics that the stream never asked
 * for: another call can change the member's subscription, or the stream can resume another user's member.
 */
export function permissionsForSubscribeResponse({ response }: Partial<v1.SubscribeResponse>): readonly Access[] {
  return response?.$case === 'assigned' ? topics('READ', response.assigned.positions) : [];
}

/** The permission required for inter-node calls on a listener shared with clients. */
const INTER_NODE: Needs = () => cluster('CLUSTER_ACTION');

/** `method` is the key in the service definition, for example `listOffsets`. */
export function requiredPermissions(service: string, method: string): Needs {
  const methods = SERVICES.find(([name]) => name === service)?.[1];
  if (methods === undefined && !service.startsWith('barnabas.v1.')) return INTER_NODE;
  return methods?.[method] ?? on('CLUSTER_ACTION');
}

export function declaresPermissions(service: string, method: string): boolean {
  return SERVICES.some(([name, methods]) => name === service && method in methods);
}
