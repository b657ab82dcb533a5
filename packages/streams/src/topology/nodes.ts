/** What a topology consists of: nodes, stores, internal topics, and the sub-topologies that they form. */
import type { StreamRecord } from '../record.js';
import type { Serde } from '../serdes.js';
import type { StateBuffer } from '../state/state-buffer.js';
import type { StateStore } from '../state/stores.js';
import type { AnyProcessor } from './processor.js';

/** Gives a record its time: the record as read, and the highest time that its partition has had so far. */
export type TimestampExtractor = (
  record: { readonly key: unknown; readonly value: unknown; readonly timestamp: number },
  partitionTime: number,
) => number;

export interface SourceOptions {
  readonly key: Serde<unknown>;
  readonly value: Serde<unknown>;
  readonly timestampExtractor?: TimestampExtractor | undefined;
  /** Where a topic without committed offsets is read from; the application's default if absent. */
  readonly offsetReset?: 'earliest' | 'latest' | undefined;
  /** Reads what the application has written itself. */
  readonly isInternal?: boolean;
}

export interface SinkOptions {
  readonly key: Serde<unknown>;
  readonly value: Serde<unknown>;
  /** Chooses the partition; by key if absent. */
  readonly partitioner?: ((topic: string, key: unknown, value: unknown, partitions: number) => number) | undefined;
}

export type TopicNameExtractor = (record: StreamRecord<unknown, unknown>) => string;

/** How a store is made for each task, and what its changelog must look like. */
export interface StoreSpec {
  readonly name: string;
  readonly make: (buffer: StateBuffer) => StateStore;
  /** Whether changes go to a changelog topic, from which a lost store is restored. */
  readonly logged: boolean;
  /** Configuration that the changelog topic is made with, beside what the store needs. */
  readonly changelogConfigs?: Readonly<Record<string, string>> | undefined;
  /** For stores whose entries expire: how long the changelog keeps them. */
  readonly retentionMs?: number | undefined;
  /** Of its keys: tells which partition has one. */
  readonly key?: Serde<unknown>;
  /** The store keeps earlier values of each key. */
  readonly isVersioned?: boolean;
  /** Fills the store, which has no changelog then. */
  readonly source?: StoreSource | undefined;
}

/** A topic from which a store is filled, and restored when it is lost. */
export interface StoreSource {
  readonly topic: string;
  /** The node that reads the topic, and the processor that writes to the store. */
  readonly nodes: readonly [source: string, processor: string];
  /** Other processors may only read the store. */
  readonly isReadOnly: boolean;
}

interface NodeBase {
  readonly name: string;
  readonly parents: string[];
  readonly children: string[];
}

export interface SourceNode extends NodeBase {
  readonly kind: 'source';
  /** With a pattern, those that have been found so far. */
  readonly topics: string[];
  /** Whole names of topics match it. */
  readonly pattern: RegExp | undefined;
  /** Of a source without topics of its own: the source whose records it reads too, with its own options. */
  readonly shares?: string;
  readonly options: SourceOptions;
}

export interface ProcessorNode extends NodeBase {
  readonly kind: 'processor';
  readonly supply: () => AnyProcessor;
  readonly stores: Set<string>;
  /** Of the keys of a table whose updates may wait for the next commit; undefined if each one leaves at once. */
  cachedBy: Serde<unknown> | undefined;
}

export interface SinkNode extends NodeBase {
  readonly kind: 'sink';
  readonly topic: string | TopicNameExtractor;
  readonly options: SinkOptions;
}

export type GraphNode = SourceNode | ProcessorNode | SinkNode;

export interface InternalTopic {
  readonly name: string;
  /** Undefined: as many as the largest topic that the records come from. */
  readonly partitions: number | undefined;
}

export interface SubTopology {
  readonly id: number;
  /** In the order in which they were added, which is an order in which parents come first. */
  readonly nodes: readonly GraphNode[];
  readonly stores: readonly StoreSpec[];
  readonly isGlobal: boolean;
}
