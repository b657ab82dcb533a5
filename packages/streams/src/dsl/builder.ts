/** StreamsBuilder: where a topology begins. */
import { StreamsError } from '../errors.js';
import { tableSource } from '../processors/table-steps.js';
import { storeView } from '../processors/table-view.js';
import { Serdes } from '../serdes.js';
import type { Serde } from '../serdes.js';
import type { Topology } from '../topology/graph.js';
import type { SourceOptions, StoreSpec } from '../topology/nodes.js';
import type { AnyProcessor, Processor } from '../topology/processor.js';
import { Build, isVersioned, storedTraits, storeOnDemand } from './build.js';
import type { AnyMaterialized, AnySerde, Optimization } from './build.js';
import { GlobalKTable } from './global-table.js';
import type { Logging, Materialized, SourceSettings } from './options.js';
import { KStream } from './stream.js';
import { KTable } from './table.js';
import type { WithDeletions } from './table.js';

type AnySettings = SourceSettings<unknown, unknown>;

const TEXT = Serdes.string as AnySerde;

export interface StreamsBuilderOptions {
  /**
   * Saves topics. `reuse.ktable.source.topics`: the store of a table that is read from a topic has no changelog, and is
   * restored from that topic. `merge.repartition.topics`: operators on the same stream, with the same serdes, share a
   * repartition topic. `all` is these two. A running application must be reset when this changes. Default `none`
   * (topology.optimization).
   *
   * The others must be named, since applications that run with `all` have other topics and stores.
   * `single.store.self.join`: an inner join of a stream with itself keeps one store, not two.
   * `merge.repartition.topics.across.steps`: operators share a topic also where steps that keep the key, such as filter
   * and mapValues, lie between them and the change of the key, as with Kafka's `merge.repartition.topics`.
   */
  readonly topologyOptimization?: 'none' | 'all' | readonly Optimization[];
}

const ALL: readonly Optimization[] = ['reuse.ktable.source.topics', 'merge.repartition.topics'];
const OPTIMIZATIONS: readonly Optimization[] = [
  ...ALL,
  'single.store.self.join',
  'merge.repartition.topics.across.steps',
];

function optimizationsOf({ topologyOptimization: given = 'none' }: StreamsBuilderOptions): readonly Optimization[] {
  if (given === 'none') return [];
  if (given === 'all') return ALL;
  const strange = Array.isArray(given) ? given.find((one) => !OPTIMIZATIONS.includes(one)) : given;
  if (strange === undefined) return given;
  throw new StreamsError(
    'TOPOLOGY',
    `topologyOptimization is none, all, or a list of ${OPTIMIZATIONS.join(' and ')}, not ${String(strange)}`,
  );
}

export class StreamsBuilder {
  readonly #build: Build;

  constructor(options: StreamsBuilderOptions = {}) {
    this.#build = new Build(optimizationsOf(options));
  }

  /**
   * The records of one topic or several, or of all whose whole name matches a pattern, also of those that are made later.
   * Keys and values without a serde are text. The same topics, or the same pattern, may be read by several streams.
   */
  stream(topics: string | readonly string[] | RegExp): KStream<string, string>;
  stream<K = string, V = string>(
    topics: string | readonly string[] | RegExp,
    consumed: SourceSettings<K, V>,
  ): KStream<K, V>;
  stream(topics: string | readonly string[] | RegExp, consumed: AnySettings = {}): never {
    const list = typeof topics === 'string' ? [topics] : topics;
    const options = optionsOf(consumed);
    const { key, value } = options;
    const node = this.#build.addStreamSource(this.#build.named(consumed.name, 'KSTREAM-SOURCE-'), list, options);
    return new KStream(this.#build, {
      node,
      key,
      value,
      isRekeyed: false,
      topics: list instanceof RegExp ? [] : list,
    }) as never;
  }

  /** The newest value of each key of a topic. It is kept in a store where an operator needs it, or when it is named. */
  table(topic: string): KTable<string, string> & WithDeletions;
  table<K = string, V = string>(
    topic: string,
    consumed: SourceSettings<K, V>,
    materialized?: Materialized<K, V>,
  ): KTable<K, V> & WithDeletions;
  table(topic: string, consumed: AnySettings = {}, materialized: AnyMaterialized = {}): never {
    const build = this.#build;
    const generated = build.next(`${topic}-STATE-STORE-`);
    const name = materialized.name ?? generated;
    const source = build.named(consumed.name, 'KSTREAM-SOURCE-');
    const node = consumed.name === undefined ? build.next('KTABLE-SOURCE-') : `${consumed.name}-table-source`;
    const options = optionsOf(consumed, materialized);
    const serdes = { key: options.key, value: options.value };
    build.topology.addSource(source, [topic], options);

    const spec = build.keyValueStore(name, materialized, serdes as never);
    const store = storeOnDemand(build, node, spec, materialized);
    build.topology.addProcessor(node, () => tableSource(store.name, store.traits), source);
    build.reuseTopic(spec, topic, source, node);
    return new KTable(
      build,
      { ...serdes, node, isRekeyed: false, topics: [topic] },
      store.traits,
      store.view,
      materialized.name,
    ) as never;
  }

  /** A table that every instance keeps whole. */
  globalTable(topic: string): GlobalKTable<string, string>;
  globalTable<K = string, V = string>(
    topic: string,
    consumed: SourceSettings<K, V>,
    materialized?: Materialized<K, V>,
  ): GlobalKTable<K, V>;
  globalTable(topic: string, consumed: AnySettings = {}, materialized: AnyMaterialized = {}): never {
    if (isVersioned(materialized)) throw new StreamsError('TOPOLOGY', 'a global table has no history');
    const build = this.#build;
    const generated = build.next(`${topic}-STATE-STORE-`);
    const name = materialized.name ?? generated;
    const source = build.next('KSTREAM-SOURCE-');
    const node = build.next('KTABLE-SOURCE-');
    const options = { ...optionsOf(consumed, materialized), offsetReset: 'earliest' as const };
    const spec = build.keyValueStore(name, materialized, options as never);
    build.topology.addGlobalStore(spec, source, topic, options, node, () => tableSource(() => name, storedTraits()));
    return new GlobalKTable(storeView(name), name) as never;
  }

  /** Adds a store for processors of the application; they name it when they are added. */
  addStateStore(store: StoreSpec): this {
    this.#build.topology.addStateStore(store);
    return this;
  }

  /**
   * A store of the application that every instance keeps whole: the processor puts each record of the topic into it, and
   * does nothing else. All processors may read it.
   */
  addGlobalStore<K = string, V = string>(
    store: StoreSpec,
    topic: string,
    consumed: SourceSettings<K, V>,
    supply: () => Processor<K, V, never, never>,
  ): this {
    const build = this.#build;
    const source = build.named(consumed.name, 'KSTREAM-SOURCE-');
    const node = build.next('KTABLE-SOURCE-');
    const options = { ...optionsOf(consumed as AnySettings), offsetReset: 'earliest' as const };
    build.topology.addGlobalStore(store, source, topic, options, node, supply as () => AnyProcessor);
    return this;
  }

  /**
   * A store that the application only reads (KIP-813), of the topic's partition that a task has. It has no changelog: the
   * processor puts each record of the topic into it, and does nothing else.
   */
  addReadOnlyStateStore<K = string, V = string>(
    store: StoreSpec,
    topic: string,
    consumed: SourceSettings<K, V>,
    supply: () => Processor<K, V, never, never>,
  ): this {
    const build = this.#build;
    const source = build.named(consumed.name, 'KSTREAM-SOURCE-');
    const node = build.next('KTABLE-SOURCE-');
    const options = { ...optionsOf(consumed as AnySettings), offsetReset: 'earliest' as const };
    const { topology } = build;
    topology.addReadOnlyStateStore(store, source, topic, options, node, supply as () => AnyProcessor);
    return this;
  }

  build(): Topology {
    return this.#build.finish();
  }
}

/** A serde that the source lacks is that of its store, as in Kafka Streams, or else that of text. */
function optionsOf(consumed: AnySettings, stored: AnyMaterialized = {}): SourceOptions {
  const { key = stored.key ?? TEXT, value = stored.value ?? TEXT, timestampExtractor, offsetReset } = consumed;
  return { key, value, timestampExtractor, offsetReset };
}

/** Stores for processors of the application. */
export const Stores = {
  keyValueStore: <K, V>(
    name: string,
    key: Serde<K>,
    value: Serde<V>,
    options: { readonly logging?: Logging } = {},
  ): StoreSpec => new Build().keyValueStore(name, options as AnyMaterialized, { key, value } as never),
  /** A store that knows each key's value of a time, for as long as its history goes. */
  versionedKeyValueStore: <K, V>(
    name: string,
    key: Serde<K>,
    value: Serde<V>,
    options: { readonly historyRetentionMs: number; readonly logging?: Logging },
  ): StoreSpec => new Build().keyValueStore(name, options as AnyMaterialized, { key, value } as never),
  windowStore: <K, V>(
    name: string,
    key: Serde<K>,
    value: Serde<V>,
    options: {
      readonly retentionMs: number;
      readonly windowSizeMs: number;
      readonly retainDuplicates?: boolean;
      readonly logging?: Logging;
    },
  ): StoreSpec => {
    const { retentionMs, windowSizeMs: spanMs, retainDuplicates = false, logging = true } = options;
    return new Build().windowStore(name, { logging }, { key, value } as never, {
      retentionMs,
      spanMs,
      retainDuplicates,
    });
  },
  sessionStore: <K, V>(
    name: string,
    key: Serde<K>,
    value: Serde<V>,
    options: { readonly retentionMs: number; readonly logging?: Logging },
  ): StoreSpec =>
    new Build().sessionStore(name, { logging: options.logging }, { key, value } as never, options.retentionMs),
};
