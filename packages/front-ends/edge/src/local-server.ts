/**
 * The entry point to a node's services, with the same access that clients have. Edges make all their calls to the
 * cluster through it.
 */
export { LocalServer, LOCAL_ADDRESS, accessOf, addressOfHttpCaller } from '@barnabas/api';
export type { Admitted, CallerAccess, HttpCaller, PortAccess, SessionStore } from '@barnabas/api';
/** Topics that edges of all nodes share. */
export { CALLS_TOPIC, importSubject, isSystemTopic, SCHEMAS_TOPIC, SQL_TOPIC } from '@barnabas/metadata';
/** For edges that follow the metadata log. */
export { effectiveTopicValue, isMirror, requireSupport, Tenants } from '@barnabas/metadata';
export type { MetadataImage, MetadataPublisher } from '@barnabas/metadata';
