/**
 * Stream processing with the concepts and names of Kafka Streams, in an ordinary service.
 */
export { StreamsBuilder, Stores } from './dsl/builder.js';
export type { StreamsBuilderOptions } from './dsl/builder.js';
export { BranchedKStream, KStream } from './dsl/fluent-api.js';
export {
  CogroupedKStream,
  KGroupedStream,
  SessionWindowedKStream,
  TimeWindowedKStream,
} from './dsl/fluent-api.js';
export type {
  FinalSessionsKStream,
  SessionWindowedCogroupedKStream,
  TimeWindowedCogroupedKStream,
} from './dsl/fluent-api.js';
export { KGroupedTable, KTable } from './dsl/fluent-api.js';
export type { WithDeletions } from './dsl/fluent-api.js';
export type { ValueTransformerWithKey } from './processors/table-view.js';
export { GlobalKTable } from './dsl/global-table.js';
export { Suppressed } from './dsl/options.js';
export type * from './dsl/options.js';
export { PartitionCountError, StreamsError } from './errors.js';
export type { StreamsErrorKind } from './errors.js';
export { StreamRecord, Windowed } from './record.js';
export type { Header, RecordMetadata, ValueAndTimestamp, Window } from './record.js';
export { Serdes } from './serdes.js';
export type { MessageCodec, Serde } from './serdes.js';
export { JoinWindows, SessionWindows, SlidingWindows, TimeWindows, UnlimitedWindows } from './windows.js';
export { TimestampExtractors } from './timestamp-extractors.js';
export { Topology } from './topology/graph.js';
export { TopologyDescription } from './topology/describe.js';
export type { TimestampExtractor, StoreSpec } from './topology/nodes.js';
export type * from './topology/processor.js';
export type { DeadLetter, FailedRecord, FailureHandler, FailureResponse } from './topology/task.js';
export type { KeyValueStore, Placement, SessionStore, WindowStore, WindowValue } from './state/stores.js';
export type { VersionedKeyValueStore, VersionedRecord } from './state/versioned-store.js';
export { MockProcessorContext } from './mock-processor-context.js';
export type {
  CapturedForward,
  CapturedPunctuator,
  MockProcessorContextOptions,
} from './mock-processor-context.js';
export { TestInputTopic, TestOutputTopic, TopologyTestDriver } from './test-driver.js';
export type { SerdesOf, TestRecord, TopologyTestDriverOptions } from './test-driver.js';
export { MemoryTopology } from './runtime/memory-topology.js';
export type { MemoryTopologyOptions, TakenRecord } from './runtime/memory-topology.js';
export { Streams } from './runtime/streams.js';
export type {
  CloseOptions,
  CopyPosition,
  KeyQueryMetadata,
  RestoreProgress,
  StreamsMetadata,
  StreamsOptions,
  StreamsState,
} from './runtime/options.js';
export type { StreamsMetrics } from './runtime/streams-metrics.js';
export { StreamThreads } from './runtime/stream-threads.js';
export type { StreamsModule, StreamThreadsOptions, ThreadFailureResponse } from './runtime/stream-threads.js';
export { queryHandler } from './runtime/query-handler.js';
export type { QueriedStreams, QueryHandlerOptions } from './runtime/query-handler.js';
