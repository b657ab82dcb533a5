/** Reads the groups of a user from the claims of a verified token. Pure. */
import { BarnabasError } from '@barnabas/protocol';
import { encodeGroups, MAX_GROUPS_BYTES } from '../caller.js';

/**
 * `name` is a claim, or a path such as `realm_access.roles`. Its value is an array of names or a comma-separated string.
 * Throws SASL_AUTHENTICATION_FAILED if the groups are too many: dropping some could bypass a deny ACL.
 */
export function claimedGroups(claims: Readonly<Record<string, unknown>>, name: string): readonly string[] {
  const value = Object.hasOwn(claims, name) ? claims[name] : name.split('.').reduce<unknown>(member, claims);
  if (value === undefined && member(claims['_claim_names'], name) !== undefined) {
    throw tooMany(`The token refers to another service for the claim "${name}" instead of listing the groups`);
  }
  const listed: readonly unknown[] =
    typeof value === 'string' ? value.split(',').map((item) => item.trim()) : Array.isArray(value) ? value : [];
  // The conversion replaces lone surrogates, which cannot be sent in a header.
  const names = listed.flatMap((item) => (typeof item === 'string' && item !== '' ? Buffer.from(item).toString() : []));
  const groups = [...new Set(names)].sort();
  if (encodeGroups(groups).length <= MAX_GROUPS_BYTES) return groups;
  throw tooMany(`The ${groups.length} groups in the claim "${name}" exceed the limit of ${MAX_GROUPS_BYTES} bytes`);
}

function member(object: unknown, key: string): unknown {
  const has = typeof object === 'object' && object !== null && Object.hasOwn(object, key);
  return has ? (object as Readonly<Record<string, unknown>>)[key] : undefined;
}

function tooMany(problem: string): BarnabasError {
  return new BarnabasError(
    'SASL_AUTHENTICATION_FAILED',
    `${problem}. Configure the identity provider to include only the groups that ACLs use.`,
  );
}
