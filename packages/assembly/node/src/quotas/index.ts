/** Client quotas: resolution, usage accounting, and enforcement on a listener's services. */
export { ConnectionQuotas } from './connection-quotas.js';
export type { ConnectionQuotasOptions } from './connection-quotas.js';
export { QuotaControl } from './quota-control.js';
export type { QuotaControlOptions, ThrottleTimeCarrier } from './quota-control.js';
export type { QuotaWindows } from './caller-quotas.js';
