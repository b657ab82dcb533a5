/**
 * Node.js implementations for composition roots and tests: the system clock, timers and randomness, the pino logger,
 * the Prometheus registry, the HTTP endpoints, and the loader for operator-supplied modules.
 */
export { bodyMemoryOf, writeChunk } from './http-memory.js';
export * from './http-server.js';
export type { HttpTls } from './http-tls.js';
export * from './otlp-tracer.js';
export * from './load-module.js';
export * from './pino-logger.js';
export * from './prometheus.js';
export * from './system.js';
export * from './tcp-probe.js';
export * from '../config/file.js';
