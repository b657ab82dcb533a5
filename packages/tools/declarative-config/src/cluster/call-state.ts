/** Fetches the current state of push subscriptions and registered services. */
import type { BarnabasClient, PushSubscriptionDescription, ServiceDescription } from '@barnabas/client';
import { REPLY_TOPIC_CONFIGS, replyTopicOf } from '@barnabas/protocol';
import { serviceRequest, subscriptionRequest } from '../core/index.js';
import type { CallState, ServiceSpec, SubscriptionSpec, TopicState } from '../core/index.js';
import { unlessMissing } from './current-state.js';

export async function findSubscription(
  client: BarnabasClient,
  name: string,
): Promise<PushSubscriptionDescription | undefined> {
  return (await client.admin().calls().listSubscriptions()).find((one) => one.name === name);
}

export async function findService(client: BarnabasClient, name: string): Promise<ServiceDescription | undefined> {
  return (await client.admin().calls().listServices()).find((one) => one.name === name);
}

/** Rejects if the cluster would reject the spec. */
export async function subscriptionState(
  client: BarnabasClient,
  name: string,
  spec: SubscriptionSpec,
): Promise<CallState<PushSubscriptionDescription>> {
  const { subscription, signingSecret } = subscriptionRequest(name, spec);
  const { changed } = await client.admin().calls().putSubscription(subscription, { signingSecret, validateOnly: true });
  return { changed, current: await findSubscription(client, name) };
}

/** Rejects if the cluster would reject the spec. */
export async function serviceState(
  client: BarnabasClient,
  name: string,
  spec: ServiceSpec,
): Promise<CallState<ServiceDescription>> {
  const { service, signingSecret } = serviceRequest(name, spec);
  const { changed } = await client.admin().calls().registerService(service, { signingSecret, validateOnly: true });
  return { changed, current: await findService(client, name) };
}

/** Marks the keys that a registration sets on its reply topic, which it would set again after every reset. */
export async function withServiceKeys(
  client: BarnabasClient,
  name: string,
  state: TopicState | undefined,
): Promise<TopicState | undefined> {
  if (state?.config['key.index.enable'] !== 'true' || !name.endsWith(replyTopicOf(''))) return state;
  const services = await unlessMissing(client.admin().calls().listServices(), 'UNSUPPORTED_VERSION');
  const isOwned = services?.some(({ topic }) => replyTopicOf(topic) === name) === true;
  return isOwned ? { ...state, preservedKeys: Object.keys(REPLY_TOPIC_CONFIGS) } : state;
}
