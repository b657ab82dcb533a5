/**
 * Finds the metadata that must be removed together with a user, so that no access outlives the user: the delegation
 * tokens that it owns or has requested (it knows their secrets), and its groups.
 *
 * A user is removed when its last password is deleted, by whichever API.
 */
import type { MetadataImage } from '@barnabas/metadata';
import { delegationTokenOf, USER_GROUPS } from '@barnabas/metadata/acls';

type Entries = ReadonlyMap<string, string>;

export interface UserEntry {
  readonly user: string;
  readonly key: string;
}

const hasPassword = (entries: Entries): boolean => [...entries.keys()].some((key) => key.startsWith('SCRAM-'));

/** Returns the entries to delete when the configuration of `user` changes to `after`. */
export function entriesRemovedWith({ configs }: MetadataImage, user: string, after: Entries): readonly UserEntry[] {
  const before = configs.of({ type: 'user', name: user });
  if (!hasPassword(before) || hasPassword(after) || delegationTokenOf(before) !== undefined) return [];
  const principal = `User:${user}`;
  const tokens = [...configs.users].flatMap(([id, entries]) => {
    const token = delegationTokenOf(entries);
    const belongsToUser = token?.owner === principal || token?.requester === principal;
    return belongsToUser ? [...entries.keys()].map((key) => ({ user: id, key })) : [];
  });
  return after.has(USER_GROUPS) ? [...tokens, { user, key: USER_GROUPS }] : tokens;
}
