/** Durable calls: push delivery of queues, and registered gRPC services. */
import { defineConfig } from '@barnabas/common/config';
import { defineEdge } from '@barnabas/edge';

export const callsEdge = defineEdge({
  name: 'calls',
  config: defineConfig({}),
  code: async () => (await import('./edge.js')).makeCalls,
});
