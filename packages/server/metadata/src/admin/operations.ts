/** Helpers that declare a call's permissions in required-permissions.ts and admin-calls.ts. */
import type { TopicsImage } from '../image.js';
import { CLUSTER_NAME } from '../acls/authorizer.js';
import type { Access, ResourceType } from '../acls/authorizer.js';

export type Operation = Access['operation'];
/** Returns all permissions that a message requires. `topics` resolves topics that the message names by id. */
export type Needs = (message: never, topics: TopicsImage) => readonly Access[];

export const cluster = (operation: Operation): Access[] => [
  { operation, resourceType: 'CLUSTER', resourceName: CLUSTER_NAME },
];
export const each = (operation: Operation, resourceType: ResourceType, names: Iterable<string>): Access[] =>
  [...new Set(names)].map((resourceName) => ({ operation, resourceType, resourceName }));
export const topics = (operation: Operation, items: Iterable<{ readonly topic: string }>): Access[] =>
  each(
    operation,
    'TOPIC',
    Array.from(items, ({ topic }) => topic),
  );
export const group = (operation: Operation, id: string): Access[] => each(operation, 'GROUP', [id]);
export const nothing: Needs = () => [];
export const on =
  (operation: Operation): Needs =>
  () =>
    cluster(operation);
