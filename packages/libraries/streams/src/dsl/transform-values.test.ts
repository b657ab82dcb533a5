import { Serdes, Stores, StreamsBuilder, TopologyTestDriver } from '../index.js';
import type { KTable, KeyValueStore, Materialized, ValueTransformerWithKey } from '../index.js';

const text = { key: Serdes.string, value: Serdes.string };
const UPDATES = [
  ['ann', 'tea'],
  ['ann', 'rye'],
  ['bob', 'tea'],
  ['ann', null],
] as const;

/** Counts the values of each key, and keeps a row for keys that were deleted. */
class Counted implements ValueTransformerWithKey<string, string, string> {
  #counts: KeyValueStore<string, number> | undefined;

  init(context: Parameters<NonNullable<ValueTransformerWithKey<string, string, string>['init']>>[0]): void {
    this.#counts = context.getStateStore('seen');
  }

  transform(key: string, value: string | null): string {
    const count = this.#counts?.get(key) ?? 0;
    if (value === null) return `none after ${count}`;
    this.#counts?.put(key, count + 1);
    return `${value} ${count + 1}`;
  }
}

function results(
  use: (table: KTable<string, string>, builder: StreamsBuilder) => void,
  materialized?: Materialized<string, string>,
  visitors: readonly string[] = [],
) {
  const builder = new StreamsBuilder();
  builder.addStateStore(Stores.keyValueStore('seen', Serdes.string, Serdes.integer));
  const table = builder.table('people', text);
  use(
    table.transformValues(() => new Counted(), { stores: ['seen'], ...(materialized && { materialized }) }),
    builder,
  );
  const driver = new TopologyTestDriver(builder.build());
  const people = driver.createInputTopic('people', text);
  for (const [key, value] of UPDATES) people.pipeInput(key, value as string);
  for (const key of visitors) driver.createInputTopic('visits', text).pipeInput(key, 'hello');
  return driver.createOutputTopic('out', text).readKeyValuesToList();
}

test('transformValues on a table can use a state store, and also sees deleted rows', () => {
  expect(results((table) => table.toStream().to('out', text))).toEqual([
    ['ann', 'tea 1'],
    ['ann', 'rye 2'],
    ['bob', 'tea 1'],
    ['ann', 'none after 2'],
  ]);
});

test.each([
  // A lookup transforms the values again. eve never had a value.
  [undefined, ['none after 2', 'tea 2', 'none after 0']],
  [{ name: 'kept', ...text }, ['none after 2', 'tea 1', 'null']],
])(
  'a join reads transformValues results from the store if materialized, and otherwise recomputes them: %j',
  (materialized, found) => {
    const join = (table: KTable<string, string>, builder: StreamsBuilder) =>
      builder
        .stream('visits', text)
        .leftJoin(table, (_visit, value) => String(value), text)
        .to('out', text);
    expect(results(join, materialized, ['ann', 'bob', 'eve']).map(([, value]) => value)).toEqual(found);
  },
);

test('an aggregation after transformValues subtracts the same transformed values that it added earlier', () => {
  const count = (table: KTable<string, string>) =>
    table
      .groupBy((_key, value) => [value.slice(0, 3), value], text)
      .count()
      .toStream()
      .mapValues(String)
      .to('out', text);
  const last = new Map(results(count, { name: 'kept', ...text }));
  expect(Object.fromEntries(last)).toEqual({ tea: '1', rye: '0', non: '1' });
});
