/** Enforces ACLs: the guard in front of a listener's services. */
export { AccessControl } from './access-control.js';
export type { AccessControlOptions, Denial } from './access-control.js';
