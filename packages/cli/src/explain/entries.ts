/** The data model of the reference: sections of entries, each with its attributes. */
interface Common {
  readonly name: string;
  /** Other names that find it, such as an error's number. */
  readonly aliases?: readonly string[];
  readonly meaning: string;
}

export interface KeyEntry extends Common {
  readonly kind: 'key';
  readonly type: string;
  /** Completes "must be …", where the type alone does not say it. */
  readonly allowed?: string;
  /** Null: not set. */
  readonly default: string | null;
  readonly required: boolean;
  /** May be changed while the node runs. */
  readonly dynamic: boolean;
}

/** An option of one of the libraries. */
export interface OptionEntry extends Common {
  readonly kind: 'option';
  /** Empty where the option has none. */
  readonly default: string;
  /** What Kafka calls it. */
  readonly kafka: readonly string[];
}

export interface ErrorEntry extends Common {
  readonly kind: 'error';
  readonly number: number;
  readonly retriable: boolean;
  readonly grpcStatus: string;
  /** What a client does about it. */
  readonly action: string;
}

export interface MetricEntry extends Common {
  readonly kind: 'metric';
  readonly type: string;
  readonly labels: readonly string[];
  /** What Kafka calls it. */
  readonly kafka: readonly string[];
}

/** A Kafka metric that has no direct equivalent. */
export interface KafkaMetricEntry extends Common {
  readonly kind: 'kafka-metric';
}

/** A command line tool of Kafka's. */
export interface KafkaToolEntry extends Common {
  readonly kind: 'kafka-tool';
  /** The equivalent command, if there is one. */
  readonly command?: string;
}

export type Entry = KeyEntry | OptionEntry | ErrorEntry | MetricEntry | KafkaMetricEntry | KafkaToolEntry;

export interface Section {
  /** What it is looked up by: `topic`, `errors`, `FileSourceConnector`. */
  readonly name: string;
  readonly aliases?: readonly string[];
  readonly chapter: Chapter;
  readonly about: string;
  readonly entries: readonly Entry[];
}

export const CHAPTERS = [
  'Configuration keys',
  'Connect configuration keys',
  'Library options',
  'Errors',
  'Metrics',
  'Tools',
] as const;
export type Chapter = (typeof CHAPTERS)[number];
