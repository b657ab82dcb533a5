/** A worker without its REST API, for the simulator. */
export { Operations } from './worker/operations.js';
export { Worker } from './worker/worker.js';
