/** Defines __share_group_state from the broker's configuration. */
import { SHARE_GROUP_STATE_TOPIC } from '@barnabas/protocol';
import type { BrokerConfig } from '../config.js';
import { InternalTopic } from '../coordinator/internal-topic.js';
import type { InternalTopicOptions } from '../coordinator/internal-topic.js';

export function shareTopic(config: BrokerConfig, options: InternalTopicOptions): InternalTopic {
  const replicationKey = 'share.coordinator.state.topic.replication.factor';
  return new InternalTopic(
    {
      name: SHARE_GROUP_STATE_TOPIC,
      partitions: config['share.coordinator.state.topic.num.partitions'],
      replicationFactor: config[replicationKey],
      replicationKey,
      segmentBytes: config['share.coordinator.state.topic.segment.bytes'],
      minInSyncReplicas: config['share.coordinator.state.topic.min.isr'],
    },
    options,
  );
}
