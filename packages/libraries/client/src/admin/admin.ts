/**
 * The admin client. Calls go to any node, which forwards changes to the active controller. Partition calls go to the
 * leaders, and group calls to the coordinators.
 */
import { randomUUID } from 'node:crypto';
import { present } from '@barnabas/common';
import { BarnabasError, partitionPageKey, readAllPages, readByBroker, v1 } from '@barnabas/protocol';
import type { Lineage, Page, PageRequest } from '@barnabas/protocol';
import { REQUEST_ID_HEADER } from '@barnabas/rpc';
import type { CallOptions, ServiceClient } from '@barnabas/rpc';
import type { ClusterRouter } from '../cluster/cluster-router.js';
import { callLeaders } from '../cluster/leader-calls.js';
import { addressOf } from '../cluster/broker-conversion.js';
import { resolveLineage } from '../offsets/lineages.js';
import { listOffsets } from '../offsets/list-offsets.js';
import type { ExtendedOffsetQuery, FoundOffset } from '../offsets/list-offsets.js';
import type { TopicPartition } from '../records/records.js';
import type {
  AdminCallOptions,
  AlterConfigs,
  ClientQuota,
  ClientQuotaAlteration,
  ClientQuotaFilter,
  ConfigResource,
  CreatedTopic,
  DeletedRecords,
  DeletedTopic,
  DeleteRecords,
  DescribedConfig,
  NewPartitions,
  NewTopic,
  QuotaOptions,
  TenantDescription,
  ValidateOptions,
} from './admin-types.js';
import {
  ELECTION_TYPES,
  describeBroker,
  fromWireDecommission,
  fromWireElection,
  fromWireNodes,
  fromWireQuorum,
  fromWireReplicas,
  fromWireTopic,
  toWireSelection,
  toWireVoter,
} from './cluster-mapping.js';
import type {
  ClusterDescription,
  Decommission,
  ElectedLeader,
  ElectionType,
  Feature,
  HealingDescription,
  FeatureUpdate,
  NewVoter,
  NodeDescription,
  OngoingReassignment,
  PartitionReassignment,
  PartitionReplicas,
  QuorumDescription,
  TopicDescription,
  TopicSelection,
  VoterKey,
} from './cluster-types.js';
import {
  fromWireEntry,
  fromWireQuota,
  fromWireResource,
  toWireAlteration,
  toWireQuotaFilters,
  toWireQuotas,
  toWireResource,
} from './config-mapping.js';
import { readReplica } from '../fetch/replica-batches.js';
import type { ReplicaBatches, ReplicaPosition, ReplicaReadOptions } from '../fetch/replica-batches.js';
import type { FetchedOffset, OffsetToCommit } from '../group/group-types.js';
import type { PartitionToFetch } from '../group/member-offsets.js';
import { AclAdmin } from './acl-admin.js';
import { CallAdmin } from './call-admin.js';
import { DelegationTokenAdmin } from './delegation-token-admin.js';
import { SchemaAdmin } from './schema-admin.js';
import { GroupAdmin } from './group-admin.js';
import type { GroupDescription, GroupLag, GroupListing, GroupMemberName, GroupState } from './group-admin-types.js';
import { ShareGroupAdmin } from './share-group-admin.js';
import { TransactionAdmin } from './transaction-admin.js';
import { fromWireLogDirs } from './log-dirs.js';
import type { BrokerLogDirs, ReplicaLogDir } from './log-dirs.js';
import { fromWireScrub } from './scrub.js';
import type { NodeScrub } from './scrub.js';
import { fromWireMemory } from './memory.js';
import type { ProcessMemory } from './memory.js';
import { MIRROR_ACTIONS, fromWireMirrors } from './mirrors.js';
import type { MirrorAction, MirrorsDescription } from './mirrors.js';
import { allOf, mapResults } from './partial-failure.js';
import { UserAdmin } from './user-admin.js';
import { withQuotaRetries } from './quota-retries.js';
import type { QuotaRetryOptions } from './quota-retries.js';
import { wireTimeoutMs } from '../cluster/backoff.js';

type AdminStub = ServiceClient<v1.AdminServiceDefinition>;
type MetadataStub = ServiceClient<v1.MetadataServiceDefinition>;

/**
 * Administers topics, configurations, offsets, replicas, brokers, controllers and groups. Transient errors are retried
 * until the call times out.
 *
 * A call rejects if any of its items fails: with that item's error if the call had only one item, and otherwise with a
 * PartialFailureError.
 *
 * @example
 * const admin = client.admin();
 * await admin.createTopics([{ name: 'orders', partitions: 6, configs: { 'retention.ms': '86400000' } }]);
 * for (const topic of await admin.listTopics()) console.log(topic.name, topic.partitions.length);
 */
export class Admin {
  readonly #router: ClusterRouter;
  readonly #groups: GroupAdmin;

  /** @internal Use BarnabasClient.admin to create an admin client. */
  constructor(router: ClusterRouter) {
    this.#router = router;
    this.#groups = new GroupAdmin(router);
  }

  /** Returns the API for inspecting and aborting transactions. */
  transactions(options: AdminCallOptions = {}): TransactionAdmin {
    return new TransactionAdmin(this.#router, this.#timeoutMs(options));
  }

  /** Returns the API for share groups, which implement queues. */
  shareGroups(options: AdminCallOptions = {}): ShareGroupAdmin {
    return new ShareGroupAdmin(this.#router, this.#timeoutMs(options));
  }

  /** Returns the API for ACLs. */
  acls(options: AdminCallOptions = {}): AclAdmin {
    return new AclAdmin(this.#router, this.#timeoutMs(options));
  }

  /** Returns the API for users that authenticate with passwords. */
  users(options: AdminCallOptions = {}): UserAdmin {
    return new UserAdmin(this.#router, this.#timeoutMs(options));
  }

  /** Returns the API for the schema registry. */
  schemas(options: AdminCallOptions = {}): SchemaAdmin {
    return new SchemaAdmin(this.#router, this.#timeoutMs(options));
  }

  /** Returns the API for push subscriptions and registered services. */
  calls(options: AdminCallOptions = {}): CallAdmin {
    return new CallAdmin(this.#router, this.#timeoutMs(options));
  }

  /** Returns the API for delegation tokens: credentials for processes that act on the caller's behalf. */
  delegationTokens(options: AdminCallOptions = {}): DelegationTokenAdmin {
    return new DelegationTokenAdmin(this.#router, this.#timeoutMs(options));
  }

  /** Creates topics. Rejects with TOPIC_ALREADY_EXISTS if a name is taken. */
  async createTopics(
    topics: readonly NewTopic[],
    options: ValidateOptions & QuotaOptions = {},
  ): Promise<readonly CreatedTopic[]> {
    const validateOnly = options.validateOnly ?? false;
    const send = (wanted: v1.NewTopic[], timeoutMs: number) =>
      this.#admin((stub, call) => stub.createTopics({ topics: wanted, validateOnly, timeoutMs }, call), { timeoutMs });
    const results = await withQuotaRetries(topics.map(toWireTopic), send, this.#quotaRetries(options));
    return mapResults(results, ({ name, topicId, partitions, replicationFactor }) => ({
      name,
      topicId,
      partitions,
      replicationFactor,
    }));
  }

  /** Deletes topics and their records. */
  async deleteTopics(
    names: readonly string[],
    options: AdminCallOptions & QuotaOptions = {},
  ): Promise<readonly DeletedTopic[]> {
    const send = (wanted: string[], timeoutMs: number) =>
      this.#admin((stub, call) => stub.deleteTopics({ names: wanted, timeoutMs }, call), { timeoutMs });
    const results = await withQuotaRetries(names, send, this.#quotaRetries(options));
    return mapResults(results, ({ name, topicId }) => ({ name, topicId }));
  }

  /** Increases partition counts. Keys then hash to different partitions; existing records do not move. */
  async createPartitions(
    topics: readonly NewPartitions[],
    options: ValidateOptions & QuotaOptions = {},
  ): Promise<void> {
    const validateOnly = options.validateOnly ?? false;
    const grown = topics.map(({ name, totalCount, assignments = [] }) => ({
      name,
      totalCount,
      assignments: assignments.map(toWireAssignment),
    }));
    const send = (wanted: typeof grown, timeoutMs: number) =>
      this.#admin((stub, call) => stub.createPartitions({ topics: wanted, validateOnly, timeoutMs }, call), {
        timeoutMs,
      });
    const results = await withQuotaRetries(grown, send, this.#quotaRetries(options));
    mapResults(results, () => undefined);
  }

  /** Lists all topics, sorted by name. Internal topics are included only if `internal` is set. */
  async listTopics(
    options: AdminCallOptions & { readonly internal?: boolean } = {},
  ): Promise<readonly TopicDescription[]> {
    const fetchPage = async (page: PageRequest) => {
      const response = await Admin.getMetadata(this, v1.GetMetadataRequest.create(page), options);
      return { items: response.topics, nextPageToken: response.nextPageToken };
    };
    const topics = await readAllPages(fetchPage, ({ name }) => name);
    const described = mapResults(topics, fromWireTopic);
    const displayed = options.internal === true ? described : described.filter(({ internal }) => !internal);
    return [...displayed].sort((left, right) => (left.name < right.name ? -1 : 1));
  }

  /** Describes topics, in request order. Rejects with UNKNOWN_TOPIC_OR_PARTITION if one does not exist. */
  async describeTopics(names: readonly string[], options: AdminCallOptions = {}): Promise<readonly TopicDescription[]> {
    // On the wire, an empty list means all topics.
    if (names.length === 0) return [];
    const { topics } = await Admin.getMetadata(this, v1.GetMetadataRequest.create({ topics: [...names] }), options);
    const byName = new Map(topics.map((topic) => [topic.name, topic]));
    return mapResults(
      names.map((name) => byName.get(name) ?? missingTopicError(name)),
      fromWireTopic,
    );
  }

  /** Returns the cluster's id, brokers and controllers. */
  async describeCluster(options: AdminCallOptions = {}): Promise<ClusterDescription> {
    const response = await this.#metadata((stub, call) => stub.describeCluster({}, call), options);
    return {
      clusterId: response.clusterId,
      controllerId: response.controllerId,
      brokers: response.brokers.map(describeBroker),
      controllers: response.controllers.map((node) => ({ id: node.id, address: addressOf(node) })),
      ...(response.history && { metadata: { history: response.history.branches, offset: response.metadataOffset } }),
    };
  }

  /** Returns each resource's configuration: all keys, or only those in `keys`. */
  async describeConfigs(
    resources: readonly ConfigResource[],
    options: AdminCallOptions & { readonly keys?: readonly string[] } = {},
  ): Promise<readonly DescribedConfig[]> {
    const request = { resources: resources.map(toWireResource), keys: [...(options.keys ?? [])] };
    const { results } = await this.#admin((stub, call) => stub.describeConfigs(request, call), options);
    return mapResults(results, ({ resource, entries }) => ({
      resource: fromWireResource(resource),
      entries: entries.map(fromWireEntry),
    }));
  }

  /** Sets and removes individual entries. The changes to each resource are atomic. */
  async incrementalAlterConfigs(changes: readonly AlterConfigs[], options: ValidateOptions = {}): Promise<void> {
    const request = { resources: changes.map(toWireAlteration), validateOnly: options.validateOnly ?? false };
    const { results } = await this.#admin((stub, call) => stub.incrementalAlterConfigs(request, call), options);
    mapResults(results, () => undefined);
  }

  /**
   * Returns the per-node client quotas (KIP-546) that match the filter, or all quotas if there is none. With `strict`,
   * matches only entities that have no components beyond those in the filter.
   */
  async describeClientQuotas(
    filter: ClientQuotaFilter = {},
    options: AdminCallOptions & { readonly strict?: boolean } = {},
  ): Promise<readonly ClientQuota[]> {
    const request = { filters: toWireQuotaFilters(filter), strict: options.strict ?? false };
    const { quotas } = await this.#admin((stub, call) => stub.describeClientQuotas(request, call), options);
    return quotas.map(fromWireQuota);
  }

  /** Describes the named tenants, or all tenants. Rejects with RESOURCE_NOT_FOUND if one does not exist. */
  async describeTenants(
    options: AdminCallOptions & { readonly names?: readonly string[] } = {},
  ): Promise<readonly TenantDescription[]> {
    const request = { names: [...(options.names ?? [])] };
    const { tenants } = await this.#admin((stub, call) => stub.describeTenants(request, call), options);
    return tenants;
  }

  /** Lists the names of the client metrics subscriptions (KIP-714), for use with `describeConfigs`. */
  async listClientMetricsResources(options: AdminCallOptions = {}): Promise<readonly string[]> {
    const { names } = await this.#router.callAnyNode(
      (node, call) => node.client(v1.TelemetryServiceDefinition).listClientMetricsResources({}, call),
      { timeoutMs: this.#timeoutMs(options) },
    );
    return names;
  }

  /** Sets and removes quotas. The changes to each entity are atomic. */
  async alterClientQuotas(changes: readonly ClientQuotaAlteration[], options: ValidateOptions = {}): Promise<void> {
    const request = { resources: changes.map(toWireQuotas), validateOnly: options.validateOnly ?? false };
    const { results } = await this.#admin((stub, call) => stub.incrementalAlterConfigs(request, call), options);
    mapResults(results, () => undefined);
  }

  /**
   * Looks up offsets by log end, by timestamp, by leader epoch, or as the first record at or after an offset. Results
   * are in request order.
   */
  listOffsets(
    queries: readonly ExtendedOffsetQuery[],
    options: AdminCallOptions & { readonly isolationLevel?: 'read_uncommitted' | 'read_committed' } = {},
  ): Promise<readonly FoundOffset[]> {
    const isCommitted = options.isolationLevel === 'read_committed';
    return listOffsets(this.#router, queries, {
      isolationLevel: isCommitted ? v1.IsolationLevel.READ_COMMITTED : v1.IsolationLevel.READ_UNCOMMITTED,
      timeoutMs: this.#timeoutMs(options),
    });
  }

  /**
   * Reads a partition's batches from one broker, leader or follower, up to the high watermark known to that broker.
   * Requires READ on the topic and direct network access to the broker.
   */
  readReplica(position: ReplicaPosition, options: ReplicaReadOptions = {}): AsyncIterable<ReplicaBatches> {
    return readReplica(this.#router, position, options);
  }

  /** Advances log start offsets, permanently deleting the records before them. */
  async deleteRecords(
    deletions: readonly DeleteRecords[],
    options: AdminCallOptions = {},
  ): Promise<readonly DeletedRecords[]> {
    const results = await callLeaders(this.#router, {
      entries: deletions,
      timeoutMs: this.#timeoutMs(options),
      send: async (channel, entries, call) => {
        const request = { entries: entries.map((entry) => ({ ...entry })) };
        return (await channel.client(v1.LogServiceDefinition).deleteRecords(request, call)).results;
      },
    });
    return allOf(results).map(({ topic, partition, logStartOffset, waitingRecords }) => ({
      topic,
      partition,
      logStartOffset,
      ...(waitingRecords === undefined ? {} : { waitingRecords }),
    }));
  }

  /**
   * Starts or cancels replica reassignments (KIP-455). Resolves when they have started; use listPartitionReassignments
   * to see which are still in progress.
   */
  async alterPartitionReassignments(
    partitions: readonly PartitionReassignment[],
    options: AdminCallOptions & {
      readonly forbidReplicationFactorChange?: boolean;
      /** Lets self-healing move these partitions later. By default they count as placed by hand. */
      readonly allowHealing?: boolean;
    } = {},
  ): Promise<void> {
    const request = {
      partitions: partitions.map(({ topic, partition, replicas }) => ({
        topic,
        partition,
        replicas: toWireTarget(topic, partition, replicas),
      })),
      timeoutMs: this.#timeoutMs(options),
      forbidReplicationFactorChange: options.forbidReplicationFactorChange ?? false,
      ...(options.allowHealing === true && { allowHealing: true }),
    };
    const { results } = await this.#admin((stub, call) => stub.alterPartitionReassignments(request, call), options);
    mapResults(results, () => undefined);
  }

  /** Lists the reassignments in progress for the given topics, or all topics, sorted by topic and partition. */
  async listPartitionReassignments(
    options: AdminCallOptions & { readonly topics?: readonly TopicSelection[] } = {},
  ): Promise<readonly OngoingReassignment[]> {
    const topics = toWireSelection(options.topics ?? []);
    const fetchPage = async (page: PageRequest) => {
      const request = { topics, ...page };
      const response = await this.#admin((stub, call) => stub.listPartitionReassignments(request, call), options);
      return { items: response.reassignments, nextPageToken: response.nextPageToken };
    };
    return readAllPages(fetchPage, partitionPageKey);
  }

  /**
   * Elects leaders (KIP-460) for the given partitions, or for all partitions that need an election. It is not an error
   * if no election was needed.
   */
  async electLeaders(
    type: ElectionType,
    options: AdminCallOptions & { readonly topics?: readonly TopicSelection[] } = {},
  ): Promise<readonly ElectedLeader[]> {
    return this.#elect(ELECTION_TYPES[type], options);
  }

  /** Returns the leaders that an unclean election would choose now, and what it would lose. Changes nothing. */
  async previewUncleanElection(
    options: AdminCallOptions & { readonly topics?: readonly TopicSelection[] } = {},
  ): Promise<readonly ElectedLeader[]> {
    return this.#elect(v1.ElectionType.UNCLEAN_DRY_RUN, options);
  }

  async #elect(
    type: v1.ElectionType,
    options: AdminCallOptions & { readonly topics?: readonly TopicSelection[] },
  ): Promise<readonly ElectedLeader[]> {
    const topics = toWireSelection(options.topics ?? []);
    const request = { type, topics, timeoutMs: this.#timeoutMs(options) };
    const { results } = await this.#admin((stub, call) => stub.electLeaders(request, call), options);
    return allOf(results.map(fromWireElection));
  }

  /**
   * Returns replica progress, as seen by the leaders, for the given partitions or all partitions. An unreachable leader
   * does not fail the call; it is reported in the partition's `error`.
   */
  async describeReplicas(
    options: AdminCallOptions & { readonly topics?: readonly TopicSelection[] } = {},
  ): Promise<readonly PartitionReplicas[]> {
    const topics = toWireSelection(options.topics ?? []);
    return readAllPages((page) => Admin.replicaPage(this, { topics, ...page }, options), partitionPageKey);
  }

  /**
   * Describes log directories and their logs, optionally limited to some brokers and topics. An unreachable broker does
   * not fail the call; it is reported in the broker's `error`.
   */
  async describeLogDirs(
    options: AdminCallOptions & {
      readonly brokers?: readonly number[];
      readonly topics?: readonly string[];
      /** Return the state of retention, compaction and tiering instead of the directories. */
      readonly cleanupOnly?: boolean;
    } = {},
  ): Promise<readonly BrokerLogDirs[]> {
    const { brokers = [], topics = [], cleanupOnly } = options;
    const describe = async (brokerIds: readonly number[]): Promise<BrokerLogDirs[]> => {
      const request = { brokerIds: [...brokerIds], topics: [...topics], cleanupOnly };
      const response = await this.#admin((stub, call) => stub.describeLogDirs(request, call), options);
      return response.brokers.map(fromWireLogDirs);
    };
    const allBrokers = async () => (await this.describeCluster(options)).brokers.map(({ id }) => id);
    return readByBroker(brokers, allBrokers, describe);
  }

  /** Moves logs between a broker's log directories in the background. Use describeLogDirs to follow the progress. */
  async alterReplicaLogDirs(replicas: readonly ReplicaLogDir[], options: AdminCallOptions = {}): Promise<void> {
    const request = { replicas: [...replicas] };
    const { results } = await this.#admin((stub, call) => stub.alterReplicaLogDirs(request, call), options);
    mapResults(results, () => undefined);
  }

  /**
   * Moves all replicas off a broker and stops assigning new ones to it; `cancel` ends the decommissioning. Call it
   * again to see what remains. When nothing does, stop the broker and unregister it.
   */
  async decommissionBroker(
    brokerId: number,
    options: AdminCallOptions & { readonly cancel?: boolean } = {},
  ): Promise<Decommission> {
    const request = { brokerId, cancel: options.cancel ?? false, timeoutMs: this.#timeoutMs(options) };
    return fromWireDecommission(await this.#admin((stub, call) => stub.decommissionBroker(request, call), options));
  }

  /** Unregisters a broker that is stopped and holds no replicas. */
  async unregisterBroker(brokerId: number, options: AdminCallOptions = {}): Promise<void> {
    const request = { brokerId, timeoutMs: this.#timeoutMs(options) };
    await this.#admin((stub, call) => stub.unregisterBroker(request, call), options);
  }

  /** Lists the controllers, brokers and gateways with the version that each runs. */
  async describeNodes(options: AdminCallOptions = {}): Promise<readonly NodeDescription[]> {
    return fromWireNodes(await this.#admin((stub, call) => stub.describeNodes({}, call), options));
  }

  /** Reports the memory budget and the `maxClients` (default 10) heaviest clients of the contacted node and of all brokers. */
  async describeMemory(
    options: AdminCallOptions & { readonly maxClients?: number } = {},
  ): Promise<readonly ProcessMemory[]> {
    const { maxClients = 0 } = options;
    const { processes } = await this.#admin((stub, call) => stub.describeMemory({ maxClients }, call), options);
    return processes.map(fromWireMemory);
  }

  /** Starts verifying and repairing the logs of these brokers and controllers, by default all of them. */
  async startScrub(
    options: AdminCallOptions & { readonly nodes?: readonly number[] } = {},
  ): Promise<readonly NodeScrub[]> {
    const nodeIds = [...(options.nodes ?? [])];
    const { nodes } = await this.#admin((stub, call) => stub.startScrub({ nodeIds }, call), options);
    return nodes.map(fromWireScrub);
  }

  /** Reports the progress and results of the scrubbers. */
  async describeScrub(
    options: AdminCallOptions & { readonly nodes?: readonly number[] } = {},
  ): Promise<readonly NodeScrub[]> {
    const nodeIds = [...(options.nodes ?? [])];
    const { nodes } = await this.#admin((stub, call) => stub.describeScrub({ nodeIds }, call), options);
    return nodes.map(fromWireScrub);
  }

  /** Reports what self-healing is doing, and why. */
  async describeHealing(options: AdminCallOptions = {}): Promise<HealingDescription> {
    const {
      mode,
      underReplicatedInternalTopics: topics,
      ...rest
    } = await this.#admin((stub, call) => stub.describeHealing({}, call), options);
    return {
      mode: mode === v1.HealingMode.ON ? 'on' : mode === v1.HealingMode.PAUSED ? 'paused' : 'off',
      ...rest,
      ...(topics && { underReplicatedInternalTopics: topics.names }),
    };
  }

  /** Pauses or resumes self-healing, or lets it move the partitions of topics that were placed by hand. */
  async alterHealing(
    change: { readonly mode?: 'on' | 'paused'; readonly releaseTopics?: readonly string[] },
    options: AdminCallOptions = {},
  ): Promise<void> {
    const modes = { on: v1.HealingMode.ON, paused: v1.HealingMode.PAUSED };
    const request = {
      mode: change.mode === undefined ? v1.HealingMode.UNSPECIFIED : modes[change.mode],
      releaseTopics: [...(change.releaseTopics ?? [])],
      timeoutMs: this.#timeoutMs(options),
    };
    await this.#admin((stub, call) => stub.alterHealing(request, call), options);
  }

  /** Describes the controllers' Raft quorum, as seen by its leader. */
  async describeQuorum(options: AdminCallOptions = {}): Promise<QuorumDescription> {
    return fromWireQuorum(await this.#admin((stub, call) => stub.describeQuorum({}, call), options));
  }

  /** Promotes a controller from observer to voter (KIP-853). Resolves when it is a voter. */
  async addVoter(voter: NewVoter, options: AdminCallOptions = {}): Promise<void> {
    const request = toWireVoter(voter, this.#timeoutMs(options));
    await this.#admin((stub, call) => stub.addVoter(request, call), options);
  }

  /** Removes a voter from the quorum (KIP-853). */
  async removeVoter({ id, directoryId = '' }: VoterKey, options: AdminCallOptions = {}): Promise<void> {
    const request = { id, directoryId, timeoutMs: this.#timeoutMs(options) };
    await this.#admin((stub, call) => stub.removeVoter(request, call), options);
  }

  /**
   * Transfers quorum leadership to the given voter, or to the most up-to-date one. Resolves with the resulting leader.
   */
  async transferQuorumLeadership(
    to: number | undefined,
    options: AdminCallOptions = {},
  ): Promise<{ readonly leaderId: number }> {
    const request = { to: to ?? -1, timeoutMs: this.#timeoutMs(options) };
    return this.#admin((stub, call) => stub.transferQuorumLeadership(request, call), options);
  }

  /** Returns the cluster's features, their levels, and the range that the active controller supports (KIP-584). */
  async describeFeatures(options: AdminCallOptions = {}): Promise<readonly Feature[]> {
    const { features } = await this.#admin((stub, call) => stub.describeFeatures({}, call), options);
    return features;
  }

  /** Upgrades or downgrades feature levels atomically. */
  async updateFeatures(updates: readonly FeatureUpdate[], options: ValidateOptions = {}): Promise<void> {
    const request = {
      updates: updates.map(({ name, level, allowDowngrade = false }) => ({ name, level, allowDowngrade })),
      validateOnly: options.validateOnly ?? false,
      timeoutMs: this.#timeoutMs(options),
    };
    await this.#admin((stub, call) => stub.updateFeatures(request, call), options);
  }

  /**
   * Describes the given links to other clusters, or all links, and their mirror topics. Use describeReplicas for mirror
   * lag.
   */
  async describeMirrors(
    options: AdminCallOptions & { readonly links?: readonly string[] } = {},
  ): Promise<MirrorsDescription> {
    const request = { links: [...(options.links ?? [])] };
    return fromWireMirrors(await this.#admin((stub, call) => stub.describeMirrors(request, call), options));
  }

  /**
   * Describes which logs each partition continues, in request order. Pass the result to `checkPosition`, to learn
   * whether a position that is stored outside the cluster is still valid after a failover, a failback or a restore.
   */
  async describeLineages(
    partitions: readonly TopicPartition[],
    options: AdminCallOptions = {},
  ): Promise<readonly Lineage[]> {
    const described = await this.describeTopics([...new Set(partitions.map(({ topic }) => topic))], options);
    const topics = new Map(described.map((topic) => [topic.name, topic]));
    const timeoutMs = this.#timeoutMs(options);
    return Promise.all(
      partitions.map(({ topic, partition }) =>
        resolveLineage(this.#router, present(topics.get(topic), 'a described topic'), partition, timeoutMs),
      ),
    );
  }

  /** Promotes, pauses or resumes the named mirror topics of a link, or all of them. Resolves with their names. */
  async alterMirrors(
    link: string,
    action: MirrorAction,
    options: AdminCallOptions & { readonly topics?: readonly string[] } = {},
  ): Promise<readonly string[]> {
    const timeoutMs = this.#timeoutMs(options);
    const request = { link, topics: [...(options.topics ?? [])], action: MIRROR_ACTIONS[action], timeoutMs };
    const { results } = await this.#admin((stub, call) => stub.alterMirrors(request, call), options);
    return mapResults(results, ({ topic }) => topic);
  }

  /** Lists groups sorted by id, optionally only those in the given states. */
  listGroups(
    options: AdminCallOptions & { readonly states?: readonly GroupState[] } = {},
  ): Promise<readonly GroupListing[]> {
    return this.#groups.list(options);
  }

  /**
   * Describes groups, with members and assignments, in request order. Rejects with GROUP_ID_NOT_FOUND if one does not
   * exist.
   */
  describeGroups(groupIds: readonly string[], options: AdminCallOptions = {}): Promise<readonly GroupDescription[]> {
    return this.#groups.describe(groupIds, options);
  }

  /** Deletes groups and their committed offsets. Rejects with NON_EMPTY_GROUP if a group has members. */
  deleteGroups(groupIds: readonly string[], options: AdminCallOptions = {}): Promise<void> {
    return this.#groups.delete(groupIds, options);
  }

  /**
   * Removes the named members from a group, or all members, and resolves with their ids. Members that are still running
   * rejoin. Use it for static members that will not return, and for hung processes.
   */
  removeGroupMembers(
    groupId: string,
    members?: readonly GroupMemberName[],
    options: AdminCallOptions = {},
  ): Promise<readonly string[]> {
    return this.#groups.removeMembers(groupId, members, options);
  }

  /** Returns a group's committed offsets: all of them, or those of the given partitions (-1 if there is no commit). */
  listGroupOffsets(
    groupId: string,
    options: AdminCallOptions & { readonly partitions?: readonly PartitionToFetch[] } = {},
  ): Promise<readonly FetchedOffset[]> {
    return this.#groups.offsets(groupId, options);
  }

  /**
   * Moves committed offsets forward or backward, creating the group if necessary. If the group has members, rejects
   * with NON_EMPTY_GROUP and changes nothing.
   */
  alterGroupOffsets(
    groupId: string,
    offsets: readonly OffsetToCommit[],
    options: AdminCallOptions = {},
  ): Promise<void> {
    return this.#groups.alterOffsets(groupId, offsets, options);
  }

  /** Deletes committed offsets. Rejects with GROUP_SUBSCRIBED_TO_TOPIC if members may be reading the topic. */
  deleteGroupOffsets(
    groupId: string,
    partitions: readonly PartitionToFetch[],
    options: AdminCallOptions = {},
  ): Promise<void> {
    return this.#groups.deleteOffsets(groupId, partitions, options);
  }

  /**
   * Like describeGroups, but adds committed offsets, log end offsets, and consumer lag in records and time. If a
   * partition's leader does not respond within 5 s, the partition's `error` reports it.
   */
  groupLag(groupIds: readonly string[], options: AdminCallOptions = {}): Promise<readonly GroupLag[]> {
    return this.#groups.lag(groupIds, options);
  }

  /** @internal */
  static getMetadata(
    admin: Admin,
    request: v1.GetMetadataRequest,
    options: AdminCallOptions,
  ): Promise<v1.GetMetadataResponse> {
    return admin.#metadata((stub, call) => stub.getMetadata(request, call), options);
  }

  /** @internal */
  static async replicaPage(
    admin: Admin,
    request: v1.DescribeReplicasRequest,
    options: AdminCallOptions,
  ): Promise<Page<PartitionReplicas>> {
    const { results, nextPageToken } = await admin.#admin(
      (stub, call) => stub.describeReplicas(request, call),
      options,
    );
    return { items: results.map(fromWireReplicas), nextPageToken };
  }

  #admin<T>(run: (stub: AdminStub, call: CallOptions) => Promise<T>, options: AdminCallOptions): Promise<T> {
    const timeoutMs = this.#timeoutMs(options);
    // All attempts share the id, so a retry gets the response of an attempt that has already made the change.
    const headers = { [REQUEST_ID_HEADER]: randomUUID() };
    return this.#router.callAnyNode(
      (channel, call) => run(channel.client(v1.AdminServiceDefinition), { ...call, headers }),
      {
        timeoutMs,
      },
    );
  }

  #metadata<T>(run: (stub: MetadataStub, call: CallOptions) => Promise<T>, options: AdminCallOptions): Promise<T> {
    const timeoutMs = this.#timeoutMs(options);
    return this.#router.callAnyNode((channel, call) => run(channel.client(v1.MetadataServiceDefinition), call), {
      timeoutMs,
    });
  }

  #quotaRetries(options: AdminCallOptions & QuotaOptions): QuotaRetryOptions {
    const { retryOnQuotaViolation } = options;
    return { environment: this.#router.environment, timeoutMs: this.#timeoutMs(options), retryOnQuotaViolation };
  }

  #timeoutMs({ timeoutMs }: AdminCallOptions): number {
    return wireTimeoutMs(timeoutMs ?? this.#router.options.defaultApiTimeoutMs);
  }
}

function toWireTopic({ name, partitions, replicationFactor, assignments = [], configs = {} }: NewTopic): v1.NewTopic {
  return {
    name,
    partitions,
    replicationFactor,
    assignments: assignments.map(toWireAssignment),
    configs: { ...configs },
  };
}

function toWireAssignment(replicas: readonly number[]): v1.ReplicaAssignment {
  return { replicas: [...replicas] };
}

/** On the wire, an empty replica list means cancellation. */
function toWireTarget(topic: string, partition: number, replicas: readonly number[] | null): number[] {
  if (replicas?.length !== 0) return [...(replicas ?? [])];
  const text = `The replica list of ${topic}-${partition} is empty. Specify at least one broker, or null to cancel the reassignment.`;
  throw new BarnabasError('INVALID_REPLICA_ASSIGNMENT', text, { topic, partition });
}

function missingTopicError(name: string): v1.Topic {
  const error = new BarnabasError('UNKNOWN_TOPIC_OR_PARTITION', `Topic ${name} does not exist`);
  return v1.Topic.create({ name, error: { code: error.code, message: error.message } });
}
