/** The server-side schema registry: its topic and records, SchemaService, and the wire format for schema ids. */
export { callSchemaOf } from '../format/call-frames.js';
export { headerOf } from '../format/framing.js';
export { SchemaRegistry } from './schema-registry.js';
export type { SchemaRegistryParts } from './schema-registry.js';
export { makeSchemasTopic, makeSharedTopic } from '@barnabas/protocol/shared-topic';
export type { SharedTopicParts, SharedTopicParts as SchemasTopicParts } from '@barnabas/protocol/shared-topic';
export { schemaService } from './service.js';
