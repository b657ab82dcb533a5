/**
 * The interface between the Connect runtime and connectors. A connector package's module exports
 * `connectors`, a `ConnectorModule['connectors']`: class name (the value of `connector.class`) to Connector.
 *
 * Values cross the border of a task as plain data, so that a task can run in a thread of its own:
 * int64 values are bigint or safe numbers, bytes are Uint8Array, structs and maps are plain objects. A number of JSON
 * without a schema, of which a double would lose digits, is an object of the class Number whose text is exact.
 * Logical types are known by the schema's name: org.apache.kafka.connect.data.Timestamp, Date and Time
 * are a JavaScript Date, Decimal is a string.
 */

/** A connector's or task's configuration: text values, as in Kafka Connect. Secrets are resolved already. */
export type ConnectorConfig = Readonly<Record<string, string>>;

export type ConfigType = 'string' | 'int' | 'long' | 'double' | 'boolean' | 'list' | 'password' | 'class';

/** One configuration key, described once: for validation, defaults, the REST interface and the docs. */
export interface ConfigKey {
  readonly name: string;
  /** The text must parse as this type. A `password` is never shown by REST, status or logs. */
  readonly type: ConfigType;
  /** Given to the connector when the key is not set. Absent: the key is required. */
  readonly default?: string;
  readonly importance: 'high' | 'medium' | 'low';
  readonly documentation: string;
  /** Gets the parsed value (boolean, number, string, string[]) and returns what is wrong with it, in words. */
  readonly validate?: (value: unknown, config: ConnectorConfig) => string | undefined;
}

export type SchemaType =
  | 'int8'
  | 'int16'
  | 'int32'
  | 'int64'
  | 'float32'
  | 'float64'
  | 'boolean'
  | 'string'
  | 'bytes'
  | 'array'
  | 'map'
  | 'struct';

export interface SchemaField {
  readonly name: string;
  readonly schema: Schema;
}

/** Kafka Connect's data model: a schema beside a plain value. No schema: a JSON-like value. */
export interface Schema {
  readonly type: SchemaType;
  /** The value may be null or undefined. */
  readonly optional?: boolean;
  /** The name of a struct, or of a logical type. */
  readonly name?: string;
  readonly version?: number;
  readonly doc?: string;
  readonly default?: unknown;
  /** Of a struct. */
  readonly fields?: readonly SchemaField[];
  /** Of a map. */
  readonly keys?: Schema;
  /** Of a map or an array. */
  readonly values?: Schema;
  readonly parameters?: Readonly<Record<string, string>>;
}

export interface ConnectHeader {
  readonly key: string;
  readonly value: unknown;
  readonly schema?: Schema;
}

/** Names a part of the source (a file, a table) or a position in it. JSON-like; the names are the connector's. */
export type SourcePosition = Readonly<Record<string, unknown>>;

export interface SourceRecord {
  readonly sourcePartition: SourcePosition;
  /** Where to go on after this record. */
  readonly sourceOffset: SourcePosition;
  readonly topic: string;
  /** Absent: chosen by the key. */
  readonly partition?: number;
  readonly timestampMs?: number;
  readonly keySchema?: Schema;
  readonly key?: unknown;
  readonly valueSchema?: Schema;
  /** undefined or null: a tombstone. */
  readonly value?: unknown;
  readonly headers?: readonly ConnectHeader[];
  /** Only the offset is stored: the source has moved on without anything for a topic. */
  readonly isOffsetOnly?: boolean;
  /** Why there is no record, though the source has something: errors.tolerance says whether it is passed over. */
  readonly error?: Error;
}

export interface SinkRecord {
  readonly topic: string;
  readonly partition: number;
  /** Where it was read, whatever transforms made of `topic` and `partition`: offsets belong to this place. */
  readonly original: TopicPartition;
  readonly offset: bigint;
  readonly timestampMs: number;
  readonly keySchema?: Schema;
  readonly key?: unknown;
  readonly valueSchema?: Schema;
  /** undefined or null: a tombstone. */
  readonly value?: unknown;
  readonly headers: readonly ConnectHeader[];
}

/** Members that are optional came later: a context from before has none. */
interface TaskContext {
  /** Aborted when the task stops. */
  readonly signal: AbortSignal;
  /** `warn`: what a person should look at. Default: info. */
  log(message: string, level?: 'info' | 'warn'): void;
  /**
   * What the task tries again or waits for, in words that stay the same from try to try: the status has it as `trace`,
   * until this is called without a message.
   */
  retrying?(message?: string): void;
}

export interface SourceTaskContext extends TaskContext {
  /** The last committed offset of each source partition, in the order asked; undefined: none yet. */
  offsets(partitions: readonly SourcePosition[]): Promise<readonly (SourcePosition | undefined)[]>;
  /** There is something new in the source: `taskConfigs` is asked again. Tasks go on if it answers the same. */
  requestTaskReconfiguration?(): void;
}

/** Copies from the source. Calls never overlap, except `stop`, which may come during `poll`. */
export interface SourceTask {
  start(config: ConnectorConfig, context: SourceTaskContext): Promise<void>;
  /** Waits for data, at the latest until the signal is aborted. An empty answer means: nothing yet. */
  poll(): Promise<readonly SourceRecord[]>;
  /** The record and its offset are in the log. */
  commit?(record: SourceRecord): Promise<void>;
  stop(): Promise<void>;
}

export interface TopicPartition {
  readonly topic: string;
  readonly partition: number;
}

export interface GivenPartition extends TopicPartition {
  /**
   * A topic that was deleted and made anew has another. A target that keeps offsets keeps this with them: those of the old
   * topic say nothing of the new one. Absent: not known.
   */
  readonly topicId?: string;
}

export interface TopicPartitionOffset extends TopicPartition {
  /** The next offset to read. */
  readonly offset: bigint;
}

export interface SinkTaskContext extends TaskContext {
  /** Hands over a record that the target refuses: to the dead-letter topic, by errors.tolerance. Throws under `none`. */
  report(record: SinkRecord, error: Error): Promise<void>;
  /** Reads on from these offsets. In `open`: for a target that keeps the offsets itself. */
  seek(to: readonly TopicPartitionOffset[]): void;
  /** The target has the record: should `put` fail later, it is not handed over again. */
  taken?(record: SinkRecord): void;
}

/** Copies to the target. Calls never overlap. */
export interface SinkTask {
  start(config: ConnectorConfig, context: SinkTaskContext): Promise<void>;
  /** The task now reads these partitions; `put` follows only afterwards. */
  open?(partitions: readonly GivenPartition[]): Promise<void>;
  /** The task no longer reads these partitions. `flush` was called before, unless the partitions were lost. */
  close?(partitions: readonly TopicPartition[]): Promise<void>;
  /**
   * Records of one partition come in the order of their offsets. May keep them until `flush`. After an error with
   * `retriable: true` it is called again with those that were neither taken nor reported.
   */
  put(records: readonly SinkRecord[]): Promise<void>;
  /** Returns the offsets below which everything is safe in the target; nothing returned: all that was put. */
  flush?(): Promise<readonly TopicPartitionOffset[] | void>;
  stop(): Promise<void>;
}

/** What a package gives for one `connector.class`. It holds no state: state belongs to tasks. */
export interface Connector {
  readonly type: 'source' | 'sink';
  readonly version: string;
  readonly config: readonly ConfigKey[];
  /** Matches keys that the connector reads but `config` cannot list, such as one per table. Others are reported as unknown. */
  readonly dynamicKeys?: RegExp;
  /** Divides the work into at most maxTasks tasks. Gets the configuration with defaults filled in. */
  taskConfigs(config: ConnectorConfig, maxTasks: number): Promise<readonly ConnectorConfig[]>;
  createTask(): SourceTask | SinkTask;
}

export interface ConnectorModule {
  readonly connectors: Readonly<Record<string, Connector>>;
}
