/** ACLs and delegation tokens as the metadata log stores them, and how an ACL matches a request. */
export * from './authorizer.js';
export { delegationTokenOf } from './delegation-token.js';
export type { DelegationToken } from './delegation-token.js';
export {
  DELEGATION_TOKEN,
  formatDelegationToken,
  formatTokenGroups,
  TOKEN_GROUPS,
  tokenGroupsOf,
} from './delegation-token.js';
export { groupPrincipal, groupsOfUser, USER_GROUPS } from './user-groups.js';
