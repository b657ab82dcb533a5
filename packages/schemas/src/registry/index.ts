/** The registry for nodes: the topic, its records, and SchemaService; and how records name their schemas. */
export { headerOf } from '../codec/framing.js';
export { SchemaRegistry } from './schema-registry.js';
export type { SchemaRegistryParts } from './schema-registry.js';
export { makeSchemasTopic, makeSharedTopic } from '@barnabas/handlers';
export type { SharedTopicParts, SharedTopicParts as SchemasTopicParts } from '@barnabas/handlers';
export { schemaService } from './service.js';
