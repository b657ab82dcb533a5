/** An external scaler that reports to KEDA how many workers a group needs. */
import { defineConfig } from '@barnabas/common/config';
import { defineEdge } from '@barnabas/edge';

export const scalerEdge = defineEdge({
  name: 'scaler',
  config: defineConfig({}),
  code: async () => (await import('./edge.js')).makeScaler,
});
