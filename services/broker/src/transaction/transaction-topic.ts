/** Defines __transaction_state from the broker's configuration. */
import { TRANSACTION_STATE_TOPIC } from '@barnabas/protocol';
import type { BrokerConfig } from '../config.js';
import { InternalTopic } from '../coordinator/internal-topic.js';
import type { InternalTopicOptions } from '../coordinator/internal-topic.js';

export function transactionTopic(config: BrokerConfig, options: InternalTopicOptions): InternalTopic {
  const replicationKey = 'transaction.state.log.replication.factor';
  return new InternalTopic(
    {
      name: TRANSACTION_STATE_TOPIC,
      partitions: config['transaction.state.log.num.partitions'],
      replicationFactor: config[replicationKey],
      replicationKey,
      segmentBytes: config['transaction.state.log.segment.bytes'],
      minInSyncReplicas: config['transaction.state.log.min.isr'],
    },
    options,
  );
}
