/** The gateway: the entry point for clients in any language. See gateway.ts. */
export type { GatewaySet, SetMember } from './cluster/gateway-set.js';
export { gatewayConfig } from './config.js';
export type { GatewayConfig } from './config.js';
export type { CallerAccess, CallerAccess as ConsoleAccess } from '@barnabas/api';
export type { PortAccess as KafkaAccess, PortAccess as PostgresAccess } from '@barnabas/api';
export { createGateway } from './gateway.js';
export type { Gateway, GatewayOptions } from './gateway.js';
export type { MetricsPage } from '@barnabas/common/node';
