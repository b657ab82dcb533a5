/** KStream: an unbounded stream of records, and its operators. */
import { StreamsError } from '../errors.js';
import * as steps from '../processors/stream-steps.js';
import type { KeyValue, MaybePromise } from '../processors/stream-steps.js';
import { joinStreams, joinTable, selfJoin, rememberForJoin } from '../processors/stream-joins.js';
import type { JoinTime } from '../processors/stream-joins.js';
import type { Delay } from '../processors/delayed-records.js';
import type { TableView } from '../processors/table-view.js';
import { Windowed } from '../record.js';
import type { StreamRecord } from '../record.js';
import { formerBytes, internalSerde, outsideSerde, plainSerde } from '../serdes.js';
import type { Serde } from '../serdes.js';
import { TimeOrderedBuffer } from '../state/time-ordered-buffer.js';
import type { StoreSpec } from '../topology/nodes.js';
import type { AnyProcessor, Processor } from '../topology/processor.js';
import type { JoinWindows } from '../windows.js';
import { spanOf } from './build.js';
import type { AnySerde, Build, StreamState } from './build.js';
import type { GlobalKTable } from './global-table.js';
import { KGroupedStream } from './grouped-stream.js';
import type { Grouped, Joined, Materialized, Printed, Produced, Repartitioned } from './options.js';
import { streamToTable } from './table.js';
import type { KTable } from './table.js';

/** An unbounded stream of key-value records. Create one with `StreamsBuilder.stream`. */
export class KStream<K, V> {
  /** @internal */
  constructor(
    /** @internal */
    readonly build: Build,
    /** @internal */
    readonly state: StreamState,
  ) {}

  /** Keeps the records that match the predicate. */
  filter(predicate: (key: K, value: V) => MaybePromise<boolean>, name?: string): KStream<K, V> {
    return this.#same('KSTREAM-FILTER-', name, () => steps.filter(predicate, true));
  }

  /** Drops the records that match the predicate. */
  filterNot(predicate: (key: K, value: V) => MaybePromise<boolean>, name?: string): KStream<K, V> {
    return this.#same('KSTREAM-FILTER-', name, () => steps.filter(predicate, false));
  }

  /** Maps each record to a new key and value. If only values change, use `mapValues` to avoid a later repartition. */
  map<K2, V2>(mapper: (key: K, value: V) => MaybePromise<KeyValue<K2, V2>>, name?: string): KStream<K2, V2> {
    return this.#changed<K2, V2>('KSTREAM-MAP-', name, () => steps.map(mapper), { key: undefined, value: undefined });
  }

  /** Maps each value to a new value. Keys are unchanged, so no repartition is needed. */
  mapValues<V2>(mapper: (value: V, key: K) => MaybePromise<V2>, name?: string): KStream<K, V2> {
    const processorSupplier = () => steps.mapValues((key: never, value: never) => mapper(value, key));
    return this.#changed<K, V2>('KSTREAM-MAPVALUES-', name, processorSupplier, { value: undefined });
  }

  /** Gives each record a new key. A later aggregation or join repartitions the stream. */
  selectKey<K2>(mapper: (key: K, value: V) => MaybePromise<K2>, name?: string): KStream<K2, V> {
    return this.#changed<K2, V>('KSTREAM-KEY-SELECT-', name, () => steps.selectKey(mapper), { key: undefined });
  }

  /** Maps each record to zero or more records. */
  flatMap<K2, V2>(
    mapper: (key: K, value: V) => MaybePromise<Iterable<KeyValue<K2, V2>>>,
    name?: string,
  ): KStream<K2, V2> {
    return this.#changed<K2, V2>('KSTREAM-FLATMAP-', name, () => steps.flatMap(mapper), {
      key: undefined,
      value: undefined,
    });
  }

  /** Maps each value to zero or more values with the same key. */
  flatMapValues<V2>(mapper: (value: V, key: K) => MaybePromise<Iterable<V2>>, name?: string): KStream<K, V2> {
    const processorSupplier = () => steps.flatMapValues((key: never, value: never) => mapper(value, key));
    return this.#changed<K, V2>('KSTREAM-FLATMAPVALUES-', name, processorSupplier, { value: undefined });
  }

  /** Calls `action` for each record and forwards the record unchanged. */
  peek(action: (key: K, value: V) => unknown, name?: string): KStream<K, V> {
    return this.#same('KSTREAM-PEEK-', name, () => steps.peek(action));
  }

  /** Calls `action` for each record. This is a terminal operation. */
  foreach(action: (key: K, value: V) => unknown, name?: string): void {
    this.#add('KSTREAM-FOREACH-', name, () => steps.foreach(action));
  }

  /** Prints each record as a line of text, for debugging. This is a terminal operation. */
  print(printed: Printed<K, V> = {}): void {
    const node = this.build.named(printed.name, 'KSTREAM-PRINTER-');
    const { label = node, keyValueMapper = (key, value) => `${textOf(key)}, ${textOf(value)}` } = printed;
    const { write = (line) => void process.stdout.write(line) } = printed;
    const action = (key: K, value: V) => write(`[${label}]: ${keyValueMapper(key, value)}\n`);
    this.build.topology.addProcessor(node, () => steps.foreach(action), this.state.node);
  }

  /** Merges two streams. There is no ordering guarantee between records from different streams. */
  merge(other: KStream<K, V>, name?: string): KStream<K, V>;
  /** Merges with a stream of another value type. There is no ordering between the two streams. */
  merge<V2>(other: KStream<K, V2>, name?: string): KStream<K, V | V2>;
  merge(other: KStream<K, V>, name?: string): KStream<K, V> {
    const node = this.build.named(name, 'KSTREAM-MERGE-');
    this.build.topology.addProcessor(node, steps.passThrough, this.state.node, other.state.node);
    const topics = [...new Set([...this.state.topics, ...other.state.topics])];
    return new KStream(this.build, {
      ...this.state,
      node,
      topics,
      isRekeyed: this.state.isRekeyed || other.state.isRekeyed,
      keyChange: undefined,
    });
  }

  /** Splits the stream into branches. Each record goes to the first branch whose predicate matches. */
  split(name?: string): BranchedKStream<K, V> {
    return new BranchedKStream(this, this.build.named(name, 'KSTREAM-BRANCH-'));
  }

  /** Writes the stream to a fixed topic, or to a topic that a function chooses for each record. */
  to(topic: string | ((record: StreamRecord<K, V>) => string), produced: Produced<K, V> = {}): void {
    const { build, state } = this;
    const key = (produced.key ?? outsideSerde(state.key) ?? plainSerde) as AnySerde;
    const value = (produced.value ?? outsideSerde(state.value) ?? plainSerde) as AnySerde;
    const options = { key, value, partitioner: produced.partitioner as never };
    build.topology.addSink(build.named(produced.name, 'KSTREAM-SINK-'), topic as never, options, state.node);
  }

  /** Repartitions the stream by its current key through an internal topic. Records without a key are dropped. */
  repartition(repartitioned: Repartitioned<K, V> = {}): KStream<K, V> {
    const { name, partitions, partitioner } = repartitioned;
    const from = this.#withSerdes(repartitioned);
    const options = { partitions, partitioner: partitioner as never };
    return new KStream(
      this.build,
      this.build.repartition(from, this.build.named(name, 'KSTREAM-REPARTITION-'), options),
    );
  }

  /**
   * Converts the stream to a table of the latest value per key. A null value deletes its key. `name` names the operator
   * and its repartition topic.
   */
  toTable(materialized: Materialized<K, V> = {}, name?: string): KTable<K, V> {
    return streamToTable(this, materialized, name);
  }

  /** Groups records by their current key, for aggregation. */
  groupByKey(grouped: Grouped<K, V> = {}): KGroupedStream<K, V> {
    return new KGroupedStream(this.build, this.#withSerdes(grouped), grouped.name);
  }

  /** Groups records by a new key, for aggregation. The records pass through a repartition topic. */
  groupBy<K2>(mapper: (key: K, value: V) => MaybePromise<K2>, grouped: Grouped<K2, V> = {}): KGroupedStream<K2, V> {
    return this.selectKey(mapper).groupByKey(grouped);
  }

  /**
   * Inner join. With a stream, joins records that have the same key and whose timestamps are within the window. With a
   * table, joins each record with the table's current value.
   */
  join<V2, R>(
    other: KStream<K, V2>,
    joiner: (value: V, other: V2, key: K) => R,
    windows: JoinWindows,
    joined?: Joined<K, V, V2>,
  ): KStream<K, R>;
  /** Joins each record with the table's value for its key, and drops records without a match. */
  join<V2, R>(
    table: KTable<K, V2>,
    joiner: (value: V, found: V2, key: K) => R,
    joined?: Joined<K, V, V2>,
  ): KStream<K, R>;
  /** Joins each record with the global table's row that `keyOf` selects, and drops records without a match. */
  join<GK, GV, R>(
    table: GlobalKTable<GK, GV>,
    keyOf: (key: K, value: V) => GK | null,
    joiner: (value: V, found: GV, key: K) => R,
  ): KStream<K, R>;
  join(other: unknown, second: unknown, third?: unknown, fourth?: unknown): never {
    return this.#join('inner', other, second, third, fourth) as never;
  }

  /** Like `join`, but records of this stream that have no match are joined with null. */
  leftJoin<V2, R>(
    other: KStream<K, V2>,
    joiner: (value: V, other: V2 | null, key: K) => R,
    windows: JoinWindows,
    joined?: Joined<K, V, V2>,
  ): KStream<K, R>;
  /** Joins each record with the table's value for its key, or with null. */
  leftJoin<V2, R>(
    table: KTable<K, V2>,
    joiner: (value: V, found: V2 | null, key: K) => R,
    joined?: Joined<K, V, V2>,
  ): KStream<K, R>;
  /** Joins each record with the global table's row that `keyOf` selects, or with null. */
  leftJoin<GK, GV, R>(
    table: GlobalKTable<GK, GV>,
    keyOf: (key: K, value: V) => GK | null,
    joiner: (value: V, found: GV | null, key: K) => R,
  ): KStream<K, R>;
  leftJoin(other: unknown, second: unknown, third?: unknown, fourth?: unknown): never {
    return this.#join('left', other, second, third, fourth) as never;
  }

  /** Like `leftJoin`, but unmatched records of either stream are joined with null. */
  outerJoin<V2, R>(
    other: KStream<K, V2>,
    joiner: (value: V | null, other: V2 | null, key: K) => R,
    windows: JoinWindows,
    joined?: Joined<K, V, V2>,
  ): KStream<K, R> {
    return this.#joinStream('outer', other as never, joiner as never, windows, joined as never) as never;
  }

  /** Applies a custom processor, connected to the state stores listed in `stores`. */
  process<K2, V2>(
    supply: () => Processor<K, V, K2, V2>,
    options: { readonly name?: string; readonly stores?: readonly string[] } = {},
  ): KStream<K2, V2> {
    const next = this.#changed<K2, V2>('KSTREAM-PROCESSOR-', options.name, supply as () => AnyProcessor, {
      key: undefined,
      value: undefined,
    });
    this.build.topology.connectProcessorAndStateStores(next.state.node, ...(options.stores ?? []));
    return next;
  }

  /** Like `process`, for processors that do not change the key. */
  processValues<V2>(
    supply: () => Processor<K, V, K, V2>,
    options: { readonly name?: string; readonly stores?: readonly string[] } = {},
  ): KStream<K, V2> {
    const next = this.#changed<K, V2>('KSTREAM-PROCESSVALUES-', options.name, supply as () => AnyProcessor, {
      value: undefined,
    });
    this.build.topology.connectProcessorAndStateStores(next.state.node, ...(options.stores ?? []));
    return next;
  }

  #join(kind: 'inner' | 'left', other: unknown, second: unknown, third: unknown, fourth: unknown): KStream<K, never> {
    if (other instanceof KStream)
      return this.#joinStream(kind, other, second as never, third as JoinWindows, fourth as never);
    const isLeft = kind === 'left';
    if ('isGlobal' in (other as object)) {
      const { view } = other as GlobalKTable<unknown, unknown>;
      if (isLeft) this.build.keepNullKeys(this.state.node);
      const joiner = third as (value: unknown, found: unknown, key: unknown) => unknown;
      const processorSupplier = () =>
        joinTable(view, second as never, (key, value, found) => joiner(value, found, key), isLeft);
      const next = this.#changed<K, never>(
        isLeft ? 'KSTREAM-LEFTJOIN-' : 'KSTREAM-JOIN-',
        undefined,
        processorSupplier,
        {
          value: undefined,
        },
      );
      this.build.topology.connectProcessorAndStateStores(next.state.node, ...view.stores());
      return next;
    }
    const table = other as KTable<K, unknown>;
    const joined = (third ?? {}) as Joined<K, V, unknown>;
    const joiner = second as (value: unknown, found: unknown, key: unknown) => unknown;
    const node = this.build.named(joined.name, isLeft ? 'KSTREAM-LEFTJOIN-' : 'KSTREAM-JOIN-');
    const from = this.#byKey(joined, joined.name ?? node, isLeft);
    const view = table.materialized();
    const delay = this.#delay(joined, node, from, view);
    const supply = () =>
      joinTable(
        view,
        (key) => key,
        (key, value, found) => joiner(value, found, key),
        isLeft,
        delay,
      );
    this.build.topology.addProcessor(node, supply, from.node);
    if (delay !== undefined) this.build.topology.addStateStore(TimeOrderedBuffer.spec(delay.store), node);
    this.build.topology.connectProcessorAndStateStores(node, ...view.stores());
    this.build.topology.copartition([...from.topics, ...table.state.topics]);
    return new KStream(this.build, { ...from, node, value: undefined });
  }

  #delay(joined: Joined<K, V, unknown>, node: string, from: StreamState, table: TableView): Delay | undefined {
    const { gracePeriodMs: graceMs } = joined;
    if (graceMs === undefined) return undefined;
    if (!table.isVersioned) {
      throw new StreamsError(
        'TOPOLOGY',
        `${node} has a grace period, which requires a versioned table. Set historyRetentionMs on the table.`,
      );
    }
    if (!Number.isSafeInteger(graceMs) || graceMs < 0) {
      throw new StreamsError(
        'TOPOLOGY',
        `The grace period must be a non-negative integer number of milliseconds, not ${graceMs}`,
      );
    }
    return { graceMs, store: `${node}-buffer`, key: from.key ?? internalSerde, value: from.value ?? internalSerde };
  }

  #joinStream(
    kind: 'inner' | 'left' | 'outer',
    other: KStream<K, unknown>,
    joiner: (value: unknown, other: unknown, key: unknown) => unknown,
    windows: JoinWindows,
    joined: Joined<K, V, unknown> = {},
  ): KStream<K, never> {
    const { build } = this;
    const { topology } = build;
    const label = (suffix: string, prefix: string) =>
      joined.name === undefined ? build.next(prefix) : `${joined.name}${suffix}`;
    const names = {
      leftWindow: label('-this-windowed', 'KSTREAM-WINDOWED-'),
      rightWindow: label('-other-windowed', 'KSTREAM-WINDOWED-'),
      left: label('-this-join', kind === 'outer' ? 'KSTREAM-OUTERTHIS-' : 'KSTREAM-JOINTHIS-'),
      right: label('-other-join', kind === 'inner' ? 'KSTREAM-JOINOTHER-' : 'KSTREAM-OUTEROTHER-'),
      merge: label('-merge', 'KSTREAM-MERGE-'),
    };
    const left = this.#byKey(
      { key: joined.key, value: joined.value },
      joined.name === undefined ? names.left : `${joined.name}-left`,
      kind !== 'inner',
    );
    const right = other.#byKey(
      { key: joined.key, value: joined.otherValue },
      joined.name === undefined ? names.right : `${joined.name}-right`,
      kind === 'outer',
    );
    topology.copartition([...left.topics, ...right.topics]);

    const key = left.key ?? right.key ?? internalSerde;
    const leftValue = left.value ?? internalSerde;
    const rightValue = right.value ?? internalSerde;
    const retentionMs = Math.max(1, windows.sizeMs + windows.graceMs);
    const store = (name: string, value: AnySerde): StoreSpec =>
      build.windowStore(name, undefined, { key, value } as never, {
        retentionMs,
        spanMs: spanOf(retentionMs),
        retainDuplicates: true,
      });
    const [leftStore, rightStore] = [
      store(`${names.left}-store`, leftValue),
      store(`${names.right}-store`, rightValue),
    ];
    const join = (_key: unknown, a: unknown, b: unknown) => joiner(a, b, _key);
    const state = { node: names.merge, key, value: undefined, isRekeyed: false };
    if (kind === 'inner' && left.node === right.node && build.isOn('single.store.self.join')) {
      topology.addProcessor(names.left, () => selfJoin(leftStore.name, windows, join), left.node);
      topology.addProcessor(names.merge, steps.passThrough, names.left);
      topology.addStateStore(leftStore, names.left);
      return new KStream(build, { ...state, topics: left.topics });
    }
    const waits = kind === 'inner' ? undefined : `${names.left}-left-shared-join-store`;

    topology.addProcessor(names.leftWindow, () => rememberForJoin(leftStore.name), left.node);
    topology.addProcessor(names.rightWindow, () => rememberForJoin(rightStore.name), right.node);
    const times = new Map<string, JoinTime>();
    // The left side is initialized first. A recreated task must not keep timestamps that are missing from its state.
    const time = (taskId: string, side: 'left' | 'right'): JoinTime => {
      const known = side === 'left' ? undefined : times.get(taskId);
      const created = known ?? { streamTime: -1 };
      times.set(taskId, created);
      return created;
    };
    const common = { joiner: join, unjoined: waits, key, leftValue, rightValue, time };
    const forLeft = {
      ...common,
      side: 'left' as const,
      otherStore: rightStore.name,
      windows,
      keepsUnjoined: kind !== 'inner',
    };
    const forRight = {
      ...common,
      side: 'right' as const,
      otherStore: leftStore.name,
      windows: windows.reversed(),
      keepsUnjoined: kind === 'outer',
    };
    topology.addProcessor(names.left, () => joinStreams(forLeft), names.leftWindow);
    topology.addProcessor(names.right, () => joinStreams(forRight), names.rightWindow);
    topology.addProcessor(names.merge, steps.passThrough, names.left, names.right);
    topology.addStateStore(leftStore, names.leftWindow, names.right);
    topology.addStateStore(rightStore, names.rightWindow, names.left);
    if (waits !== undefined) {
      // Each key is prefixed with a byte for the side.
      const former = (name: Buffer) => {
        const before = formerBytes(key, name.subarray(1));
        return before && Buffer.concat([name.subarray(0, 1), before]);
      };
      topology.addStateStore(TimeOrderedBuffer.spec(waits, former), names.left, names.right);
    }
    return new KStream(build, { ...state, topics: [...left.topics, ...right.topics] });
  }

  /** Returns the stream, repartitioned by key if necessary. */
  #byKey(
    serdes: { readonly key?: Serde<K> | undefined; readonly value?: unknown },
    name: string,
    keepsNullKeys: boolean,
  ): StreamState {
    const from = this.#withSerdes(serdes);
    if (keepsNullKeys) this.build.keepNullKeys(from.node);
    return from.isRekeyed ? this.build.partitionByKey(from, name, keepsNullKeys) : from;
  }

  #withSerdes({ key, value }: { readonly key?: unknown; readonly value?: unknown }): StreamState {
    return { ...this.state, key: (key as AnySerde) ?? this.state.key, value: (value as AnySerde) ?? this.state.value };
  }

  #same(prefix: string, name: string | undefined, supply: () => AnyProcessor): KStream<K, V> {
    return new KStream(this.build, { ...this.state, node: this.#add(prefix, name, supply) });
  }

  /** `serdes` lists the parts that the step changes, whose new serdes are unknown. */
  #changed<K2, V2>(
    prefix: string,
    name: string | undefined,
    supply: () => AnyProcessor,
    serdes: { key?: undefined; value?: undefined },
  ): KStream<K2, V2> {
    const isRekeyed = this.state.isRekeyed || 'key' in serdes;
    const node = this.#add(prefix, name, supply);
    const state = { ...this.state, ...serdes, isRekeyed, node };
    const before = this.state.keyChange;
    const keyChange = 'key' in serdes ? { node, value: state.value, keepsValues: true } : before;
    return new KStream(this.build, {
      ...state,
      keyChange: keyChange && {
        ...keyChange,
        keepsValues: keyChange.keepsValues && (keyChange !== before || !('value' in serdes)),
      },
    });
  }

  #add(prefix: string, name: string | undefined, supply: () => AnyProcessor): string {
    const node = this.build.named(name, prefix);
    this.build.topology.addProcessor(node, supply, this.state.node);
    return node;
  }
}

/** Formats a value for display: strings unchanged, windowed keys in Kafka's format, and other values as JSON. */
function textOf(value: unknown): string {
  if (value instanceof Windowed) return value.toString();
  return typeof value === 'object' ? JSON.stringify(value) : String(value);
}

/** The result of `KStream.split`. Branch predicates are evaluated in the order in which they were added. */
export class BranchedKStream<K, V> {
  readonly #branches: {
    readonly predicate: (key: never, value: never) => MaybePromise<boolean>;
    readonly child: string;
  }[] = [];
  readonly #streams = new Map<string, KStream<K, V>>();
  #default: string | undefined;

  /** @internal */
  constructor(
    private readonly stream: KStream<K, V>,
    private readonly node: string,
  ) {
    const processorSupplier = () => steps.branch(this.#branches, () => this.#default);
    stream.build.topology.addProcessor(node, processorSupplier, stream.state.node);
  }

  /** Adds a branch for the records that match the predicate. The default name is the branch's number. */
  branch(predicate: (key: K, value: V) => MaybePromise<boolean>, name?: string): this {
    this.#branches.push({ predicate, child: this.#add(name ?? String(this.#branches.length + 1)) });
    return this;
  }

  /** Adds a branch for all unmatched records, and returns all branches by name. */
  defaultBranch(name = '0'): ReadonlyMap<string, KStream<K, V>> {
    this.#default = this.#add(name);
    return this.#streams;
  }

  /** Drops unmatched records, and returns all branches by name. */
  noDefaultBranch(): ReadonlyMap<string, KStream<K, V>> {
    return this.#streams;
  }

  #add(name: string): string {
    const child = `${this.node}${name}`;
    this.stream.build.topology.addProcessor(child, steps.passThrough, this.node);
    this.#streams.set(name, new KStream(this.stream.build, { ...this.stream.state, node: child }));
    return child;
  }
}
