/** The Kafka protocol listener. See kafka-listener.ts. */
export { knownGateways } from './gateway-nodes.js';
export { KafkaListener } from './kafka-listener.js';
export type { KafkaListenerOptions, KafkaServices } from './kafka-listener.js';
export { knownMetadata } from './known-metadata.js';
export type { SharePace } from './share-members.js';
