/**
 * Topologies described as data, which both @barnabas/streams and Apache Kafka's own library can run (oracle/Oracle.java
 * reads the same format). Generates random topologies, and runs them with our library.
 */
import { SeededRandom } from '@barnabas/common';
import {
  JoinWindows,
  Serdes,
  SessionWindows,
  SlidingWindows,
  StreamsBuilder,
  Suppressed,
  TimeWindows,
  TopologyTestDriver,
  UnlimitedWindows,
} from '@barnabas/streams';
import type { GlobalKTable, KGroupedStream, KStream, KTable, Windowed } from '@barnabas/streams';

export interface Step {
  readonly op: string;
  readonly [argument: string]: string | number | boolean;
}

export type InputRow = readonly [topic: string, key: string | null, value: string | null, timestamp: number];
export type OutputRow = readonly [key: string | null, value: string | null, timestamp: number];

/** A store query after the last record. Windows and sessions are read for one key, or (`all`) for every key. */
export interface Read {
  readonly store: string;
  readonly kind: 'key-value' | 'window' | 'session';
  readonly isBackward: boolean;
  /** Undefined: all keys. */
  readonly key?: string;
  readonly from: number;
  readonly to: number;
}

export interface Case {
  /** Later steps name earlier ones by number. */
  readonly steps: readonly Step[];
  readonly records: readonly InputRow[];
  readonly outputs: readonly string[];
  readonly reads?: readonly Read[];
  /** Our library gets explicit serdes only for named stores of topics. */
  readonly isByDefault?: boolean;
  /** With the optimizations that both libraries have. */
  readonly isOptimized?: boolean;
  readonly describe?: boolean;
}

export interface CaseResult {
  readonly outputs?: Readonly<Record<string, readonly OutputRow[]>>;
  /** For each read its entries: key, or key@start of a window or session, and value. */
  readonly reads?: readonly (readonly (readonly [key: string, value: string])[])[];
  readonly error?: string;
  readonly description?: string;
}

type Stream = KStream<string | null, string | null>;
type Table = KTable<string, string>;

const TEXT = { key: Serdes.string, value: Serdes.string };
/** Serde options. The default is text. */
type Text = Partial<typeof TEXT>;
const join = (a: string | null, b: string | null) => `(${a},${b})`;
const firstCharacter = (value: string | null) => (value === null || value === '' ? null : value.slice(0, 1));
const isEven = (value: string | null) => value !== null && value.length % 2 === 0;
const add = (sum: string, value: string | null) => `${sum}${value}`.slice(-40);

export async function runWithBarnabas(test: Case): Promise<CaseResult> {
  const builder = new StreamsBuilder(test.isOptimized === true ? { topologyOptimization: 'all' } : {});
  const made: unknown[] = [];
  const given = test.isByDefault === true ? {} : TEXT;
  for (const step of test.steps) made.push(make(builder, step, made, given));
  const topology = builder.build();
  const driver = new TopologyTestDriver(topology, { initialWallClockTime: 0 });
  for (const [topic, key, value, timestamp] of test.records)
    driver.createInputTopic(topic).pipeInput(key, value, timestamp);
  const outputs = test.outputs.map((name) => {
    const rows = driver.createOutputTopic(name).readRecordsToList();
    return [name, rows.map(({ key, value, timestamp }) => [key, value, timestamp] as const)];
  });
  const reads: [string, string][][] = [];
  for (const read of test.reads ?? []) reads.push(await entriesOf(driver, read));
  driver.close();
  return {
    outputs: Object.fromEntries(outputs),
    ...(test.reads === undefined ? {} : { reads }),
    ...(test.describe === true ? { description: String(topology.describe()) } : {}),
  };
}

async function toArray<T>(entries: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = [];
  for await (const entry of entries) all.push(entry);
  return all;
}

async function entriesOf(driver: TopologyTestDriver, read: Read): Promise<[string, string][]> {
  const { store, kind, isBackward, key, from, to } = read;
  if (kind === 'key-value') {
    const values = driver.getKeyValueStore<string, string>(store);
    if (key === undefined) return toArray(isBackward ? values.reverseAll() : values.all());
    return toArray(isBackward ? values.reverseRange(key, 'y') : values.range(key, 'y'));
  }
  if (kind === 'session') {
    const sessions = driver.getSessionStore<string, string>(store);
    const of = key ?? 'x';
    const sessionEntries = isBackward
      ? sessions.backwardFindSessions(of, from, to)
      : sessions.findSessions(of, from, to);
    return sessionEntries.map(([{ window }, value]) => [`${of}@${window.start}/${window.end}`, value]);
  }
  const windows = driver.getWindowStore<string, string>(store);
  if (key !== undefined) {
    const windowEntries = isBackward ? windows.backwardFetch(key, from, to) : windows.fetch(key, from, to);
    return windowEntries.map(({ start, value }) => [`${key}@${start}`, value]);
  }
  const all = await toArray(isBackward ? windows.backwardFetchAll(from, to) : windows.fetchAll(from, to));
  // Such reads promise an order within each key only.
  all.sort(([a], [b]) => (a === b ? 0 : a < b ? -1 : 1));
  return all.map(([of, start, value]) => [`${of}@${start}`, value]);
}

const graceOptions = ({ grace }: Step) => (grace === undefined ? {} : { gracePeriodMs: grace as number });

function make(builder: StreamsBuilder, step: Step, made: readonly unknown[], text: Text): unknown {
  const at = (argument: string) => made[step[argument] as number];
  const stream = (argument = 'from') => at(argument) as Stream;
  const table = (argument = 'from') => at(argument) as Table;
  const topic = String(step.topic);
  switch (step.op) {
    case 'stream':
      return builder.stream(topic);
    case 'table':
      if (step.history === undefined) return builder.table(topic);
      return builder.table(topic, TEXT, {
        ...text,
        name: `s${made.length}`,
        historyRetentionMs: step.history as number,
      });
    case 'globalTable':
      return builder.globalTable(topic);
    case 'filter':
      return stream().filter((_key, value) => isEven(value));
    case 'filterNot':
      return stream().filterNot((_key, value) => isEven(value));
    case 'mapValues':
      return stream().mapValues((value) => (value === null ? 'nil' : `${value}'`));
    case 'mapNull':
      return stream().mapValues((value) => (isEven(value) ? value : null));
    case 'map':
      return stream().map((key, value) => [firstCharacter(value), `${key}:${value}`]);
    case 'selectKey':
      return stream().selectKey((_key, value) => firstCharacter(value));
    case 'flatMapValues':
      return stream().flatMapValues((value) => (value === null ? [] : [value, value + value]));
    case 'merge':
      return stream().merge(stream('other'));
    case 'branch': {
      const split = stream().split(`b${made.length}-`);
      return split
        .branch((_key, value) => isEven(value), 'even')
        .defaultBranch('odd')
        .get(String(step.take));
    }
    case 'repartition':
      return stream().repartition(text as never);
    case 'toTable':
      return stream().toTable(text as never);
    case 'to':
      return stream().to(topic, text as never);
    case 'aggregate':
      return aggregate(stream().groupByKey(text as never) as never, step, text);
    case 'windows':
      return windows(stream().groupByKey(text as never) as never, step, text);
    case 'joinStreams': {
      const window = JoinWindows.ofTimeDifferenceAndGrace(0, step.grace as number)
        .after(step.after as number)
        .before(step.before as number);
      const joined = (text.key === undefined ? {} : { ...text, otherValue: Serdes.string }) as never;
      if (step.kind === 'left')
        return stream().leftJoin(stream('other') as KStream<string | null, string>, join, window, joined);
      if (step.kind === 'outer')
        return stream().outerJoin(stream('other') as KStream<string | null, string>, join, window, joined);
      return stream().join(stream('other'), join, window, joined);
    }
    case 'joinTable':
      if (step.kind === 'left')
        return (stream() as KStream<string, string>).leftJoin(table('other'), join, graceOptions(step));
      return (stream() as KStream<string, string>).join(table('other'), join, graceOptions(step));
    case 'joinGlobal': {
      const other = at('other') as GlobalKTable<string, string>;
      const keyOf = (_key: string | null, value: string | null) => firstCharacter(value);
      return step.kind === 'left' ? stream().leftJoin(other, keyOf, join) : stream().join(other, keyOf, join);
    }
    case 'toStream':
      return table().toStream();
    case 'tableFilter':
      return table().filter((_key, value) => isEven(value));
    case 'tableMapValues':
      return table().mapValues((value) => `${value}'`);
    case 'tableMapNull':
      return table().mapValues((value) => (isEven(value) ? value : null));
    case 'suppress': {
      const limit = {
        whenFull: 'emit-early' as const,
        ...(step.most === undefined ? {} : { maxRecords: step.most as number }),
      };
      return table().suppress(Suppressed.untilTimeLimit(step.wait as number, limit));
    }
    case 'tableFilterStored':
      return table().filter((_key, value) => isEven(value), { ...text, name: `s${made.length}` });
    case 'regroup': {
      const grouped = table().groupBy((_key, value) => [firstCharacter(value) as string, value], text);
      if (step.how === 'count') return grouped.count().mapValues(String, text);
      return grouped.reduce(
        (sum, value) => add(sum, `+${value}`),
        (sum, value) => add(sum, `-${value}`),
        text,
      );
    }
    case 'joinTables': {
      const materialized = step.stored === true ? { ...text, name: `s${made.length}` } : undefined;
      if (step.kind === 'left') return table().leftJoin(table('other'), join, materialized);
      if (step.kind === 'outer') return table().outerJoin(table('other'), join, materialized);
      return table().join(table('other'), join, materialized);
    }
    case 'joinForeign': {
      const materialized = step.stored === true ? { ...text, name: `s${made.length}` } : undefined;
      return step.kind === 'left'
        ? table().leftJoin(table('other'), firstCharacter, join, materialized)
        : table().join(table('other'), firstCharacter, join, materialized);
    }
    case 'cogroup':
      return cogroup(stream(), stream('other'), step, text);
    default:
      throw new Error(`no such step: ${step.op}`);
  }
}

/** Names the store if the case reads it. */
const stored = ({ store, retention }: Step, text: Text) => ({
  ...text,
  ...(store === undefined ? {} : { name: String(store) }),
  ...(retention === undefined ? {} : { retentionMs: retention as number }),
});

function aggregate(grouped: KGroupedStream<string, string>, step: Step, text: Text): Table {
  if (step.how === 'count') return grouped.count().mapValues(String, text);
  if (step.how === 'reduce') return grouped.reduce(add, stored(step, text));
  return grouped.aggregate(
    () => '<',
    (_key, value, sum) => add(sum, value),
    stored(step, text),
  );
}

function cogroup(from: Stream, other: Stream, step: Step, text: Text): KStream<string, string | null> {
  const both = (from.groupByKey(text as never) as KGroupedStream<string, string>)
    .cogroup<string>((_key, value, sum) => add(sum, value))
    .cogroup(other.groupByKey(text as never) as KGroupedStream<string, string>, (_key, value, sum) =>
      add(sum, `${value}!`),
    );
  const start = () => '<';
  if (step.kind === 'plain') return both.aggregate(start, text).toStream() as never;
  const [size, grace] = [step.size as number, step.grace as number];
  const table =
    step.kind === 'session'
      ? both
          .windowedBy(SessionWindows.ofInactivityGapAndGrace(size, grace))
          .aggregate(start, (_key, a, b) => add(a, b), text)
      : both.windowedBy(TimeWindows.ofSizeAndGrace(size, grace)).aggregate(start, text);
  return table.toStream(({ key, window }) => `${key}@${window.start}/${window.end}`) as never;
}

function windows(grouped: KGroupedStream<string, string>, step: Step, text: Text): KStream<string, string | null> {
  const [size, grace] = [step.size as number, step.grace as number];
  const sum = (_key: string, value: string, total: string) => add(total, value);
  const isReduced = step.how === 'reduce';
  const emit = step.emit === 'close' ? 'on-window-close' : 'on-window-update';
  const kept = stored(step, text);
  let table: KTable<Windowed<string>, string>;
  if (step.kind === 'session') {
    const windowed = grouped.windowedBy(SessionWindows.ofInactivityGapAndGrace(size, grace)).emitStrategy(emit);
    table = isReduced
      ? windowed.reduce(add, kept)
      : windowed.aggregate(
          () => '<',
          sum,
          (_key, a, b) => add(a, b),
          kept,
        );
  } else if (step.kind === 'unlimited') {
    const windowed = grouped.windowedBy(UnlimitedWindows.of().startOn(size));
    table = isReduced ? windowed.reduce(add, kept) : windowed.aggregate(() => '<', sum, kept);
    // The maximum timestamp is a different number in Java.
    return table.toStream(({ key, window }) => `${key}@${window.start}`) as never;
  } else {
    const kind =
      step.kind === 'sliding'
        ? SlidingWindows.ofTimeDifferenceAndGrace(size, grace)
        : TimeWindows.ofSizeAndGrace(size, grace).advanceBy(step.advance as number);
    const windowed = grouped.windowedBy(kind).emitStrategy(emit);
    table = isReduced ? windowed.reduce(add, kept) : windowed.aggregate(() => '<', sum, kept);
  }
  if (step.suppress === true) table = table.suppress(Suppressed.untilWindowCloses());
  return table.toStream(({ key, window }) => `${key}@${window.start}/${window.end}`) as never;
}

/** A random topology of a few steps, with records that are late, equal in time, without key or without value. */
export function randomCase(seed: number): Case {
  const random = new SeededRandom(seed);
  const pick = <T>(of: readonly T[]): T => of[random.below(of.length)] as T;
  const steps: Step[] = [];
  const streams: number[] = [];
  const tables: number[] = [];
  // Tables that buffer several updates of a key. The libraries emit different old values for them (docs/streams.md).
  const held: number[] = [];
  const add = (step: Step, kind: number[] | undefined): number => {
    kind?.push(steps.push(step) - 1);
    if (kind === undefined) steps.push(step);
    return steps.length - 1;
  };
  add({ op: 'stream', topic: 'a' }, streams);
  add({ op: 'stream', topic: 'b' }, streams);
  add({ op: 'table', topic: 't', ...(random.below(3) === 0 ? { history: pick([0, 5, 20, 100]) } : {}) }, tables);
  add({ op: 'table', topic: 'u' }, tables);
  const stores: Pick<Read, 'store' | 'kind'>[] = [];
  const keep = (kind: Read['kind']): string => {
    const store = `kept${stores.length}`;
    stores.push({ store, kind });
    return store;
  };
  const global = random.below(4) === 0 ? add({ op: 'globalTable', topic: 'g' }, undefined) : undefined;

  const randomSize = () => pick([1, 5, 10, 20]);
  const grace = () => pick([0, 3, 10, 50]);
  const makeWindows = (from: number) => {
    const kind = pick(['time', 'session', 'sliding', 'unlimited']);
    const sizeMs = randomSize();
    const advance = kind === 'time' && random.below(2) === 0 ? Math.max(1, Math.floor(sizeMs / 2)) : sizeMs;
    const suppress = random.below(4) === 0;
    const emit = kind !== 'unlimited' && !suppress && random.below(2) === 0 ? 'close' : 'update';
    const store = keep(kind === 'session' ? 'session' : 'window');
    const how = pick(['reduce', 'aggregate']);
    // Kafka has no final result of sliding windows that leave the store before they close.
    const retention = kind === 'sliding' && emit === 'close' ? { retention: 100_000 } : {};
    const windows = { op: 'windows', kind, size: sizeMs, advance, grace: grace(), suppress, emit, ...retention };
    add({ ...windows, from, how, store }, streams);
  };
  const makers: (() => void)[] = [
    () =>
      add(
        {
          op: pick(['filter', 'filterNot', 'mapValues', 'mapNull', 'map', 'selectKey', 'flatMapValues', 'repartition']),
          from: pick(streams),
        },
        streams,
      ),
    () => add({ op: 'branch', from: pick(streams), take: pick(['even', 'odd']) }, streams),
    () => add({ op: 'merge', from: pick(streams), other: pick(streams) }, streams),
    () => add({ op: 'toTable', from: pick(streams) }, tables),
    () => {
      const how = pick(['count', 'reduce', 'aggregate']);
      add(
        { op: 'aggregate', from: pick(streams), how, ...(how === 'count' ? {} : { store: keep('key-value') }) },
        tables,
      );
    },
    () => makeWindows(pick(streams)),
    () => {
      const kind = pick(['inner', 'left', 'outer']);
      add(
        {
          op: 'joinStreams',
          from: pick(streams),
          other: pick(streams),
          kind,
          before: randomSize(),
          after: randomSize(),
          grace: grace(),
        },
        streams,
      );
    },
    () => {
      const other = pick([...tables, ...held]);
      const history = steps[other]?.history as number | undefined;
      const graces = [0, 5, 20, 100].filter((ms) => history !== undefined && ms <= history && random.below(2) === 0);
      const delay = graces.length === 0 ? {} : { grace: pick(graces) };
      add({ op: 'joinTable', from: pick(streams), other, kind: pick(['inner', 'left']), ...delay }, streams);
    },
    () =>
      global !== undefined &&
      add({ op: 'joinGlobal', from: pick(streams), other: global, kind: pick(['inner', 'left']) }, streams),
    () => add({ op: 'toStream', from: pick([...tables, ...held]) }, streams),
    () =>
      add(
        { op: pick(['tableFilter', 'tableMapValues', 'tableMapNull', 'tableFilterStored']), from: pick(tables) },
        tables,
      ),
    () => {
      const from = pick(tables.filter((at) => steps[at]?.history === undefined));
      const max = random.below(2) === 0 ? {} : { most: 1 + random.below(3) };
      const wait = pick([0, 5, 20, 100]);
      add({ op: 'suppress', from, wait, ...max }, wait === 0 ? tables : held);
    },
    () => add({ op: 'regroup', from: pick(tables), how: pick(['count', 'reduce']) }, tables),
    () => {
      const from = pick(tables);
      // The libraries emit different old values for a table that is joined with itself (docs/streams.md).
      const other = pick(tables.filter((at) => at !== from));
      const kind = pick(['inner', 'left', 'outer']);
      add({ op: 'joinTables', from, other, kind, stored: random.below(2) === 0 }, tables);
    },
    () =>
      add(
        {
          op: 'joinForeign',
          from: pick(tables),
          other: pick(tables),
          kind: pick(['inner', 'left']),
          stored: random.below(2) === 0,
        },
        tables,
      ),
    () =>
      add(
        {
          op: 'cogroup',
          from: pick(streams),
          other: pick(streams),
          kind: pick(['plain', 'time', 'session']),
          size: randomSize(),
          grace: grace(),
        },
        streams,
      ),
  ];
  // Windows need many records of one stream before they differ.
  const isWindowed = random.below(3) === 0;
  if (isWindowed) makeWindows(0);
  else for (let count = 1 + random.below(4); count > 0; count--) pick(makers)();

  const outputs: string[] = [];
  const write = (from: number) => {
    outputs.push(`out${outputs.length}`);
    steps.push({ op: 'to', from, topic: outputs.at(-1) as string });
  };
  write(streams.at(-1) as number);
  const last = Math.max(...tables, ...held);
  if (last > 3) {
    steps.push({ op: 'toStream', from: last });
    write(steps.length - 1);
  }

  const topics = isWindowed ? ['a'] : ['a', 'b', 't', 'u', ...(global === undefined ? [] : ['g', 'g'])];
  let time = random.below(30);
  const records = Array.from({ length: 5 + random.below(20) }, (): InputRow => {
    time += pick([0, 1, 1, 3, 8, 40]);
    const timeMs = random.below(4) === 0 ? Math.max(0, time - random.below(30)) : time;
    const key = random.below(12) === 0 ? null : pick(['x', 'y', 'z']);
    const value = random.below(7) === 0 ? null : `${pick(['x', 'y', 'z'])}${random.below(100)}`;
    return [pick(topics), key, value, timeMs];
  });
  const reads = stores.flatMap(({ store, kind }) =>
    [false, true].flatMap((isBackward) => {
      const from = random.below(time + 1);
      const range = { store, kind, isBackward, from, to: from + random.below(60) };
      return [{ ...range, key: pick(['x', 'y']) }, kind === 'session' ? { ...range, key: 'z' } : range];
    }),
  );
  const isOptimized = random.below(3) === 0;
  const isByDefault = random.below(3) === 0;
  const options = { ...(isOptimized ? { isOptimized } : {}), ...(isByDefault ? { isByDefault } : {}) };
  return { steps, records, outputs, ...(reads.length === 0 ? {} : { reads }), ...options };
}
