/** Validates the settings of a push subscription, and builds the value that is stored. */
import { randomBytes } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { HOUR_MS } from '@barnabas/common';
import { requireSupport } from '@barnabas/edge/local-server';
import { BarnabasError, internal, replyTopicOf, v1 } from '@barnabas/protocol';
import { topicNameProblem } from '@barnabas/protocol/topic-name';
import type { CallParts } from '../definitions/call-parts.js';
import { parseTargetUrl } from '../targets/target-url.js';
import { callerOf, deadLetterTopicOf, isStoredUser, missingPermission, permissionsOf } from './owner-rights.js';

const DEFAULT_TIMEOUT_MS = 30_000;
const DEFAULT_CONCURRENCY = 256;
const MAX_CONCURRENCY = 5_000;
const SECRET_PREFIX = 'whsec_';
const GRPC_METHOD = /^\/[A-Za-z_][\w.]*\/[A-Za-z_]\w*$/;

export interface SubscriptionChange {
  readonly subscription: v1.PushSubscription | undefined;
  /** The registered service whose calls it delivers. Default: none. */
  readonly service?: string | undefined;
  readonly signingSecret?: string | undefined;
  /** The stored subscription of the same name. */
  readonly current: internal.PushSubscriptionValue | undefined;
  readonly owner: internal.CallOwner;
}

type Parts = Pick<CallParts, 'callers' | 'destinations' | 'image'>;

const invalid = (message: string): BarnabasError => new BarnabasError('INVALID_REQUEST', message);

/**
 * Checks the settings and the owner's permissions, and fills in defaults. Returns `current` itself if nothing changes.
 * A secret is generated if neither `signingSecret` nor `current` is given. Call `checkTarget` first.
 */
export function subscriptionValue(change: SubscriptionChange, parts: Parts): internal.PushSubscriptionValue {
  const { service = '', signingSecret, current, owner } = change;
  requireSupport(parts.image(), 'durableCalls');
  const subscription = withDefaults(change.subscription, service);
  const { name, topic, target } = subscription;
  if (signingSecret !== undefined) signingKeyOf(signingSecret);
  const value = internal.PushSubscriptionValue.create({
    subscription,
    owner,
    ownerIsStored: isStoredUser(parts.image(), owner.principal),
    service,
    signingSecret: signingSecret ?? current?.signingSecret ?? SECRET_PREFIX + randomBytes(32).toString('base64'),
  });
  const needs = permissionsOf(value);
  // If the topic has requests, their callers would wait in vain for replies that the owner cannot write.
  if (parts.image().topics.named(replyTopicOf(topic)) !== undefined)
    needs.push({ operation: 'WRITE', resourceType: 'TOPIC', resourceName: replyTopicOf(topic) });
  if (current !== undefined && current.owner?.principal !== owner.principal)
    needs.push({ operation: 'ALTER_CONFIGS', resourceType: 'GROUP', resourceName: name });
  parts.callers?.require?.(callerOf(value), needs, service === '' ? 'PutPushSubscription' : 'RegisterService');
  parts.destinations.checkName(parseTargetUrl(target.url));
  if (current === undefined) return value;
  if (current.service !== service) {
    throw invalid(
      current.service === ''
        ? `Push subscription ${name} already exists. Delete it, or give the service another topic.`
        : `Push subscription ${name} belongs to service ${current.service}. Change that service's registration instead.`,
    );
  }
  // A new address alone is no change, unless the ACLs deny the stored one.
  const { address = '' } = current.owner ?? {};
  const isSame = isDeepStrictEqual({ ...value, owner: { ...value.owner, address } }, { ...current });
  return isSame && missingPermission(current, parts.callers) === undefined ? current : value;
}

/** Rejects with POLICY_VIOLATION if the target's host resolves only to addresses that gateways may not call. */
export async function checkTarget(target: v1.PushTarget | undefined, { destinations }: Parts): Promise<void> {
  await destinations.check(parseTargetUrl(target?.url ?? ''));
}

/** Decodes a Standard Webhooks secret. */
export function signingKeyOf(secret: string): Buffer {
  const text = secret.slice(SECRET_PREFIX.length);
  const key = Buffer.from(text, 'base64');
  const isBase64 = key.toString('base64').replace(/=+$/, '') === text.replace(/=+$/, '');
  if (secret.startsWith(SECRET_PREFIX) && isBase64 && key.length >= 24 && key.length <= 64) return key;
  throw invalid(`The signing secret must be ${SECRET_PREFIX} followed by 24 to 64 bytes in base64.`);
}

/** Throws INVALID_REQUEST if a setting is invalid. */
export function withDefaults(
  given: v1.PushSubscription | undefined,
  service: string,
): v1.PushSubscription & { target: v1.PushTarget } {
  const { name, topic: givenTopic, target } = v1.PushSubscription.create(given);
  const topic = givenTopic || name;
  const problem = topicNameProblem(name)?.replace('topic', 'subscription').replace('Topic', 'Subscription');
  const topicProblem = topicNameProblem(topic) ?? topicNameProblem(deadLetterTopicOf(topic));
  if ((problem ?? topicProblem) !== undefined) throw invalid(`${problem ?? topicProblem}.`);
  const { url, timeoutMs, maxConcurrency } = v1.PushTarget.create(target);
  const { protocol, path } = parseTargetUrl(url);
  if (service !== '' && (protocol !== 'grpc' || path !== '/'))
    throw invalid('The target of a registered service must be grpc://HOST:PORT or grpcs://HOST:PORT, without a path.');
  if (service === '' && protocol === 'grpc' && !GRPC_METHOD.test(path))
    throw invalid('A gRPC target must name its method: grpc://HOST:PORT/package.Service/Method.');
  if (timeoutMs < 0 || timeoutMs > 24 * HOUR_MS)
    throw invalid(`The target's timeout must be from 1 to ${24 * HOUR_MS} ms, not ${timeoutMs}.`);
  if (maxConcurrency < 0 || maxConcurrency > MAX_CONCURRENCY)
    throw invalid(`The target's maximum concurrency must be from 1 to ${MAX_CONCURRENCY}, not ${maxConcurrency}.`);
  return {
    name,
    topic,
    target: { url, timeoutMs: timeoutMs || DEFAULT_TIMEOUT_MS, maxConcurrency: maxConcurrency || DEFAULT_CONCURRENCY },
  };
}
