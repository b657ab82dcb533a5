/**
 * Evaluates Kafka-style ACLs. Pure: takes the rules and returns a decision with its reason.
 *
 * DENY takes precedence over ALLOW. READ, WRITE, DELETE and ALTER imply DESCRIBE; ALTER_CONFIGS implies
 * DESCRIBE_CONFIGS; CREATE on the cluster implies CREATE on every topic. A resource without ACLs is inaccessible unless
 * the cluster is configured otherwise.
 *
 * A request for the name `*` covers all resources of a type. Any ACL of that type can deny it, and only an ACL for `*`
 * can allow it.
 */
import {
  BarnabasError,
  DENY_ONLY_PREFIX,
  UNKNOWN_GROUPS,
  CLUSTER_NAME,
  OPERATIONS,
  PATTERN_TYPES,
  RESOURCE_TYPES,
  ruleKey,
} from '@barnabas/protocol';
import type { AccessRule, Operation, PatternType, ResourceType } from '@barnabas/protocol';
import { changedEntryKeys } from '../config-entries.js';
import { tenantPrincipal } from '../tenant-principal.js';
import { RuleIndex, normalizePrincipal } from './rule-index.js';
import type { RulesByPrincipal } from './rule-index.js';
import { groupPrincipal } from './user-groups.js';

export { CLUSTER_NAME, OPERATIONS, PATTERN_TYPES, RESOURCE_TYPES, ruleKey } from '@barnabas/protocol';
export type { AccessRule, Operation, PatternType, ResourceType } from '@barnabas/protocol';

/** An operation on a resource that a caller requests. */
export interface Access {
  readonly operation: Exclude<Operation, 'ALL'>;
  readonly resourceType: ResourceType;
  readonly resourceName: string;
}

export interface AccessSettings {
  /** super.users: principals that may perform any operation. */
  readonly superUsers: ReadonlySet<string>;
  /** allow.everyone.if.no.acl.found: anyone may access a resource that has no ACLs. */
  readonly allowEveryoneIfNoAclFound: boolean;
}

export interface AccessDecision {
  readonly allowed: boolean;
  readonly rule: AccessRule | undefined;
  readonly reason: string;
}

/** Tenant membership, and the ACLs that it implies. */
export interface Memberships {
  ofUser(principal: string): { readonly name: string } | undefined;
  /** A rule that has not changed should be the same object as before. */
  rules(): readonly AccessRule[];
}

/** Parses an ACL. Throws INVALID_CONFIG with the reason if it is invalid. */
export function parseRule(key: string, effect: string): AccessRule {
  const reject = (reason: string): never => {
    throw new BarnabasError('INVALID_CONFIG', `${key} is not a valid ACL: ${reason}`);
  };
  let parts: unknown;
  try {
    parts = JSON.parse(key);
  } catch {
    return reject('it is not valid JSON');
  }
  if (!Array.isArray(parts) || parts.length !== 6 || !parts.every((part) => typeof part === 'string' && part !== '')) {
    return reject('it must have six strings: resource type, pattern type, name, principal, host, operation');
  }
  const [resourceType, patternType, resourceName, principal, host, operation] = parts as string[] as [
    ResourceType,
    PatternType,
    string,
    string,
    string,
    Operation,
  ];
  const isOneOf = (value: string, all: readonly string[]) =>
    all.includes(value) || reject(`${value} is not one of ${all.join(', ')}`);
  isOneOf(resourceType, RESOURCE_TYPES);
  isOneOf(patternType, PATTERN_TYPES);
  isOneOf(operation, OPERATIONS);
  isOneOf(effect, ['ALLOW', 'DENY']);
  if (!/^[A-Za-z]+:.+$/.test(principal))
    return reject('the principal must be User:name, Group:name, or User:* for all users');
  if (resourceType === 'CLUSTER' && resourceName !== CLUSTER_NAME)
    return reject(`the cluster resource must be named ${CLUSTER_NAME}`);
  const rule = { resourceType, patternType, resourceName, principal, host, operation, allow: effect === 'ALLOW' };
  // Require the canonical form, so that the same ACL cannot be stored twice.
  return ruleKey(rule) === key ? rule : reject('it must be written without spaces');
}

const IMPLIED_BY: Partial<Record<Operation, readonly Operation[]>> = {
  DESCRIBE: ['READ', 'WRITE', 'DELETE', 'ALTER'],
  DESCRIBE_CONFIGS: ['ALTER_CONFIGS'],
};

/** A cluster's explicit ACLs, and the implicit ones that tenants derive from their prefixes. */
export class AclAuthorizer {
  #entries: ReadonlyMap<string, string> = new Map();
  readonly #byKey = new Map<string, AccessRule>();
  readonly #explicit = new RuleIndex();
  #tenants: Memberships | undefined;
  #tenantRules: ReadonlySet<AccessRule> = new Set();
  readonly #implicit = new RuleIndex();

  constructor(entries: Iterable<readonly [key: string, effect: string]>, tenants?: Memberships) {
    this.update(new Map(entries), tenants);
  }

  /** The explicit ACLs, oldest first. */
  get all(): readonly AccessRule[] {
    return [...this.#entries.keys()].flatMap((key) => this.#byKey.get(key) ?? []);
  }

  /** Replaces all ACLs, at the cost of those that have changed. Changes nothing if one is invalid. */
  update(entries: ReadonlyMap<string, string>, tenants?: Memberships): void {
    const changes = changedEntryKeys(this.#entries, entries).map((key) => {
      const effect = entries.get(key);
      return { key, before: this.#byKey.get(key), after: effect === undefined ? undefined : parseRule(key, effect) };
    });
    for (const { key, before, after } of changes) {
      if (before !== undefined) this.#explicit.delete(before);
      this.#byKey.delete(key);
      if (after === undefined) continue;
      this.#explicit.add(after);
      this.#byKey.set(key, after);
    }
    this.#entries = entries;
    if (tenants === this.#tenants) return;
    const rules = new Set(tenants?.rules());
    for (const rule of this.#tenantRules) if (!rules.has(rule)) this.#implicit.delete(rule);
    for (const rule of rules) if (!this.#tenantRules.has(rule)) this.#implicit.add(rule);
    [this.#tenants, this.#tenantRules] = [tenants, rules];
  }

  /** `groups` are the names of the groups that the principal belongs to. */
  decide(
    principal: string,
    host: string,
    access: Access,
    settings: AccessSettings,
    groups: readonly string[] = [],
  ): AccessDecision {
    const groupPrincipals = groups.filter((group) => group !== UNKNOWN_GROUPS).map(groupPrincipal);
    const superUser = [principal, ...groupPrincipals].find((candidate) => isSuperUser(candidate, settings.superUsers));
    if (superUser !== undefined) return { allowed: true, rule: undefined, reason: `${superUser} is in super.users` };
    const { operation, resourceType, resourceName } = access;
    const rules = this.#aclsFor(resourceType, resourceName);
    const principals = this.#principalsOf(principal, groupPrincipals);
    const matchesHost = (rule: AccessRule) => rule.host === host || rule.host === '*';
    const matchesOperation = (rule: AccessRule) => rule.operation === operation || rule.operation === 'ALL';
    const denies = (rule: AccessRule) => !rule.allow && matchesHost(rule) && matchesOperation(rule);
    const denyRule = findRule(rules, principals, denies);
    if (denyRule !== undefined) return { allowed: false, rule: denyRule, reason: 'an ACL denies it' };
    const groupRule = findRule(rules, possibleGroups(groups, rules), denies);
    if (groupRule !== undefined)
      return { allowed: false, rule: groupRule, reason: 'an ACL denies it to a group to which the user may belong' };
    const implying = IMPLIED_BY[operation] ?? [];
    const allowRule = findRule(
      this.#allowingAcl(access, rules),
      principals,
      (rule) => rule.allow && matchesHost(rule) && (matchesOperation(rule) || implying.includes(rule.operation)),
    );
    if (allowRule !== undefined) return { allowed: true, rule: allowRule, reason: 'an ACL allows it' };
    if (rules.length === 0 && settings.allowEveryoneIfNoAclFound) {
      return { allowed: true, rule: undefined, reason: 'the resource has no ACLs (allow.everyone.if.no.acl.found)' };
    }
    return { allowed: false, rule: undefined, reason: 'no ACL allows it' };
  }

  /** One topic name for each pattern that is granted to the caller, and one that only a wildcard covers. */
  sampleTopicNames(principal: string, groups: readonly string[]): readonly string[] {
    const rules = [...this.#explicit.ofType('TOPIC'), ...this.#implicit.ofType('TOPIC')];
    const granted = this.#principalsOf(principal, groups.map(groupPrincipal))
      .flatMap((name) => rules.flatMap((byPrincipal) => [...(byPrincipal.get(name) ?? [])]))
      .filter(({ allow }) => allow);
    // No topic name contains a question mark, so no narrower ACL covers these names.
    return ['?', ...new Set(granted.map((rule) => rule.resourceName + (rule.patternType === 'PREFIXED' ? '?' : '')))];
  }

  #principalsOf(principal: string, groupPrincipals: readonly string[]): readonly string[] {
    const tenant = this.#tenants?.ofUser(principal);
    return [principal, 'User:*', ...(tenant === undefined ? [] : [tenantPrincipal(tenant.name)]), ...groupPrincipals];
  }

  /** The ACLs that can allow an access: those of the resource, and any broader ones. */
  #allowingAcl(
    { operation, resourceType, resourceName }: Access,
    rules: readonly RulesByPrincipal[],
  ): readonly RulesByPrincipal[] {
    if (operation === 'CREATE' && resourceType === 'TOPIC') {
      return [...rules, ...this.#aclsFor('CLUSTER', CLUSTER_NAME)];
    }
    return resourceName === '*' ? this.#explicit.ofWildcard(resourceType) : rules;
  }

  #aclsFor(type: ResourceType, name: string): readonly RulesByPrincipal[] {
    if (name === '*') return this.#explicit.ofType(type);
    return [...this.#explicit.covering(type, name), ...this.#implicit.covering(type, name)];
  }
}

/** The groups that count only for deny ACLs, as principals. */
function possibleGroups(groups: readonly string[], rules: readonly RulesByPrincipal[]): readonly string[] {
  if (groups.includes(UNKNOWN_GROUPS)) {
    return rules
      .flatMap((byPrincipal) => [...byPrincipal.keys()])
      .filter((name) => name.startsWith(groupPrincipal('')));
  }
  return groups
    .filter((group) => group.startsWith(DENY_ONLY_PREFIX))
    .map((group) => groupPrincipal(group.slice(DENY_ONLY_PREFIX.length)));
}

function findRule(
  patterns: readonly RulesByPrincipal[],
  principals: readonly string[],
  matches: (rule: AccessRule) => boolean,
): AccessRule | undefined {
  for (const rules of patterns) {
    for (const principal of principals) for (const rule of rules.get(principal) ?? []) if (matches(rule)) return rule;
  }
  return undefined;
}

const normalizedSuperUsers = new WeakMap<ReadonlySet<string>, ReadonlySet<string>>();

function isSuperUser(principal: string, superUsers: ReadonlySet<string>): boolean {
  if (superUsers.has(principal)) return true;
  const normalized = normalizedSuperUsers.get(superUsers) ?? new Set([...superUsers].map(normalizePrincipal));
  normalizedSuperUsers.set(superUsers, normalized);
  return normalized.has(principal);
}
