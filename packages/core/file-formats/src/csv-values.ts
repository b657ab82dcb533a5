/**
 * Converts CSV cells to JSON values. A cell becomes a number or a boolean only if that loses nothing and has one possible
 * meaning. Numbers are copied digit by digit, never through a double. Dates always stay text.
 */
import type { ColumnStyle, DataOptions } from './types.js';

const NUMBER = /^-?(?:0|[1-9]\d*)(?:\.\d+(?:[eE][+-]?\d{1,2})?|[eE][+-]\d{1,2})?$/;
const BARE_FRACTION = /^(-?)(\.\d+)$/;
const BOOLEAN = /^(?:true|false)$/i;
/** Postal codes, phone numbers, and ids that a double cannot hold. */
const IDENTIFIER = /^(?:0\d+|\+\d{6,}|-?\d{16,})$/;
/** One separator before three digits: either a decimal or a thousands separator. */
const AMBIGUOUS = /^-?[1-9]\d{0,2}[.,]\d{3}$/;
const GROUPED = {
  point: /^-?[1-9]\d{0,2}(?:[, '\u00a0\u202f]\d{3})+(?:\.\d+)?$/,
  comma: /^-?[1-9]\d{0,2}(?:[. '\u00a0\u202f]\d{3})+(?:,\d+)?$/,
};

function plainNumber(cell: string): string | undefined {
  if (NUMBER.test(cell)) return cell.length > 15 && IDENTIFIER.test(cell) ? undefined : cell;
  return BARE_FRACTION.test(cell) ? cell.replace(BARE_FRACTION, '$10$2') : undefined;
}

/** The JSON text of a cell that is a number in this style. */
function numberIn(cell: string, style: ColumnStyle): string | undefined {
  switch (style) {
    case 'text':
      return undefined;
    case 'plain':
      return plainNumber(cell);
    case 'strict':
      return AMBIGUOUS.test(cell) ? undefined : plainNumber(cell);
    case 'point':
      return plainNumber(GROUPED.point.test(cell) ? cell.replace(/[^-\d.]/g, '') : cell);
    case 'comma': {
      const digits = GROUPED.comma.test(cell) ? cell.replace(/[^-\d,]/g, '') : cell;
      return digits.includes('.') ? undefined : plainNumber(digits.replace(',', '.'));
    }
  }
}

/** The JSON text of a cell that is empty, a number or a boolean; undefined for text. */
export function scalarJson(cell: string, style: ColumnStyle): string | undefined {
  if (cell === '') return 'null';
  if (style === 'text') return undefined;
  return numberIn(cell, style) ?? (BOOLEAN.test(cell) ? cell.toLowerCase() : undefined);
}

/** Whether the cell is a number with some choice of decimal separator. */
export function mayBeNumber(cell: string): boolean {
  return numberIn(cell, 'point') !== undefined || numberIn(cell, 'comma') !== undefined;
}

export const isIdentifier = (cell: string): boolean => IDENTIFIER.test(cell);

export interface ColumnChoice {
  readonly style: ColumnStyle;
  /** The value that keeps a column of numbers as text until the decimal separator is known. */
  readonly ambiguous?: string;
}

/** Chooses each column's style from its non-empty values at the start of the file. */
export function chooseStyles(
  columns: readonly (readonly string[])[],
  delimiter: string,
  decimalSeparator: DataOptions['decimalSeparator'],
): readonly ColumnChoice[] {
  const isScalar = (cell: string) => mayBeNumber(cell) || BOOLEAN.test(cell);
  const isText = columns.map((cells) => cells.some(isIdentifier) || cells.filter(isScalar).length * 2 < cells.length);
  const proves = (style: ColumnStyle, other: ColumnStyle) =>
    columns.map(
      (cells, index) =>
        !isText[index] &&
        cells.some((cell) => numberIn(cell, style) !== undefined && numberIn(cell, other) === undefined),
    );
  const [hasPoint, hasComma] = [proves('point', 'comma'), proves('comma', 'point')];
  // Spreadsheets write semicolons in countries that use a decimal comma.
  const mayGroupByPoint =
    delimiter !== ',' && (hasComma.includes(true) || (delimiter === ';' && !hasPoint.includes(true)));
  return columns.map((cells, index): ColumnChoice => {
    if (isText[index]) return { style: 'text' };
    if (decimalSeparator !== undefined) return { style: decimalSeparator === '.' ? 'point' : 'comma' };
    if (delimiter !== ',' && hasComma[index] && !hasPoint[index]) return { style: 'comma' };
    const style = mayGroupByPoint && !hasPoint[index] ? 'strict' : 'plain';
    const ambiguous = cells.find((cell) => numberIn(cell, style) === undefined && mayBeNumber(cell));
    return ambiguous === undefined ? { style } : { style: 'text', ambiguous };
  });
}
