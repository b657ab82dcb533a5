/**
 * The session of an authenticated client. Handles requests in order, in the simple or the extended query protocol.
 *
 *   Query                                   runs statements sequentially
 *   Parse, Bind, Describe, Execute, Close   prepared statements, and portals that return rows in batches
 *   Sync                                    ends a group of messages; after an error, messages are skipped until Sync
 */
import { runSliced } from '@barnabas/common';
import type { Clock, ServerTimers } from '@barnabas/common';
import type { ConnectionMemory } from '@barnabas/common/connection-memory';
import { constantQuery } from '@barnabas/sql';
import type { CallerMemory, ConnectionInfo, ConstantQuery } from '@barnabas/sql';
import { RequestBudget } from '@barnabas/protocol';
import type { SqlSession } from '../sql-service.js';
import { commandOf, endsBlock, innerQuery } from './commands.js';
import type { CommandContext } from './commands.js';
import { outOfMemory, PostgresError, SQLSTATE, toPostgresError } from './errors.js';
import { Fields, malformed } from './frames.js';
import type { Message } from './frames.js';
import * as send from './messages.js';
import type { TransactionState } from './messages.js';
import type { Output } from './output.js';
import { chargeParameter, parameterOf } from './parameters.js';
import type { ParameterValue } from './parameters.js';
import { hasRows, runByEngine, runConstant } from './running-statement.js';
import type { Run, Step } from './running-statement.js';
import { statementsIn } from './scanner.js';
import type { StatementText } from './scanner.js';
import { SERVER_VERSION } from './settings.js';
import type { Settings } from './settings.js';
import { TEXT, typeOf } from './types.js';
import type { Column } from './types.js';

export interface SessionOptions {
  readonly out: Output;
  readonly memory: Pick<ConnectionMemory, 'keep'>;
  readonly queryMemory: CallerMemory | undefined;
  readonly settings: Settings;
  readonly timers: ServerTimers;
  readonly clock: Clock;
  /** The database name that the client gave. There is only one database. */
  readonly database: string;
  /** Called with the first statement that needs it. */
  readonly openSql: () => Promise<SqlSession>;
}

interface Prepared {
  /** Undefined for an empty query. */
  readonly statement: StatementText | undefined;
  readonly query: string;
  /** The parameter types that the client specified. 0 means that the type is inferred from the statement. */
  readonly oids: readonly number[];
  /** The memory that is reserved for it. */
  readonly bytes: number;
  described?: Described;
}

interface Described {
  readonly oids: readonly number[];
  readonly columns: readonly Column[] | undefined;
}

interface Portal {
  readonly prepared: Prepared;
  readonly parameters: readonly ParameterValue[];
  readonly formats: readonly number[];
  /** The memory that is reserved for it. */
  readonly bytes: number;
  /** Set once execution has started. */
  run?: Run;
  isOver: boolean;
}

/** The limit on the total text size of prepared statements. */
const MAX_PREPARED_BYTES = 32 * 1024 * 1024;
const MAX_PORTALS = 1_000;
/** The heap memory of a statement or portal, and of each parameter, without their text. */
const [ENTRY_BYTES, PARAMETER_BYTES] = [512, 64];
/** The heap memory of an item in an array or JSON parameter. */
const ITEM_BYTES = 32;
/** The heap memory of a cursor's plan, and its growth with each character of the query. */
const CURSOR_BYTES = { fixed: 16 * 1024, perCharacter: 20 };
/** Parameter numbers are 16-bit. */
const PARAMETER = /\$(\d{1,5})/g;

export class Session {
  readonly #prepared = new Map<string, Prepared>();
  readonly #portals = new Map<string, Portal>();
  readonly #context: CommandContext;
  /** For expressions that refer to the connection. */
  readonly #info: ConnectionInfo;
  #preparedBytes = 0;
  #isSkipping = false;
  #sql: Promise<SqlSession> | undefined;
  /** The running statement. The signal's reason is the error with which the statement ends. */
  #running: AbortController | undefined;
  /** Rejects the pending wait. */
  #reject: ((reason: unknown) => void) | undefined;
  #isClosed = false;
  /** The parameters bound to the statement being started, for use by an embedded query. */
  #input: readonly ParameterValue[] = [];

  constructor(private readonly parts: SessionOptions) {
    const { settings, database } = parts;
    this.#info = {
      database,
      settings,
      version: `PostgreSQL ${SERVER_VERSION} (Barnabas)`,
      // SET SESSION AUTHORIZATION is not supported, but the authenticated user may differ from the one that the client
      // named.
      user: settings.get('session_authorization'),
    };
    this.#context = {
      state: 'I',
      settings,
      deallocate: (name) => this.#deallocate(name),
      closeCursor: (name) => this.#closePortal(name, true),
      begin: (query, shift) => this.#beginInnerQuery(query, shift),
      declare: (name, run, query) => this.#declare(name, run, query),
      hasCursor: (name) => this.#portals.has(name),
      cursor: (name) => this.#portal(name).run as Run,
    };
  }

  get state(): TransactionState {
    return this.#context.state;
  }

  /** Cancels the running statement. */
  cancel(reason = new PostgresError(SQLSTATE.canceled, 'the statement was cancelled')): void {
    this.#running?.abort(reason);
    this.#reject?.(reason);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.cancel(new PostgresError(SQLSTATE.connectionFailure, 'the client disconnected', { isFatal: true }));
    this.#closePortal(undefined);
    await (await this.#sql?.catch(() => undefined))?.close();
  }

  /** Throws if the connection must be closed. */
  async handle({ type, body }: Message): Promise<void> {
    if (type === 'S') {
      this.#isSkipping = false;
      if (this.state === 'I') this.#closePortal(undefined);
      this.#ready();
      return;
    }
    if (this.#isSkipping) return;
    if (type === 'Q') {
      const query = new Fields(body).text();
      await this.#query(query);
      this.#ready();
      return;
    }
    const step = this.#steps[type];
    if (step === undefined) throw malformed(`unknown message type ${JSON.stringify(type)}`);
    let source: Prepared | undefined;
    try {
      await step(new Fields(body), (prepared) => (source = prepared));
    } catch (error) {
      this.#fail(error, source?.query, source?.statement);
      this.#isSkipping = true;
    }
  }

  /** Outside a block, the messages since the last call were one implicit transaction. */
  #ready(): void {
    const { out, settings } = this.parts;
    if (this.state === 'I') settings.endTransaction(true);
    this.#sendSettings();
    out.write(send.readyForQuery(this.state));
  }

  #sendSettings(): void {
    const { out, settings } = this.parts;
    for (const text of settings.takeNotices()) if (settings.shouldSendNotice(false)) out.write(send.notice(text));
    for (const [name, value] of settings.takeChanges()) out.write(send.parameterStatus(name, value));
  }

  readonly #steps: Readonly<
    Record<string, (fields: Fields, about: (prepared: Prepared) => void) => void | Promise<void>>
  > = {
    P: (fields, about) => this.#parse(fields, about),
    B: (fields, about) => this.#bind(fields, about),
    D: (fields, about) => this.#describe(fields, about),
    E: (fields, about) => this.#execute(fields, about),
    C: (fields) => {
      const [kind, name] = [fields.letter(), fields.text()];
      if (kind === 'S') this.#deallocate(name, true);
      else this.#closePortal(name);
      this.parts.out.write(send.closeComplete());
    },
    H: () => this.parts.out.flush(),
    F: () => {
      throw new PostgresError(
        SQLSTATE.notSupported,
        'the function call message is not supported; call the function in a statement',
      );
    },
    // Ignore the messages that follow a rejected COPY.
    d: () => undefined,
    c: () => undefined,
    f: () => undefined,
  };

  #fail(error: unknown, query = '', statement?: StatementText): void {
    const knownError = toPostgresError(error, statement?.text);
    if (knownError.details.isFatal === true) throw knownError;
    if (this.state === 'T') this.#context.state = 'E';
    const source = statement === undefined ? undefined : { text: query, shift: statement.start };
    this.parts.out.write(send.errorResponse(knownError, source));
  }

  async #query(query: string): Promise<void> {
    const { timers } = this.parts;
    let statements: readonly StatementText[];
    try {
      statements = await runSliced(timers, statementsIn(query));
    } catch (error) {
      return this.#fail(error);
    }
    if (statements.length === 0) this.parts.out.write(send.emptyQuery());
    for (const statement of statements) {
      try {
        await this.#whileRunning(async (signal) => {
          const pause = statement === statements[0] ? undefined : timers.slicer.pause();
          if (pause !== undefined) await this.#orCancelled(pause);
          const run = await this.#begin(statement.text, [], signal);
          try {
            if (run.columns !== undefined) this.parts.out.write(send.rowDescription(run.columns));
            await this.#send(run, [], 0);
          } finally {
            run.close();
          }
        });
      } catch (error) {
        this.#fail(error, query, statement);
        return;
      }
    }
  }

  async #parse(fields: Fields, about: (prepared: Prepared) => void): Promise<void> {
    const [name, query] = [fields.text(), fields.text()];
    const oids = fields.list(fields.uint16(), () => fields.uint32());
    fields.end();
    if (name === '') this.#deallocate('', true);
    else if (this.#prepared.has(name)) {
      throw new PostgresError(SQLSTATE.duplicateStatement, `prepared statement ${name} already exists`);
    }
    const statements = await runSliced(this.parts.timers, statementsIn(query));
    const bytes = ENTRY_BYTES + name.length + query.length + oids.length * PARAMETER_BYTES;
    const prepared: Prepared = { statement: statements[0], query, oids, bytes };
    about(prepared);
    if (statements.length > 1) {
      throw new PostgresError(SQLSTATE.syntax, 'a prepared statement cannot contain multiple statements');
    }
    if (this.#preparedBytes + query.length > MAX_PREPARED_BYTES) {
      throw new PostgresError(
        SQLSTATE.limitExceeded,
        'the prepared statements of this connection exceed the total size limit; close some of them',
      );
    }
    if (!this.parts.memory.keep(bytes)) throw outOfMemory(false);
    this.#preparedBytes += query.length;
    this.#prepared.set(name, prepared);
    this.parts.out.write(send.parseComplete());
  }

  async #bind(fields: Fields, about: (prepared: Prepared) => void): Promise<void> {
    const [name, statementName] = [fields.text(), fields.text()];
    const formats = fields.list(fields.uint16(), () => fields.uint16());
    const values = fields.list(fields.uint16(), () => fields.value());
    const resultFormats = fields.list(fields.uint16(), () => fields.uint16());
    fields.end();
    if ([...formats, ...resultFormats].some((item) => item > 1))
      throw malformed('a format code must be 0 (text) or 1 (binary)');
    const prepared = this.#preparedAs(statementName);
    about(prepared);
    const isBinary = (at: number): boolean => (formats.length === 1 ? formats[0] : formats[at]) === 1;
    // The type of an untyped binary parameter can only be inferred from the statement.
    const hasUntypedBinary = values.some((_, index) => isBinary(index) && (prepared.oids[index] ?? 0) === 0);
    const { oids } = hasUntypedBinary ? await this.#describeOnce(prepared) : (prepared.described ?? prepared);
    const budget = new RequestBudget();
    const items = values.reduce(
      (sum, bytes, index) => sum + chargeParameter(budget, oids[index] ?? 0, isBinary(index), bytes),
      0,
    );
    const parameters = values.map((bytes, index) =>
      parameterOf(oids[index] ?? 0, isBinary(index), bytes, index + 1, this.parts.settings.zone),
    );
    this.#closePortal(name);
    const bytes = values.reduce(
      (sum, value) => sum + PARAMETER_BYTES + (value?.length ?? 0),
      prepared.bytes + name.length + items * ITEM_BYTES,
    );
    this.#addPortal(name, { prepared, parameters, bytes, formats: resultFormats, isOver: false });
    this.parts.out.write(send.bindComplete());
  }

  async #describe(fields: Fields, about: (prepared: Prepared) => void): Promise<void> {
    const { out } = this.parts;
    const [kind, name] = [fields.letter(), fields.text()];
    if (kind === 'S') {
      const prepared = this.#preparedAs(name);
      about(prepared);
      const { oids, columns } = await this.#describeOnce(prepared);
      out.write(send.parameterDescription(oids));
      out.write(columns === undefined ? send.noData() : send.rowDescription(columns));
      return;
    }
    const portal = this.#portal(name);
    about(portal.prepared);
    const { text } = portal.prepared.statement ?? {};
    // A statement that modifies data does not run until Execute.
    const isStarted = text !== undefined && (hasRows(text) || commandOf(text) !== undefined);
    const columns = isStarted
      ? (await this.#whileRunning((signal) => this.#ensureStarted(portal, signal))).columns
      : undefined;
    out.write(
      columns === undefined ? send.noData() : send.rowDescription(columns, formatPerColumn(portal.formats, columns)),
    );
  }

  async #execute(fields: Fields, about: (prepared: Prepared) => void): Promise<void> {
    const portal = this.#portal(fields.text());
    const limit = Math.max(0, fields.int32());
    const { prepared } = portal;
    about(prepared);
    if (prepared.statement === undefined) {
      this.parts.out.write(send.emptyQuery());
      return;
    }
    if (portal.isOver) throw new PostgresError(SQLSTATE.notReady, 'the portal has no more rows');
    await this.#whileRunning(async (signal) => {
      const run = await this.#ensureStarted(portal, signal);
      portal.isOver = true;
      try {
        portal.isOver = await this.#send(run, portal.formats, limit);
      } finally {
        if (portal.isOver) run.close();
      }
    });
  }

  async #ensureStarted(portal: Portal, signal: AbortSignal): Promise<Run> {
    portal.run ??= await this.#begin(portal.prepared.statement?.text ?? '', portal.parameters, signal);
    return portal.run;
  }

  async #begin(text: string, parameters: readonly ParameterValue[], signal: AbortSignal): Promise<Run> {
    if (this.state === 'E' && !endsBlock(text)) {
      throw new PostgresError(SQLSTATE.failedTransaction, 'the current transaction has failed; end it with ROLLBACK');
    }
    const command = commandOf(text);
    this.#input = parameters;
    if (command !== undefined) return command(this.#context);
    if (this.state !== 'I' && !hasRows(text)) {
      throw new PostgresError(
        SQLSTATE.inTransaction,
        'this statement cannot run in a transaction block, because it takes effect immediately',
        {
          hint: 'Enable autocommit in the client.',
        },
      );
    }
    if (this.parts.settings.isReadOnly && !hasRows(text)) {
      throw new PostgresError('25006', 'this statement cannot run in a read-only session', {
        hint: 'Set default_transaction_read_only to off.',
      });
    }
    const constant = this.#constant(text, parameters);
    if (constant !== undefined) return runConstant(constant, this.parts.settings.zone);
    const fromBeginning = this.parts.settings.get('barnabas.from') === 'earliest';
    const session = await this.#openSql();
    return this.#orCancelled(runByEngine({ text, parameters, fromBeginning, connection: this.#info }, session, signal));
  }

  #constant(text: string, parameters: readonly ParameterValue[]): ConstantQuery | undefined {
    const nowMs = this.parts.clock.now();
    return hasRows(text)
      ? constantQuery(text, { parameters, info: this.#info, nowMs, memory: this.parts.queryMemory })
      : undefined;
  }

  #openSql(): Promise<SqlSession> {
    this.#sql ??= this.parts.openSql();
    this.#sql.catch(() => (this.#sql = undefined));
    return this.#sql;
  }

  /** Returns true if the last row was sent, or false if `limit` was reached first. A limit of 0 means no limit. */
  async #send(run: Run, formats: readonly number[], limit: number): Promise<boolean> {
    const { out } = this.parts;
    const { columns = [] } = run;
    const all = formatPerColumn(formats, columns);
    const { copy } = run;
    if (copy !== undefined) out.write(...copy.begin);
    for (let count = 0; limit === 0 || copy !== undefined || count < limit; ) {
      const step: Step = await this.#orCancelled(run.next());
      if (step.kind === 'end') {
        if (copy !== undefined) out.write(...copy.end(), send.copyDone());
        this.#sendSettings();
        out.write(send.commandComplete(step.tag));
        return true;
      }
      if (step.kind === 'notice') {
        const { isWarning = false } = step;
        if (this.parts.settings.shouldSendNotice(isWarning))
          out.write(send.notice(step.text, isWarning ? 'WARNING' : 'NOTICE'));
        continue;
      }
      count += 1;
      out.write(copy === undefined ? send.dataRow(columns, step.row, all) : copy.row(step.row));
      const full = out.drained();
      if (full !== undefined) await this.#orCancelled(full);
    }
    out.write(send.portalSuspended());
    return false;
  }

  /** Rejects as soon as the statement is cancelled, even if the work continues. */
  #orCancelled<T>(work: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      this.#reject = reject;
      work.then(resolve, reject);
      const { signal } = this.#running ?? {};
      if (signal?.aborted === true) reject(signal.reason as PostgresError);
    });
  }

  /** Runs `work`, and aborts it if the statement is cancelled or exceeds statement_timeout. */
  async #whileRunning<T>(work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    if (this.#isClosed)
      throw new PostgresError(SQLSTATE.connectionFailure, 'the client disconnected', { isFatal: true });
    const controller = new AbortController();
    this.#running = controller;
    const { settings, timers } = this.parts;
    const { statementTimeoutMs: ms } = settings;
    const timeout = (): PostgresError =>
      new PostgresError(SQLSTATE.canceled, `the statement exceeded statement_timeout (${ms} ms)`);
    const timer = ms === 0 ? undefined : timers.after(ms, () => this.cancel(timeout()));
    try {
      return await work(controller.signal);
    } finally {
      timer?.cancel();
      this.#running = undefined;
      this.#reject = undefined;
    }
  }

  #preparedAs(name: string): Prepared {
    const entry = this.#prepared.get(name);
    if (entry !== undefined) return entry;
    throw new PostgresError(SQLSTATE.noStatement, `prepared statement ${JSON.stringify(name)} does not exist`);
  }

  #portal(name: string): Portal {
    const entry = this.#portals.get(name);
    if (entry !== undefined) return entry;
    throw new PostgresError(SQLSTATE.noCursor, `cursor or portal ${JSON.stringify(name)} does not exist`);
  }

  /** Determines the statement's parameter and column types, and caches them. */
  async #describeOnce(prepared: Prepared): Promise<Described> {
    prepared.described ??= await this.#whileRunning((signal) => this.#find(prepared, signal));
    return prepared.described;
  }

  async #find({ statement, oids }: Prepared, signal: AbortSignal): Promise<Described> {
    const text = statement?.text ?? '';
    const numbers = [...text.matchAll(PARAMETER)].map(([, number]) => Number(number));
    const count = Math.max(
      oids.length,
      numbers.reduce((max, number) => Math.max(max, number), 0),
    );
    const found = Array.from({ length: count }, (_, index) => oids[index] ?? 0);
    const parameters = found.map((input, index): ParameterValue => {
      const { type } = parameterOf(input, false, null, index + 1);
      return { type, value: null, onType: (of) => void (found[index] ||= typeOf(of).oid) };
    });
    const columns = await this.#columnsOf(text, parameters, signal);
    return { oids: found.map((oid) => oid || TEXT.oid), columns };
  }

  async #columnsOf(text: string, parameters: readonly ParameterValue[], signal: AbortSignal) {
    if (text === '') return undefined;
    if (commandOf(text) !== undefined) {
      // DECLARE c CURSOR FOR SELECT … WHERE id < $1
      const inner = innerQuery(text);
      if (inner !== undefined) await this.#columnsOf(inner, parameters, signal);
      // Only these commands return rows, and they have no effect until the rows are read.
      if (!/^(SHOW|FETCH)\b/i.test(text)) return undefined;
      const run = await this.#begin(text, parameters, signal);
      run.close();
      return run.columns;
    }
    const constant = this.#constant(text, parameters);
    if (constant !== undefined) return runConstant(constant).columns;
    const session = await this.#openSql();
    const columns = await this.#orCancelled(
      session.engine.describe(text, session.caller(signal), parameters, this.#info),
    );
    return columns?.map(({ name, type }) => ({ name, type: typeOf(type) }));
  }

  /** Starts a query that is embedded in a statement after `shift` characters. */
  async #beginInnerQuery(query: string, shift: number): Promise<Run> {
    if (!hasRows(query)) throw new PostgresError(SQLSTATE.syntax, 'expected a SELECT', { at: shift });
    try {
      return await this.#begin(query, this.#input, (this.#running ?? new AbortController()).signal);
    } catch (error) {
      const { sqlState, message, details } = toPostgresError(error, query);
      const { at } = details;
      throw new PostgresError(sqlState, message, { ...details, ...(at !== undefined && { at: at + shift }) });
    }
  }

  #addPortal(name: string, portal: Portal): void {
    const isFull = this.#portals.size >= MAX_PORTALS;
    if (isFull || !this.parts.memory.keep(portal.bytes)) {
      portal.run?.close();
      throw isFull
        ? new PostgresError(SQLSTATE.limitExceeded, 'too many portals are open', {
            hint: 'Close some portals or cursors.',
          })
        : outOfMemory(false);
    }
    this.#portals.set(name, portal);
  }

  #declare(name: string, run: Run, query: string): void {
    const statement = { text: '', start: 0 };
    this.#addPortal(name, {
      prepared: { statement, query: '', oids: [], bytes: 0 },
      bytes: CURSOR_BYTES.fixed + CURSOR_BYTES.perCharacter * query.length,
      parameters: [],
      formats: [],
      run,
      isOver: false,
    });
  }

  #deallocate(name: string | undefined, mayBeMissing = name === undefined): void {
    if (!mayBeMissing) this.#preparedAs(name ?? '');
    for (const [item, { query, bytes }] of namedOrAll(this.#prepared, name)) {
      this.#prepared.delete(item);
      this.#preparedBytes -= query.length;
      this.parts.memory.keep(-bytes);
    }
  }

  #closePortal(name: string | undefined, mustExist = false): void {
    if (mustExist && name !== undefined) this.#portal(name);
    for (const [item, { run, bytes }] of namedOrAll(this.#portals, name)) {
      run?.close();
      this.#portals.delete(item);
      this.parts.memory.keep(-bytes);
    }
  }
}

function namedOrAll<Entry>(entries: ReadonlyMap<string, Entry>, name: string | undefined): Iterable<[string, Entry]> {
  if (name === undefined) return entries;
  const entry = entries.get(name);
  return entry === undefined ? [] : [[name, entry]];
}

/** A single format applies to all columns, and an empty list means text. */
const formatPerColumn = (formats: readonly number[], columns: readonly Column[]): readonly number[] =>
  formats.length === 1 ? columns.map(() => formats[0] ?? 0) : formats;
