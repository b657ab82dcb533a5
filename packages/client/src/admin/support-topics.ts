/**
 * Recognizes the topics in which the schema registry, SQL, streams applications and Connect keep their own state. To the
 * cluster they are ordinary topics, but lists for people hide them like the cluster's internal ones.
 */
import type { Admin } from './admin.js';

const FIXED_NAMES = new Set(['_schemas', '_sql', 'connect-configs', 'connect-offsets', 'connect-status']);
const STREAMS_SUFFIX = /-(?:changelog|repartition|KTABLE-FK-JOIN-SUBSCRIPTION-(?:REGISTRATION|RESPONSE)-\d{10}-topic)$/;
/** Names that the streams library generates, and the application ids of SQL queries. */
const GENERATED = /-K(?:STREAM|TABLE)-|^sql-/;

/** Whether the name alone shows that this is such a topic. */
export function isSupportTopic(name: string): boolean {
  return FIXED_NAMES.has(name) || (STREAMS_SUFFIX.test(name) && GENERATED.test(name));
}

/** Those among the names. A topic such as `db-changelog` counts only if a group is named like its beginning. */
export async function supportTopicsAmong(
  admin: Pick<Admin, 'listGroups'>,
  names: readonly string[],
): Promise<ReadonlySet<string>> {
  const doubtful = names.filter((name) => STREAMS_SUFFIX.test(name) && !isSupportTopic(name));
  // If the groups cannot be listed, the doubtful topics stay visible.
  const groups = doubtful.length === 0 ? [] : await admin.listGroups({ timeoutMs: 2_000 }).catch(() => []);
  const isOwned = (name: string) => {
    const stem = name.replace(STREAMS_SUFFIX, '');
    return groups.some(({ groupId }) => stem.startsWith(`${groupId}-`));
  };
  return new Set([...names.filter(isSupportTopic), ...doubtful.filter(isOwned)]);
}

/** The topics that users made for their own records. */
export async function listUserTopics(
  admin: Pick<Admin, 'listGroups' | 'listTopics'>,
  options: { readonly timeoutMs?: number } = {},
) {
  const topics = await admin.listTopics(options);
  const hidden = await supportTopicsAmong(
    admin,
    topics.map(({ name }) => name),
  );
  return topics.filter(({ name }) => !hidden.has(name));
}
