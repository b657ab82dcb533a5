/** The API between services, package barnabas.internal.v1. */
export * from '../gen/barnabas/internal/v1/audit_service.js';
export * from '../gen/barnabas/internal/v1/call_record.js';
export * from '../gen/barnabas/internal/v1/controller_service.js';
export * from '../gen/barnabas/internal/v1/group_record.js';
export * from '../gen/barnabas/internal/v1/metadata_record.js';
export * from '../gen/barnabas/internal/v1/raft_service.js';
export * from '../gen/barnabas/internal/v1/replication_service.js';
export * from '../gen/barnabas/internal/v1/share_record.js';
export * from '../gen/barnabas/internal/v1/transaction_record.js';
export * from '../gen/barnabas/internal/v1/transaction_service.js';
export * from '../gen/barnabas/internal/v1/login_service.js';
