/** Derives the outcome of an audited call from its response or its error. Pure. */
import { errorFromProto, toBarnabasError } from '@barnabas/protocol';
import type { ErrorName, v1 } from '@barnabas/protocol';
import type { AuditEvent } from './audit-record.js';

export type Result = Pick<AuditEvent, 'outcome' | 'error'> & {
  /** For a partial success: the error of each part of the request in order, or null. */
  readonly errors?: readonly (string | null)[];
};

/** After these errors, the change may still have been made. */
const UNDECIDED: ReadonlySet<ErrorName> = new Set(['REQUEST_TIMED_OUT', 'NETWORK_EXCEPTION', 'UNKNOWN_SERVER_ERROR']);

export function resultOfError(error: unknown): Result {
  const { errorName } = toBarnabasError(error);
  return { outcome: UNDECIDED.has(errorName) ? 'unknown' : 'failure', error: errorName };
}

interface Part {
  readonly error?: v1.Error | undefined;
}

/** A response has an error of its own, or lists of parts that each may have one. */
export function resultOfResponse(response: Part): Result {
  if (response.error !== undefined) return resultOfError(errorFromProto(response.error));
  const parts = Object.values(response).flatMap((value: unknown) => (Array.isArray(value) ? (value as Part[]) : []));
  const errors = parts.map((part) => (part.error === undefined ? null : errorFromProto(part.error)));
  const first = errors.find((error) => error !== null);
  if (first === undefined) return { outcome: 'success' };
  if (!errors.includes(null)) return resultOfError(first);
  return { outcome: 'partial', error: first.errorName, errors: errors.map((error) => error?.errorName ?? null) };
}
