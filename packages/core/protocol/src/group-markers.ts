/** Reserved entries in a caller's list of groups. They subject the caller to deny ACLs, and grant nothing. */

/** The caller may belong to any group. */
export const UNKNOWN_GROUPS = '*';

/** Precedes a group of the credentials from which the caller's own were derived. */
export const DENY_ONLY_PREFIX = '*!';
