/** Derives the outcome of an audited call from its response or its error. Pure. */
import { errorFromProto, toBarnabasError } from '@barnabas/protocol';
import type { ErrorName, v1 } from '@barnabas/protocol';
import type { AuditEvent } from './audit-record.js';

export type Result = Pick<AuditEvent, 'outcome' | 'error'> & {
  /** For a partial success: the error of each part of the request in order, or null. */
  readonly errors?: readonly (string | null)[];
  /** For a partial success: the names in the parts that succeeded. */
  readonly applied?: readonly string[];
};

/** After these errors, the change may still have been made. */
const UNDECIDED: ReadonlySet<ErrorName> = new Set([
  'REQUEST_TIMED_OUT',
  'NETWORK_EXCEPTION',
  'UNKNOWN_SERVER_ERROR',
  'NOT_ENOUGH_REPLICAS_AFTER_APPEND',
]);

export function resultOfError(error: unknown): Result {
  const { errorName } = toBarnabasError(error);
  return { outcome: UNDECIDED.has(errorName) ? 'unknown' : 'failure', error: errorName };
}

interface Part {
  readonly error?: v1.Error | undefined;
  readonly unchanged?: boolean | undefined;
  readonly changed?: boolean;
  readonly redriven?: number;
  readonly discarded?: number;
  readonly name?: string;
  readonly topic?: string;
  readonly groupId?: string;
  readonly resource?: { readonly name: string } | undefined;
}

/** Other lists are not parts of the request: a decommissioning starts even if it reports stuck partitions. */
type Response = Part & Partial<Record<'results' | 'groups' | 'nodes', readonly Part[]>>;

/** A response has an error of its own, or a list of parts that each may have one. */
export function resultOfResponse(response: Response): Result {
  if (response.error !== undefined) return resultOfError(errorFromProto(response.error));
  if (response.changed === false || response.redriven === 0 || response.discarded === 0)
    return { outcome: 'unchanged' };
  const parts = response.results ?? response.groups ?? response.nodes ?? [response];
  const errors = parts.map((part) => (part.error === undefined ? null : errorFromProto(part.error).errorName));
  const changed = parts.filter((part) => part.error === undefined && !part.unchanged && !response.unchanged);
  const error = errors.find((name) => name !== null);
  if (error === undefined) return { outcome: changed.length > 0 ? 'success' : 'unchanged' };
  if (changed.length === 0)
    return { outcome: errors.some((name) => name !== null && UNDECIDED.has(name)) ? 'unknown' : 'failure', error };
  const names = changed.flatMap(
    ({ name, topic, groupId, resource }) => name || topic || groupId || resource?.name || [],
  );
  return { outcome: 'partial', error, errors, ...(names.length > 0 && { applied: [...new Set(names)] }) };
}
