/** The table of admin calls: which node handles each, the ACLs it requires and the quota it uses. */
export { ADMIN_CALLS, ADMIN_METHODS, forControllerCalls } from './admin-calls.js';
export type { ControllerMethod } from './admin-calls.js';
export { cluster, each, group, nothing, on, topics } from './operations.js';
export type { Needs, Operation } from './operations.js';
