/**
 * Recognizes the topics in which the schema registry, SQL, streams applications and Connect keep their own state. To
 * the cluster they are ordinary topics, but user-facing lists hide them like internal topics.
 */
import { STATE_TOPICS } from '@barnabas/protocol/shared-topic';
import type { Admin } from './admin.js';

const STREAMS_SUFFIX = /-(?:changelog|repartition|KTABLE-FK-JOIN-SUBSCRIPTION-(?:REGISTRATION|RESPONSE)-\d{10}-topic)$/;
/** Names that the streams library generates, and the application ids of SQL queries. */
const GENERATED_NAMES = /-K(?:STREAM|TABLE)-|^sql-/;

/** Whether the name alone identifies a support topic. */
export function isSupportTopic(name: string): boolean {
  return STATE_TOPICS.has(name) || (STREAMS_SUFFIX.test(name) && GENERATED_NAMES.test(name));
}

/**
 * Returns the support topics among the names. A topic such as `db-changelog` counts only if a group id is its prefix.
 */
export async function supportTopicsAmong(
  admin: Pick<Admin, 'listGroups'>,
  names: readonly string[],
): Promise<ReadonlySet<string>> {
  const ambiguous = names.filter((name) => STREAMS_SUFFIX.test(name) && !isSupportTopic(name));
  // If the groups cannot be listed, the ambiguous topics stay visible.
  const groups = ambiguous.length === 0 ? [] : await admin.listGroups({ timeoutMs: 2_000 }).catch(() => []);
  const groupIds = new Set(groups.map(({ groupId }) => groupId));
  const isOwned = (name: string) => {
    const stem = name.replace(STREAMS_SUFFIX, '');
    return [...stem.matchAll(/-/g)].some(({ index }) => groupIds.has(stem.slice(0, index)));
  };
  return new Set([...names.filter(isSupportTopic), ...ambiguous.filter(isOwned)]);
}

/** Lists the topics that users created for their own records. */
export async function listUserTopics(
  admin: Pick<Admin, 'listGroups' | 'listTopics'>,
  options: { readonly timeoutMs?: number } = {},
) {
  return withoutSupportTopics(admin, await admin.listTopics(options));
}

/** Removes the support topics from a list. */
export async function withoutSupportTopics<T extends { readonly name: string }>(
  admin: Pick<Admin, 'listGroups'>,
  topics: readonly T[],
): Promise<T[]> {
  const hidden = await supportTopicsAmong(
    admin,
    topics.map(({ name }) => name),
  );
  return topics.filter(({ name }) => !hidden.has(name));
}
