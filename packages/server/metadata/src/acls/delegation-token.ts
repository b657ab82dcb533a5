/**
 * Delegation tokens (KIP-48) in the metadata log. A token is stored as a user named after the token's id, with SCRAM
 * credentials derived from the token's HMAC, and one more entry for its owner and lifetime.
 */
import { percentDecode } from '@barnabas/common';
import { string } from '@barnabas/common/config';

/** The entry's key in the configuration of a user. */
export const DELEGATION_TOKEN = 'delegation.token';

/** Times are epoch milliseconds. */
export interface DelegationToken {
  /** `User:name`. */
  readonly owner: string;
  readonly requester: string;
  readonly renewers: readonly string[];
  readonly issuedAt: number;
  /** The token expires at this time unless it is renewed, and always by `maxTime`. */
  readonly expiresAt: number;
  readonly maxTime: number;
}

const NAMES = '[^,;=]*';
const FORM = new RegExp(
  `^owner=(${NAMES}),requester=(${NAMES}),renewers=([^,=]*),issued=(\\d{1,15}),expires=(\\d{1,15}),max=(\\d{1,15})$`,
);

export const delegationTokenType = string({
  pattern: FORM,
  allowed: 'a token of the form owner=…,requester=…,renewers=…;…,issued=…,expires=…,max=…',
});

export function formatDelegationToken(token: DelegationToken): string {
  const { owner, requester, renewers, issuedAt, expiresAt, maxTime } = token;
  const names = [owner, requester, renewers.join('\n')].map(encodeURIComponent);
  return `owner=${names[0]},requester=${names[1]},renewers=${names[2]},issued=${issuedAt},expires=${expiresAt},max=${maxTime}`;
}

/** Parses the token in a user's entries. Returns undefined for a regular user. */
export function delegationTokenOf(entries: ReadonlyMap<string, string>): DelegationToken | undefined {
  const match = FORM.exec(entries.get(DELEGATION_TOKEN) ?? '');
  if (match === null) return undefined;
  const [owner = '', requester = '', renewers = ''] = match.slice(1, 4).map((names) => percentDecode(names));
  const [issuedAt = 0, expiresAt = 0, maxTime = 0] = match.slice(4).map(Number);
  return { owner, requester, renewers: renewers === '' ? [] : renewers.split('\n'), issuedAt, expiresAt, maxTime };
}

/** The key of the groups that a token has inherited from its owner's credentials. */
export const TOKEN_GROUPS = 'delegation.token.groups';

export const tokenGroupsType = string({ pattern: /^\[.*\]$/s, allowed: 'a JSON array of group names' });

export const formatTokenGroups = (groups: readonly string[]): string => JSON.stringify(groups);

/** Undefined if the groups were not recorded, or cannot be read. */
export function tokenGroupsOf(entries: ReadonlyMap<string, string>): readonly string[] | undefined {
  const text = entries.get(TOKEN_GROUPS);
  try {
    return text === undefined ? undefined : (JSON.parse(text) as unknown[]).map(String);
  } catch {
    return undefined;
  }
}
