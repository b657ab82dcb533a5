/** Text as people and programs write it: encodings, files, times. */
export * from './encoding.js';
export * from './text-file.js';
export * from './times.js';
export { typedAssignment, typedValue } from './config-values.js';
export { writeFailure } from './write-failure.js';
export * from './durations.js';
