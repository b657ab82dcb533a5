import { limitMatchCpu } from '@barnabas/common/regex';
import { parseStatements } from '../language/parser.js';
import type { Relation } from '../planning/relation.js';
import { VARCHAR } from '../values/types.js';
import { MemoryQuery } from './memory-query.js';

const table: Relation = {
  name: 't',
  topic: 't',
  kind: 'TABLE',
  partitions: 1,
  keyFormat: 'text',
  valueFormat: 'text',
  timestamp: undefined,
  columns: [
    { name: 'k', type: VARCHAR, isKey: true },
    { name: 's', type: VARCHAR, isKey: false },
  ],
};
/** One match for the text `a`, and 40 for any other. */
const MANY = `CASE ${"WHEN t.s ~ '(?=a)' THEN 'a' ".repeat(40)}END`;

afterEach(() => void jest.restoreAllMocks());

test.each([
  'SELECT k, MANY AS m FROM t',
  "SELECT k FROM t WHERE MANY = 'a'",
  'SELECT MANY AS m, count(*) FROM t GROUP BY 1',
  'SELECT s, MANY AS m, count(*) FROM t GROUP BY s',
  "SELECT s, count(*) FROM t GROUP BY s HAVING MANY = 'a'",
  'SELECT t.k FROM t LEFT JOIN u ON MANY = u.k',
])('%s skips only the row whose matches together exceed the CPU limit', (sql) => {
  let nowMs = 0;
  jest.spyOn(performance, 'now').mockImplementation(() => (nowMs += 10));
  limitMatchCpu(() => nowMs);
  const statement = parseStatements(`${sql.replace('MANY', MANY)} EMIT CHANGES`)[0]?.statement;
  if (statement?.kind !== 'select') throw new Error('The statement is not a query');
  const query = new MemoryQuery(statement.select, { catalog: (name) => ({ ...table, name, topic: name }) }, 1e8);
  const changes = ['b', 'a'].map(
    (text) => query.take({ topic: 't', key: Buffer.from(text), value: Buffer.from(text), timestamp: 1 }).length,
  );
  query.close();
  expect([changes, query.skipped]).toEqual([[0, 1], 1]);
  expect(query.firstFailure).toContain('together with the other matches');
});
