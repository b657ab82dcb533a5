/** Defines __consumer_offsets from the broker's configuration. */
import { CONSUMER_OFFSETS_TOPIC } from '@barnabas/protocol';
import type { BrokerConfig } from '../config.js';
import { InternalTopic } from '../coordinator/internal-topic.js';
import type { InternalTopicOptions } from '../coordinator/internal-topic.js';

export interface OffsetsTopicOptions extends InternalTopicOptions {
  readonly config: Pick<
    BrokerConfig,
    'offsets.topic.num.partitions' | 'offsets.topic.replication.factor' | 'offsets.topic.segment.bytes'
  >;
}

export class OffsetsTopic extends InternalTopic {
  constructor({ config, ...options }: OffsetsTopicOptions) {
    const replicationKey = 'offsets.topic.replication.factor';
    super(
      {
        name: CONSUMER_OFFSETS_TOPIC,
        partitions: config['offsets.topic.num.partitions'],
        replicationFactor: config[replicationKey],
        replicationKey,
        segmentBytes: config['offsets.topic.segment.bytes'],
      },
      options,
    );
  }
}
