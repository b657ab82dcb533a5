/** KTable: the latest value for each key, maintained from a stream of updates. */
import { suppress, suppressedView } from '../processors/suppress.js';
import type { Suppression } from '../processors/suppress.js';
import * as steps from '../processors/table-steps.js';
import { computedView, storeView, transformedView } from '../processors/table-view.js';
import type { TableTraits, TableView, TransformerSupplier, ValueTransformerWithKey } from '../processors/table-view.js';
import type { AnyProcessor } from '../topology/processor.js';
import type { Change } from '../record.js';
import { Serdes, formerBytes, internalSerde } from '../serdes.js';
import type { Serde } from '../serdes.js';
import { StreamsError } from '../errors.js';
import { TimeOrderedBuffer } from '../state/time-ordered-buffer.js';
import { derivedTraits, isVersioned, storedTraits, storeOnDemand } from './build.js';
import type { AnyMaterialized, AnySerde, Build, StreamState } from './build.js';
import { joinByForeignKey } from './foreign-key-join.js';
import type { Grouped, Materialized, TableJoined } from './options.js';
import { KStream } from './stream.js';

declare const rowsGo: unique symbol;

/** A compile-time marker for tables whose rows can be deleted. Their streams contain null values (tombstones). */
export interface WithDeletions {
  /** The marker property, which exists only at compile time. */
  readonly [rowsGo]: true;
}

/** A table of the latest value for each key, read from a topic or computed from other streams and tables. */
export class KTable<K, V> {
  /** @internal */
  constructor(
    /** @internal */
    readonly build: Build,
    /** @internal */
    readonly state: StreamState,
    /** @internal */
    readonly traits: TableTraits,
    private readonly view: TableView,
    /** The name by which the table's state store can be queried, or undefined if there is none. */
    readonly queryableStoreName: string | undefined,
    /** How long this table's windows accept late records. Undefined if the table is not windowed. */
    private readonly windowGraceMs?: number | undefined,
  ) {}

  /** Keeps the rows that match the predicate. A row that stops matching is deleted from the result. */
  filter(predicate: (key: K, value: V) => boolean, materialized?: Materialized<K, V>): KTable<K, V> & WithDeletions {
    return this.#map(
      'KTABLE-FILTER-',
      (key, value) => (predicate(key as K, value as V) ? value : null),
      materialized,
      true,
      this.state.value,
    ) as never;
  }

  /** Keeps the rows that do not match the predicate. */
  filterNot(predicate: (key: K, value: V) => boolean, materialized?: Materialized<K, V>): KTable<K, V> & WithDeletions {
    return this.#map(
      'KTABLE-FILTER-',
      (key, value) => (predicate(key as K, value as V) ? null : value),
      materialized,
      true,
      this.state.value,
    ) as never;
  }

  /** Maps the value of each row to a new value. */
  mapValues<V2>(
    this: KTable<K, V> & WithDeletions,
    mapper: (value: V, key: K) => V2,
    materialized?: Materialized<K, V2>,
  ): KTable<K, V2> & WithDeletions;
  /** Maps the value of each row to a new value. */
  mapValues<V2>(mapper: (value: V, key: K) => V2, materialized?: Materialized<K, V2>): KTable<K, V2>;
  mapValues<V2>(mapper: (value: V, key: K) => V2, materialized?: Materialized<K, V2>): KTable<K, V2> {
    return this.#map('KTABLE-MAPVALUES-', (key, value) => mapper(value as V, key as K), materialized, false, undefined);
  }

  /**
   * Like `mapValues`, with access to state stores added to the builder. Unless the result is materialized, a join with
   * it runs the transformer again on each lookup.
   */
  transformValues<V2>(
    supply: () => ValueTransformerWithKey<K, V, V2>,
    options: {
      readonly name?: string;
      readonly stores?: readonly string[];
      readonly materialized?: Materialized<K, V2>;
    } = {},
  ): KTable<K, V2> & WithDeletions {
    const { build, view } = this;
    const { materialized, stores = [] } = options;
    const node = build.named(options.name, 'KTABLE-TRANSFORMVALUES-');
    const transform = supply as unknown as TransformerSupplier;
    const traits = derivedTraits(this.traits, materialized?.name !== undefined);
    const createProcessor = () => steps.transformTable(transform, materialized?.name, traits);
    const next = this.#deriveTable(
      node,
      createProcessor,
      traits,
      transformedView(view, transform, stores),
      materialized,
      undefined,
    );
    build.topology.connectProcessorAndStateStores(node, ...stores);
    return next as never;
  }

  /** Returns the table's updates as a stream. */
  toStream(this: KTable<K, V> & WithDeletions): KStream<K, V | null>;
  /** Returns the updates as a stream with keys from `keyOf`. A deletion has a null value. */
  toStream<K2>(this: KTable<K, V> & WithDeletions, keyOf: (key: K, value: V | null) => K2): KStream<K2, V | null>;
  /** Returns the table's updates as a stream. */
  toStream(): KStream<K, V>;
  /** Returns the table's updates as a stream with keys from `keyOf`. */
  toStream<K2>(keyOf: (key: K, value: V) => K2): KStream<K2, V>;
  toStream<K2>(keyOf?: (key: K, value: V) => K2): never {
    const node = this.build.next('KTABLE-TOSTREAM-');
    this.build.topology.addProcessor(node, steps.toStream, this.state.node);
    const stream = new KStream<K, V>(this.build, { ...this.state, node });
    return (keyOf === undefined ? stream : stream.selectKey(keyOf)) as never;
  }

  /** Suppresses intermediate updates. See `Suppressed`. */
  suppress(this: KTable<K, V> & WithDeletions, suppressed: Suppression): KTable<K, V> & WithDeletions;
  /** Suppresses intermediate updates. See `Suppressed`. */
  suppress(suppressed: Suppression | Omit<Suppression, 'waitMs'>): KTable<K, V>;
  suppress(suppressed: Suppression | Omit<Suppression, 'waitMs'>): KTable<K, V> {
    const { build, state } = this;
    if (suppressed.kind === 'window-closes' && this.windowGraceMs === undefined) {
      throw new StreamsError('TOPOLOGY', 'Only a windowed table can be suppressed until its windows close');
    }
    if (this.view.isVersioned === true) throw new StreamsError('TOPOLOGY', 'A versioned table cannot be suppressed');
    const waitMs = 'waitMs' in suppressed ? suppressed.waitMs : (this.windowGraceMs ?? 0);
    const node = build.named(suppressed.name, 'KTABLE-SUPPRESS-');
    const generated = build.next('KTABLE-SUPPRESS-STATE-STORE-');
    const store = suppressed.name === undefined ? generated : `${suppressed.name}-store`;
    const [key, value] = [state.key ?? internalSerde, state.value ?? internalSerde];
    build.topology.addProcessor(node, () => suppress(store, { ...suppressed, waitMs }, key, value), state.node);
    build.topology.addStateStore(
      TimeOrderedBuffer.spec(store, (name) => formerBytes(key, name)),
      node,
    );
    // While an update is suppressed, lookups of its key return the previous value.
    this.traits.enableOldValues(true);
    const traits = derivedTraits(this.traits, false);
    const view = suppressedView(this.view, store, key, value);
    return new KTable(build, { ...state, node }, traits, view, undefined, this.windowGraceMs);
  }

  /** Regroups the rows by a new key, for aggregation. `mapper` returns the new key and value. */
  groupBy<K2, V2>(
    mapper: (key: K, value: V) => readonly [key: K2, value: V2],
    grouped: Grouped<K2, V2> = {},
  ): KGroupedTable<K2, V2> {
    const { build, state } = this;
    const known = grouped.key as AnySerde | undefined;
    const key = known ?? internalSerde;
    const value = changeSerde((grouped.value as AnySerde | undefined) ?? internalSerde);
    const isSameKey = (a: unknown, b: unknown) => Buffer.compare(key.serialize(a), key.serialize(b)) === 0;
    const node = build.next('KTABLE-SELECT-');
    this.traits.enableOldValues(true);
    build.topology.addProcessor(node, () => steps.regroup(mapper as never, isSameKey), state.node);
    const regrouped = { node, key: known, value, isRekeyed: true, topics: state.topics };
    return new KGroupedTable(build, regrouped, grouped);
  }

  /**
   * Inner join on the keys of both tables. With `foreignKeyOf`, joins each row with the row of the other table that its
   * foreign key refers to. A null foreign key matches no row.
   */
  join<V2, R>(
    other: KTable<K, V2>,
    joiner: (value: V, other: V2) => R,
    materialized?: Materialized<K, R>,
  ): KTable<K, R> & WithDeletions;
  /** Joins each row with the other table's row that its foreign key refers to, and omits rows without a match. */
  join<FK, V2, R>(
    other: KTable<FK, V2>,
    foreignKeyOf: (value: V, key: K) => FK | null,
    joiner: (value: V, other: V2) => R,
    materialized?: Materialized<K, R>,
    joined?: TableJoined,
  ): KTable<K, R> & WithDeletions;
  join(other: never, second: never, third?: unknown, fourth?: unknown, fifth?: TableJoined): never {
    return this.#joinAny('inner', other, second, third, fourth, fifth) as never;
  }

  /** Like `join`, but rows of this table that have no match are joined with null. */
  leftJoin<V2, R>(
    other: KTable<K, V2>,
    joiner: (value: V, other: V2 | null) => R,
    materialized?: Materialized<K, R>,
  ): KTable<K, R> & WithDeletions;
  /** Joins each row with the other table's row that its foreign key refers to, or with null. */
  leftJoin<FK, V2, R>(
    other: KTable<FK, V2>,
    foreignKeyOf: (value: V, key: K) => FK | null,
    joiner: (value: V, other: V2 | null) => R,
    materialized?: Materialized<K, R>,
    joined?: TableJoined,
  ): KTable<K, R> & WithDeletions;
  leftJoin(other: never, second: never, third?: unknown, fourth?: unknown, fifth?: TableJoined): never {
    return this.#joinAny('left', other, second, third, fourth, fifth) as never;
  }

  /** Like `leftJoin` on the keys of both tables, but unmatched rows of either table are joined with null. */
  outerJoin<V2, R>(
    other: KTable<K, V2>,
    joiner: (value: V | null, other: V2 | null) => R,
    materialized?: Materialized<K, R>,
  ): KTable<K, R> & WithDeletions {
    return this.#join('outer', other, joiner as never, materialized) as never;
  }

  /** @internal The table for lookups: a source gets a store if it has none. */
  materialized(): TableView {
    // Requesting the view's stores makes a source materialize its table (see StreamsBuilder.table).
    this.view.stores();
    return this.view;
  }

  #map<V2>(
    prefix: string,
    compute: (key: unknown, value: unknown) => unknown,
    materialized: Materialized<K, V2> | undefined,
    dropsRedundant: boolean,
    value: AnySerde | undefined,
  ): KTable<K, V2> {
    const node = this.build.next(prefix);
    const store = materialized?.name;
    const traits = derivedTraits(this.traits, store !== undefined);
    // A filter with old values drops tombstones for keys that were not in its result. A versioned table keeps them,
    // because they may end the validity of an earlier value.
    const drops = dropsRedundant && this.view.isVersioned !== true;
    if (dropsRedundant) traits.sendsOldValues = this.traits.enableOldValues(false);
    const processorSupplier = () => steps.tableMap(compute, store, traits, drops);
    return this.#deriveTable(node, processorSupplier, traits, computedView(this.view, compute), materialized, value);
  }

  /** Derives a table from this one, row by row. Lookups use `view` if the new table has no store. */
  #deriveTable<V2>(
    node: string,
    supply: () => AnyProcessor,
    traits: TableTraits,
    view: TableView,
    materialized: Materialized<K, V2> | undefined,
    value: AnySerde | undefined,
  ): KTable<K, V2> {
    const { build, state } = this;
    const store = materialized?.name;
    build.topology.addProcessor(node, supply, state.node);
    const serdes = { key: state.key, value: (materialized?.value as AnySerde | undefined) ?? value };
    if (store !== undefined) {
      build.topology.addStateStore(build.keyValueStore(store, materialized as AnyMaterialized, serdes as never), node);
      build.cacheUpdates(node, materialized as AnyMaterialized, state.key);
    }
    const own = store === undefined ? view : storeView(store, isVersioned(materialized));
    return new KTable(build, { ...state, ...serdes, node }, traits, own, store, this.windowGraceMs);
  }

  #joinAny(
    kind: 'inner' | 'left',
    other: never,
    second: never,
    third: unknown,
    fourth: unknown,
    joined: TableJoined | undefined,
  ) {
    if (typeof third !== 'function') return this.#join(kind, other, second, third as never);
    const join = {
      foreignKeyOf: second,
      joiner: third as steps.Joiner,
      isLeftJoin: kind === 'left',
      name: joined?.name,
    };
    return joinByForeignKey(this as never, other, join, fourth as AnyMaterialized | undefined);
  }

  #join<V2, R>(
    kind: steps.JoinKind,
    other: KTable<K, V2>,
    joiner: steps.Joiner,
    materialized: Materialized<K, R> | undefined,
  ): KTable<K, R> {
    const { build, state } = this;
    const { topology } = build;
    const names = {
      inner: ['KTABLE-JOINTHIS-', 'KTABLE-JOINOTHER-'],
      left: ['KTABLE-JOINTHIS-', 'KTABLE-JOINOTHER-'],
      outer: ['KTABLE-JOINTHIS-', 'KTABLE-JOINOTHER-'],
    }[kind] as [string, string];
    const merge = build.next('KTABLE-MERGE-');
    const [left, right] = [build.next(names[0]), build.next(names[1])];
    const store = materialized?.name;
    // Left and outer joins need old values to retract earlier results.
    if (kind !== 'inner') this.traits.enableOldValues(true);
    if (kind === 'outer') other.traits.enableOldValues(true);
    const [thisView, otherView] = [this.materialized(), other.materialized()];
    const sides: TableTraits = {
      sendsOldValues: false,
      enableOldValues: (force) => {
        sides.sendsOldValues = this.traits.enableOldValues(force) && other.traits.enableOldValues(force);
        return sides.sendsOldValues;
      },
    };
    topology.addProcessor(left, () => steps.joinTables(otherView, joiner, kind, 'left', sides), state.node);
    topology.addProcessor(right, () => steps.joinTables(thisView, joiner, kind, 'right', sides), other.state.node);
    build.atLast(() => {
      topology.connectProcessorAndStateStores(left, ...otherView.stores());
      topology.connectProcessorAndStateStores(right, ...thisView.stores());
    });
    const traits = derivedTraits(sides, store !== undefined);
    topology.addProcessor(merge, () => steps.storeTable(store, traits), left, right);
    topology.copartition([...state.topics, ...other.state.topics]);
    const serdes = { key: state.key ?? other.state.key, value: materialized?.value as AnySerde | undefined };
    if (store !== undefined) {
      topology.addStateStore(build.keyValueStore(store, materialized as AnyMaterialized, serdes as never), merge);
      build.cacheUpdates(merge, materialized as AnyMaterialized, serdes.key);
    }
    const view =
      store === undefined ? joinedView(thisView, otherView, joiner, kind) : storeView(store, isVersioned(materialized));
    const topics = [...new Set([...state.topics, ...other.state.topics])];
    return new KTable(build, { ...serdes, node: merge, isRekeyed: false, topics }, traits, view, store);
  }
}

/** The view of an unmaterialized join, computed on each lookup. */
function joinedView(left: TableView, right: TableView, joiner: steps.Joiner, kind: steps.JoinKind): TableView {
  return {
    stores: () => [...left.stores(), ...right.stores()],
    getter: (context) => {
      const [getLeft, getRight] = [left.getter(context), right.getter(context)];
      return (key) => {
        const [a, b] = [getLeft(key), getRight(key)];
        if ((a === undefined && kind !== 'outer') || (b === undefined && kind === 'inner') || (a ?? b) === undefined)
          return undefined;
        const value = joiner(a?.value ?? null, b?.value ?? null);
        if (value === null || value === undefined) return undefined;
        return { value, timestamp: Math.max(a?.timestamp ?? -1, b?.timestamp ?? -1) };
      };
    },
  };
}

/**
 * A table regrouped by a new key. Each update subtracts the old value from its group and adds the new value to its
 * group.
 */
export class KGroupedTable<K, V> {
  /** @internal */
  constructor(
    private readonly build: Build,
    private readonly state: StreamState,
    private readonly grouped: Grouped<K, V>,
  ) {}

  /** Counts the rows in each group. */
  count(materialized: Materialized<K, number> = {}): KTable<K, number> {
    const add = (_key: K, _value: V, count: number) => count + 1;
    return this.aggregate(
      () => 0,
      add,
      (_key, _value, count) => count - 1,
      { value: Serdes.long, ...materialized },
    );
  }

  /** Combines the values of each group. `adder` applies a row's new value and `subtractor` removes its old value. */
  reduce(
    adder: (aggregate: V, value: V) => V,
    subtractor: (aggregate: V, value: V) => V,
    materialized: Materialized<K, V> = {},
  ): KTable<K, V> {
    const value = materialized.value ?? this.grouped.value;
    const processorSupplier = (store: string, traits: TableTraits) =>
      steps.reduceTable(store, adder as never, subtractor as never, traits);
    return this.#add('KTABLE-REDUCE-', processorSupplier, { ...materialized, value });
  }

  /** Like `reduce`, but starts from the result of `initializer`, so the aggregate can have a different type. */
  aggregate<A>(
    initializer: () => A,
    adder: (key: K, value: V, aggregate: A) => A,
    subtractor: (key: K, value: V, aggregate: A) => A,
    materialized: Materialized<K, A> = {},
  ): KTable<K, A> {
    const aggregation = { initializer, adder, subtractor } as never;
    return this.#add(
      'KTABLE-AGGREGATE-',
      (store, traits) => steps.aggregateTable(store, aggregation, traits),
      materialized,
    );
  }

  #add<A>(
    prefix: string,
    supply: (store: string, traits: TableTraits) => AnyProcessor,
    materialized: Materialized<K, A>,
  ): KTable<K, A> {
    const { build } = this;
    const store = materialized.name ?? build.next(`${prefix}STATE-STORE-`);
    const node = build.next(prefix);
    const state = build.repartition(this.state, this.grouped.name ?? store);
    const traits = storedTraits();
    build.topology.addProcessor(node, () => supply(store, traits), state.node);
    const serdes = { key: state.key, value: materialized.value as AnySerde | undefined };
    build.topology.addStateStore(build.keyValueStore(store, materialized as AnyMaterialized, serdes as never), node);
    build.cacheUpdates(node, materialized as AnyMaterialized, state.key);
    return new KTable(build, { ...state, ...serdes, node }, traits, storeView(store, isVersioned(materialized)), store);
  }
}

/**
 * Serializes an update for a repartition topic: a byte of presence flags, the old value's length, the old value and the
 * new value.
 */
function changeSerde(inner: AnySerde): Serde<unknown> {
  return {
    serialize(value) {
      const { newValue, oldValue } = value as Change<unknown>;
      const before = oldValue === null ? undefined : inner.serialize(oldValue);
      const after = newValue === null ? undefined : inner.serialize(newValue);
      const head = Buffer.alloc(5);
      head[0] = (before === undefined ? 0 : 1) | (after === undefined ? 0 : 2);
      head.writeUInt32BE(before?.length ?? 0, 1);
      return Buffer.concat([head, before ?? Buffer.alloc(0), after ?? Buffer.alloc(0)]);
    },
    deserialize(bytes) {
      const end = 5 + bytes.readUInt32BE(1);
      const flags = bytes[0] ?? 0;
      return {
        oldValue: (flags & 1) === 0 ? null : inner.deserialize(bytes.subarray(5, end)),
        newValue: (flags & 2) === 0 ? null : inner.deserialize(bytes.subarray(end)),
      };
    },
  };
}

/** @internal */
export function streamToTable<K, V>(
  stream: KStream<K, V>,
  materialized: Materialized<K, V>,
  named: string | undefined,
): KTable<K, V> {
  const { build } = stream;
  const node = build.named(named, 'KSTREAM-TOTABLE-');
  const name = materialized.name ?? build.next('KSTREAM-TOTABLE-STATE-STORE-');
  const given = {
    ...stream.state,
    key: (materialized.key as AnySerde | undefined) ?? stream.state.key,
    value: (materialized.value as AnySerde | undefined) ?? stream.state.value,
  };
  const state = given.isRekeyed ? build.partitionByKey(given, node) : given;
  const serdes = { key: state.key, value: state.value };
  const spec = build.keyValueStore(name, materialized as AnyMaterialized, serdes as never);
  const store = storeOnDemand(build, node, spec, materialized as AnyMaterialized);
  build.topology.addProcessor(node, () => steps.tableSource(store.name, store.traits), state.node);
  return new KTable(build, { ...state, node }, store.traits, store.view, materialized.name);
}
