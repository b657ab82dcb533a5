/** The identity with which a push subscription runs, and the permissions that it uses. */
import type { CallerAccess, MetadataImage } from '@barnabas/edge/local-server';
import { internal, replyTopicOf, v1 } from '@barnabas/protocol';
import { isScramMechanism } from '@barnabas/rpc';
import type { Caller } from '@barnabas/rpc';

export type Access = Parameters<NonNullable<CallerAccess['permits']>>[1];

export const deadLetterTopicOf = (topic: string): string => `${topic}.dead`;

export function callerOf({ owner, subscription }: internal.PushSubscriptionValue): Caller {
  const clientId = `push-${subscription?.name ?? ''}`;
  return { ...internal.CallOwner.create(owner), clientId, listener: '', gateway: undefined };
}

/** Whether the cluster stores a password for the principal. It cannot know whether other users still exist. */
export function isStoredUser({ configs }: MetadataImage, principal: string): boolean {
  return [...(configs.users.get(principal.replace(/^User:/, ''))?.keys() ?? [])].some(isScramMechanism);
}

export function permissionsOf({ subscription, service }: internal.PushSubscriptionValue): Access[] {
  const { name, topic } = v1.PushSubscription.create(subscription);
  const written = service === '' ? [deadLetterTopicOf(topic)] : [deadLetterTopicOf(topic), replyTopicOf(topic)];
  return [
    { operation: 'READ', resourceType: 'GROUP', resourceName: name },
    { operation: 'READ', resourceType: 'TOPIC', resourceName: topic },
    ...written.map((resourceName): Access => ({ operation: 'WRITE', resourceType: 'TOPIC', resourceName })),
  ];
}

/** Returns a permission that the owner lacks, without reporting a denial. */
export function missingPermission(
  value: internal.PushSubscriptionValue,
  callers: CallerAccess | undefined,
): Access | undefined {
  const caller = callerOf(value);
  return permissionsOf(value).find((access) => callers?.permits?.(caller, access) === false);
}
