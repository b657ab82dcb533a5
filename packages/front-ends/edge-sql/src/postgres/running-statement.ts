/** A running statement, which yields its columns, then its rows, and finally its completion status. */
import type { ConnectionInfo, ConstantQuery } from '@barnabas/sql';
import type { SqlSession } from '../sql-service.js';
import { PostgresError, SQLSTATE } from './errors.js';
import type { ParameterValue } from './parameters.js';
import { wordsOf } from './scanner.js';
import { typeOf } from './types.js';
import type { Column } from './types.js';

export type Step =
  | { readonly kind: 'row'; readonly row: readonly unknown[] }
  /** `isWarning` is set if the notice says that a result is incomplete. */
  | { readonly kind: 'notice'; readonly text: string; readonly isWarning?: boolean }
  /** `tag` is PostgreSQL's command tag, such as `SELECT 3`. */
  | { readonly kind: 'end'; readonly tag: string };

export interface Copy {
  readonly begin: readonly Buffer[];
  row(values: readonly unknown[]): Buffer;
  /** The messages after the last row. */
  end(): readonly Buffer[];
}

export interface Run {
  /** Undefined for a statement without rows. */
  readonly columns: readonly Column[] | undefined;
  /** Set if the rows are sent as COPY data instead of a result set. */
  readonly copy?: Copy;
  next(): Promise<Step>;
  close(): void;
}

/** A run whose result is available immediately. */
export function completedRun(columns: readonly Column[] | undefined, steps: Iterable<Step>): Run {
  const left = steps[Symbol.iterator]();
  return {
    columns,
    next: async () => left.next().value ?? { kind: 'end', tag: '' },
    close: () => undefined,
  };
}

export const done = (tag: string, ...notices: readonly string[]): Run =>
  completedRun(undefined, [...notices.map((text): Step => ({ kind: 'notice', text })), { kind: 'end', tag }]);

export function* rowsWithTag(rows: Iterable<readonly unknown[]>, tag = 'SELECT'): Generator<Step> {
  let count = 0;
  for (const row of rows) {
    count += 1;
    yield { kind: 'row', row };
  }
  yield { kind: 'end', tag: `${tag} ${count}` };
}

/** Runs a query that reads no data. */
export function runConstant({ columns, rows }: ConstantQuery, zone?: string): Run {
  const found = rows();
  let count = 0;
  return {
    columns: columns.map(({ name, type }) => ({ name, type: typeOf(type, zone) })),
    async next() {
      const next = await found.next();
      if (next.done === true) return { kind: 'end', tag: `SELECT ${count}` };
      count += 1;
      return { kind: 'row', row: next.value };
    },
    close: () => void found.return(),
  };
}

const WITH_ROWS = /^(SELECT|WITH|VALUES|SHOW|LIST|DESCRIBE|EXPLAIN)?$/;

/** Whether a statement of the SQL engine returns rows, and is therefore read-only. */
export const hasRows = (text: string): boolean => WITH_ROWS.test(wordsOf(text, 1));

export interface EngineStatement {
  readonly text: string;
  readonly parameters: readonly ParameterValue[];
  readonly fromBeginning: boolean;
  readonly connection: ConnectionInfo;
}

/**
 * Runs a statement on topics. A statement that returns rows is started immediately, because its columns are needed
 * first.
 */
export async function runByEngine(
  { text, ...options }: EngineStatement,
  session: SqlSession,
  signal: AbortSignal,
): Promise<Run> {
  const controller = new AbortController();
  const results = session.engine.execute(text, session.caller(AbortSignal.any([signal, controller.signal])), options);
  const close = (): void => {
    controller.abort();
    results.return().catch(() => undefined);
  };
  let columns: readonly Column[] | undefined;
  const words = wordsOf(text, 2).split(' ');
  const verb = /^(WITH)?$/.test(words[0] ?? '') ? 'SELECT' : words[0];
  if (hasRows(text)) {
    const first = await results.next();
    if (first.done === true || first.value.kind !== 'columns') {
      throw new PostgresError(SQLSTATE.fault, 'the statement returned no columns');
    }
    if (signal.aborted) {
      close();
      throw signal.reason;
    }
    columns = first.value.columns.map(({ name, type }) => ({
      name,
      type: typeOf(type, options.connection.settings.zone),
    }));
  }
  let rows = 0;
  let written: number | undefined;
  const next = async (): Promise<Step> => {
    for (;;) {
      const result = await results.next();
      if (result.done === true) {
        if (written !== undefined) return { kind: 'end', tag: `INSERT 0 ${written}` };
        return { kind: 'end', tag: columns === undefined ? words.join(' ') : `${verb} ${rows}` };
      }
      const { value } = result;
      if (value.kind === 'row') {
        rows += 1;
        return { kind: 'row', row: value.row };
      }
      if (value.kind === 'columns') continue;
      written = value.written;
      // The count of written rows is reported in the command tag.
      if (written === undefined) return { kind: 'notice', text: value.text, isWarning: verb === 'SELECT' };
    }
  };
  return { columns, next, close };
}
