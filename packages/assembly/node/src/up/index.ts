/** Runs a local cluster with one process per node, for `barnabas up`. */
export { NodeProcess } from './node-process.js';
export { HOST, planCluster, portsNeeded } from './plan.js';
export type { ClusterPlan, ClusterShape, PlannedNode } from './plan.js';
export { Supervisor } from './supervisor.js';
