/**
 * AdminService/AlterMirrors for brokers and gateways. The controller makes the state changes. Only the other cluster
 * knows whether a topic can follow its promoted mirror, so for FOLLOW the link's coordinator checks there first. A
 * topic that cannot follow keeps accepting records and keeps its own promotion state.
 *
 * Errors: those of the controller. FOLLOW can also fail with errors from connecting to the other cluster, and per topic
 * with INVALID_REQUEST if the remote topic was never its mirror or is not promoted.
 */
import { errorToProto, v1 } from '@barnabas/protocol';
import type { BarnabasError } from '@barnabas/protocol';
import type { CallContext } from '@barnabas/rpc';
import type { ControllerClient } from '@barnabas/metadata/follower';
import { mirrorCoordinatorOf } from './describe-mirrors.js';
import type { DescribeMirrorsOptions } from './describe-mirrors.js';
import { callBroker, isForwarded } from '../forwarding.js';

export async function alterMirrors(
  options: DescribeMirrorsOptions,
  request: v1.AlterMirrorsRequest,
  context: CallContext,
  change: (request: v1.AlterMirrorsRequest) => ReturnType<ControllerClient['alterMirrors']>,
): Promise<v1.AlterMirrorsResponse> {
  const { source, links } = options;
  const { link, action, topics } = request;
  // If there are no topics or the link is unknown, the controller rejects the whole request.
  if (action !== v1.MirrorAction.FOLLOW || topics.length === 0 || !source.image.configs.mirrors.has(link)) {
    return change(request);
  }
  const coordinatorId = mirrorCoordinatorOf(source.image, link);
  if (links === undefined || (links.brokerId !== coordinatorId && !isForwarded(context))) {
    const broker = source.image.brokers.get(coordinatorId);
    if (broker === undefined) return change(request);
    const call = { connector: options.connector, broker, interBrokerListener: options.interBrokerListener, context };
    return callBroker(call, v1.AdminServiceDefinition, (client, given) => client.alterMirrors(request, given));
  }
  const rejections = await links.cannotFollow(link, topics);
  const rest = topics.filter((topic) => !rejections.has(topic));
  const changed = rest.length === 0 ? undefined : await change({ ...request, topics: rest });
  const results = new Map(changed?.results.map((result) => [result.topic, result]));
  return {
    results: topics.map((topic) => results.get(topic) ?? failedResult(topic, rejections.get(topic))),
    metadataOffset: changed?.metadataOffset ?? source.image.offset,
    unchanged: changed?.unchanged,
  };
}

function failedResult(topic: string, error: BarnabasError | undefined): v1.AlterMirrorsResult {
  return { topic, error: error && errorToProto(error) };
}
