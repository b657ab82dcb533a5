/**
 * barnabas.internal.v1.ControllerService.
 *
 * On an inactive controller, every method except FollowMetadata and DescribeQuorum returns NOT_CONTROLLER and names the
 * active controller in the message. Other errors are documented in:
 *   core/cluster-control.ts       RegisterBroker, BrokerHeartbeat, WatchBroker
 *   core/producer-id-control.ts   AllocateProducerIds
 *   core/topic-control.ts         AutoCreateTopics, CreateInternalTopic (per topic)
 *   core/isr-control.ts           AlterPartition (per partition), ReportOfflineReplicas
 *   core/gateway-leases.ts        GatewayHeartbeat
 *   core/session-control.ts       StoreSessionState
 *   feeds/metadata-feeds.ts       FollowMetadata
 */
import { partitionDataId } from '@barnabas/common';
import { announcedFeatures, historyIdOf } from '@barnabas/metadata';
import { internal } from '@barnabas/protocol';
import { service } from '@barnabas/rpc';
import type { CallContext, Handlers, ServiceRegistration } from '@barnabas/rpc';
import {
  allocateProducerIds,
  alterMirrorPartition,
  alterPartitions,
  inSlices,
  reportOffline,
  storeSessionState,
} from '../core/index.js';
import type { ControllerRuntime } from '../state-machine/controller-runtime.js';
import { localVersions } from '../state-machine/node-versions.js';
import type { QuorumReadiness } from '../state-machine/readiness.js';
import { URGENT } from '../state-machine/write-queue.js';
import type { RecoveryFence } from '../recovery/recovery-fence.js';
import type { MetadataScrubber } from '../scrub/metadata-scrubber.js';
import { findInSources } from '../tasks/source-topics.js';
import type { BrokerRoute } from '../tasks/unclean-elections.js';
import { timeoutOf } from './deadline.js';
import { sliceSizeFor } from './slice-size.js';

export function controllerService(
  runtime: ControllerRuntime,
  scrubber: MetadataScrubber,
  brokers: BrokerRoute,
  fence?: Pick<RecoveryFence, 'check'>,
  readiness?: Pick<QuorumReadiness, 'admit'>,
): ServiceRegistration {
  const handlers: Handlers<typeof internal.ControllerServiceDefinition> = {
    registerBroker: async (request, context) => {
      fence?.check(request);
      return registerBroker(runtime, request, context);
    },
    brokerHeartbeat: async (request, context) => {
      // A heartbeat has no cluster id, so it counts only if this cluster knows the broker.
      if (runtime.timeline.committed.brokers.get(request.brokerId)?.epoch === request.brokerEpoch)
        fence?.check(request);
      return brokerHeartbeat(runtime, request, context);
    },
    scrubMetadataLog: async (request) => scrubber.handle(request),
    watchBroker: ({ brokerId, brokerEpoch }, stream) => {
      runtime.checkActive();
      runtime.brokerWatch.add(runtime.cluster.registered(runtime.timeline.latest, brokerId, brokerEpoch), stream);
    },
    allocateProducerIds: ({ brokerId, brokerEpoch }, context) =>
      runtime.submit(
        (image) =>
          allocateProducerIds(image, runtime.cluster.registered(image, brokerId, brokerEpoch), runtime.minProducerId),
        timeoutOf(context),
      ),
    autoCreateTopics: async ({ names }, context) => {
      let missing: ReadonlySet<string> = new Set();
      const results = await runtime.submit((image) => {
        missing = new Set(names.filter((name) => image.topics.named(name) === undefined));
        return runtime.topics.autoCreateTopics(image, names);
      }, timeoutOf(context));
      const created = results.flatMap(({ name, error }) => (error === undefined && missing.has(name) ? [name] : []));
      return { results, metadataOffset: runtime.timeline.committed.offset, created: { names: created } };
    },
    createInternalTopic: async (request, context) => {
      const lookup = findInSources(runtime.timeline.committed, brokers, [request.name]);
      const sources = lookup && (await lookup);
      const outcome = await runtime.submit(
        (image) => runtime.topics.createInternalTopic(image, request, sources),
        timeoutOf(context),
      );
      return { ...outcome, metadataOffset: runtime.timeline.committed.offset };
    },
    alterPartition: (request, context) => alterPartition(runtime, request, context),
    reportOfflineReplicas: (request, context) => reportOfflineReplicas(runtime, request, context),
    alterMirrorPartition: async (request, context) => {
      await runtime.submit((image) => {
        const leader = runtime.cluster.registered(image, request.brokerId, request.brokerEpoch);
        return alterMirrorPartition(image, leader, request);
      }, timeoutOf(context));
      return {};
    },
    reportAuditStatus: async (request) => {
      runtime.checkActive();
      runtime.auditFailures.record(request, runtime.now());
      return {};
    },
    gatewayHeartbeat: async (request) => {
      runtime.checkActive();
      return runtime.gateways.recordHeartbeat(request, runtime.now());
    },
    storeSessionState: async (request, context) => {
      await runtime.submit(
        (image) => storeSessionState(image, request, runtime.readClock().timeMs),
        timeoutOf(context),
      );
      return { metadataOffset: runtime.timeline.committed.offset };
    },
    describeQuorum: async ({ withVersions }) => ({
      ...describeQuorum(runtime),
      ...(withVersions === true && { versions: localVersions(runtime) }),
    }),
    followMetadata: (request, stream) => {
      fence?.check(request);
      readiness?.admit(request, runtime.raft);
      runtime.feeds.add(request, stream);
    },
  };
  return service(internal.ControllerServiceDefinition, handlers);
}

async function registerBroker(
  runtime: ControllerRuntime,
  request: internal.RegisterBrokerRequest,
  context: CallContext,
): Promise<internal.RegisterBrokerResponse> {
  const response = await runtime.submit(
    (image) => runtime.cluster.register(image, request, runtime.now()),
    timeoutOf(context),
  );
  runtime.sessions.recordContact({ id: request.brokerId, epoch: response.brokerEpoch }, 0, runtime.now());
  return response;
}

async function brokerHeartbeat(
  runtime: ControllerRuntime,
  request: internal.BrokerHeartbeatRequest,
  context: CallContext,
): Promise<internal.BrokerHeartbeatResponse> {
  runtime.checkActive();
  const now = runtime.now();
  const image = runtime.timeline.latest;
  const broker = runtime.cluster.registered(image, request.brokerId, request.brokerEpoch);
  // The heartbeat counts from its arrival, however long the response takes.
  runtime.sessions.recordContact(broker, request.metadataOffset, now);
  runtime.clocks.recordHeartbeat(broker.id, request);
  runtime.tenants.recordHeartbeat(broker.id, request.tenants?.usages ?? []);
  if (request.disks !== undefined) runtime.healer.history.disks.set(broker.id, request.disks.disks);
  runtime.healer.history.internalTopics.recordHeartbeat(broker.id, request.internalTopics?.goals ?? []);
  runtime.cluster.stalledDisks.recordHeartbeat(broker.id, request.stalledDisks?.disks ?? [], now);
  const hasNoDisk = request.haveAllDisksFailed === true || request.stalledDisks?.areAllHung === true;
  runtime.full.recordHeartbeat(broker.id, request.fullReplicas?.topics ?? [], hasNoDisk);
  // The offset must include the last slice of the broker's leaderships.
  if (request.wantShutDown && broker.inControlledShutdown && runtime.areElectionsStaged)
    runtime.sessions.shutsDownAt(broker, image.offset, now);
  const response = await runtime.submit(
    (latest) => runtime.cluster.heartbeat(latest, request, runtime.now()),
    timeoutOf(context),
    undefined,
    URGENT,
  );
  runtime.watchSessions();
  runtime.logRollbackHolds();
  const names = runtime.tenants.full(image);
  return {
    ...response,
    metadataOffset: image.offset,
    sessionTimeoutMs: runtime.settings.sessionTimeoutMs,
    ...runtime.clocks.responseTo(broker.id, request, image.brokers, runtime.quorum.leaderId),
    ...(names.length > 0 && { fullTenants: { names } }),
  };
}

async function alterPartition(
  runtime: ControllerRuntime,
  { brokerId, brokerEpoch, partitions }: internal.AlterPartitionRequest,
  context: CallContext,
): Promise<internal.AlterPartitionResponse> {
  const decide = inSlices(
    () => partitions,
    sliceSizeFor(runtime, partitions, partitionDataId),
    (image, slice) => {
      const leader = runtime.cluster.registered(image, brokerId, brokerEpoch);
      return alterPartitions(image, leader, slice, runtime.settings.defaults, runtime.cluster.stalledDisks);
    },
  );
  const results = await runtime.submit(decide, timeoutOf(context));
  return { results };
}

async function reportOfflineReplicas(
  runtime: ControllerRuntime,
  { brokerId, brokerEpoch, replicas }: internal.ReportOfflineReplicasRequest,
  context: CallContext,
): Promise<internal.ReportOfflineReplicasResponse> {
  const decide = inSlices(
    () => replicas,
    sliceSizeFor(runtime, replicas, partitionDataId),
    (image, slice) => {
      const holder = runtime.cluster.registered(image, brokerId, brokerEpoch);
      return { ...reportOffline(image, holder, slice, runtime.settings.defaults), response: [] };
    },
  );
  await runtime.submit(decide, timeoutOf(context));
  return { metadataOffset: runtime.timeline.committed.offset };
}

function describeQuorum({ raft, quorum, timeline, hasLog }: ControllerRuntime): internal.DescribeQuorumResponse {
  const { clusterId, recovery } = timeline.committed;
  const features = announcedFeatures();
  const { leaderId, voters } = quorum;
  const { term = 0, commitIndex = -1 } = raft?.status ?? {};
  return {
    clusterId,
    leaderId,
    term,
    committedOffset: commitIndex + 1,
    voters: [...voters],
    features,
    hasLog,
    ...(recovery && { recoveryEpoch: recovery.epoch, historyId: historyIdOf(timeline.committed) }),
  };
}
