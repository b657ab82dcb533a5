export { FollowedView } from './metadata-log-view.js';
export type { FollowedViewParts } from './metadata-log-view.js';
export { NodeRouting } from './node-routing.js';
export { outageOf } from './outage.js';
export { ReadBuffers } from './read-buffers.js';
export type { NodeRoutingParts } from './node-routing.js';
