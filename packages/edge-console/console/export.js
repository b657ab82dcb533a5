/** Records as files: JSON lines, which `barnabas produce --format json` takes, and CSV. */
import { element, many, notice } from './elements.js';
import { ask } from './gateway.js';
import { base64Of, copy } from './record.js';

/** Of what is shown: `json` and `csv` are saved, `copy` copies JSON lines. Long values are fetched one by one. */
export async function exportRecords(topic, records, kind, status) {
  const bar = element('progress', { max: records.length });
  status.replaceChildren(bar, 'Fetching long values…');
  try {
    const lines = [];
    for (const record of [...records]) {
      const { partition, offset } = record;
      const whole = isCut(record) ? await ask('record', { topic, partition, offset }) : record;
      lines.push(kind === 'csv' ? csvLine(topic, whole) : jsonLine(topic, whole));
      bar.value += 1;
    }
    if (kind === 'copy') await copy(lines.join('\n'));
    // Spreadsheets know by its first character that a file is UTF-8.
    else if (kind === 'csv') save(`${topic}.csv`, 'text/csv', `\ufeff${[CSV_HEAD, ...lines].join('\r\n')}\r\n`);
    else save(`${topic}.jsonl`, 'application/x-ndjson', lines.map((line) => `${line}\n`).join(''));
    status.replaceChildren(`${many(records.length, 'record')} ${kind === 'copy' ? 'copied as JSON lines' : 'saved'}.`);
  } catch (error) {
    status.replaceChildren(notice('bad', error.message));
  }
}

const isCut = ({ key, value, headers, moreHeaders }) =>
  moreHeaders !== undefined || [key, value, ...headers.map(([, cell]) => cell)].some((cell) => cell?.cut);

function save(name, type, text) {
  const address = URL.createObjectURL(new Blob([text], { type }));
  element('a', { href: address, download: name.replaceAll(/[^\w.-]/g, '_') }).click();
  setTimeout(() => URL.revokeObjectURL(address), 60_000);
}

const named = (name, cell) =>
  cell === null || cell.text !== undefined ? { [name]: cell?.text ?? null } : { [`${name}Base64`]: base64Of(cell.hex) };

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

const CSV_HEAD = 'topic,partition,offset,timestamp,key,value,headers';

function csvLine(topic, { partition, offset, timestamp, key, value, headers }) {
  const textOf = (cell) => (cell === null ? '' : (cell.text ?? `0x${cell.hex}`));
  const all = headers.map(([name, cell]) => `${name}=${textOf(cell)}`).join('; ');
  return [topic, partition, offset, new Date(timestamp).toISOString(), textOf(key), textOf(value), all]
    .map((cell) => csvCell(String(cell)))
    .join(',');
}

/**
 * Spreadsheets run a cell that begins like a formula, whatever quotes are around it: an apostrophe before it makes it
 * text. Plain numbers stay numbers.
 */
function csvCell(text) {
  const isFormula = /^\s*[=+\-@\uff1d\uff0b\uff0d\uff20]|^[\t\r\n]/.test(text) && !/^[+-]?\d+(\.\d+)?$/.test(text);
  return `"${(isFormula ? `'${text}` : text).replaceAll('"', '""')}"`;
}
