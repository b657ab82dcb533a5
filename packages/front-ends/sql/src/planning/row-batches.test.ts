/** Persistent tables over random rows. Batching must not change the results. */
import { Serdes, StreamsBuilder, TopologyTestDriver } from '@barnabas/streams';
import type { FailedRecord } from '@barnabas/streams';
import * as fc from 'fast-check';
import { stringifyJson } from '@barnabas/protocol';
import { parseStatements } from '../language/parser.js';
import { BIGINT, DOUBLE, JSON_TYPE, TIMESTAMP, VARCHAR } from '../values/types.js';
import type { Relation } from './relation.js';
import { plan } from './union.js';

const COLUMNS = { team: VARCHAR, place: JSON_TYPE, whole: BIGINT, part: DOUBLE, word: VARCHAR, due: TIMESTAMP };
const FACTS: Relation = {
  name: 'facts',
  kind: 'STREAM',
  topic: 'facts',
  valueFormat: 'json',
  keyFormat: 'text',
  partitions: 1,
  timestamp: undefined,
  columns: Object.entries(COLUMNS).map(([name, type]) => ({ name, type, isKey: false })),
};
const BYTES = { key: Serdes.bytes, value: Serdes.bytes };

class PersistentTable {
  readonly rows = new Map<string, string>();
  changes = 0;
  readonly leftOut: string[] = [];
  readonly #driver: TopologyTestDriver;

  constructor(sql: string, isBatched: boolean) {
    const [parsed] = parseStatements(sql);
    if (parsed?.statement.kind !== 'select') throw new Error('no query');
    const builder = new StreamsBuilder();
    const catalog = () => FACTS;
    plan(parsed.statement.select, { builder, catalog, isPersistent: true, isBatched }).output.foreach((key, row) => {
      this.changes += 1;
      this.rows.set(stringifyJson(key), stringifyJson(row));
    });
    // Like a persistent query, it counts the rows that it skips.
    const onFailure = ({ error }: FailedRecord) => {
      this.leftOut.push(error.message);
      return 'continue' as const;
    };
    this.#driver = new TopologyTestDriver(builder.build(), { commitsEachRecord: !isBatched, onFailure });
  }

  add(row: object, timestamp: number): void {
    this.#driver.createInputTopic('facts', BYTES).pipeInput(null, Buffer.from(stringifyJson(row)), timestamp);
  }

  commit(): void {
    this.#driver.commit();
  }
}

const orNull = <T>(some: fc.Arbitrary<T>) => fc.option(some, { freq: 5 });
const fact = fc.record({
  row: fc.record({
    team: orNull(fc.constantFrom('a', 'b')),
    place: fc.constantFrom(null, 1, '1', { x: 1 }),
    whole: orNull(fc.oneof(fc.integer({ min: -9, max: 9 }), fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n))),
    part: orNull(fc.oneof(fc.constantFrom(0.1, 0.2, 1e300, -0, 'NaN', 'Infinity'), fc.double({ noNaN: true }))),
    word: orNull(fc.string({ maxLength: 3 })),
    due: orNull(fc.integer({ min: 0, max: 9e12 })),
  }),
  timestamp: fc.integer({ min: 0, max: 400 }),
  isCommitted: fc.boolean(),
});

const ALL = `count(*), count(whole), sum(whole), avg(whole), min(whole), max(whole), sum(part), avg(part), min(part),
  max(part), min(word), max(due), first(word), last(place), collect_list(part), collect_set(word), count(DISTINCT due)`;

test.each([
  `SELECT team, place, ${ALL} FROM facts GROUP BY team, place`,
  `SELECT ${ALL} FROM facts HAVING count(*) > 3`,
  `SELECT team, window_start, ${ALL} FROM facts WINDOW TUMBLING (SIZE 50 MILLISECONDS, GRACE PERIOD 100 MILLISECONDS) GROUP BY team`,
  `SELECT team, window_start, ${ALL} FROM facts
    WINDOW HOPPING (SIZE 70 MILLISECONDS, ADVANCE BY 30 MILLISECONDS, GRACE PERIOD 40 MILLISECONDS) GROUP BY team`,
  'SELECT team, min(place), count(*) FROM facts GROUP BY team',
  'SELECT team, window_start, count(*) FROM facts WINDOW SESSION (20 MILLISECONDS) GROUP BY team',
])('a query gives the same result whether it processes rows in batches or one by one: %s', (sql) => {
  fc.assert(
    fc.property(fc.array(fact, { maxLength: 60 }), (facts) => {
      const [unbatched, batched] = [new PersistentTable(sql, false), new PersistentTable(sql, true)];
      for (const { row, timestamp, isCommitted } of facts) {
        unbatched.add(row, timestamp);
        batched.add(row, timestamp);
        if (!isCommitted) continue;
        batched.commit();
        expect(batched.rows).toEqual(unbatched.rows);
      }
      batched.commit();
      expect(batched.rows).toEqual(unbatched.rows);
    }),
    { seed: 11, numRuns: 60 },
  );
});

test('a query skips and reports a row that has no GROUP BY value', () => {
  const table = new PersistentTable('SELECT team, count(*) FROM facts GROUP BY team', true);
  for (const team of ['a', null, null]) table.add({ team }, 0);
  table.commit();
  expect(Object.fromEntries(table.rows)).toEqual({ '["a"]': '["a",1]' });
  expect(table.leftOut).toHaveLength(2);
  expect(table.leftOut[0]).toContain('key (team) is NULL');
});

test('a GROUP BY query updates a GROUP BY result once for all rows since the last commit', () => {
  const table = new PersistentTable('SELECT team, sum(whole), max(whole) FROM facts GROUP BY team', true);
  for (let whole = 1; whole <= 100; whole++) table.add({ team: whole % 2 === 0 ? 'even' : 'odd', whole }, 0);
  table.commit();
  expect([table.changes, Object.fromEntries(table.rows)]).toEqual([
    2,
    { '["even"]': '["even",2550,100]', '["odd"]': '["odd",2500,99]' },
  ]);
});
