/** Sorts rows in the requested order. */
import { orderOf } from '../expressions/operands.js';
import type { Row } from '../expressions/scope.js';
import type { Order } from '../language/ast.js';
import { sizeOf } from './resource-limits.js';
import type { Memory } from './resource-limits.js';

/** As in PostgreSQL, NULL sorts after all other values. */
function nullsLast(a: unknown, b: unknown): number {
  if (a === null || b === null) return Number(a === null) - Number(b === null);
  return orderOf(a, b) ?? 0;
}

export function compareRows(order: readonly Order[], keysAt: number): (a: Row, b: Row) => number {
  return (a, b) => {
    for (const [index, { isDescending, areNullsFirst }] of order.entries()) {
      const [one, other] = [a[keysAt + index], b[keysAt + index]];
      const difference = nullsLast(one, other);
      const isTurned = one === null || other === null ? areNullsFirst : isDescending;
      if (difference !== 0) return isTurned ? -difference : difference;
    }
    return 0;
  };
}

/** `keysAt` is the index of the sort keys in each row. */
export const orderRows = (rows: readonly Row[], order: readonly Order[], keysAt: number): Row[] =>
  [...rows].sort(compareRows(order, keysAt));

/** The number of surplus rows that may accumulate before they are discarded. */
const SPARE_ROWS = 1_000;

/** A top-N sort, whose memory use does not depend on the number of input rows. */
export class Sorted {
  #rows: Row[] = [];

  constructor(
    private readonly order: readonly Order[],
    private readonly keysAt: number,
    /** Infinity keeps all rows. */
    private readonly wanted: number,
    private readonly memory: Memory,
  ) {}

  add(row: Row): void {
    this.memory.take(sizeOf(row));
    this.#rows.push(row);
    if (this.#rows.length >= 2 * this.wanted + SPARE_ROWS) this.#trimToLimit();
  }

  all(): readonly Row[] {
    this.#trimToLimit();
    return this.#rows;
  }

  #trimToLimit(): void {
    this.#rows = orderRows(this.#rows, this.order, this.keysAt);
    const excessRows = this.#rows.splice(this.wanted);
    this.memory.take(-excessRows.reduce((sum, row) => sum + sizeOf(row), 0));
  }
}
