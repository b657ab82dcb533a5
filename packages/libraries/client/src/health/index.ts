/** Cluster health, for the command line, the console and the simulator. */
export { clusterFacts, minIsrOf, summaryFacts } from './cluster-facts.js';
export { ALERT_BY_CHECK, diagnose, faultToleranceOf, summariesOf, underMinIsrOf } from './diagnose.js';
export type { ClusterFacts } from './diagnose.js';
export { about, healthStatusOf } from './findings.js';
export type { Finding, Note } from './findings.js';
export { checkTokenAudience } from './token-audience.js';
