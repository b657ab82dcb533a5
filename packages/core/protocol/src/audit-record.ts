/** The records of the audit log, as docs/audit.md describes them. Every field is always present, for SQL's sake. */

/** The result of an audited call. Only `success` and `partial` state that it took effect. */
export type AuditOutcome =
  | 'success'
  | 'unchanged'
  | 'partial'
  | 'failure'
  | 'unknown'
  | 'denied'
  | 'would-be-denied'
  | 'omitted';

/** One event of the audit log. */
export interface AuditRecord {
  /** ISO 8601, in UTC. */
  readonly time: string;
  /** The call or event, such as `CreateTopics`. */
  readonly action: string;
  /** The result of the call. */
  readonly outcome: AuditOutcome;
  /** The name of the first error. Messages are left out, because they may quote secrets. */
  readonly error: string | null;
  /** Null if the cluster acted on its own, or a failed login named no user. */
  readonly principal: string | null;
  /** The caller's host. */
  readonly address: string | null;
  /** The caller's client id. */
  readonly clientId: string | null;
  /** The listener that received the call. */
  readonly listener: string | null;
  /** The node that wrote the record. */
  readonly node: string;
  /** The type of the resources, such as `TOPIC`. */
  readonly resourceType: string | null;
  /** The names of the resources. */
  readonly resources: readonly string[];
  /** The request, without secrets. */
  readonly details: Readonly<Record<string, unknown>>;
}
