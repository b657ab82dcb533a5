/** Shared code for HTTP edges: request guards, parsing of query strings and bodies, and JSON responses. */
export * from './request-body.js';
export * from './responses.js';
export * from './guards.js';
export * from './parameters.js';
