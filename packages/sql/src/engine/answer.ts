/** The result of a statement: its columns, then its rows, and finally any messages. */
import type { Row } from '../expressions/scope.js';
import { BIGINT, VARCHAR } from '../values/types.js';
import type { NamedType } from '../values/types.js';

export type Answer =
  | { readonly kind: 'columns'; readonly columns: readonly NamedType[] }
  /** `isGone`: the row with this key is no part of the table any more; other columns are null. */
  | { readonly kind: 'row'; readonly row: Row; readonly isGone: boolean }
  /** `written`: how many records, where the statement has written some. */
  | { readonly kind: 'message'; readonly text: string; readonly written?: number };

export const message = (text: string, written?: number): Answer => ({
  kind: 'message',
  text,
  ...(written !== undefined && { written }),
});

/** A list for people: texts and whole numbers. */
export function* tableOf(names: readonly string[], rows: readonly Row[]): Generator<Answer, void> {
  const type = (at: number) => (rows.length > 0 && rows.every((row) => typeof row[at] === 'number') ? BIGINT : VARCHAR);
  yield { kind: 'columns', columns: names.map((name, at) => ({ name, type: type(at) })) };
  for (const row of rows) yield { kind: 'row', row, isGone: false };
}
