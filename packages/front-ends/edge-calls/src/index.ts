/** Durable calls: push delivery of queues, and registered gRPC services. */
import { defineEdge } from '@barnabas/edge';
import { callsConfig } from './config.js';

export const callsEdge = defineEdge({
  name: 'calls',
  config: callsConfig,
  code: async () => (await import('./edge.js')).makeCalls,
});
