/** Starts a node from a program. `barnabas start` and the entry points of the services build on this. */
export { EDGES, gatewayKeys } from './edges.js';
export { parseFirstUser, toFirstUser, writeFirstUsers } from './initial-users.js';
export type { NamedUser } from './initial-users.js';
export { listenerConfig, nodeConfig } from './listener-config.js';
export { NodeLogLevel } from './log-level.js';
export { readNodeConfig } from './node-config.js';
export type { NodeConfig } from './node-config.js';
export { layersOf } from './node-flags.js';
export type { NodeFlags } from './node-flags.js';
export { readyReport } from './startup-report.js';
export { chooseRoles, ROLES } from './role-set.js';
export type { RoleName } from './role-set.js';
export { runNode } from './run-node.js';
export { startNode } from './start-node.js';
export type { NodeOptions, RunningNode } from './start-node.js';
export { readMetadataCopies } from './metadata-copies.js';
export type { AuditRecord } from './access/index.js';
export { withNodeConnectors } from './node-connectors.js';
