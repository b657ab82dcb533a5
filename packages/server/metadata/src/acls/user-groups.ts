/** Groups of users. An ACL names one as `Group:name`. Membership comes from an OAuth token or from the metadata log. */
import { custom } from '@barnabas/common/config';

/** The entry's key in the configuration of a user. */
export const USER_GROUPS = 'groups';

const MAX_NAME_LENGTH = 255;

export const groupPrincipal = (group: string): string => `Group:${group}`;

const namesIn = (text: string): string[] => [...new Set(text.split(',').flatMap((name) => name.trim() || []))];

export const userGroupsType = custom<readonly string[]>({
  allowed: `a comma-separated list of group names, each with at most ${MAX_NAME_LENGTH} characters and without "Group:"`,
  read(text) {
    const names = namesIn(text);
    const isInvalid = (name: string): boolean => name.length > MAX_NAME_LENGTH || /^\*$|^Group:|\p{Cc}/u.test(name);
    return names.some(isInvalid) ? undefined : names.sort();
  },
  write: (names) => names.join(','),
});

/** The groups in a user's configuration entries. */
export function groupsOfUser(entries: ReadonlyMap<string, string> | undefined): readonly string[] {
  return namesIn(entries?.get(USER_GROUPS) ?? '');
}
