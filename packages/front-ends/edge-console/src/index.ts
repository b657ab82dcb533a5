/** The console: a web UI for viewing and managing a cluster. */
import { defineEdge } from '@barnabas/edge';
import { consoleConfig } from './config.js';

export const consoleEdge = defineEdge({
  name: 'console',
  config: consoleConfig,
  isOn: ({ config, isLocal }) => config['console.enable'] ?? (isLocal || config['console.oidc.issuer.url'] !== null),
  code: async () => (await import('./edge.js')).makeConsole,
});
