/**
 * The table of the calls that change the cluster, and what their audit records say. Every front end makes these calls,
 * so each change is described in one place. A test checks that every other method is known to change nothing.
 *
 * Invariant: a description contains no secret. Free-form values pass through secrets.ts.
 */
import type { ConfigResource } from '@barnabas/metadata';
import { CLUSTER_NAME, v1 } from '@barnabas/protocol';
import { shortened } from './audit-record.js';
import type { AuditEvent } from './audit-record.js';
import { HIDDEN, redactedConfigValue, redactedSchemaOptions, redactedTarget } from './secrets.js';

export interface Change extends Pick<AuditEvent, 'resourceType' | 'resources' | 'details'> {
  /** Default: the method's name. */
  readonly action?: string;
}

/** Undefined if this request changes nothing. `response` is undefined if the call has failed. */
type Describe = (request: never, response: never) => Change | undefined;

const { ConfigResourceType: Type } = v1;

/** By type: the kind of its keys, its name in records, and the action. */
const CONFIGS = new Map<v1.ConfigResourceType, readonly [ConfigResource['type'], string, string]>([
  [Type.TOPIC, ['topic', 'TOPIC', 'AlterConfigs']],
  [Type.BROKER, ['broker', 'BROKER', 'AlterConfigs']],
  [Type.GROUP, ['group', 'GROUP', 'AlterConfigs']],
  [Type.CLIENT_METRICS, ['client-metrics', 'CLIENT_METRICS', 'AlterConfigs']],
  [Type.USER, ['user', 'USER', 'AlterUsers']],
  [Type.ACL, ['acl', 'ACL', 'AlterAcls']],
  [Type.CLIENT_QUOTA, ['quota', 'CLIENT_QUOTA', 'AlterClientQuotas']],
  [Type.TENANT, ['tenant', 'TENANT', 'AlterTenants']],
  [Type.MIRROR, ['mirror', 'MIRROR', 'AlterClusterLinks']],
]);

const nameOf = (values: object, value: number): string =>
  Object.entries(values).find(([, one]) => one === value)?.[0] ?? String(value);

function alterConfigs({ resources, validateOnly }: v1.IncrementalAlterConfigsRequest): Change | undefined {
  if (validateOnly) return undefined;
  const described = resources.map(({ resource = v1.ConfigResource.create(), ops }) => {
    const [kind, type = 'UNKNOWN', action = 'AlterConfigs'] = CONFIGS.get(resource.type) ?? [];
    const changes = ops.map(({ key, value, type: op }) => ({
      type,
      name: resource.name,
      op: nameOf(v1.AlterConfigOpType, op || v1.AlterConfigOpType.SET),
      key,
      value: op === v1.AlterConfigOpType.DELETE ? null : redactedConfigValue(kind, key, value),
    }));
    return { type, action, names: kind === 'acl' ? ops.map(({ key }) => key) : [resource.name], changes };
  });
  const [first] = described;
  if (first === undefined) return undefined;
  const isUniform = described.every(({ type }) => type === first.type);
  return {
    action: isUniform ? first.action : 'AlterConfigs',
    resourceType: isUniform ? first.type : 'MIXED',
    resources: described.flatMap(({ names }) => names),
    details: { changes: described.flatMap(({ changes }) => changes) },
  };
}

/** A change of the named resources. The request is its details, without the fields that only control the call. */
function changeOf(resourceType: string, names: readonly (string | number)[], request: object = {}): Change | undefined {
  const { timeoutMs: _timeoutMs, validateOnly, ...details } = request as Readonly<Record<string, unknown>>;
  if (validateOnly === true || names.length === 0) return undefined;
  return { resourceType, resources: [...new Set(names.map(String))], details };
}

const namesOf = (all: readonly { readonly name: string }[]): string[] => all.map(({ name }) => name);
const topicsOf = (all: readonly { readonly topic: string }[]): string[] => all.map(({ topic }) => topic);
/** A client may pass a token's secret by mistake. */
const tokenIdOf = (id: string): string => (id.startsWith('token-') ? id : HIDDEN);

const CONNECT_ACTIONS = new Set([
  ...['Create', 'Delete', 'Pause', 'Resume', 'Stop', 'Restart'].map((verb) => `${verb}Connector`),
  ...['AlterConnectorConfig', 'RestartTask', 'ResetConnectorTopics', 'AlterConnectorOffsets', 'ResetConnectorOffsets'],
  ...['AlterConnectLogger', 'Authenticate'],
]);

/** Undefined for an unknown action, so that a worker cannot report anything but Connect's events. */
export function connectChange({ action, name, facts }: v1.ReportConnectEventRequest): Change | undefined {
  if (!CONNECT_ACTIONS.has(action)) return undefined;
  const details = Object.fromEntries(Object.entries(facts).map(([key, value]) => [shortened(key), shortened(value)]));
  const resourceType = action === 'AlterConnectLogger' ? 'LOGGER' : 'CONNECTOR';
  return action === 'Authenticate' ? { action, details } : { action, resourceType, resources: [name], details };
}

/** By method name, which is unique among the public services that have changes. */
export const CHANGES: Readonly<Record<string, Describe>> = {
  CreateTopics: (request: v1.CreateTopicsRequest) => {
    const topics = request.topics.map((topic) => ({
      ...topic,
      configs: Object.fromEntries(
        Object.entries(topic.configs).map(([key, value]) => [key, redactedConfigValue('topic', key, value)]),
      ),
    }));
    return changeOf('TOPIC', namesOf(topics), { ...request, topics });
  },
  DeleteTopics: ({ names }: v1.DeleteTopicsRequest) => changeOf('TOPIC', names),
  CreatePartitions: (request: v1.CreatePartitionsRequest) => changeOf('TOPIC', namesOf(request.topics), request),
  DeleteRecords: (request: v1.DeleteRecordsRequest, response?: v1.DeleteRecordsResponse) =>
    changeOf('TOPIC', topicsOf(request.entries), {
      ...request,
      logStartOffsets: response?.results.map(({ logStartOffset }) => logStartOffset),
    }),
  IncrementalAlterConfigs: alterConfigs,
  AlterPartitionReassignments: (request: v1.AlterPartitionReassignmentsRequest) =>
    changeOf('TOPIC', topicsOf(request.partitions), request),
  ElectLeaders: (request: v1.ElectLeadersRequest, response?: v1.ElectLeadersResponse) =>
    changeOf('TOPIC', request.topics.length === 0 ? ['*'] : topicsOf(request.topics), {
      ...request,
      type: nameOf(v1.ElectionType, request.type),
      validateOnly: request.type === v1.ElectionType.UNCLEAN_DRY_RUN,
      elected: response?.results.flatMap(({ topic, partition, leader, error }) =>
        error ? [] : [{ topic, partition, leader }],
      ),
    }),
  AlterReplicaLogDirs: (request: v1.AlterReplicaLogDirsRequest) =>
    changeOf('TOPIC', topicsOf(request.replicas), request),
  AlterMirrors: (request: v1.AlterMirrorsRequest) =>
    changeOf('MIRROR', [request.link], { ...request, action: nameOf(v1.MirrorAction, request.action) }),

  DecommissionBroker: (request: v1.DecommissionBrokerRequest) => changeOf('BROKER', [request.brokerId], request),
  UnregisterBroker: (request: v1.UnregisterBrokerRequest) => changeOf('BROKER', [request.brokerId], request),
  AddVoter: (request: v1.AddVoterRequest) => changeOf('CONTROLLER', [request.id], request),
  RemoveVoter: (request: v1.RemoveVoterRequest) => changeOf('CONTROLLER', [request.id], request),
  TransferQuorumLeadership: (request: v1.TransferQuorumLeadershipRequest) =>
    changeOf('CONTROLLER', [request.to], request),
  StartScrub: (request: v1.StartScrubRequest) => changeOf('CLUSTER', [CLUSTER_NAME], request),
  AlterHealing: (request: v1.AlterHealingRequest) =>
    changeOf('CLUSTER', [CLUSTER_NAME], { ...request, mode: nameOf(v1.HealingMode, request.mode) }),
  UpdateFeatures: (request: v1.UpdateFeaturesRequest) => changeOf('FEATURE', namesOf(request.updates), request),

  // The commits of members and transactions are part of consuming.
  CommitOffsets: ({ groupId, memberId, transaction, offsets }: v1.CommitOffsetsRequest) =>
    memberId !== '' || transaction !== undefined
      ? undefined
      : changeOf('GROUP', [groupId], { offsets: offsets.map(({ partition, offset }) => ({ ...partition, offset })) }),
  DeleteOffsets: ({ groupId, partitions }: v1.DeleteOffsetsRequest) => changeOf('GROUP', [groupId], { partitions }),
  DeleteGroups: ({ groupIds }: v1.DeleteGroupsRequest) => changeOf('GROUP', groupIds),
  AlterShareGroupOffsets: ({ groupId, offsets }: v1.AlterShareGroupOffsetsRequest) =>
    changeOf('GROUP', [groupId], { offsets }),
  AlterShareGroupConfig: ({ groupId, config }: v1.AlterShareGroupConfigRequest) =>
    changeOf('GROUP', [groupId], { config }),
  PauseShareGroup: ({ groupId, paused }: v1.PauseShareGroupRequest) => changeOf('GROUP', [groupId], { paused }),
  RedriveDeadLetters: (
    { groupId, ...request }: v1.RedriveDeadLettersRequest,
    response?: v1.RedriveDeadLettersResponse,
  ) => changeOf('GROUP', [groupId], { ...request, redriven: response?.redriven }),
  DiscardDeadLetters: (
    { groupId, ...request }: v1.DiscardDeadLettersRequest,
    response?: v1.DiscardDeadLettersResponse,
  ) => changeOf('GROUP', [groupId], { ...request, discarded: response?.discarded }),
  DeleteShareGroups: ({ groupIds }: v1.DeleteShareGroupsRequest) => changeOf('GROUP', groupIds),
  WriteShareGroupState: ({ state = v1.ShareGroupState.create() }: v1.WriteShareGroupStateRequest) =>
    changeOf('GROUP', [state.groupId], {
      ...state,
      partitions: state.partitions.map(({ topic, partition, startOffset }) => ({ topic, partition, startOffset })),
    }),
  AbortTransaction: (request: v1.AbortTransactionRequest) =>
    changeOf('TRANSACTIONAL_ID', [request.transactionalId], request),

  RegisterSchema: ({ subject }: v1.RegisterSchemaRequest, response?: v1.RegisterSchemaResponse) =>
    changeOf('SUBJECT', [subject], { id: response?.version?.id, version: response?.version?.version }),
  DeleteSchemas: (request: v1.DeleteSchemasRequest, response?: v1.DeleteSchemasResponse) =>
    changeOf('SUBJECT', [request.subject], { ...request, versions: response?.versions }),
  AlterSchemaConfig: (request: v1.AlterSchemaConfigRequest) =>
    changeOf('SUBJECT', [request.subject || '*'], {
      ...request,
      options: request.options && redactedSchemaOptions(request.options),
    }),

  PutPushSubscription: ({ subscription, signingSecret, validateOnly }: v1.PutPushSubscriptionRequest) =>
    changeOf('PUSH_SUBSCRIPTION', [subscription?.name ?? ''], {
      topic: subscription?.topic || subscription?.name,
      target: redactedTarget(subscription?.target),
      ...(signingSecret !== undefined && { signingSecret: HIDDEN }),
      validateOnly,
    }),
  DeletePushSubscription: ({ name }: v1.DeletePushSubscriptionRequest) => changeOf('PUSH_SUBSCRIPTION', [name]),
  RegisterService: (request: v1.RegisterServiceRequest, response?: v1.RegisterServiceResponse) => {
    const { name, target, ...settings } = v1.RegisteredService.create(response?.service?.service ?? request.service);
    return changeOf('SERVICE', [name], {
      ...settings,
      target: redactedTarget(target),
      files: request.files.map(({ path }) => path),
      ...(request.signingSecret !== undefined && { signingSecret: HIDDEN }),
      validateOnly: request.validateOnly,
    });
  },
  UnregisterService: ({ name }: v1.UnregisterServiceRequest) => changeOf('SERVICE', [name]),

  CreateDelegationToken: (request: v1.CreateDelegationTokenRequest, response?: v1.CreateDelegationTokenResponse) =>
    changeOf('DELEGATION_TOKEN', [response?.token?.tokenId ?? ''], request),
  RenewDelegationToken: ({ tokenId, ...rest }: v1.RenewDelegationTokenRequest) =>
    changeOf('DELEGATION_TOKEN', [tokenIdOf(tokenId)], rest),
  ExpireDelegationToken: ({ tokenId, ...rest }: v1.ExpireDelegationTokenRequest) =>
    changeOf('DELEGATION_TOKEN', [tokenIdOf(tokenId)], rest),
};

/** The topics that a message may create automatically, by method name. */
export const AUTO_CREATING: Readonly<Record<string, (message: never) => readonly { readonly topic: string }[]>> = {
  GetMetadata: ({ topics, allowAutoTopicCreation }: v1.GetMetadataRequest) =>
    allowAutoTopicCreation ? topics.map((topic) => ({ topic })) : [],
  Produce: ({ entries }: v1.ProduceRequest) => entries,
  ProduceStream: ({ request }: v1.ProduceStreamRequest) => request?.entries ?? [],
  Transact: ({ records }: v1.TransactRequest) => records,
  TransactStream: ({ records }: v1.TransactRequest) => records,
};
