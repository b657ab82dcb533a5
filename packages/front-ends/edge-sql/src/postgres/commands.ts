/**
 * Statements that affect the connection itself: transaction blocks, settings and cursors. Client programs send most of
 * them automatically.
 *
 * SQL statements on topics take effect immediately, so a transaction block provides no atomicity. Writes are rejected
 * inside a block, because ROLLBACK could not undo them.
 */
import { copied, copyOf } from './copy.js';
import { PostgresError, SQLSTATE } from './errors.js';
import type { TransactionState } from './messages.js';
import { completedRun, done, rowsWithTag } from './running-statement.js';
import type { Run, Step } from './running-statement.js';
import type { Settings } from './settings.js';
import { TEXT } from './types.js';

/** The session state that these statements act on. */
export interface CommandContext {
  state: TransactionState;
  readonly settings: Settings;
  /** Undefined deallocates all prepared statements. */
  deallocate(name: string | undefined): void;
  closeCursor(name: string | undefined): void;
  /** Starts a query that is embedded in the statement after `shift` characters. */
  begin(query: string, shift: number): Promise<Run>;
  /** Registers a cursor, whose rows are read with FETCH. */
  declare(name: string, run: Run, query: string): void;
  hasCursor(name: string): boolean;
  cursor(name: string): Run;
}

type Command = (found: readonly (string | undefined)[], context: CommandContext) => Run | Promise<Run>;

const NAME = `("(?:[^"]|"")+"|[\\w$.]+)`;
const DECLARE = new RegExp(
  `^DECLARE\\s+${NAME}\\s+(?:BINARY\\s+|INSENSITIVE\\s+|ASENSITIVE\\s+|(?:NO\\s+)?SCROLL\\s+)*CURSOR\\s+(?:WITH(?:OUT)?\\s+HOLD\\s+)?FOR\\s+([\\s\\S]+)$`,
  'i',
);
const MAX_FETCHED = 2 ** 31 - 1;

const plainName = (name = ''): string =>
  name.startsWith('"') ? name.slice(1, -1).replaceAll('""', '"') : name.toLowerCase();

/** Parses `'value'`, `"value"` or a bare word, or a comma-separated list of these. */
function plainValue(text: string): string {
  const parts = text.match(/'(?:[^']|'')*'|"(?:[^"]|"")*"|[^,\s]+/g) ?? [];
  return parts
    .map((part) => (/^['"]/.test(part) ? part.slice(1, -1).replaceAll(/''|""/g, (two) => two.charAt(0)) : part))
    .join(', ');
}

/** `scope` is LOCAL, SESSION or undefined. */
function set(name: string, value: string | undefined, { settings, state }: CommandContext, scope?: string): Run {
  const isLocal = /^local/i.test(scope ?? '');
  settings.set(name, value, isLocal);
  return isLocal && state === 'I'
    ? done('SET', 'SET LOCAL has no lasting effect outside a transaction block')
    : done('SET');
}

/** Applies modes such as `ISOLATION LEVEL SERIALIZABLE, READ ONLY`, to the transaction or as the session's defaults. */
function setModes(text: string, { settings }: CommandContext, prefix: '' | 'default_' = ''): void {
  const level = /\bLEVEL\s+(SERIALIZABLE|\w+\s+\w+)/i.exec(text)?.[1];
  if (level !== undefined) settings.set(`${prefix}transaction_isolation`, level.toLowerCase().replace(/\s+/, ' '));
  const access = /\bREAD\s+(ONLY|WRITE)\b/i.exec(text)?.[1];
  if (access !== undefined) settings.set(`${prefix}transaction_read_only`, /only/i.test(access) ? 'on' : 'off');
}

function end(tag: string, context: CommandContext): Run {
  const { state } = context;
  context.state = 'I';
  context.closeCursor(undefined);
  if (state !== 'I') context.settings.endTransaction(state === 'T' && tag === 'COMMIT');
  if (state === 'I') return done(tag, 'no transaction is in progress');
  return done(state === 'E' ? 'ROLLBACK' : tag);
}

function inBlock(context: CommandContext, what: string): void {
  if (context.state === 'I')
    throw new PostgresError('25P01', `${what} requires a transaction block; start one with BEGIN`);
}

const COMMANDS: readonly (readonly [RegExp, Command])[] = [
  [
    /^(?:(BEGIN)(?:\s+(?:WORK|TRANSACTION))?|START\s+TRANSACTION)\b[\s\w,]*$/i,
    ([whole = '', begin], context) => {
      setModes(whole, context);
      const isInTransaction = context.state !== 'I';
      if (!isInTransaction) context.state = 'T';
      const tag = begin === undefined ? 'START TRANSACTION' : 'BEGIN';
      return isInTransaction ? done(tag, 'a transaction is already in progress') : done(tag);
    },
  ],
  [/^(?:COMMIT|END)(?:\s+(?:WORK|TRANSACTION))?(?:\s+AND\s+NO\s+CHAIN)?$/i, (_, context) => end('COMMIT', context)],
  [
    /^(?:ROLLBACK|ABORT)(?:\s+(?:WORK|TRANSACTION))?(?:\s+AND\s+NO\s+CHAIN)?$/i,
    (_, context) => end('ROLLBACK', context),
  ],
  [
    new RegExp(`^ROLLBACK(?:\\s+(?:WORK|TRANSACTION))?\\s+TO(?:\\s+SAVEPOINT)?\\s+${NAME}$`, 'i'),
    (_, context) => {
      inBlock(context, 'ROLLBACK TO');
      context.state = 'T';
      return done('ROLLBACK');
    },
  ],
  [
    new RegExp(`^(SAVEPOINT|RELEASE)(?:\\s+SAVEPOINT)?\\s+${NAME}$`, 'i'),
    ([, verb = ''], context) => {
      inBlock(context, verb.toUpperCase());
      return done(verb.toUpperCase());
    },
  ],
  [
    /^SET\s+(SESSION\s+CHARACTERISTICS\s+AS\s+)?TRANSACTION\b[\s\w,]*$/i,
    ([whole = '', sessionClause], context) => {
      setModes(whole, context, sessionClause === undefined ? '' : 'default_');
      return done('SET');
    },
  ],
  [
    /^SET\s+(SESSION\s+|LOCAL\s+)?TIME\s+ZONE\s+([\s\S]+)$/i,
    ([, scope, value = ''], context) =>
      set('TimeZone', /^(?:local|default)$/i.test(value) ? undefined : plainValue(value), context, scope),
  ],
  [
    /^SET\s+(SESSION\s+|LOCAL\s+)?([\w.]+)(?:\s*=|\s+TO\s)([\s\S]*)$/i,
    ([, scope, name = '', value = ''], context) =>
      set(name, /^\s*default$/i.test(value) ? undefined : plainValue(value), context, scope),
  ],
  [
    /^SET\s+(?:SESSION\s+|LOCAL\s+)?NAMES\s+([\s\S]+)$/i,
    ([, value = ''], context) => set('client_encoding', plainValue(value), context),
  ],
  [
    /^(RESET|DISCARD)\s+ALL$/i,
    ([, verb = ''], context) => {
      context.settings.reset();
      if (/^reset$/i.test(verb)) return done('RESET');
      context.deallocate(undefined);
      context.closeCursor(undefined);
      return done('DISCARD ALL');
    },
  ],
  [/^DISCARD\s+(PLANS|SEQUENCES|TEMP|TEMPORARY)$/i, ([, what = '']) => done(`DISCARD ${what.toUpperCase()}`)],
  [
    /^RESET\s+(TIME\s+ZONE|[\w.]+)$/i,
    ([, name = ''], { settings }) => {
      settings.set(name.replace(/\s+/, ''), undefined);
      return done('RESET');
    },
  ],
  [
    /^SHOW\s+ALL$/i,
    (_, { settings }) =>
      completedRun(
        ['name', 'setting'].map((name) => ({ name, type: TEXT })),
        rowsWithTag(settings.all, 'SHOW'),
      ),
  ],
  [
    /^SHOW\s+(TIME\s+ZONE|TRANSACTION\s+ISOLATION\s+LEVEL|(?!(?:STREAMS|TABLES|QUERIES|FUNCTIONS)$)[\w.]+)$/i,
    ([, name = ''], { settings }) => {
      const canonicalName = /^time\s/i.test(name)
        ? 'TimeZone'
        : /^transaction\s/i.test(name)
          ? 'transaction_isolation'
          : name;
      return completedRun(
        [{ name: canonicalName, type: TEXT }],
        [
          { kind: 'row', row: [settings.get(canonicalName)] },
          { kind: 'end', tag: 'SHOW' },
        ],
      );
    },
  ],
  [
    new RegExp(`^DEALLOCATE(?:\\s+PREPARE)?\\s+${NAME}$`, 'i'),
    ([, name], context) => {
      const isAll = /^all$/i.test(name ?? '');
      context.deallocate(isAll ? undefined : plainName(name));
      return done(isAll ? 'DEALLOCATE ALL' : 'DEALLOCATE');
    },
  ],
  [/^UNLISTEN\b/i, () => done('UNLISTEN')],
  [
    DECLARE,
    async ([whole = '', input, query = ''], context) => {
      const name = plainName(input);
      if (/\sBINARY\s[\s\w]*CURSOR\s/i.test(whole.slice(0, -query.length).replace(/^DECLARE\s+\S+/i, ''))) {
        throw new PostgresError(
          SQLSTATE.notSupported,
          'BINARY cursors are not supported; request binary results when binding FETCH',
        );
      }
      if (context.hasCursor(name)) {
        throw new PostgresError(SQLSTATE.duplicateCursor, `cursor ${name} already exists`);
      }
      context.declare(name, await context.begin(query, whole.length - query.length), query);
      return done('DECLARE CURSOR');
    },
  ],
  [
    /^COPY\b([\s\S]*)$/i,
    async ([whole = ''], context) => {
      const { query, shift, format } = copyOf(whole);
      return copied(await context.begin(query, shift), format);
    },
  ],
  [
    new RegExp(
      `^FETCH\\s+(?:(NEXT|FORWARD\\s+ALL|ALL|FORWARD\\s+\\d+|FORWARD|\\d+)\\s+)?(?:(?:FROM|IN)\\s+)?${NAME}$`,
      'i',
    ),
    ([, amount = '1', name], context) => {
      const count = /all$/i.test(amount) ? MAX_FETCHED : Number(/\d+/.exec(amount)?.[0] ?? 1);
      return fetched(context.cursor(plainName(name)), count);
    },
  ],
  [
    new RegExp(`^CLOSE\\s+${NAME}$`, 'i'),
    ([, name], context) => {
      const isAll = /^all$/i.test(name ?? '');
      context.closeCursor(isAll ? undefined : plainName(name));
      return done(isAll ? 'CLOSE CURSOR ALL' : 'CLOSE CURSOR');
    },
  ],
];

/** Returns undefined if the statement is not one of these commands. */
export function commandOf(text: string): ((context: CommandContext) => Run | Promise<Run>) | undefined {
  for (const [pattern, command] of COMMANDS) {
    const match = pattern.exec(text);
    if (match !== null) return (context) => command(match, context);
  }
  return undefined;
}

/** Returns the query embedded in one of these commands, or undefined for any other statement. */
export function innerQuery(text: string): string | undefined {
  const declared = DECLARE.exec(text)?.[2];
  if (declared !== undefined || !/^COPY\b/i.test(text)) return declared;
  return copyOf(text).query;
}

/** Whether the statement is allowed in a failed transaction block. */
export const endsBlock = (text: string): boolean => /^(COMMIT|END|ROLLBACK|ABORT)\b/i.test(text);

/** The next rows of a cursor, which stays open. */
function fetched(cursor: Run, limit: number): Run {
  let count = 0;
  const next = async (): Promise<Step> => {
    const step: Step = count === limit ? { kind: 'end', tag: '' } : await cursor.next();
    if (step.kind === 'end') return { kind: 'end', tag: `FETCH ${count}` };
    if (step.kind === 'row') count += 1;
    return step;
  };
  return { columns: cursor.columns, next, close: () => undefined };
}
