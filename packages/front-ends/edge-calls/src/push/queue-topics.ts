/** Creates the topics that subscriptions and services need, with settings under which they lose no record. */
import { KiB } from '@barnabas/common';
import type { MetadataImage } from '@barnabas/edge/local-server';
import { errorFromProto, v1 } from '@barnabas/protocol';
import type { Channel } from '@barnabas/rpc';
import type { CallParts } from '../definitions/call-parts.js';
import { deadLetterTopicOf } from './owner-rights.js';

export interface QueueTopic {
  readonly name: string;
  readonly partitions?: number | undefined;
  /** Its max.message.bytes, unless a policy of the cluster rejects that. Default: the cluster's. */
  readonly maxBytes: number | undefined;
  readonly configs?: Readonly<Record<string, string>>;
}

const MAX_BYTES = 'max.message.bytes';
/** Space for the headers that a dead letter adds to its record. */
const LETTER_BYTES = 16 * KiB;
const MAX_LIMIT = 2 ** 31 - 1;

/** The topic's own max.message.bytes, if it exceeds the default. */
export function raisedLimitOf(topic: string, parts: Pick<CallParts, 'image' | 'messageMaxBytes'>): number | undefined {
  const limit = Number(parts.image().configs.topics.get(topic)?.get(MAX_BYTES));
  return limit > parts.messageMaxBytes ? limit : undefined;
}

export function deadLetterTopicFor(topic: string, maxBytes: number | undefined): QueueTopic {
  return { name: deadLetterTopicOf(topic), maxBytes: maxBytes && Math.min(MAX_LIMIT, maxBytes + LETTER_BYTES) };
}

/** Uses the channel's rights. Returns whether a topic is, or would be, created. */
export async function createMissingTopics(
  channel: Channel,
  image: MetadataImage,
  wanted: readonly QueueTopic[],
  validateOnly = false,
): Promise<boolean> {
  const missing = wanted.filter(({ name }) => image.topics.named(name) === undefined);
  if (missing.length === 0) return false;
  const topics = missing.map(({ name, partitions, maxBytes, configs }) => ({
    name,
    partitions,
    // A cluster's default of compaction would discard records with the same key, and reject those without one.
    configs: {
      'cleanup.policy': 'delete',
      ...(maxBytes !== undefined && { [MAX_BYTES]: String(maxBytes) }),
      ...configs,
    },
  }));
  const request = v1.CreateTopicsRequest.create({ topics, validateOnly });
  const { results } = await channel.client(v1.AdminServiceDefinition).createTopics(request);
  const withoutLimit: QueueTopic[] = [];
  for (const [index, one] of missing.entries()) {
    const error = results[index]?.error;
    if (error === undefined || error.code === v1.ErrorCode.TOPIC_ALREADY_EXISTS) continue;
    if (error.code !== v1.ErrorCode.POLICY_VIOLATION || one.maxBytes === undefined) throw errorFromProto(error);
    withoutLimit.push({ ...one, maxBytes: undefined });
  }
  await createMissingTopics(channel, image, withoutLimit, validateOnly);
  return true;
}
