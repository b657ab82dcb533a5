/** The system's clock, timers and randomness, the pino logger, the Prometheus registry, what a process serves over HTTP and the modules of an operator's own: for composition roots and tests. */
export * from './http-server.js';
export type { HttpTls } from './http-tls.js';
export * from './otlp-tracer.js';
export * from './own-module.js';
export * from './pino-logger.js';
export * from './prometheus.js';
export * from './system.js';
export * from './tcp-probe.js';
export * from '../config/file.js';
