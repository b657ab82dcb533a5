/** The task of the file and S3 sinks without its store, for the simulator. */
export { jsonLines } from './objects/formats.js';
export { ObjectsSinkTask } from './objects/sink.js';
