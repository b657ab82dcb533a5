/** Connection settings (SET, SHOW), limited to those that client programs set or query automatically. */
import { PostgresError, SQLSTATE } from './errors.js';

/** A release of PostgreSQL whose catalog and messages are like these. */
export const SERVER_VERSION = '14.0';

/** Told to the client at the start, and when they change. */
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

/** Values that mean something here; others are refused, as answers would not be as they say. */
const TAKEN: Readonly<Record<string, RegExp>> = {
  'barnabas.from': /^(earliest|latest)$/,
  bytea_output: /^hex$/i,
  client_encoding: /^\W*(utf\W?8|unicode|sql_ascii)\W*$/i,
  DateStyle: /^iso\b/i,
  standard_conforming_strings: /^(on|true|yes|1)$/i,
  statement_timeout: /^\d{1,9}\s*(ms|s|min|h)?$/,
};

const MAX_SETTINGS = 200;
const UNITS: Readonly<Record<string, number>> = { ms: 1, s: 1_000, min: 60_000, h: 3_600_000 };

export class Settings {
  readonly #values = new Map(Object.entries(DEFAULTS));

  constructor(user: string) {
    this.#values.set('session_authorization', user);
  }

  /** Who has logged in, whatever name the client gave before: its certificate may have another. */
  logIn(principal: string): void {
    this.#values.set('session_authorization', principal.replace(/^User:/, ''));
  }

  /** In the order of their names. */
  get all(): readonly (readonly [string, string])[] {
    return [...this.#values].sort(([one], [other]) => (one.toLowerCase() < other.toLowerCase() ? -1 : 1));
  }

  get reported(): readonly (readonly [string, string])[] {
    return REPORTED.map((name) => [name, this.get(name)]);
  }

  get(name: string): string {
    const value = this.#values.get(nameOf(name));
    if (value === undefined) throw unknown(name);
    return value;
  }

  /** How long a statement may take; 0: as long as it wants. */
  get statementTimeoutMs(): number {
    const [, count, unit = 'ms'] = /^(\d+)\s*([a-z]*)$/.exec(this.get('statement_timeout')) ?? [];
    return Number(count) * (UNITS[unit] ?? 1);
  }

  /** `undefined` for the default. Returns the setting's name and value where the client must be told. */
  set(given: string, value: string | undefined): readonly [string, string] | undefined {
    const name = nameOf(given);
    const before = this.#values.get(name);
    const next = value ?? DEFAULTS[name];
    // Names with a point belong to programs.
    if (before === undefined && !name.includes('.')) throw unknown(given);
    if (FIXED.has(name)) throw new PostgresError('55P02', `${name} cannot be changed`);
    if (next === undefined) {
      this.#values.delete(name);
      return undefined;
    }
    if (before === undefined && this.#values.size >= MAX_SETTINGS) {
      throw new PostgresError(SQLSTATE.limitExceeded, `a connection can have at most ${MAX_SETTINGS} settings`);
    }
    if (TAKEN[name]?.test(next) === false) {
      throw new PostgresError(SQLSTATE.invalidParameter, `value ${JSON.stringify(next)} is not supported for ${name}`);
    }
    // Times are told in UTC, with their offset.
    if (name === 'TimeZone') return undefined;
    this.#values.set(name, name === 'client_encoding' ? 'UTF8' : next);
    return REPORTED.includes(name) && before !== next ? [name, this.get(name)] : undefined;
  }

  /** Returns what the client must be told. */
  reset(): readonly (readonly [string, string])[] {
    const changed = this.all.filter(([name, value]) => !FIXED.has(name) && DEFAULTS[name] !== value);
    return changed.map(([name]) => this.set(name, undefined)).filter((told) => told !== undefined);
  }
}

const nameOf = (name: string): string => NAMES.get(name.toLowerCase()) ?? name.toLowerCase();

const unknown = (name: string): PostgresError =>
  new PostgresError(SQLSTATE.noSetting, `unknown setting ${name}; use SHOW ALL to list the settings`);
