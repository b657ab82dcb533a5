/** Running nodes from a program: the composition root behind `barnabas start`. */
export { EDGES, gatewayKeys } from './edges.js';
export { startNode } from './start-node.js';
export type { NodeOptions, RunningNode } from './start-node.js';
export { listenerConfig, nodeConfig } from './listener-config.js';
export { ROLES } from './role-set.js';
export type { RoleName } from './role-set.js';
export { parseFirstUser, toFirstUser, writeFirstUsers } from './first-users.js';
export type { NamedUser } from './first-users.js';
export { NodeLogLevel } from './log-level.js';
export { readNodeConfig } from './node-config.js';
export { layersOf } from './node-flags.js';
export type { NodeFlags } from './node-flags.js';
export { chooseRoles } from './role-set.js';
export { endOnUnhandledErrors, serveUntil } from './serve-until.js';
