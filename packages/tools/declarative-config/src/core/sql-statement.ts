/** SQL streams and tables, and queries that insert into streams. Each is created by one statement. */
import { plan } from './plan.js';
import type { Plan } from './plan.js';

/** A statement spec whose file reference has been resolved to text. */
export interface SqlStatementSpec {
  readonly statement: string;
}

export interface SqlState {
  readonly kind: 'STREAM' | 'TABLE' | 'QUERY';
  /** The statement as it was executed. */
  readonly statement: string;
}

const NAME = String.raw`"(?:[^"]|"")+"|[\p{L}_][\p{L}\p{N}_$]*`;
const CREATE = new RegExp(
  String.raw`^CREATE\s+(?:OR\s+REPLACE\s+)?(STREAM|TABLE)\s+(?:IF\s+NOT\s+EXISTS\s+)?(${NAME})`,
  'iu',
);
const INTO = String.raw`^INSERT\s+INTO\s+(?:${NAME})\s*(?:\([^()]*\)\s*)?`;
const INSERT = new RegExp(`(${INTO})${String.raw`(WITH\s*\(\s*)?`}`, 'iu');
const VALUES = new RegExp(`${INTO}VALUES`, 'iu');
const MAX_SHOWN_CHARACTERS = 200;
const RESTART_NOTE =
  'its query restarts and writes duplicates of the rows already in the topic, unless WITH has from=latest';
const RECOMPUTE_NOTE = 'it is recomputed from the records still in its sources, so deleted records no longer count';

interface DesiredStatement {
  readonly kind: SqlState['kind'];
  readonly text: string;
}

export function planSqlStatement(name: string, { statement }: SqlStatementSpec, state: SqlState | undefined): Plan {
  const wanted = read(name, statement);
  if (typeof wanted === 'string') return plan(state !== undefined, { blockers: [wanted] });
  const { kind, text } = wanted;
  if (state === undefined)
    return plan(false, { steps: [{ do: 'runSql', sql: text, change: shortenText(plain(text)) }] });
  const [before, after] = [plain(state.statement), plain(text)];
  if (before === after) return plan(true);
  const isOther = (kind === 'QUERY') !== (state.kind === 'QUERY');
  const ended = isOther || kind === 'QUERY' ? `${removalOf(name, state)}; ` : '';
  const sql = kind === 'QUERY' ? text : text.replace(/^CREATE/i, 'CREATE OR REPLACE');
  const hasQuery = kind === 'QUERY' || /\bAS\s+(\(\s*)*SELECT\b/i.test(text);
  return plan(true, {
    steps: [{ do: 'runSql', sql: `${ended}${sql}`, change: difference(before, after) }],
    notes: hasQuery ? [kind === 'TABLE' ? RECOMPUTE_NOTE : RESTART_NOTE] : [],
  });
}

export function planSqlRemoval(name: string, state: SqlState | undefined): Plan {
  if (state === undefined) return plan(false);
  const change = state.kind === 'QUERY' ? 'terminated' : 'dropped; its topic is kept';
  return plan(true, { steps: [{ do: 'runSql', sql: removalOf(name, state), change }] });
}

/** Returns all identifiers of a statement in lowercase. They include the statement's sources. */
export function namesIn(statement: string): ReadonlySet<string> {
  const names = statement.match(new RegExp(NAME, 'giu')) ?? [];
  return new Set(names.map(bareName));
}

export const quoted = (name: string): string => `"${name.replaceAll('"', '""')}"`;

const bareName = (name: string): string =>
  (name.startsWith('"') ? name.slice(1, -1).replaceAll('""', '"') : name).toLowerCase();

const removalOf = (name: string, { kind }: SqlState): string =>
  kind === 'QUERY' ? `TERMINATE ${quoted(name)}` : `DROP ${kind} ${quoted(name)}`;

/** Returns the statement to execute, or the reason why it is not valid for this name. */
function read(name: string, statement: string): DesiredStatement | string {
  const text = statement.trim().replace(/[;\s]+$/, '');
  if (partsOf(text).some((part, index) => index % 2 === 0 && part.includes(';')))
    return 'spec.statement contains several statements; declare each as a separate object';
  const created = CREATE.exec(text);
  if (created !== null) {
    const [head, kind = '', made = ''] = created;
    if (bareName(made) !== name.toLowerCase())
      return `spec.statement creates ${made}, but the object is named ${name}; set spec.name to match`;
    const rest = text.slice(head.length);
    return { kind: kind.toUpperCase() as 'STREAM' | 'TABLE', text: `CREATE ${kind.toUpperCase()} ${made}${rest}` };
  }
  const inserted = INSERT.exec(text);
  if (inserted === null || VALUES.test(text))
    return 'spec.statement must be CREATE STREAM, CREATE TABLE or INSERT INTO … SELECT';
  const [head, into = '', properties] = inserted;
  const own = `WITH (query_id='${name.replaceAll("'", "''")}'${properties === undefined ? ') ' : ', '}`;
  return { kind: 'QUERY', text: `${into.trimEnd()} ${own}${text.slice(head.length)}` };
}

/** Splits a statement so that string literals and quoted identifiers have odd indexes. */
const partsOf = (text: string): readonly string[] => text.split(/('(?:[^']|'')*'|"(?:[^"]|"")*")/);

/** Normalizes a statement to one line, without the clauses that matter only at creation. */
function plain(statement: string): string {
  const parts = partsOf(statement.trim()).map((part, index) => (index % 2 === 0 ? part.replace(/\s+/g, ' ') : part));
  return parts
    .join('')
    .replace(/^CREATE (OR REPLACE )?(STREAM|TABLE) (IF NOT EXISTS )?/i, (_all, _or, kind: string) => {
      return `CREATE ${kind.toUpperCase()} `;
    });
}

/** Describes the words that differ. */
function difference(before: string, after: string): string {
  const [a, b] = [before.split(' '), after.split(' ')];
  while (a.length > 0 && b.length > 0 && a[0] === b[0]) {
    a.shift();
    b.shift();
  }
  while (a.length > 0 && b.length > 0 && a.at(-1) === b.at(-1)) {
    a.pop();
    b.pop();
  }
  return `${shortenText(a.join(' '))} → ${shortenText(b.join(' '))}`;
}

function shortenText(text: string): string {
  if (text === '') return 'nothing';
  return text.length > MAX_SHOWN_CHARACTERS ? `${text.slice(0, MAX_SHOWN_CHARACTERS)}…` : text;
}
