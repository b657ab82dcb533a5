/** The way into a node, as its callers have it: all that an edge reaches of the cluster it reaches by calls through here. */
export { LocalServer, LOCAL_ADDRESS, accessOf } from '@barnabas/handlers';
export type { Admitted, CallerAccess, HttpCaller, PortAccess } from '@barnabas/handlers';
/** Topics that edges of all nodes share. */
export { SCHEMAS_TOPIC, SQL_TOPIC } from '@barnabas/metadata';
