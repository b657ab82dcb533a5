/** Saves what a page shows as CSV or JSON Lines. */
import { element, pluralize, notice } from './elements.js';
import { fetchJson } from './gateway.js';
import { base64Of, copy } from './record.js';
import { isoTime } from './time-zone.js';

const RECORD_COLUMNS = ['topic', 'partition', 'offset', 'timestamp', 'key', 'value', 'headers'];

/**
 * `csv` and `json` are saved, `copy` copies JSON Lines. CSV has a column for each of the shown `fields`. Values that the
 * table has shortened are fetched whole.
 */
export async function exportRecords(topic, records, fields, kind, status) {
  const bar = element('progress', { max: records.length });
  status.replaceChildren(bar, 'Fetching long values…');
  try {
    const all = [];
    for (const record of [...records]) {
      const { partition, offset } = record;
      all.push(isCut(record) ? await fetchJson('record', { topic, partition, offset }) : record);
      bar.value += 1;
    }
    if (kind === 'csv') {
      const titles = fields.map((name) => (RECORD_COLUMNS.includes(name) ? `value.${name}` : name));
      saveCsv(topic, [[...RECORD_COLUMNS, ...titles], ...all.map((record) => csvRow(topic, record, fields))]);
    } else {
      const lines = all.map((record) => jsonLine(topic, record));
      if (kind === 'copy') await copy(lines.join('\n'));
      else saveJsonLines(topic, lines);
    }
    status.replaceChildren(`${pluralize(all.length, 'record')} ${kind === 'copy' ? 'copied as JSON lines' : 'saved'}.`);
  } catch (error) {
    status.replaceChildren(notice('bad', error.message));
  }
}

/** The rows of an SQL result, whose cells are text or null. */
export function exportResult(columns, rows, kind) {
  if (kind === 'csv') {
    saveCsv('result', [columns.map(({ name }) => name), ...rows]);
    return;
  }
  const lineOf = (row) =>
    columns.map(({ name, type }, index) => `${JSON.stringify(name)}:${jsonCell(row[index], type)}`).join(',');
  saveJsonLines(
    'result',
    rows.map((row) => `{${lineOf(row)}}`),
  );
}

/** Numbers and nested values arrive as JSON text. A string in a JSON column arrives without its quotes. */
function jsonCell(text, type) {
  if (text === null || ['VARCHAR', 'BYTES', 'TIMESTAMP'].includes(type)) return JSON.stringify(text);
  try {
    JSON.parse(text);
    return text.replaceAll(/[\r\n]/g, ' ');
  } catch {
    return JSON.stringify(text);
  }
}

const isCut = ({ key, value, headers, moreHeaders, fields = [] }) =>
  moreHeaders !== undefined ||
  fields.some(([, text]) => text.endsWith('…')) ||
  [key, value, ...headers.map(([, cell]) => cell)].some((cell) => cell?.cut || cell?.decoded?.json.endsWith('…'));

/** The byte order mark tells spreadsheets that the file is UTF-8. */
function saveCsv(name, rows) {
  save(`${name}.csv`, 'text/csv', `\ufeff${rows.map((row) => `${row.map(csvCell).join(',')}\r\n`).join('')}`);
}

function saveJsonLines(name, lines) {
  save(`${name}.jsonl`, 'application/x-ndjson', lines.map((line) => `${line}\n`).join(''));
}

function save(name, type, text) {
  const address = URL.createObjectURL(new Blob([text], { type }));
  element('a', { href: address, download: name.replaceAll(/[^\w.-]/g, '_') }).click();
  setTimeout(() => URL.revokeObjectURL(address), 60_000);
}

/** Exports the raw bytes, which `barnabas produce --format json` can read back, along with the displayed values. */
function named(name, cell) {
  if (cell === null) return { [name]: null };
  const bytes = cell.text === undefined ? { [`${name}Base64`]: base64Of(cell.hex) } : { [name]: cell.text };
  return cell.decoded === undefined ? bytes : { ...bytes, [`${name}Decoded`]: cell.decoded.json };
}

function jsonLine(topic, { partition, offset, timestamp, key, value, headers }) {
  return JSON.stringify({
    topic,
    partition,
    offset,
    timestamp,
    ...named('key', key),
    ...named('value', value),
    headers: headers.map(([name, cell]) => ({ key: name, ...named('value', cell) })),
  });
}

function csvRow(topic, { partition, offset, timestamp, key, value, headers, fields }, shownFields) {
  const textOf = (cell) => (cell === null ? '' : (cell.decoded?.json ?? cell.text ?? `0x${cell.hex}`));
  const all = headers.map(([name, cell]) => `${name}=${textOf(cell)}`).join('; ');
  const known = new Map(fields);
  return [
    topic,
    partition,
    offset,
    isoTime(timestamp),
    textOf(key),
    textOf(value),
    all,
    ...shownFields.map((name) => known.get(name)),
  ];
}

/** Spreadsheets run a cell that begins like a formula, even in quotes; an apostrophe makes it text. Numbers stay numbers. */
function csvCell(cell) {
  const text = String(cell ?? '');
  const isFormula =
    /^\s*[=+\-@\uff1d\uff0b\uff0d\uff20]|^[\t\r\n]/.test(text) && !/^-\d+(\.\d+)?(e[+-]?\d+)?$/.test(text);
  return `"${(isFormula ? `'${text}` : text).replaceAll('"', '""')}"`;
}
