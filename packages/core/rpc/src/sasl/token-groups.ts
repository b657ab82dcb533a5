/** Reads the groups of a user from the claims of a verified token. Pure. */
import { ownProperty } from '@barnabas/common';
import { BarnabasError, UNKNOWN_GROUPS } from '@barnabas/protocol';
import { encodeGroups, MAX_GROUPS_BYTES } from '../caller.js';

type Claims = Readonly<Record<string, unknown>>;

/**
 * `name` is a claim, or a path such as `realm_access.roles`, whose names may contain dots. Its value is an array of names
 * or a comma-separated string. The result includes UNKNOWN_GROUPS if the provider has left groups out, or they have
 * another form. Throws SASL_AUTHENTICATION_FAILED if the groups are too many: dropping some could bypass a deny ACL.
 */
export function claimedGroups(claims: Claims, name: string, maxBytes = MAX_GROUPS_BYTES): readonly string[] {
  const values = valuesAt(claims, name);
  if (values.length === 0 && ownProperty(claims['_claim_names'], name) !== undefined) {
    throw tooMany(`The token refers to another service for the claim "${name}" instead of listing the groups`);
  }
  const groups = [...new Set(values.flatMap(namesIn))].filter((group) => group !== '').sort();
  if (groups.length === 0 && omitsGroups(claims, name)) return [UNKNOWN_GROUPS];
  if (encodeGroups(groups).length <= maxBytes) return groups;
  throw tooMany(`The ${groups.length} groups in the claim "${name}" exceed the limit of ${maxBytes} bytes`);
}

/** The values for every way of splitting the path into names. An exact name takes precedence. */
function valuesAt(object: unknown, path: string): readonly unknown[] {
  if (object === undefined || object === null) return [];
  const exact = ownProperty(object, path);
  if (exact !== undefined && exact !== null) return [exact];
  if (Array.isArray(object) && object.length > 0 && !/^\d/.test(path)) return [UNKNOWN_GROUPS];
  return [...path.matchAll(/\./g)].flatMap(({ index }) =>
    valuesAt(ownProperty(object, path.slice(0, index)), path.slice(index + 1)),
  );
}

function namesIn(value: unknown): readonly string[] {
  const listed: readonly unknown[] =
    typeof value === 'string' ? value.split(',').map((item) => item.trim()) : [value].flat();
  // The conversion replaces lone surrogates, which cannot be sent in a header.
  return listed.map((item) =>
    typeof item === 'string' || Number.isSafeInteger(item) ? Buffer.from(String(item)).toString() : UNKNOWN_GROUPS,
  );
}

/** Recognizes the overage indicators of Microsoft Entra ID, and the distributed claims of OpenID Connect. */
function omitsGroups(claims: Claims, name: string): boolean {
  const distributed = Object.keys(claims['_claim_names'] ?? {});
  return (
    String(claims['hasgroups']).toLowerCase() === 'true' ||
    distributed.some((claim) => claim === 'groups' || `${name}.`.startsWith(`${claim}.`))
  );
}

function tooMany(problem: string): BarnabasError {
  return new BarnabasError(
    'SASL_AUTHENTICATION_FAILED',
    `${problem}. Configure the identity provider to include only the groups that ACLs use.`,
  );
}
