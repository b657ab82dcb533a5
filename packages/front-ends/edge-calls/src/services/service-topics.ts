/** The three topics of a registered service: its calls, their dead letters and their replies. */
import { KiB, MiB } from '@barnabas/common';
import { effectiveTopicValue, isSystemTopic } from '@barnabas/edge/local-server';
import type { MetadataImage } from '@barnabas/edge/local-server';
import { errorFromProto, REPLY_TOPIC_CONFIGS, replyTopicOf, v1 } from '@barnabas/protocol';
import { topicNameProblem } from '@barnabas/protocol/topic-name';
import type { Channel } from '@barnabas/rpc';
import type { CallParts } from '../definitions/call-parts.js';
import type { Definitions } from '../definitions/definitions.js';
import { deadLetterTopicOf } from '../push/owner-rights.js';
import { createMissingTopics, deadLetterTopicFor, raisedLimitOf } from '../push/queue-topics.js';
import { cannotRegister } from './service-plan.js';

const KEY_INDEX = 'key.index.enable';
const DEFAULT_MESSAGE_MAX_BYTES = 1_048_588;
/** gRPC's default limit of a message, and space for the key and the headers. */
const GRPC_MESSAGE_BYTES = 4 * MiB + 64 * KiB;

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

/** Throws INVALID_REQUEST if one of the topics exists and is compacted. */
export function checkCleanupPolicies({ name, topic }: v1.RegisteredService, image: MetadataImage): void {
  const compacted = topicsOf(topic).find(
    (one) =>
      image.topics.named(one) !== undefined && effectiveTopicValue(image, one, 'cleanup.policy').includes('compact'),
  );
  if (compacted === undefined) return;
  throw cannotRegister(
    name,
    `topic ${compacted} is compacted, which discards records with the same key. Set its cleanup.policy to delete, or give the service another topic.`,
  );
}

/** Creates the missing topics with the channel's rights. Returns whether anything is, or would be, changed. */
export async function createTopics(
  channel: Channel,
  parts: Pick<CallParts, 'image' | 'messageMaxBytes'>,
  { topic, partitions, validateOnly }: { topic: string; partitions: number; validateOnly: boolean },
): Promise<boolean> {
  const [admin, image] = [channel.client(v1.AdminServiceDefinition), parts.image()];
  const replies = replyTopicOf(topic);
  // A limit that an operator has chosen is kept.
  const limits = [parts.messageMaxBytes, effectiveTopicValue(image, '', 'max.message.bytes')];
  const grpcBytes = limits.every((one) => one === DEFAULT_MESSAGE_MAX_BYTES) ? GRPC_MESSAGE_BYTES : undefined;
  const maxBytes = image.topics.named(topic) === undefined ? grpcBytes : raisedLimitOf(topic, parts);
  const topics = [
    { name: topic, partitions: partitions === 0 ? undefined : partitions, maxBytes },
    deadLetterTopicFor(topic, maxBytes),
    { name: replies, partitions: 1, maxBytes: grpcBytes, configs: REPLY_TOPIC_CONFIGS },
  ];
  const hasNewTopics = await createMissingTopics(channel, image, topics, validateOnly);
  if (image.topics.named(replies) === undefined || image.configs.topics.get(replies)?.get(KEY_INDEX) === 'true')
    return hasNewTopics;
  const ops = Object.entries(REPLY_TOPIC_CONFIGS).map(([key, value]) => ({
    key,
    value,
    type: v1.AlterConfigOpType.SET,
  }));
  const resources = [{ resource: { type: v1.ConfigResourceType.TOPIC, name: replies }, ops }];
  const { results } = await admin.incrementalAlterConfigs({ resources, validateOnly });
  if (results[0]?.error !== undefined) throw errorFromProto(results[0].error);
  return true;
}
