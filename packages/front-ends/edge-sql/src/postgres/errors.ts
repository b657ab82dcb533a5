/** Errors in PostgreSQL's format. Each has an SQLSTATE code, which clients use to decide how to handle it. */
import { toBarnabasError } from '@barnabas/protocol';
import type { BarnabasError, ErrorName } from '@barnabas/protocol';

export const SQLSTATE = {
  protocolViolation: '08P01',
  connectionFailure: '08006',
  notSupported: '0A000',
  divisionByZero: '22012',
  invalidParameter: '22023',
  invalidText: '22P02',
  invalidBinary: '22P03',
  inTransaction: '25001',
  failedTransaction: '25P02',
  noStatement: '26000',
  invalidAuthorization: '28000',
  invalidPassword: '28P01',
  noCursor: '34000',
  privilege: '42501',
  syntax: '42601',
  ambiguousColumn: '42702',
  noColumn: '42703',
  noSetting: '42704',
  noParameter: '42P02',
  noFunction: '42883',
  noTable: '42P01',
  duplicateCursor: '42P03',
  duplicateStatement: '42P05',
  duplicateTable: '42P07',
  wrongType: '42804',
  outOfMemory: '53200',
  limitExceeded: '53400',
  tooComplex: '54000',
  tooDeep: '54001',
  notReady: '55000',
  canceled: '57014',
  shutdown: '57P01',
  cannotConnect: '57P03',
  fault: 'XX000',
} as const;

export interface PostgresErrorDetails {
  readonly hint?: string;
  /** The character offset of the error in the statement. */
  readonly at?: number;
  /** The connection must be closed. */
  readonly isFatal?: boolean;
}

export class PostgresError extends Error {
  override readonly name = 'PostgresError';

  constructor(
    readonly sqlState: string,
    message: string,
    readonly details: PostgresErrorDetails = {},
  ) {
    super(message);
  }
}

export const outOfMemory = (isFatal: boolean): PostgresError =>
  new PostgresError(SQLSTATE.outOfMemory, 'the gateway is short of memory', { hint: 'Wait and retry.', isFatal });

/** The errors in the error table that have a specific SQLSTATE. */
const STATES: Partial<Record<ErrorName, string>> = {
  INVALID_REQUEST: SQLSTATE.syntax,
  INVALID_TOPIC_EXCEPTION: SQLSTATE.invalidParameter,
  INVALID_PARTITIONS: SQLSTATE.invalidParameter,
  INVALID_REPLICATION_FACTOR: SQLSTATE.invalidParameter,
  INVALID_CONFIG: SQLSTATE.invalidParameter,
  INVALID_RECORD: SQLSTATE.invalidParameter,
  INVALID_TIMESTAMP: SQLSTATE.invalidParameter,
  MESSAGE_TOO_LARGE: SQLSTATE.limitExceeded,
  RECORD_LIST_TOO_LARGE: SQLSTATE.limitExceeded,
  UNKNOWN_TOPIC_OR_PARTITION: SQLSTATE.noTable,
  TOPIC_ALREADY_EXISTS: SQLSTATE.duplicateTable,
  TOPIC_AUTHORIZATION_FAILED: SQLSTATE.privilege,
  GROUP_AUTHORIZATION_FAILED: SQLSTATE.privilege,
  CLUSTER_AUTHORIZATION_FAILED: SQLSTATE.privilege,
  TRANSACTIONAL_ID_AUTHORIZATION_FAILED: SQLSTATE.privilege,
  SASL_AUTHENTICATION_FAILED: SQLSTATE.invalidPassword,
  POLICY_VIOLATION: SQLSTATE.limitExceeded,
  THROTTLING_QUOTA_EXCEEDED: SQLSTATE.limitExceeded,
  UNSUPPORTED_VERSION: SQLSTATE.notSupported,
  BROKER_NOT_AVAILABLE: SQLSTATE.connectionFailure,
  LEADER_NOT_AVAILABLE: SQLSTATE.connectionFailure,
  NETWORK_EXCEPTION: SQLSTATE.connectionFailure,
  REQUEST_TIMED_OUT: SQLSTATE.connectionFailure,
};

const MISSING: Readonly<Record<string, string>> = {
  relation: SQLSTATE.noTable,
  column: SQLSTATE.noColumn,
  function: SQLSTATE.noFunction,
  parameter: SQLSTATE.noParameter,
  value: SQLSTATE.invalidText,
};

/** `text` is the statement that failed. */
export function toPostgresError(error: unknown, text = ''): PostgresError {
  if (error instanceof PostgresError) return error;
  // A chain of operators is evaluated recursively, and can overflow the stack.
  if (error instanceof RangeError && error.message.includes('call stack')) {
    return new PostgresError(SQLSTATE.tooDeep, 'the expression is nested too deeply');
  }
  const knownError: BarnabasError = toBarnabasError(error);
  const { line, column, missing } = knownError.facts ?? {};
  const state = MISSING[String(missing)] ?? STATES[knownError.errorName] ?? SQLSTATE.fault;
  if (typeof line !== 'number' || typeof column !== 'number') return new PostgresError(state, knownError.message);
  const before = text.split('\n').slice(0, line - 1);
  const at = before.reduce((sum, { length }) => sum + length + 1, column - 1);
  // The client displays the position itself.
  return new PostgresError(
    state,
    knownError.message.replace(/^line \d+, column \d+, at (?:"(?:[^"\\]|\\.)*"|the end): /, ''),
    { at },
  );
}
