/** The public API, package barnabas.v1. */
export * from '../gen/barnabas/v1/admin_service.js';
export * from '../gen/barnabas/v1/authentication_service.js';
export * from '../gen/barnabas/v1/authorization_service.js';
export * from '../gen/barnabas/v1/call_service.js';
export * from '../gen/barnabas/v1/delegation_token_service.js';
export * from '../gen/barnabas/v1/error.js';
export * from '../gen/barnabas/v1/group_service.js';
export * from '../gen/barnabas/v1/history_service.js';
export * from '../gen/barnabas/v1/log_service.js';
export * from '../gen/barnabas/v1/metadata_service.js';
export * from '../gen/barnabas/v1/record.js';
export * from '../gen/barnabas/v1/schema_service.js';
export * from '../gen/barnabas/v1/security_service.js';
export * from '../gen/barnabas/v1/share_service.js';
export * from '../gen/barnabas/v1/sql_service.js';
export * from '../gen/barnabas/v1/streams_group.js';
export * from '../gen/barnabas/v1/telemetry_service.js';
export * from '../gen/barnabas/v1/transaction_service.js';

// Hot paths use these. A name from `export *` compiles to a generic getter that V8 cannot inline.
export { Acks } from '../gen/barnabas/v1/log_service.js';
export { IsolationLevel } from '../gen/barnabas/v1/record.js';
