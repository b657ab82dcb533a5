/** Decides from a catalog query's conditions which tables it can return, so that only their columns are inferred. */
import { compileLike } from '../expressions/like.js';
import { isUnion } from '../language/ast.js';
import type { Expression, Query } from '../language/ast.js';

type Test = (name: string, oid: number | undefined) => boolean;

const NAME_COLUMNS = /^(?:table_name|relname|attrelid)$/i;

function constantOf(expression: Expression): unknown {
  if (expression.kind === 'cast') return constantOf(expression.of);
  return expression.kind === 'literal' ? expression.value : undefined;
}

/** Accepts a name in any spelling that a cast to regclass accepts, or an OID. */
function among(constants: readonly unknown[]): readonly Test[] {
  if (constants.includes(undefined)) return [];
  const normalize = (text: unknown) => String(text).replaceAll('"', '').toLowerCase();
  const texts = new Set(
    constants.flatMap((constant) => [normalize(constant), normalize(constant).replace(/^public\./, '')]),
  );
  return [(name, oid) => texts.has(name.toLowerCase()) || texts.has(String(oid))];
}

function testsOf(condition: Expression, isTable: (column: Expression) => boolean): readonly Test[] {
  const tests: Test[] = [];
  const waiting = [condition];
  for (let expression = waiting.pop(); expression !== undefined; expression = waiting.pop()) {
    if (expression.kind === 'binary' && expression.operator === 'AND') waiting.push(expression.left, expression.right);
    else if (expression.kind === 'binary' && expression.operator === '=' && isTable(expression.left))
      tests.push(...among([constantOf(expression.right)]));
    else if (expression.kind === 'in' && isTable(expression.of)) tests.push(...among(expression.among.map(constantOf)));
    else if (expression.kind === 'like' && isTable(expression.of) && expression.pattern.kind === 'literal') {
      const matches = compileLike(String(expression.pattern.value), expression.escape);
      tests.push((name) => matches(name));
    }
  }
  return tests;
}

/** Only conditions that every result row must meet are used. Without any, every table is wanted. */
export function candidateTables(query: Query): Test {
  if (isUnion(query)) return () => true;
  const sources = [query.from, ...query.joins.map(({ source }) => source)];
  const classes = sources.filter(({ name }) => /^pg_class$/i.test(name));
  const hasColumns = sources.some(({ name }) => /^(?:pg_attribute|columns)$/i.test(name));
  if (!hasColumns)
    return sources.length === 1 && query.from.select !== undefined ? candidateTables(query.from.select) : () => true;
  // With two tables in a row, a name may belong to the one whose columns are not read.
  if (classes.length > 1 || query.where === undefined) return () => true;
  const isTable = (expression: Expression): boolean =>
    expression.kind === 'column' &&
    (NAME_COLUMNS.test(expression.name) ||
      (/^oid$/i.test(expression.name) && classes.some(({ alias }) => alias === expression.source)));
  const tests = testsOf(query.where, isTable);
  return (name, oid) => tests.every((test) => test(name, oid));
}
