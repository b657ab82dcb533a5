/** Connection settings (SET, SHOW), limited to those that client programs set or query automatically. */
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

/** The supported values. Others are rejected, because responses would not honor them. */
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

  /**
   * Sets the authenticated user, which may differ from the name that the client gave if it comes from a certificate.
   */
  logIn(principal: string): void {
    this.#values.set('session_authorization', principal.replace(/^User:/, ''));
  }

  /** Sorted by name. */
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

  /** The statement timeout. 0 means no limit. */
  get statementTimeoutMs(): number {
    const [, count, unit = 'ms'] = /^(\d+)\s*([a-z]*)$/.exec(this.get('statement_timeout')) ?? [];
    return Number(count) * (UNITS[unit] ?? 1);
  }

  /** `undefined` restores the default. Returns the setting's name and value if the client must be notified. */
  set(given: string, value: string | undefined): readonly [string, string] | undefined {
    const name = nameOf(given);
    const before = this.#values.get(name);
    const next = value ?? DEFAULTS[name];
    // Names that contain a dot are application-defined settings.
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
    // Timestamps are always returned in UTC, with an explicit offset.
    if (name === 'TimeZone') return undefined;
    this.#values.set(name, name === 'client_encoding' ? 'UTF8' : next);
    return REPORTED.includes(name) && before !== next ? [name, this.get(name)] : undefined;
  }

  /** Returns the settings that must be reported to the client. */
  reset(): readonly (readonly [string, string])[] {
    const changed = this.all.filter(([name, value]) => !FIXED.has(name) && DEFAULTS[name] !== value);
    return changed.map(([name]) => this.set(name, undefined)).filter((told) => told !== undefined);
  }
}

const nameOf = (name: string): string => NAMES.get(name.toLowerCase()) ?? name.toLowerCase();

const unknown = (name: string): PostgresError =>
  new PostgresError(SQLSTATE.noSetting, `unknown setting ${name}; use SHOW ALL to list the settings`);
