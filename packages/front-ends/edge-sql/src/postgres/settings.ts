/** Connection settings (SET, SHOW), limited to those that client programs set or query automatically. */
import { isUtc, unknownZone, zoneOfSetting } from '@barnabas/sql';
import { PostgresError, SQLSTATE } from './errors.js';

/** The PostgreSQL release whose catalog and messages this server resembles. */
export const SERVER_VERSION = '14.0';

/** Reported to the client at startup and whenever they change. */
const REPORTED = [
  'application_name',
  'client_encoding',
  'DateStyle',
  'default_transaction_read_only',
  'in_hot_standby',
  'integer_datetimes',
  'IntervalStyle',
  'is_superuser',
  'server_encoding',
  'server_version',
  'session_authorization',
  'standard_conforming_strings',
  'TimeZone',
];

const DEFAULTS: Readonly<Record<string, string>> = {
  application_name: '',
  'barnabas.from': 'latest',
  bytea_output: 'hex',
  client_encoding: 'UTF8',
  client_min_messages: 'notice',
  DateStyle: 'ISO, MDY',
  default_transaction_isolation: 'read committed',
  default_transaction_read_only: 'off',
  escape_string_warning: 'on',
  extra_float_digits: '1',
  idle_in_transaction_session_timeout: '0',
  in_hot_standby: 'off',
  integer_datetimes: 'on',
  IntervalStyle: 'postgres',
  is_superuser: 'off',
  jit: 'off',
  lock_timeout: '0',
  max_identifier_length: '63',
  max_index_keys: '32',
  row_security: 'on',
  search_path: 'public',
  server_encoding: 'UTF8',
  server_version: `${SERVER_VERSION} (Barnabas)`,
  server_version_num: '140000',
  session_authorization: '',
  standard_conforming_strings: 'on',
  statement_timeout: '0',
  synchronous_commit: 'on',
  TimeZone: 'UTC',
  transaction_isolation: 'read committed',
  transaction_read_only: 'off',
};

const FIXED = new Set([
  ...['in_hot_standby', 'integer_datetimes', 'is_superuser', 'max_identifier_length', 'max_index_keys'],
  ...['server_encoding', 'server_version', 'server_version_num', 'session_authorization'],
]);

const NAMES = new Map(Object.keys(DEFAULTS).map((name) => [name.toLowerCase(), name]));

const ON = /^(on|t|true|y|yes|1)$/i;
const BOOLEAN = /^(on|t|true|y|yes|1|off|f|false|n|no|0)$/i;

/** The supported values. Others are rejected, because responses would not honor them. */
const ACCEPTED_VALUES: Readonly<Record<string, RegExp>> = {
  'barnabas.from': /^(earliest|latest)$/,
  bytea_output: /^hex$/i,
  client_min_messages: /^(debug\d?|log|info|notice|warning|error)$/i,
  default_transaction_read_only: BOOLEAN,
  transaction_read_only: BOOLEAN,
  client_encoding: /^\W*(utf\W?8|unicode|sql_ascii)\W*$/i,
  DateStyle: /^iso\b/i,
  standard_conforming_strings: /^(on|true|yes|1)$/i,
  statement_timeout: /^\d{1,9}\s*(ms|s|min|h)?$/,
};

const ISOLATION = [/^(?!read )/i, 'each statement reads the records that are committed when it runs'] as const;

/** Values that client programs set on their own, and so are accepted with a notice although they have no effect. */
const IGNORED_SETTINGS: Readonly<Record<string, readonly [values: RegExp, reason: string]>> = {
  DateStyle: [/dmy|ymd|euro/i, 'a date such as 01/02/2026 is read with the month first'],
  default_transaction_isolation: ISOLATION,
  transaction_isolation: ISOLATION,
  extra_float_digits: [/^(0|-)/, 'numbers are always written with full precision'],
  idle_in_transaction_session_timeout: [/^[1-9]/, 'an idle transaction holds no locks and is never ended'],
  IntervalStyle: [/^(?!postgres$)/i, 'intervals are returned as milliseconds'],
  search_path: [/^(?!.*public)/i, 'all topics are in the schema public, which is always searched'],
};

const MAX_SETTINGS = 200;
const UNITS: Readonly<Record<string, number>> = { ms: 1, s: 1_000, min: 60_000, h: 3_600_000 };

export class Settings {
  #values = new Map(Object.entries(DEFAULTS));
  /** The values that RESET restores. */
  #initial: ReadonlyMap<string, string> = new Map(this.#values);
  /** The values from before the current transaction, if it has changed any. */
  #valuesAtBegin: Map<string, string> | undefined;
  /** The values that return when the transaction commits, because they were overridden locally. */
  readonly #overridden = new Map<string, string | undefined>();
  readonly #sent = new Map<string, string>();
  readonly #notices = new Set<string>();

  constructor(user: string) {
    this.#values.set('session_authorization', user);
  }

  /** Makes the current values those that RESET restores. Called after the startup message. */
  start(): void {
    this.endTransaction(true);
    this.#initial = new Map(this.#values);
  }

  /**
   * Sets the authenticated user, which may differ from the name that the client gave if it comes from a certificate.
   */
  logIn(principal: string): void {
    this.#values.set('session_authorization', principal.replace(/^User:/, ''));
  }

  /** Sorted by name. */
  get all(): readonly (readonly [string, string])[] {
    return [...this.#values].sort(([item], [other]) => (item.toLowerCase() < other.toLowerCase() ? -1 : 1));
  }

  /** Returns the reported settings that have changed since the last call. */
  takeChanges(): readonly (readonly [string, string])[] {
    const changed = REPORTED.filter((name) => this.#sent.get(name) !== this.get(name));
    for (const name of changed) this.#sent.set(name, this.get(name));
    return changed.map((name) => [name, this.get(name)]);
  }

  /** Returns the notices about settings without an effect since the last call. */
  takeNotices(): readonly string[] {
    const notices = [...this.#notices];
    this.#notices.clear();
    return notices;
  }

  /** The session's time zone. Undefined means UTC. */
  get zone(): string | undefined {
    const zone = this.get('TimeZone');
    return isUtc(zone) ? undefined : zone;
  }

  get isReadOnly(): boolean {
    return ON.test(this.get('default_transaction_read_only')) || ON.test(this.get('transaction_read_only'));
  }

  /** Whether client_min_messages lets the client see a notice or a warning. */
  shouldSendNotice(isWarning: boolean): boolean {
    return !(isWarning ? /^error$/i : /^(warning|error)$/i).test(this.get('client_min_messages'));
  }

  get(name: string): string {
    const value = this.#values.get(nameOf(name));
    if (value === undefined) throw unknown(name);
    return value;
  }

  /** The statement timeout. 0 means no limit. */
  get statementTimeoutMs(): number {
    const [, count, unit = 'ms'] = /^(\d+)\s*([a-z]*)$/.exec(this.get('statement_timeout')) ?? [];
    return Number(count) * (UNITS[unit] ?? 1);
  }

  /** `undefined` restores the initial value. With `isLocal`, the value lasts until the transaction ends. */
  set(input: string, value: string | undefined, isLocal = false): void {
    const name = nameOf(input);
    const before = this.#values.get(name);
    const next = value ?? this.#initial.get(name);
    // Names that contain a dot are application-defined settings.
    if (before === undefined && !name.includes('.')) throw unknown(input);
    if (FIXED.has(name)) throw new PostgresError('55P02', `${name} cannot be changed`);
    if (before === undefined && next !== undefined && this.#values.size >= MAX_SETTINGS) {
      throw new PostgresError(SQLSTATE.limitExceeded, `a connection can have at most ${MAX_SETTINGS} settings`);
    }
    if (next !== undefined && ACCEPTED_VALUES[name]?.test(next) === false) {
      throw new PostgresError(SQLSTATE.invalidParameter, `value ${JSON.stringify(next)} is not supported for ${name}`);
    }
    const stored = next === undefined ? undefined : normalizeValue(name, next);
    const [values, reason] = IGNORED_SETTINGS[name] ?? [];
    if (value !== undefined && values?.test(value) === true)
      this.#notices.add(`this value of ${name} has no effect: ${reason}`);
    if (value !== undefined && name.startsWith('barnabas.') && !NAMES.has(name))
      this.#notices.add(`${name} has no effect; the only setting with this prefix is barnabas.from`);
    this.#valuesAtBegin ??= new Map(this.#values);
    if (!isLocal && !name.startsWith('transaction_')) this.#overridden.delete(name);
    else if (!this.#overridden.has(name)) this.#overridden.set(name, before);
    this.#store(name, stored);
  }

  #store(name: string, value: string | undefined): void {
    if (value === undefined) this.#values.delete(name);
    else this.#values.set(name, value);
  }

  /** A commit ends local values. A rollback undoes every change of the transaction. */
  endTransaction(isCommit: boolean): void {
    if (isCommit) for (const [name, value] of this.#overridden) this.#store(name, value);
    else this.#values = this.#valuesAtBegin ?? this.#values;
    this.#overridden.clear();
    this.#valuesAtBegin = undefined;
  }

  reset(): void {
    for (const [name, value] of this.all)
      if (!FIXED.has(name) && this.#initial.get(name) !== value) this.set(name, undefined);
  }
}

function normalizeValue(name: string, value: string): string {
  if (name === 'client_encoding') return 'UTF8';
  if (name.endsWith('_read_only')) return ON.test(value) ? 'on' : 'off';
  if (name !== 'TimeZone') return value;
  const zone = zoneOfSetting(value);
  if (zone === undefined) throw new PostgresError(SQLSTATE.invalidParameter, unknownZone(value));
  return zone;
}

const nameOf = (name: string): string => NAMES.get(name.toLowerCase()) ?? name.toLowerCase();

const unknown = (name: string): PostgresError =>
  new PostgresError(SQLSTATE.noSetting, `unknown setting ${name}; use SHOW ALL to list the settings`);
