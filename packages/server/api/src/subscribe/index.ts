/**
 * The server side of GroupService.Subscribe, TransactionService.Transact and ShareService, for brokers and gateways.
 * SubscribeService and TransactService hold a node's streams, RoutedShares forwards calls to coordinators, and
 * ServedGroupService is the service definition under which group handlers are registered.
 */
export { SubscribeMetrics } from './metrics.js';
export { RoutedShares } from './share/routed-shares.js';
export { SubscribeService } from './subscribe-service.js';
export type { SubscribeParts } from './subscribe-session.js';
export { TransactService } from './transact/transact-service.js';
export type { TransactHandlers } from './transact/transact-service.js';
export { ServedGroupService } from './wire.js';
export type { SubscribeOutput } from './wire.js';
