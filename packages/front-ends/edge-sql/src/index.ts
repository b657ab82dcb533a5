/** SQL for clients. This edge is always loaded: where SQL is disabled, it tells clients which gateway to use. */
import { defineEdge } from '@barnabas/edge';
import { sqlConfig } from './config.js';

export { sqlConfig };

export const sqlEdge = defineEdge({
  name: 'sql',
  config: sqlConfig,
  code: async () => (await import('./edge.js')).makeSql,
});
