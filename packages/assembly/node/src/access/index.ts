/** The guards in front of a listener's services: ACL enforcement and the audit log. */
export { AccessControl } from './access-control.js';
export type { AccessControlOptions, Denial } from './access-control.js';
export { AuditLog } from './audit/audit-log.js';
export type { AuditLogOptions } from './audit/audit-log.js';
export type { AuditSink } from './audit/audit-queue.js';
export type { AuditRecord } from './audit/audit-record.js';
