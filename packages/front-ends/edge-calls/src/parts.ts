/** The parts from which the simulator builds the edge, with its own targets. */
export { callsConfig } from './config.js';
export { makeCalls } from './edge.js';
export { PushRunner } from './push/push-runner.js';
export { CONNECTED, connectionFailure, PROBE_TIMEOUT_MS, timedOut } from './targets/target.js';
export type { Target, TargetRequest, TargetResponse } from './targets/target.js';
