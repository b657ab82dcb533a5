/** Dynamic configuration keys. This is a separate module so that they can be imported without loading anything else. */
export {
  clientMetricsConfig,
  groupConfig,
  mirrorConfig,
  quotaConfig,
  tenantConfig,
  topicConfig,
} from '@barnabas/metadata';
export { shareGroupConfig } from './group.js';
