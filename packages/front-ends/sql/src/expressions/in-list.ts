/** Compiles `x IN (a, b, …)`. Literals of one type share a comparison, because a list can have very many. */
import type { Expression } from '../language/ast.js';
import { BOOLEAN } from '../values/types.js';
import type { SqlType } from '../values/types.js';
import { compare } from './compare.js';
import type { Compiled, Row } from './scope.js';

/** The result is NULL if no item is equal and any comparison is NULL. */
export function inList(
  of: Compiled,
  among: readonly Expression[],
  compile: (expression: Expression) => Compiled,
  at: number,
): Compiled {
  let current: unknown;
  const shared = new Map<SqlType, Compiled>();
  const equalities = among.map((item): Compiled => {
    if (item.kind !== 'literal' || !isPlain(item, of)) return compare('=', of, compile(item), at);
    let equality = shared.get(item.type);
    if (equality === undefined) {
      equality = compare('=', of, { type: compile(item).type, evaluate: () => current }, at);
      shared.set(item.type, equality);
    }
    return equality;
  });
  const evaluate = (row: Row): boolean | null => {
    let isUnknown = false;
    for (let index = 0; index < among.length; index++) {
      const item = among[index] as Expression;
      if (item.kind === 'literal') current = item.value;
      const value = (equalities[index] as Compiled).evaluate(row);
      if (value === true) return true;
      isUnknown ||= value === null;
    }
    return isUnknown ? null : false;
  };
  return { type: BOOLEAN, evaluate };
}

/** Whether only the literal's type decides how it is compared. A quoted number or timestamp is converted first. */
function isPlain({ value, type, days }: Extract<Expression, { kind: 'literal' }>, of: Compiled): boolean {
  if (type.kind === 'NULL' || days !== undefined) return false;
  return typeof value !== 'string' || of.type.kind === 'VARCHAR' || of.type.kind === 'JSON';
}
