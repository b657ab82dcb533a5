/** The records of the audit log, as docs/audit.md describes them. Every field is always present, for SQL's sake. */

export type Outcome = 'success' | 'partial' | 'failure' | 'unknown' | 'denied' | 'would-be-denied' | 'omitted';

export interface AuditRecord {
  /** ISO 8601, in UTC. */
  readonly time: string;
  readonly action: string;
  readonly outcome: Outcome;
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

/** A record before the log has completed it. */
export type AuditEvent = Pick<AuditRecord, 'action' | 'outcome'> & Partial<Omit<AuditRecord, 'time' | 'node'>>;

/** Leaves room for a record in a batch of the default maximum size. */
export const MAX_RECORD_BYTES = 512 * 1024;
const MAX_TEXT_LENGTH = 1_000;
const KEPT_RESOURCES = 50;

export const shortened = (text: string): string => text.slice(0, MAX_TEXT_LENGTH);

/** Returns the record as JSON. If that is too large, its details and most of its resources are left out. */
export function formatRecord(event: AuditEvent, node: string, nowMs: number): string {
  const text = (value: string | null | undefined): string | null => (value ? shortened(value) : null);
  const { action, outcome, resources = [], details = {} } = event;
  const record: AuditRecord = {
    time: new Date(nowMs).toISOString(),
    action,
    outcome,
    error: text(event.error),
    principal: text(event.principal),
    address: text(event.address),
    clientId: text(event.clientId),
    listener: text(event.listener),
    node,
    resourceType: text(event.resourceType),
    resources: resources.map(shortened),
    details,
  };
  const full = JSON.stringify(record);
  if (Buffer.byteLength(full) <= MAX_RECORD_BYTES) return full;
  const truncated = { ...record, details: { truncated: true, resourceCount: resources.length } };
  const withNames = JSON.stringify(truncated);
  if (Buffer.byteLength(withNames) <= MAX_RECORD_BYTES) return withNames;
  return JSON.stringify({ ...truncated, resources: record.resources.slice(0, KEPT_RESOURCES) });
}
