/** gRPC services as their .proto files define them, for gateways that serve them. */
export { callSchemaHeader } from '../format/call-frames.js';
export type { SchemaSource } from '../format/schema.js';
export { orderProtoFiles, outlineProtoFile } from './proto-sources.js';
export type { SourceFile } from './proto-sources.js';
export { findKeyField, RequestReader } from './request-reader.js';
export { ServiceSchema } from './service-schema.js';
export type { ServiceMethod } from './service-schema.js';
