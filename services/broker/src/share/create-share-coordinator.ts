/** Assembles the broker's share group coordinator and its producers. */
import { Producer } from '@barnabas/client';
import type { ProducerOptions } from '@barnabas/client';
import type { ClusterRouter } from '@barnabas/client/internals';
import type { ServerEnvironment } from '@barnabas/rpc';
import type { BrokerConfig } from '../config.js';
import type { SendRecord } from './dead-letters.js';
import { ShareCoordinator } from './share-coordinator.js';
import type { ShareCoordinatorOptions } from './share-coordinator.js';

export interface Shares {
  readonly coordinator: ShareCoordinator;
  /** Call after the coordinator has stopped. */
  close(): void;
}

export function makeShares(
  config: BrokerConfig,
  options: Omit<ShareCoordinatorOptions, 'defaults' | 'sendDeadLetter' | 'sendReply'>,
): Shares {
  const deadLetters = new LazyProducer(options.router, {});
  // A separate buffer, so that a reply topic that rejects writes cannot hold up dead letters.
  const replies = new LazyProducer(options.router, { allowAutoCreateTopics: false, maxBlockMs: REPLY_TOPIC_WAIT_MS });
  const coordinator = new ShareCoordinator({
    ...options,
    defaults: {
      deliveryCountLimit: config['group.share.delivery.count.limit'],
      recordLockDurationMs: config['group.share.record.lock.duration.ms'],
      maxRecordLocks: config['group.share.partition.max.record.locks'],
      maxSize: config['group.share.max.size'],
      maxGroups: config['group.share.max.groups'],
      deliveryCountLimits: {
        min: config['group.share.min.delivery.count.limit'],
        max: config['group.share.max.delivery.count.limit'],
      },
      recordLockDurationLimits: {
        min: config['group.share.min.record.lock.duration.ms'],
        max: config['group.share.max.record.lock.duration.ms'],
      },
      maxRecordLocksLimits: {
        min: config['group.share.min.partition.max.record.locks'],
        max: config['group.share.max.partition.max.record.locks'],
      },
    },
    sendDeadLetter: deadLetters.send,
    sendReply: replies.send,
  });
  const close = (): void => {
    deadLetters.close();
    replies.close();
  };
  return { coordinator, close };
}

/** The largest request that a producer can send. The topic's max.message.bytes still applies. */
const MAX_REQUEST_BYTES = 15 * 1024 * 1024;
/** Larger records may have fitted into their topic only because they were compressed. */
const COMPRESS_ABOVE_BYTES = 512 * 1024;

/** How long to wait for a reply topic that this broker does not know yet. */
const REPLY_TOPIC_WAIT_MS = 2_000;

/** Creates its producers for the first record. */
class LazyProducer {
  readonly #producers = new Map<'none' | 'gzip', Producer>();

  constructor(
    private readonly router: ClusterRouter<ServerEnvironment>,
    private readonly options: ProducerOptions,
  ) {}

  readonly send: SendRecord = async (topic, { key = null, value = null, headers }, partition) => {
    const compressionType = (value?.length ?? 0) > COMPRESS_ABOVE_BYTES ? 'gzip' : 'none';
    const producer =
      this.#producers.get(compressionType) ??
      new Producer(this.router, { ...this.options, lingerMs: 0, compressionType, maxRequestSize: MAX_REQUEST_BYTES });
    this.#producers.set(compressionType, producer);
    const all = headers.map((header) => ({ key: header.key, value: header.value ?? null }));
    await producer.send({ topic, key, value, headers: all, ...(partition === undefined ? {} : { partition }) });
  };

  close(): void {
    for (const producer of this.#producers.values()) void producer.close(0);
  }
}
