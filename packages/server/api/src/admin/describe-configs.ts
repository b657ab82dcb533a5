/**
 * AdminService/DescribeConfigs for brokers and gateways. Each resource is described by:
 *   a topic or group  this broker or, on a gateway, any unfenced broker
 *   a broker          that broker
 *   all brokers       the metadata log
 *
 * Errors per resource: UNKNOWN_TOPIC_OR_PARTITION, INVALID_TOPIC_EXCEPTION, BROKER_ID_NOT_REGISTERED, INVALID_REQUEST
 * (unknown resource type), and any error from a call to another broker. The whole request fails with INVALID_REQUEST
 * (too many resources or values), or with BROKER_NOT_AVAILABLE until this node has metadata.
 */
import { mapPaced } from '@barnabas/common/system';
import { InvariantError } from '@barnabas/common';
import { BarnabasError, errorToProto, RequestBudget, toBarnabasError, v1 } from '@barnabas/protocol';
import type { CallContext, Connector } from '@barnabas/rpc';
import { assertLoaded, describeBrokerConfig, describeOwnConfig, describeTopicConfig } from '@barnabas/metadata';
import type { BrokerImage, ConfiguredBroker, MetadataSource } from '@barnabas/metadata';
import { callBroker } from '../forwarding.js';
import type { BrokerCall } from '../forwarding.js';
import { missingTopic } from '../metadata/views.js';

export interface DescribeConfigsOptions {
  /** The image that this node follows. */
  readonly source: MetadataSource;
  /** Connects to the brokers whose configuration is requested. */
  readonly connector: Connector;
  /** inter.broker.listener.name, if configured: the listener on which nodes reach brokers. */
  readonly interBrokerListener?: string | undefined;
  /** This node, if it is a broker. */
  readonly broker?: ConfiguredBroker;
}

const MAX_RESOURCES = 10_000;
/** The resources of one forwarded call. Their descriptions must fit into a message. */
const MAX_FORWARDED = 100;

export async function describeConfigs(
  options: DescribeConfigsOptions,
  request: v1.DescribeConfigsRequest,
  context: CallContext,
): Promise<v1.DescribeConfigsResponse> {
  assertLoaded(options.source.image);
  if (request.resources.length > MAX_RESOURCES) {
    throw new BarnabasError('INVALID_REQUEST', `A request can describe at most ${MAX_RESOURCES} resources`);
  }
  const budget = new RequestBudget();
  const { resources, keys } = request;
  // The keys are looked up for each resource.
  budget.charge('values', keys.length * resources.length);
  const forwarded = new Map<BrokerImage, Batch>();
  const forward = (broker: BrokerImage, resource: v1.ConfigResource): Promise<v1.DescribeConfigsResult> => {
    const { connector, interBrokerListener } = options;
    let batch = forwarded.get(broker);
    if (batch === undefined || batch.resources.length === MAX_FORWARDED) {
      const batched: v1.ConfigResource[] = [];
      // The call starts after the other resources of this turn have joined it.
      const results = Promise.resolve().then(() => {
        forwarded.delete(broker);
        return queryBroker({ connector, broker, interBrokerListener, context }, { resources: batched, keys });
      });
      batch = { resources: batched, results };
      forwarded.set(broker, batch);
    }
    const index = batch.resources.push(resource) - 1;
    return batch.results.then((results) => results[index] as v1.DescribeConfigsResult);
  };
  const describeOne = async (resource: v1.ConfigResource): Promise<v1.DescribeConfigsResult> => {
    try {
      const route = routeOf(options, resource);
      if (route.kind === 'here') return { resource, entries: route.describe(keys), error: undefined };
      return await forward(route.broker, resource);
    } catch (error) {
      if (error instanceof InvariantError) throw error;
      return { resource, entries: [], error: errorToProto(toBarnabasError(error)) };
    }
  };
  const results = mapPaced(resources, async (resource) => {
    const result = await describeOne(resource);
    budget.charge('describedValues', result.entries.length);
    return result;
  });
  return { results: await results };
}

/** The resources that share one call to a broker. */
interface Batch {
  readonly resources: v1.ConfigResource[];
  readonly results: Promise<readonly v1.DescribeConfigsResult[]>;
}

type Route =
  | { readonly kind: 'here'; readonly describe: (keys: readonly string[]) => v1.ConfigEntry[] }
  | { readonly kind: 'there'; readonly broker: BrokerImage };

/** Determines which node can describe a resource. */
function routeOf({ source, broker }: DescribeConfigsOptions, { type, name }: v1.ConfigResource): Route {
  const { image } = source;
  const atAnyBroker = (describe: (keys: readonly string[]) => v1.ConfigEntry[]): Route => {
    const other = broker === undefined ? [...image.brokers.values()].find(({ fenced }) => !fenced) : undefined;
    return other === undefined ? { kind: 'here', describe } : { kind: 'there', broker: other };
  };
  switch (type) {
    case v1.ConfigResourceType.TOPIC: {
      if (image.topics.named(name) === undefined) throw missingTopic(name);
      return atAnyBroker((keys) => describeTopicConfig(image, name, keys, broker));
    }
    case v1.ConfigResourceType.BROKER: {
      if (name === '') return { kind: 'here', describe: (keys) => describeBrokerConfig(image, keys) };
      if (name === broker?.id) return { kind: 'here', describe: (keys) => describeBrokerConfig(image, keys, broker) };
      const other = /^\d+$/.test(name) ? image.brokers.get(Number(name)) : undefined;
      if (other !== undefined) return { kind: 'there', broker: other };
      throw new BarnabasError('BROKER_ID_NOT_REGISTERED', `Broker ${JSON.stringify(name)} is not registered`);
    }
    case v1.ConfigResourceType.CLIENT_METRICS:
      return { kind: 'here', describe: (keys) => describeOwnConfig(image, { type: 'client-metrics', name }, keys) };
    case v1.ConfigResourceType.GROUP:
      return atAnyBroker((keys) => describeOwnConfig(image, { type: 'group', name }, keys, broker));
    case v1.ConfigResourceType.USER:
    case v1.ConfigResourceType.ACL:
    case v1.ConfigResourceType.MIRROR:
    case v1.ConfigResourceType.UNSPECIFIED:
    default:
      throw new BarnabasError(
        'INVALID_REQUEST',
        'The configuration resource type must be TOPIC, BROKER, GROUP or CLIENT_METRICS',
      );
  }
}

async function queryBroker(
  call: BrokerCall,
  request: v1.DescribeConfigsRequest,
): Promise<readonly v1.DescribeConfigsResult[]> {
  const { results } = await callBroker(call, v1.AdminServiceDefinition, (client, options) =>
    client.describeConfigs(request, options),
  );
  if (results.length < request.resources.length)
    throw new BarnabasError('UNKNOWN_SERVER_ERROR', `Broker ${call.broker.id} returned no result`);
  return results;
}
