/** Lists queues with their totals and push state. The number of requests does not depend on the number of queues. */
import type { PushSubscriptionDescription } from '@barnabas/client';
import { errorFromProto } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import type { CallerView } from '../gateway-access.js';

/** Longer than a coordinator waits for an unresponsive leader. */
export const TOTALS_TIMEOUT_MS = 10_000;
const REDRIVE_SUFFIX = '.redrive';

/** The totals are absent if the coordinator is of an earlier release. */
interface ListedQueue extends Omit<v1.ListedShareGroup, 'totals'>, Partial<v1.ShareGroupTotals> {
  readonly pushState: PushSubscriptionDescription['state'] | undefined;
  /** Another queue has the same dead letter topic, so `deadLetters` is an upper bound. */
  readonly sharesDeadLetterTopic: boolean;
  /** The group only stores which dead letters of another group are closed. */
  readonly isRedriveProgress: boolean;
}

/** By name. Queues are still shown if the gateway does not serve push subscriptions. */
export async function subscriptionsOf({
  client,
}: CallerView): Promise<ReadonlyMap<string, PushSubscriptionDescription>> {
  const subscriptions = await client
    .admin()
    .calls()
    .listSubscriptions()
    .catch(() => []);
  return new Map(subscriptions.map((subscription) => [subscription.name, subscription]));
}

async function groupsOf(view: CallerView, canWait: boolean): Promise<readonly v1.ListedShareGroup[]> {
  const { groups, errors } = await view.shares.listShareGroups({ withTotals: true }, { timeoutMs: TOTALS_TIMEOUT_MS });
  if (errors[0] === undefined) return groups;
  if (!canWait) throw errorFromProto(errors[0]);
  // The client retries while a coordinator is loading.
  await view.client.admin().shareGroups().list();
  return groupsOf(view, false);
}

export async function listQueues(view: CallerView, canWait = true): Promise<readonly ListedQueue[]> {
  const [groups, subscriptions] = await Promise.all([groupsOf(view, canWait), subscriptionsOf(view)]);
  const ids = new Set(groups.map(({ groupId }) => groupId));
  const writers = new Map<string | undefined, number>();
  for (const { totals } of groups)
    if (totals?.deadLetterTopic) writers.set(totals.deadLetterTopic, (writers.get(totals.deadLetterTopic) ?? 0) + 1);
  return groups.map(({ groupId, consumers, totals }) => ({
    groupId,
    consumers,
    ...totals,
    pushState: subscriptions.get(groupId)?.state,
    sharesDeadLetterTopic: (writers.get(totals?.deadLetterTopic) ?? 0) > 1,
    isRedriveProgress:
      consumers === 0 && groupId.endsWith(REDRIVE_SUFFIX) && ids.has(groupId.slice(0, -REDRIVE_SUFFIX.length)),
  }));
}

/** For the overview: queues that cannot deliver, then paused ones, those with dead letters, and the deepest. */
export async function notableQueues(view: CallerView, max: number) {
  const rank = ({ pushState, paused = false, deadLetters = 0 }: ListedQueue): number =>
    pushState === 'TARGET_DOWN' || pushState === 'FAILED' ? 3 : paused ? 2 : Number(deadLetters > 0);
  const queues = (await listQueues(view, false)).filter(({ isRedriveProgress }) => !isRedriveProgress);
  queues.sort((one, other) => rank(other) - rank(one) || (other.depth ?? 0) - (one.depth ?? 0));
  return { shown: queues.slice(0, max), all: queues.length };
}
