import fc from 'fast-check';
import { CsvReader, DataFileError } from './index.js';
import type { DataOptions } from './index.js';

const optionNames = new Proxy({}, { get: (_, name) => `<${String(name)}>` }) as DataOptions['optionNames'];
const TSV = { defaultDelimiter: '\t' };

/** `error` is set whenever `barnabas produce` exits with a non-zero status. */
function load(text: string, options: Partial<DataOptions> = {}): { rows: unknown[][]; error: string | undefined } {
  const reader = new CsvReader({ encoding: 'auto', maxRecordBytes: 100_000, optionNames, ...options });
  try {
    const items = [...reader.push(Buffer.from(text)), ...reader.end()];
    return {
      rows: items.flatMap((item) => (item.kind === 'record' ? [Object.values(JSON.parse(item.json) as object)] : [])),
      error: items.flatMap((item) => (item.kind === 'bad' ? [item.message] : []))[0],
    };
  } catch (error) {
    if (!(error instanceof DataFileError)) throw error;
    return { rows: [], error: error.message };
  }
}

test.each([
  '2026-03-01T10:00:00Z,ann\n2026-03-02T10:00:00Z,bob\n',
  'Mar  1 10:00:00,ann\nMar  2 10:00:00,bob\n',
  '1 March 2026,ann\n2 April 2026,bob\n',
  '2025,ann\n2026,bob\n',
  'A-1001,ann\nA-1002,bob\n',
  'ann@example.com,ann\nbob@example.com,bob\n',
  '$5.00,ann\n$7.50,bob\n',
  'ann,login\nbob,login\n',
  'ann,n/a\nbob,5\n',
  '5,ann\n,bob\n',
  '7,ann\n',
])('the CSV reader does not mistake the first row of %j for a header', (text) => {
  expect(load(text).error).toMatch(/^line 1 looks like data.*<columns>/);
  expect(load(text, { columns: ['a', 'b'] }).rows).toHaveLength(text.split('\n').length - 1);
});

test.each([
  'tags\nred;green\nblue;black\ngrey;white\n',
  'name,last,\nann,Lee,Oslo\nbob,Ray,Rome\n',
  'name,,\nann,Lee,Oslo\nbob,Ray,Rome\n',
  '# name,city\nann,Oslo\nbob,Rome\n',
])('rejects the CSV %j, whose header is ambiguous, until the header line is specified', (text) => {
  expect(load(text).error).toMatch(/^the header may be line 1 .* or line 2 .*<headerLine>/);
  expect(load(text, { headerLine: 1 }).rows).toHaveLength(text.split('\n').length - 2);
});

test('accepts a CSV file with an unnamed text column, or a title separated from the table by a blank line', () => {
  expect(load('name,,city\nann,Lee,Oslo\nbob,Ray,Rome\n').rows).toHaveLength(2);
  expect(load('People\n\nname,city\nann,Oslo\nbob,Rome\n').rows).toHaveLength(2);
});

test('a malformed CSV header is not silently replaced by the next row', () => {
  expect(load('a,"b\nann,Oslo\nbob,Rome\n', { headerLine: 1 }).error).toMatch(/line 1 is not valid CSV/);
});

test.each([
  ['\t', TSV],
  [',', {}],
])('a leading quote does not swallow rows that are separated by %j', (delimiter, options) => {
  const rows = '1|"Untitled|1999\n2|Plain|2000\n3|Single 12"|2001\n';
  const text = (before: number) => `id|title|year\n${'0|x|1\n'.repeat(before)}${rows}`.replaceAll('|', delimiter);
  expect(load(text(0), options)).toEqual({
    rows: [],
    error: expect.stringMatching(/^line 2 .*line 4.*<quoting>/) as unknown,
  });
  expect(load(text(1_500), options).error).toMatch(/^line 1502 .*<quoting>/);
  expect(load(text(0), { ...options, quoting: 'none' }).rows.map((row) => row[1])).toEqual([
    '"Untitled',
    'Plain',
    'Single 12"',
  ]);
  expect(load(text(0), { ...options, quoting: 'double' }).rows).toHaveLength(1);
});

test('rejects a TSV file that uses another delimiter', () => {
  for (const text of ['id,city\n1,Oslo\n', 'id;city\n1;Oslo\n', 'Title\nid,city\n1,Oslo\n2,Rome\n']) {
    expect(load(text, TSV).error).toMatch(/are separated by "[,;]".*<delimiter>/);
  }
  expect(load('id,city\n1,Oslo\n', { delimiter: '\t' }).rows).toEqual([['1,Oslo']]);
  expect(load('name\nLee, Ann\nRay, Bob\n', TSV).rows).toEqual([['Lee, Ann'], ['Ray, Bob']]);
});

const word = fc.string({ unit: fc.constantFrom(...'abcdé'), minLength: 1, maxLength: 4 });
const VALUES = [
  fc.integer({ min: -50, max: 3_000 }).map(String),
  fc.integer({ min: 10, max: 28 }).map((day) => `2026-03-${day}T10:00:00Z`),
  fc.uuid(),
];
const TEXTS = [
  word,
  fc.oneof(word, fc.constant('')),
  fc.tuple(word, fc.constantFrom(';', ', ', '|', ' '), word).map((parts) => parts.join('')),
  fc.tuple(fc.constantFrom('', '"', '# '), word, fc.constantFrom('', '"', '\nb')).map((parts) => parts.join('')),
];
const KINDS = [...VALUES, ...TEXTS];
const table = fc.array(fc.nat(KINDS.length - 1), { minLength: 1, maxLength: 4 }).chain((kinds) =>
  fc.record({
    hasValues: fc.constant(kinds.some((kind) => kind < VALUES.length)),
    names: fc.tuple(...kinds.map((_, index) => fc.constantFrom(`Name${'xyzw'[index]}`, `Field ${'xyzw'[index]}`, ''))),
    rows: fc.array(fc.tuple(...kinds.map((kind) => KINDS[kind] ?? word)), { minLength: 1, maxLength: 6 }),
  }),
);
const layout = fc.record({
  delimiter: fc.constantFrom(',', ';', '|', '\t'),
  quotes: fc.constantFrom('needed', 'all', 'never'),
  title: fc.constantFrom('', '', 'Report\n', 'Report\n\n', '# a comment\n'),
  hasHeader: fc.constantFrom(true, true, true, false),
  lineEnd: fc.constantFrom('\n', '\r\n'),
});

test('any table in any supported CSV layout yields all of its rows or an error', () => {
  const outcomes = { loaded: 0, stopped: 0 };
  fc.assert(
    fc.property(table, layout, ({ names, rows: all, hasValues }, { delimiter, quotes, title, hasHeader, lineEnd }) => {
      // A header needs a name, and a file of only words needs a header. Only TSV is written without quoting.
      fc.pre(hasHeader ? names.some(Boolean) : hasValues);
      const isRaw = quotes === 'never' && delimiter === '\t';
      const rows = all.filter((row) => row.some(Boolean));
      const cellOf = (cell: string) => {
        if (isRaw) return cell.replace('\n', ' ');
        const isPlain = quotes !== 'all' && !cell.includes(delimiter) && !/["\n]/.test(cell);
        return isPlain ? cell : `"${cell.replaceAll('"', '""')}"`;
      };
      const lines = [...(hasHeader ? [names] : []), ...rows].map((row) => `${row.map(cellOf).join(delimiter)}\n`);
      const text = (title + lines.join('')).replaceAll('\n', lineEnd);
      const { rows: loaded, error } = load(text, delimiter === '\t' ? TSV : {});
      outcomes[error === undefined ? 'loaded' : 'stopped'] += 1;
      if (error !== undefined) return;
      // A title above a single column or line looks like the header of one column, which adds rows but loses none.
      const mayHaveMore = title !== '' && (names.length === 1 || lines.length === 1);
      if (mayHaveMore ? loaded.length < rows.length : loaded.length !== rows.length)
        throw new Error(`${JSON.stringify(text)} gave ${JSON.stringify(loaded)}`);
    }),
    { seed: 61, numRuns: 5_000 },
  );
  expect(outcomes.loaded).toBeGreaterThan(outcomes.stopped);
});
