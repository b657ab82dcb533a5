/** Writes CSV (RFC 4180) whose text cells stay text when a spreadsheet opens the file. */

/** Spreadsheets run a cell that begins like this as a formula, even in quotes. Leading apostrophes keep the guard reversible. */
const FORMULA = /^'*(?:\s*[=+\-@＝＋－＠]|[\t\r\n])/;
const NUMBER = /^-\d+(?:\.\d+)?(?:[eE][+-]?\d+)?$/;

/** One line, without its line ending. Null is an empty cell. An apostrophe is put before text that would be a formula. */
export function csvLine(cells: readonly (string | number | null)[], delimiter: ',' | '\t' = ','): string {
  const line = cells.map(csvCell).join(delimiter);
  // Readers skip an empty line.
  return line === '' ? '""' : line;
}

function csvCell(cell: string | number | null): string {
  if (typeof cell !== 'string') return String(cell ?? '');
  const text = FORMULA.test(cell) && !NUMBER.test(cell) ? `'${cell}` : cell;
  // Semicolons and tabs are quoted too: a spreadsheet that splits at them must not find a formula after one.
  return /[",;|\t\r\n]|^\s|\s$/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
}

/** Removes the apostrophe that `csvLine` added. */
export function withoutFormulaGuard(cell: string): string {
  return cell.startsWith("'") && FORMULA.test(cell) ? cell.slice(1) : cell;
}
