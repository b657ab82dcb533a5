/**
 * barnabas.v1.AdminService on a controller, which handles the requests that brokers and gateways forward.
 *
 * An inactive controller returns NOT_CONTROLLER and names the active one in the message. Methods that only brokers can
 * serve return UNSUPPORTED_VERSION. For other errors, see core/topic-control.ts, core/config-control.ts,
 * core/reassignment-control.ts, core/election-control.ts, core/decommission-control.ts, core/feature-control.ts and
 * quorum-service.ts.
 *
 * A controller describes only the configuration in the metadata log. Reads are linearizable, because they wait for a
 * Raft read barrier (docs/protocols/metadata.md, section 4).
 */
import { ConcurrencyLimit } from '@barnabas/common';
import type { Timers } from '@barnabas/common';
import {
  describeBrokerConfig,
  describeClientQuotas,
  describeOwnConfig,
  describeTopicConfig,
  listReassignments,
  remoteBroker,
  randomUuid,
} from '@barnabas/metadata';
import type { MetadataImage, TopicImage } from '@barnabas/metadata';
import { ADMIN_METHODS } from '@barnabas/metadata/follower';
import type { ControllerMethod } from '@barnabas/metadata/follower';
import { BarnabasError, errorToProto, v1 } from '@barnabas/protocol';
import { service } from '@barnabas/rpc';
import type { CallContext, Connector, Handlers, ServiceRegistration } from '@barnabas/rpc';
import {
  alterConfigs,
  alterHealing,
  alterMirrors,
  alterReassignments,
  cancelDecommission,
  decommissionBroker,
  describeFeatures,
  describeTenants,
  electLeaders,
  electionCandidates,
  grownTopicsToIndex,
  indexedTopicsToGrow,
  inSlices,
  markAssigned,
  markReassigned,
  rememberDeletions,
  unregisterBroker,
  updateFeatures,
  withFirstHistory,
} from '../core/index.js';
import type { Decision } from '../core/index.js';
import type { ControllerRuntime } from '../state-machine/controller-runtime.js';
import { describeNodes } from '../state-machine/node-versions.js';
import { featuresOfQuorum } from '../state-machine/quorum-features.js';
import { findEmptyTopics } from '../tasks/empty-topics.js';
import { findInSources } from '../tasks/source-topics.js';
import { scrubCluster } from '../scrub/cluster-scrub.js';
import type { ScrubRoutes } from '../scrub/cluster-scrub.js';
import { sliceSizeFor } from './slice-size.js';
import { timeoutOf } from './deadline.js';
import { quorumHandlers } from './quorum-service.js';
import { requestKey } from './request-key.js';

type AdminHandlers = Handlers<typeof v1.AdminServiceDefinition>;

/** `connector` is used to query the other controllers for their supported features. */
export function adminService(
  runtime: ControllerRuntime,
  connector: Connector,
  scrub: ScrubRoutes,
  timers: Timers,
): ServiceRegistration {
  const { defaults } = runtime.settings;
  // Interleaved, a decommission and its cancellation would undo each other's slices until one of them timed out.
  const decommissions = new ConcurrencyLimit(1);
  const offset = () => ({ metadataOffset: runtime.timeline.committed.offset });
  /** `effect` holds the fields that all responses to changes have. `decide` is not called for a repeated request. */
  const commit = async <R>(decide: (image: MetadataImage) => Decision<R>, timeoutMs: number, key?: string) => {
    let units = 0;
    const counted = (image: MetadataImage): Decision<R> => {
      const decision = decide(image);
      units += decision.units.length;
      return decision;
    };
    const response = await runtime.submit(counted, timeoutMs, key);
    return { response, effect: { ...offset(), ...(units === 0 && { unchanged: true }) } };
  };
  const submit = <R>(request: object, context: CallContext, decide: (image: MetadataImage) => Decision<R>) => {
    const { timeoutMs }: { readonly timeoutMs?: number } = request;
    return commit(decide, timeoutOf(context, timeoutMs), requestKey(request, context));
  };
  const change = async <R>(request: object, context: CallContext, decide: (image: MetadataImage) => Decision<R[]>) => {
    const { response: results, effect } = await submit(request, context, decide);
    return { results, ...effect };
  };
  const findEmpty = (topics: readonly TopicImage[]): Promise<ReadonlySet<string>> => {
    runtime.checkActive();
    return findEmptyTopics(runtime.timeline.committed, scrub.brokers, timers, topics);
  };
  const handlers: Pick<AdminHandlers, ControllerMethod> & Partial<AdminHandlers> = {
    ...quorumHandlers(runtime),
    startScrub: ({ nodeIds }) => scrubCluster(runtime, scrub, nodeIds, true),
    describeScrub: ({ nodeIds }) => scrubCluster(runtime, scrub, nodeIds, false),
    createTopics: async (request, context) => {
      const names = request.topics.flatMap(({ name, mirror }) => (mirror === undefined ? [name] : []));
      const lookup = findInSources(runtime.timeline.committed, scrub.brokers, names);
      const sources = lookup && (await lookup);
      return change(request, context, (image) =>
        markAssigned(image, runtime.topics.createTopics(image, request, sources), request.topics),
      );
    },
    deleteTopics: (request, context) =>
      change(request, context, (image) =>
        rememberDeletions(image, runtime.topics.deleteTopics(image, request.names, request.expectedIds)),
      ),
    createPartitions: async (request, context) => {
      const indexed = indexedTopicsToGrow(runtime.timeline.committed, request, defaults);
      const empty = indexed.length === 0 ? undefined : await findEmpty(indexed);
      return change(request, context, (image) =>
        markAssigned(
          image,
          runtime.topics.createPartitions(image, request, runtime.readClock().timeMs, empty),
          request.topics,
        ),
      );
    },
    incrementalAlterConfigs: async (request, context) => {
      const grown = grownTopicsToIndex(runtime.timeline.committed, request);
      const empty = grown.length === 0 ? undefined : await findEmpty(grown);
      return change(request, context, (image) =>
        alterConfigs(image, request, runtime.settings, runtime.cluster.sliceSize, empty),
      );
    },
    describeConfigs: async ({ resources, keys }) => {
      const image = await runtime.readCommitted();
      return { results: resources.map((resource) => describeConfig(image, resource, keys)) };
    },
    describeClientQuotas: async (request) => describeClientQuotas(await runtime.readCommitted(), request),
    describeTenants: async (request) => ({
      tenants: describeTenants(await runtime.readCommitted(), request, runtime.tenants),
    }),
    alterPartitionReassignments: async (request, context) => {
      const size = sliceSizeFor(runtime, request.partitions, ({ topic, partition }) => `${partition}/${topic}`);
      const decide = inSlices(
        () => request.partitions,
        size,
        (image, partitions) => {
          const slice = { ...request, partitions };
          return markReassigned(image, alterReassignments(image, slice, defaults), slice);
        },
      );
      return change(request, context, decide);
    },
    listPartitionReassignments: async (request) => listReassignments(await runtime.readCommitted(), request),
    electLeaders: async (request, context) => {
      if (request.type !== v1.ElectionType.UNCLEAN && request.type !== v1.ElectionType.UNCLEAN_DRY_RUN) {
        const decide = inSlices(
          (image) => electionCandidates(image, request),
          runtime.cluster.sliceSize,
          (image, slice) => electLeaders(image, request, defaults, runtime.full, undefined, slice),
        );
        return change(request, context, decide);
      }
      const timeoutMs = timeoutOf(context, request.timeoutMs);
      const before = runtime.timeline.committed.topics;
      const results = await runtime.uncleanElections.elect(request, timeoutMs, requestKey(request, context));
      return { results, ...offset(), ...(runtime.timeline.committed.topics === before && { unchanged: true }) };
    },
    decommissionBroker: async ({ brokerId, cancel, timeoutMs }, context) => {
      const decide = cancel ? cancelDecommission : decommissionBroker;
      const options = { defaults, random: runtime.random, sliceSize: runtime.cluster.sliceSize };
      const deadlineMs = runtime.now() + timeoutOf(context, timeoutMs);
      const { response: progress, effect } = await decommissions.run(() =>
        commit((image) => decide(image, brokerId, options), deadlineMs - runtime.now()),
      );
      return { ...progress, ...effect };
    },
    unregisterBroker: async (request, context) => {
      const { effect } = await submit(request, context, (image) =>
        unregisterBroker(image, request.brokerId, runtime.sessions, runtime.now()),
      );
      return effect;
    },
    describeNodes: async () => ({ nodes: await describeNodes(runtime, connector) }),
    describeHealing: async () => runtime.healer.describe(await runtime.readCommitted()),
    alterHealing: async (request, context) => {
      const { effect } = await submit(request, context, (image) => alterHealing(image, request));
      return effect;
    },
    describeFeatures: async () => ({ features: describeFeatures(await runtime.readCommitted()) }),
    updateFeatures: async (request, context) => {
      runtime.checkActive();
      const controllers = await featuresOfQuorum(runtime.raft, connector);
      const { effect } = await submit(request, context, (image) =>
        withFirstHistory(image, updateFeatures(image, request, controllers), randomUuid(runtime.random)),
      );
      return effect;
    },
    alterMirrors: (request, context) => change(request, context, (image) => alterMirrors(image, request)),
  };
  const rejections = Object.fromEntries(
    ADMIN_METHODS.map((method) => [method, () => Promise.reject(unsupportedOnController(method))]),
  );
  return service(v1.AdminServiceDefinition, { ...rejections, ...handlers } as AdminHandlers);
}

function unsupportedOnController(method: string): BarnabasError {
  return new BarnabasError(
    'UNSUPPORTED_VERSION',
    `Controllers do not serve ${method}. Send the request to a broker or a gateway.`,
  );
}

function describeConfig(
  image: MetadataImage,
  resource: v1.ConfigResource,
  keys: readonly string[],
): v1.DescribeConfigsResult {
  const { type, name } = resource;
  if (type === v1.ConfigResourceType.TOPIC) {
    if (image.topics.named(name) !== undefined) {
      return { resource, entries: describeTopicConfig(image, name, keys), error: undefined };
    }
    const text = `Topic ${JSON.stringify(name)} does not exist`;
    return rejectedResult(resource, new BarnabasError('UNKNOWN_TOPIC_OR_PARTITION', text));
  }
  if (type === v1.ConfigResourceType.BROKER) {
    return { resource, entries: describeBrokerConfig(image, keys, remoteBroker(name)), error: undefined };
  }
  if (type === v1.ConfigResourceType.CLIENT_METRICS || type === v1.ConfigResourceType.GROUP) {
    const configResource = {
      type: type === v1.ConfigResourceType.GROUP ? ('group' as const) : ('client-metrics' as const),
      name,
    };
    return { resource, entries: describeOwnConfig(image, configResource, keys), error: undefined };
  }
  const text = 'The type of a configuration resource must be TOPIC, BROKER, GROUP or CLIENT_METRICS';
  return rejectedResult(resource, new BarnabasError('INVALID_REQUEST', text));
}

function rejectedResult(resource: v1.ConfigResource, error: BarnabasError): v1.DescribeConfigsResult {
  return { resource, entries: [], error: errorToProto(error) };
}
