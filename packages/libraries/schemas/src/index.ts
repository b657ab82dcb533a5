/** Schema-based serialization for applications. The server-side registry is in ./registry. */
export { SchemaSerde } from './serde/schema-serde.js';
export type {
  EncodeOptions,
  EventSerde,
  EventType,
  ReadOptions,
  SchemaReader,
  SchemaWriter,
  TypedEvent,
} from './serde/schema-serde.js';
export { frameCall, framedValue, readCallFrame } from './format/call-frames.js';
export { headerOf, readIndexes, withHeader, writeIndexes } from './format/framing.js';
export { KNOWN_FILES as KNOWN_PROTO_FILES } from './protobuf/proto-file.js';
export type { FieldType } from './format/value-codec.js';
