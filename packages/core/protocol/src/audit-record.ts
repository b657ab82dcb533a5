/** The records of the audit log, as docs/audit.md describes them. Every field is always present, for SQL's sake. */

export type AuditOutcome =
  | 'success'
  | 'unchanged'
  | 'partial'
  | 'failure'
  | 'unknown'
  | 'denied'
  | 'would-be-denied'
  | 'omitted';

export interface AuditRecord {
  /** ISO 8601, in UTC. */
  readonly time: string;
  readonly action: string;
  readonly outcome: AuditOutcome;
  /** The name of the first error. Messages are left out, because they may quote secrets. */
  readonly error: string | null;
  /** Null if the cluster acted on its own, or a failed login named no user. */
  readonly principal: string | null;
  readonly address: string | null;
  readonly clientId: string | null;
  readonly listener: string | null;
  readonly node: string;
  readonly resourceType: string | null;
  readonly resources: readonly string[];
  readonly details: Readonly<Record<string, unknown>>;
}
