/** Data files (CSV, TSV, JSON arrays) as streams of JSON records, and CSV output. Shared by the CLI and Connect. */
export { CsvReader } from './csv-reader.js';
export { csvLine, withoutFormulaGuard } from './csv-writer.js';
export { splitRows } from './csv-rows.js';
export { JsonReader, startsJsonArray } from './json-reader.js';
export * from './types.js';
