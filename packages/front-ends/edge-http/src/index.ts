/** Records and SQL over plain HTTP. */
import { defineConfig } from '@barnabas/common/config';
import { defineEdge, httpApiKeys } from '@barnabas/edge';

export const httpApiEdge = defineEdge({
  name: 'http-api',
  config: defineConfig(httpApiKeys),
  isOn: ({ config, isLocal }) => config['http.api.enable'] ?? isLocal,
  code: async () => (await import('./edge.js')).makeHttpApi,
});
