/** Grouped and cogrouped streams and their aggregations: non-windowed, or over time, sliding or session windows. */
import { aggregate, aggregateSessions, aggregateWindows, reduction } from '../processors/aggregations.js';
import type { Aggregation, EmitStrategy, SessionMerger } from '../processors/aggregations.js';
import { aggregateSliding } from '../processors/sliding-windows.js';
import { passThrough } from '../processors/stream-steps.js';
import { storeView, windowStoreView } from '../processors/table-view.js';
import type { TableTraits, TableView } from '../processors/table-view.js';
import type { Windowed } from '../record.js';
import { StreamsError } from '../errors.js';
import { Serdes, internalSerde } from '../serdes.js';
import type { StoreSpec } from '../topology/nodes.js';
import type { AnyProcessor } from '../topology/processor.js';
import { SessionWindows, SlidingWindows, UnlimitedWindows } from '../windows.js';
import type { FixedWindows } from '../windows.js';
import { isVersioned, storedTraits } from './build.js';
import type { AnyMaterialized, AnySerde, Build, StreamState } from './build.js';
import type { Materialized } from './options.js';
import { KTable } from './table.js';
import type { WithDeletions } from './table.js';

type Aggregator<K, V, A> = (key: K, value: V, aggregate: A) => A;
type Reducer<V> = (aggregate: V, value: V) => V;

const COUNT: Aggregation = { initializer: () => 0, aggregator: (_key, _value, count) => (count as number) + 1 };
const counted = <K>(given: Materialized<K, number>): Materialized<K, number> => ({ value: Serdes.long, ...given });

/** A grouped stream and its aggregation. `name` is the name of its repartition topic. */
interface Group {
  readonly state: StreamState;
  readonly name: string | undefined;
  readonly aggregation: Aggregation;
}

/** Adds an aggregation and its store, after a repartition topic if the key has changed. */
function addAggregation<K, V>(
  build: Build,
  groups: readonly Group[],
  of: {
    readonly materialized: AnyMaterialized;
    readonly store: (name: string, state: StreamState) => StoreSpec;
    /** `operator` distinguishes the processors that share the store. */
    readonly supply: (store: string, aggregation: Aggregation, traits: TableTraits, operator: number) => AnyProcessor;
    readonly view: (store: string) => TableView;
    readonly key: (inner: AnySerde) => AnySerde;
    readonly windowGraceMs?: number;
    /** The results are final, so they have already waited for their window to close. */
    readonly isFinal?: boolean;
  },
): KTable<K, V> {
  const { topology } = build;
  const isSingleGroup = groups.length === 1;
  const generated = build.next(
    isSingleGroup ? 'KSTREAM-AGGREGATE-STATE-STORE-' : 'COGROUPKSTREAM-AGGREGATE-STATE-STORE-',
  );
  const store = of.materialized.name ?? generated;
  const traits = storedTraits();
  const added = groups.map(({ state: from, name, aggregation }, index) => {
    const node = build.next(isSingleGroup ? 'KSTREAM-AGGREGATE-' : 'COGROUPKSTREAM-AGGREGATE-');
    const repartition = name ?? (index === 0 ? store : node);
    const state = from.isRekeyed ? build.partitionByKey(from, repartition) : from;
    topology.addProcessor(node, () => of.supply(store, aggregation, traits, index), state.node);
    return { ...state, node };
  });
  const [first] = added as [StreamState];
  const topics = [...new Set(added.flatMap((state) => state.topics))];
  const keySerde = (of.materialized.key as AnySerde | undefined) ?? added.find(({ key }) => key !== undefined)?.key;
  topology.addStateStore(of.store(store, { ...first, key: keySerde }), ...added.map(({ node }) => node));
  if (of.isFinal !== true) for (const item of added) build.cacheUpdates(item.node, of.materialized, keySerde);
  let { node } = first;
  if (!isSingleGroup) {
    topology.copartition(topics);
    node = build.next('COGROUPKSTREAM-MERGE-');
    topology.addProcessor(node, passThrough, ...added.map((state) => state.node));
  }
  const key = of.key(keySerde ?? internalSerde);
  const value = of.materialized.value as AnySerde | undefined;
  const state = { node, key, value, topics, isRekeyed: false };
  return new KTable(build, state, traits, of.view(store), store, of.windowGraceMs);
}

/** The window stores, nodes and views of each kind of window, for one grouped stream or several. */
function addTimeWindows<K, A>(
  build: Build,
  groups: readonly Group[],
  windows: FixedWindows | SlidingWindows,
  emit: EmitStrategy,
  materialized: Materialized<K, A>,
): KTable<Windowed<K>, A> {
  const isSliding = windows instanceof SlidingWindows;
  const sizeMs = isSliding ? windows.timeDifferenceMs : windows.sizeMs;
  const retentionMs = (isSliding ? 2 * sizeMs : sizeMs) + windows.graceMs;
  return addAggregation(build, groups, {
    materialized: materialized as AnyMaterialized,
    store: (name, { key }) =>
      build.windowStore(name, materialized as AnyMaterialized, { key } as never, {
        retentionMs,
        spanMs: Math.max(1, sizeMs),
        listsRestored: emit === 'on-window-close',
      }),
    supply: (store, aggregation, traits, operator) =>
      isSliding
        ? aggregateSliding(store, windows, aggregation, traits, operator, emit)
        : aggregateWindows(store, windows, aggregation, traits, operator, emit),
    view: windowStoreView,
    key: (key) => Serdes.timeWindowed(key, sizeMs) as AnySerde,
    windowGraceMs: windows.graceMs,
    isFinal: emit === 'on-window-close',
  });
}

function addSessions<K, A>(
  build: Build,
  groups: readonly Group[],
  windows: SessionWindows,
  merge: SessionMerger,
  emit: EmitStrategy,
  materialized: Materialized<K, A>,
): KTable<Windowed<K>, A> {
  const needMs = windows.inactivityGapMs + windows.graceMs;
  return addAggregation(build, groups, {
    materialized: materialized as AnyMaterialized,
    store: (name, { key }) =>
      build.sessionStore(name, materialized as AnyMaterialized, { key } as never, needMs, emit === 'on-window-close'),
    supply: (store, aggregation, traits, operator) =>
      aggregateSessions(store, windows, aggregation, merge, traits, operator, emit),
    view: windowStoreView,
    key: (key) => Serdes.sessionWindowed(key) as AnySerde,
    windowGraceMs: needMs,
    isFinal: emit === 'on-window-close',
  });
}

function addPlain<K, A>(build: Build, groups: readonly Group[], materialized: Materialized<K, A>): KTable<K, A> {
  return addAggregation(build, groups, {
    materialized: materialized as AnyMaterialized,
    store: (name, { key }) => build.keyValueStore(name, materialized as AnyMaterialized, { key } as never),
    supply: aggregate,
    view: (store) => storeView(store, isVersioned(materialized)),
    key: sameKey,
  });
}

const sameKey = (key: AnySerde): AnySerde => key;

/** A stream grouped by key for aggregation, as returned by `groupByKey` and `groupBy`. */
export class KGroupedStream<K, V> {
  /** @internal */
  constructor(
    private readonly build: Build,
    private readonly state: StreamState,
    private readonly name: string | undefined,
  ) {}

  /** Counts the records of each key. */
  count(materialized: Materialized<K, number> = {}): KTable<K, number> {
    return this.#aggregate(COUNT, counted(materialized));
  }

  /** Combines the values of each key into one value of the same type. */
  reduce(reducer: Reducer<V>, materialized: Materialized<K, V> = {}): KTable<K, V> {
    const value = materialized.value ?? (this.state.value as never);
    return this.#aggregate(reduction(reducer as never), { ...materialized, value });
  }

  /** Aggregates the values of each key, starting from the result of `initializer`. */
  aggregate<A>(
    initializer: () => A,
    aggregator: Aggregator<K, V, A>,
    materialized: Materialized<K, A> = {},
  ): KTable<K, A> {
    return this.#aggregate({ initializer, aggregator: aggregator as never }, materialized);
  }

  /** Groups the records of each key further into time, sliding or session windows. */
  windowedBy(windows: FixedWindows | SlidingWindows): TimeWindowedKStream<K, V>;
  /** Groups the records of each key into sessions, which are separated by inactivity. */
  windowedBy(windows: SessionWindows): SessionWindowedKStream<K, V>;
  windowedBy(
    windows: FixedWindows | SlidingWindows | SessionWindows,
  ): TimeWindowedKStream<K, V> | SessionWindowedKStream<K, V> {
    if (windows instanceof SessionWindows)
      return new SessionWindowedKStream(this.build, this.state, this.name, windows, 'on-window-update');
    return new TimeWindowedKStream(this.build, this.state, this.name, windows, 'on-window-update');
  }

  /** Starts a cogroup, which aggregates several grouped streams into one table. Each stream has its own aggregator. */
  cogroup<A>(aggregator: Aggregator<K, V, A>): CogroupedKStream<K, A> {
    return new CogroupedKStream<K, A>(this.build, []).cogroup(this, aggregator);
  }

  /** @internal */
  group(aggregation: Aggregation): Group {
    return { state: this.state, name: this.name, aggregation };
  }

  #aggregate<A>(aggregation: Aggregation, materialized: Materialized<K, A>): KTable<K, A> {
    return addPlain(this.build, [this.group(aggregation)], materialized);
  }
}

/** A grouped stream in time windows or sliding windows, as returned by `windowedBy`. */
export class TimeWindowedKStream<K, V> {
  /** @internal */
  constructor(
    private readonly build: Build,
    private readonly state: StreamState,
    private readonly name: string | undefined,
    private readonly windows: FixedWindows | SlidingWindows,
    private readonly emit: EmitStrategy,
  ) {}

  /** Chooses whether to emit a result on every update, or once when its window closes. */
  emitStrategy(emit: EmitStrategy): TimeWindowedKStream<K, V> {
    if (emit === 'on-window-close' && this.windows instanceof UnlimitedWindows)
      throw new StreamsError(
        'TOPOLOGY',
        'An unlimited window never closes, so its results can only be emitted on every update',
      );
    return new TimeWindowedKStream(this.build, this.state, this.name, this.windows, emit);
  }

  /** Counts the records of each key and window. */
  count(materialized: Materialized<K, number> = {}): KTable<Windowed<K>, number> {
    return this.#aggregate(COUNT, counted(materialized));
  }

  /** Combines the values of each key and window into one value of the same type. */
  reduce(reducer: Reducer<V>, materialized: Materialized<K, V> = {}): KTable<Windowed<K>, V> {
    const value = materialized.value ?? (this.state.value as never);
    return this.#aggregate(reduction(reducer as never), { ...materialized, value });
  }

  /** Aggregates the values of each key and window, starting from the result of `initializer`. */
  aggregate<A>(
    initializer: () => A,
    aggregator: Aggregator<K, V, A>,
    materialized: Materialized<K, A> = {},
  ): KTable<Windowed<K>, A> {
    return this.#aggregate({ initializer, aggregator: aggregator as never }, materialized);
  }

  #aggregate<A>(aggregation: Aggregation, materialized: Materialized<K, A>): KTable<Windowed<K>, A> {
    const group = { state: this.state, name: this.name, aggregation };
    return addTimeWindows(this.build, [group], this.windows, this.emit, materialized);
  }
}

/** A session-windowed stream that emits only final results, so its tables have no deletions. */
export interface FinalSessionsKStream<K, V> {
  /** Counts the records of each session. */
  count(materialized?: Materialized<K, number>): KTable<Windowed<K>, number>;
  /** Combines the values of each session into one value of the same type. */
  reduce(reducer: Reducer<V>, materialized?: Materialized<K, V>): KTable<Windowed<K>, V>;
  /** Aggregates the values of each session. `merger` combines the aggregates of merged sessions. */
  aggregate<A>(
    initializer: () => A,
    aggregator: Aggregator<K, V, A>,
    merger: (key: K, first: A, second: A) => A,
    materialized?: Materialized<K, A>,
  ): KTable<Windowed<K>, A>;
}

/** A grouped stream in session windows. A session that is merged into another is deleted from the result. */
export class SessionWindowedKStream<K, V> {
  /** @internal */
  constructor(
    private readonly build: Build,
    private readonly state: StreamState,
    private readonly name: string | undefined,
    private readonly windows: SessionWindows,
    private readonly emit: EmitStrategy,
  ) {}

  /** Chooses whether to emit a result on every update, or once when its session closes. */
  emitStrategy(emit: 'on-window-close'): FinalSessionsKStream<K, V> & SessionWindowedKStream<K, V>;
  /** Chooses whether to emit a result on every update, or once when its session closes. */
  emitStrategy(emit: EmitStrategy): SessionWindowedKStream<K, V>;
  emitStrategy(emit: EmitStrategy): SessionWindowedKStream<K, V> {
    return new SessionWindowedKStream(this.build, this.state, this.name, this.windows, emit);
  }

  /** Counts the records of each session. */
  count(materialized: Materialized<K, number> = {}): KTable<Windowed<K>, number> & WithDeletions {
    return this.#aggregate(COUNT, (_key, a, b) => (a as number) + (b as number), counted(materialized));
  }

  /** Combines the values of each session into one value of the same type. */
  reduce(reducer: Reducer<V>, materialized: Materialized<K, V> = {}): KTable<Windowed<K>, V> & WithDeletions {
    const value = materialized.value ?? (this.state.value as never);
    const merge = (_key: unknown, a: unknown, b: unknown) => (a === null ? b : reducer(a as V, b as V));
    return this.#aggregate(reduction(reducer as never), merge, { ...materialized, value });
  }

  /**
   * Aggregates the values of each session. `merger` combines the aggregates of sessions that are merged by an
   * out-of-order record.
   */
  aggregate<A>(
    initializer: () => A,
    aggregator: Aggregator<K, V, A>,
    merger: (key: K, first: A, second: A) => A,
    materialized: Materialized<K, A> = {},
  ): KTable<Windowed<K>, A> & WithDeletions {
    return this.#aggregate({ initializer, aggregator: aggregator as never }, merger as never, materialized);
  }

  #aggregate<A>(
    aggregation: Aggregation,
    merge: SessionMerger,
    materialized: Materialized<K, A>,
  ): KTable<Windowed<K>, A> & WithDeletions {
    const group = { state: this.state, name: this.name, aggregation };
    return addSessions(this.build, [group], this.windows, merge, this.emit, materialized) as never;
  }
}

/** Several grouped streams that are aggregated into one table. */
export class CogroupedKStream<K, A> {
  /** @internal */
  constructor(
    private readonly build: Build,
    private readonly groups: readonly Group[],
  ) {}

  /** Adds another stream, grouped by the same key. */
  cogroup<V>(grouped: KGroupedStream<K, V>, aggregator: Aggregator<K, V, A>): CogroupedKStream<K, A> {
    const aggregation = { initializer: () => null, aggregator: aggregator as never };
    return new CogroupedKStream(this.build, [...this.groups, grouped.group(aggregation)]);
  }

  /** Aggregates all streams into one table, starting from the result of `initializer` for each key. */
  aggregate(initializer: () => A, materialized: Materialized<K, A> = {}): KTable<K, A> {
    return addPlain(this.build, this.#from(initializer), materialized);
  }

  /** Groups the records of each key further into time, sliding or session windows. */
  windowedBy(windows: FixedWindows | SlidingWindows): TimeWindowedCogroupedKStream<K, A>;
  /** Groups the records of each key into sessions, which are separated by inactivity. */
  windowedBy(windows: SessionWindows): SessionWindowedCogroupedKStream<K, A>;
  windowedBy(
    windows: FixedWindows | SlidingWindows | SessionWindows,
  ): TimeWindowedCogroupedKStream<K, A> | SessionWindowedCogroupedKStream<K, A> {
    const { build } = this;
    if (windows instanceof SessionWindows) {
      const sessions: SessionWindowedCogroupedKStream<K, A> = {
        aggregate: (initializer, merger, materialized = {}) =>
          addSessions(
            build,
            this.#from(initializer),
            windows,
            merger as never,
            'on-window-update',
            materialized,
          ) as never,
      };
      return sessions;
    }
    const windowed: TimeWindowedCogroupedKStream<K, A> = {
      aggregate: (initializer, materialized = {}) =>
        addTimeWindows(build, this.#from(initializer), windows, 'on-window-update', materialized),
    };
    return windowed;
  }

  #from(initializer: () => A): readonly Group[] {
    return this.groups.map((group) => ({ ...group, aggregation: { ...group.aggregation, initializer } }));
  }
}

/** A cogroup in time windows or sliding windows. */
export interface TimeWindowedCogroupedKStream<K, A> {
  /** Aggregates all streams into one table, with a row for each key and window. */
  aggregate(initializer: () => A, materialized?: Materialized<K, A>): KTable<Windowed<K>, A>;
}

/** A cogroup in session windows. */
export interface SessionWindowedCogroupedKStream<K, A> {
  /** `merger` combines the aggregates of sessions that are merged by an out-of-order record. */
  aggregate(
    initializer: () => A,
    merger: (key: K, first: A, second: A) => A,
    materialized?: Materialized<K, A>,
  ): KTable<Windowed<K>, A> & WithDeletions;
}
