/** The result of a statement: its columns, then its rows, and finally any messages. */
import type { Row } from '../expressions/scope.js';
import { BIGINT, VARCHAR } from '../values/types.js';
import type { NamedType } from '../values/types.js';

export type Answer =
  | { readonly kind: 'columns'; readonly columns: readonly NamedType[] }
  /** `isGone` means that the row with this key was deleted from the table. Its other columns are null. */
  | { readonly kind: 'row'; readonly row: Row; readonly isGone: boolean }
  /** `written` is the number of records that the statement wrote, if any. */
  | { readonly kind: 'message'; readonly text: string; readonly written?: number };

export const message = (text: string, written?: number): Answer => ({
  kind: 'message',
  text,
  ...(written !== undefined && { written }),
});

/** Builds a result for display, with string and integer columns. */
export function* tableOf(names: readonly string[], rows: readonly Row[]): Generator<Answer, void> {
  const type = (at: number) => (rows.length > 0 && rows.every((row) => typeof row[at] === 'number') ? BIGINT : VARCHAR);
  yield { kind: 'columns', columns: names.map((name, index) => ({ name, type: type(index) })) };
  for (const row of rows) yield { kind: 'row', row, isGone: false };
}
