/** Human-readable tables. Columns are aligned and have no borders, which suits narrow terminals and `awk`. */
import { stripVTControlCharacters } from 'node:util';

type Row = readonly string[];

/** The header, rows and essential columns of a table. */
export type TableParts = readonly [head: Row, rows: readonly Row[], essential?: Row];

const GAP = '  ';
const NUMBER = /^-?[\d.,]+%?$/;
/** Zero-width characters: combining marks and joiners. */
const ZERO_WIDTH = /[\p{M}\u200b-\u200d\ufeff]/gu;
/** Double-width characters: East Asian scripts and emoji. */
const DOUBLE_WIDTH =
  /[\u1100-\u115f\u2e80-\u303e\u3041-\ua4cf\uac00-\ud7a3\uf900-\ufaff\ufe30-\ufe6f\uff01-\uff60\uffe0-\uffe6\u{20000}-\u{3fffd}]|\p{Emoji_Presentation}/gu;

/** Formats a table with an uppercase header. Numeric columns are right-aligned. */
export function formatTable(head: Row, rows: readonly Row[]): string {
  const titles = head.map((title) => title.toUpperCase());
  const widths = columnWidths(titles, rows);
  const isNumeric = head.map((_, column) => rows.length > 0 && rows.every((row) => NUMBER.test(row[column] ?? '')));
  const formatLine = (cells: Row) => formatRow(cells, widths, isNumeric);
  return [formatLine(titles), ...rows.map(formatLine)].join('\n');
}

/** The display width of each column. */
export function columnWidths(head: Row, rows: readonly Row[]): readonly number[] {
  return head.map((title, column) =>
    rows.reduce((max, row) => Math.max(max, widthOf(row[column] ?? '')), widthOf(title)),
  );
}

/** Formats one row, which spans several lines if any of its cells does. */
export function formatRow(cells: Row, widths: readonly number[], isRightAligned: readonly boolean[] = []): string {
  const parts = widths.map((_, column) => (cells[column] ?? '').split('\n'));
  const height = parts.reduce((max, { length }) => Math.max(max, length), 1);
  return Array.from({ length: height }, (_, index) => {
    const padded = widths.map((width, column) => {
      const text = parts[column]?.[index] ?? '';
      const space = ' '.repeat(Math.max(0, width - widthOf(text)));
      return isRightAligned[column] === true ? space + text : text + space;
    });
    return padded.join(GAP).trimEnd();
  }).join('\n');
}

function widthOf(text: string): number {
  if (/^[ -~]*$/.test(text)) return text.length;
  const lines = stripVTControlCharacters(text).replace(ZERO_WIDTH, '').split('\n');
  return lines.reduce((max, line) => Math.max(max, [...line].length + (line.match(DOUBLE_WIDTH)?.length ?? 0)), 0);
}
