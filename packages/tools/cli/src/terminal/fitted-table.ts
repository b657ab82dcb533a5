/**
 * Fits a table to a terminal. Only the secondary columns listed here are ever omitted, and not where a command names them
 * as essential. If the table is still too wide, the terminal wraps it.
 */
import { columnWidths } from './table.js';

type Row = readonly string[];

const GAP = 2;
const MIN_NAME_WIDTH = 8;

/** In the order in which they are omitted. */
const SECONDARY = [
  ...['topic id', 'directory id', 'consumer-id', 'consumer', 'client-id', 'host', 'instance-id', 'rack', 'epoch'],
  ...['group-epoch', 'target-epoch', 'assignment-strategy', 'coordinator', 'producer id', 'elr', 'source'],
  ...['lag-time', 'log-end-offset', 'end-offset', 'current-offset', 'start-offset', 'last sequence'],
];

const totalWidth = (widths: readonly number[]): number => widths.reduce((sum, width) => sum + width + GAP, -GAP);

/** The indexes of the columns to show. The first column is always among them. */
export function fittingColumns(
  head: Row,
  rows: readonly Row[],
  maxWidth: number,
  essential: Row = [],
): readonly number[] {
  const widths = columnWidths(head, rows);
  let kept = [...head.keys()];
  for (const title of SECONDARY.filter((item) => !essential.includes(item))) {
    if (totalWidth(kept.map((column) => widths[column] ?? 0)) <= maxWidth) break;
    kept = kept.filter((column) => column === 0 || head[column] !== title);
  }
  return kept;
}

/** For screens that are redrawn, and so cannot wrap: also shortens the longest names until the table fits. */
export function fittedTable(head: Row, rows: readonly Row[], maxWidth: number): readonly [Row, readonly Row[]] {
  const visibleColumns = fittingColumns(head, rows, maxWidth);
  const keptOf = (row: Row) => visibleColumns.map((column) => row[column] ?? '');
  const widths = [...columnWidths(keptOf(head), rows.map(keptOf))];
  const names = [...visibleColumns.keys()].filter((at) => ['group', 'topic'].includes(keptOf(head)[at] ?? ''));
  while (totalWidth(widths) > maxWidth) {
    const [widest] = names.toSorted((one, other) => (widths[other] ?? 0) - (widths[one] ?? 0));
    if (widest === undefined || (widths[widest] ?? 0) <= MIN_NAME_WIDTH) break;
    widths[widest] = (widths[widest] ?? 0) - 1;
  }
  return [keptOf(head), rows.map((row) => keptOf(row).map((cell, index) => shortened(cell, widths[index] ?? 0)))];
}

/** Keeps both ends, where names usually differ. */
export function shortened(text: string, width: number): string {
  if (text.length <= width) return text;
  const end = Math.floor((width - 1) / 2);
  return `${text.slice(0, width - 1 - end)}…${text.slice(text.length - end)}`;
}
