/** The three topics of a registered service: its calls, their dead letters and their replies. */
import { isSystemTopic } from '@barnabas/edge/local-server';
import type { MetadataImage } from '@barnabas/edge/local-server';
import { errorFromProto, REPLY_TOPIC_CONFIGS, replyTopicOf, v1 } from '@barnabas/protocol';
import { topicNameProblem } from '@barnabas/protocol/topic-name';
import type { Channel } from '@barnabas/rpc';
import type { Definitions } from '../definitions/definitions.js';
import { deadLetterTopicOf } from '../push/owner-rights.js';
import { cannotRegister } from './service-plan.js';

const KEY_INDEX = 'key.index.enable';

const topicsOf = (topic: string): readonly string[] => [topic, deadLetterTopicOf(topic), replyTopicOf(topic)];

/** Throws INVALID_REQUEST unless the service can have its topic. */
export function checkTopic({ name, topic }: v1.RegisteredService, { services, subscriptions }: Definitions): void {
  const own = topicsOf(topic);
  const problem = own.map(topicNameProblem).find((text) => text !== undefined);
  if (problem !== undefined) throw cannotRegister(name, `${problem}.`);
  const isTaken = (reason: string) => cannotRegister(name, `${reason}. Give the service another topic.`);
  if (isSystemTopic(topic)) throw isTaken(`topic ${topic} is a system topic`);
  for (const [other, { service }] of services) {
    const shared = other === name ? undefined : topicsOf(service?.topic ?? '').find((one) => own.includes(one));
    if (shared !== undefined) throw isTaken(`topic ${shared} belongs to another service`);
  }
  for (const [other, { subscription, service }] of subscriptions) {
    // Later subscriptions may also receive the calls of a service.
    const isReader = subscription?.topic === topic && !services.has(name);
    if (service !== name && (other === topic || isReader))
      throw isTaken(`topic ${topic} belongs to a push subscription`);
  }
}

/** Creates the missing topics with the channel's rights. Returns whether anything is, or would be, changed. */
export async function createTopics(
  channel: Channel,
  image: MetadataImage,
  { topic, partitions, validateOnly }: { topic: string; partitions: number; validateOnly: boolean },
): Promise<boolean> {
  const admin = channel.client(v1.AdminServiceDefinition);
  const replies = replyTopicOf(topic);
  const topics = [
    // A cluster's default of compaction would discard calls with the same key.
    { name: topic, partitions: partitions === 0 ? undefined : partitions, configs: { 'cleanup.policy': 'delete' } },
    { name: deadLetterTopicOf(topic), configs: { 'cleanup.policy': 'delete' } },
    { name: replies, partitions: 1, configs: { 'cleanup.policy': 'delete', ...REPLY_TOPIC_CONFIGS } },
  ].filter(({ name }) => image.topics.named(name) === undefined);
  const results: { readonly error?: v1.Error | undefined }[] = [];
  if (topics.length > 0)
    results.push(...(await admin.createTopics(v1.CreateTopicsRequest.create({ topics, validateOnly }))).results);
  if (image.topics.named(replies) !== undefined && image.configs.topics.get(replies)?.get(KEY_INDEX) !== 'true') {
    const ops = Object.entries(REPLY_TOPIC_CONFIGS).map(([key, value]) => ({
      key,
      value,
      type: v1.AlterConfigOpType.SET,
    }));
    const resources = [{ resource: { type: v1.ConfigResourceType.TOPIC, name: replies }, ops }];
    results.push(...(await admin.incrementalAlterConfigs({ resources, validateOnly })).results);
  }
  for (const { error } of results)
    if (error !== undefined && error.code !== v1.ErrorCode.TOPIC_ALREADY_EXISTS) throw errorFromProto(error);
  return results.length > 0;
}
