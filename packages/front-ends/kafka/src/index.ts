/** The Kafka protocol listener. See kafka-listener.ts. */
export { knownGateways } from './cluster/gateway-nodes.js';
export { KafkaListener } from './listener/kafka-listener.js';
export type { KafkaListenerOptions, KafkaServices } from './listener/kafka-listener.js';
export { knownMetadata } from './cluster/known-metadata.js';
export type { ShareTiming } from './share-groups/share-members.js';
