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
import { fromKafkaSpelling } from '@barnabas/common/text';
import { BarnabasError, CLUSTER_NAME, OPERATIONS, PATTERN_TYPES, RESOURCE_TYPES, ruleKey } from '@barnabas/protocol';
import type { AccessRule, Operation, PatternType, ResourceType } from '@barnabas/protocol';
import { tenantPrincipal } from '../tenant-principal.js';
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

/**
 * A cluster's ACLs, indexed by name for literal patterns and by length for prefixed ones. `all` lists the explicit
 * ACLs. Tenants also have implicit ones, derived from their prefixes.
 */
export class AclAuthorizer {
  readonly all: readonly AccessRule[];
  readonly #literal = new Map<string, AccessRule[]>();
  readonly #prefixed = new Map<string, AccessRule[]>();
  readonly #lengths = new Set<number>();
  /** Maps a principal to the ACL principals that name the same certificate in Kafka's format. */
  readonly #kafkaPrincipals = new Map<string, Set<string>>();

  constructor(
    entries: Iterable<readonly [key: string, effect: string]>,
    private readonly tenants?: Memberships,
  ) {
    this.all = [...entries].map(([key, effect]) => parseRule(key, effect));
    for (const rule of [...this.all, ...(tenants?.rules() ?? [])]) {
      const index = rule.patternType === 'LITERAL' ? this.#literal : this.#prefixed;
      const id = `${rule.resourceType}:${rule.resourceName}`;
      const others = index.get(id);
      if (others === undefined) index.set(id, [rule]);
      else others.push(rule);
      if (rule.patternType === 'PREFIXED') this.#lengths.add(rule.resourceName.length);
      const normalized = normalizePrincipal(rule.principal);
      if (normalized === rule.principal) continue;
      this.#kafkaPrincipals.set(
        normalized,
        (this.#kafkaPrincipals.get(normalized) ?? new Set<string>()).add(rule.principal),
      );
    }
  }

  /** `groups` are the names of the groups that the principal belongs to. */
  decide(
    principal: string,
    host: string,
    access: Access,
    settings: AccessSettings,
    groups: readonly string[] = [],
  ): AccessDecision {
    const groupPrincipals = groups.map(groupPrincipal);
    const superUser = [principal, ...groupPrincipals].find((candidate) => isSuperUser(candidate, settings.superUsers));
    if (superUser !== undefined) return { allowed: true, rule: undefined, reason: `${superUser} is in super.users` };
    const { operation, resourceType, resourceName } = access;
    const rules = this.#aclsFor(resourceType, resourceName);
    const tenant = this.tenants?.ofUser(principal);
    const principals = [principal, 'User:*', ...(tenant === undefined ? [] : [tenantPrincipal(tenant.name)])];
    principals.push(...groupPrincipals, ...(this.#kafkaPrincipals.get(principal) ?? []));
    const matches = (rule: AccessRule) =>
      principals.includes(rule.principal) && (rule.host === host || rule.host === '*');
    const matchesOperation = (rule: AccessRule) => rule.operation === operation || rule.operation === 'ALL';
    const denyRule = rules.find((rule) => !rule.allow && matches(rule) && matchesOperation(rule));
    if (denyRule !== undefined) return { allowed: false, rule: denyRule, reason: 'an ACL denies it' };
    const implying = IMPLIED_BY[operation] ?? [];
    const allowRule = this.#allowingAcl(access, rules).find(
      (rule) => rule.allow && matches(rule) && (matchesOperation(rule) || implying.includes(rule.operation)),
    );
    if (allowRule !== undefined) return { allowed: true, rule: allowRule, reason: 'an ACL allows it' };
    if (rules.length === 0 && settings.allowEveryoneIfNoAclFound) {
      return { allowed: true, rule: undefined, reason: 'the resource has no ACLs (allow.everyone.if.no.acl.found)' };
    }
    return { allowed: false, rule: undefined, reason: 'no ACL allows it' };
  }

  /** The ACLs that can allow an access: those of the resource, and any broader ones. */
  #allowingAcl({ operation, resourceType, resourceName }: Access, rules: readonly AccessRule[]): readonly AccessRule[] {
    if (operation === 'CREATE' && resourceType === 'TOPIC') {
      return [...rules, ...this.#aclsFor('CLUSTER', CLUSTER_NAME)];
    }
    return resourceName === '*' ? (this.#literal.get(`${resourceType}:*`) ?? []) : rules;
  }

  #aclsFor(type: ResourceType, name: string): readonly AccessRule[] {
    if (name === '*') return this.all.filter(({ resourceType }) => resourceType === type);
    const rules = [...(this.#literal.get(`${type}:${name}`) ?? []), ...(this.#literal.get(`${type}:*`) ?? [])];
    for (const length of this.#lengths) {
      if (length <= name.length) rules.push(...(this.#prefixed.get(`${type}:${name.slice(0, length)}`) ?? []));
    }
    return rules;
  }
}

const USER = 'User:';

function normalizePrincipal(principal: string): string {
  return principal.startsWith(USER) ? USER + fromKafkaSpelling(principal.slice(USER.length)) : principal;
}

const normalizedSuperUsers = new WeakMap<ReadonlySet<string>, ReadonlySet<string>>();

function isSuperUser(principal: string, superUsers: ReadonlySet<string>): boolean {
  if (superUsers.has(principal)) return true;
  const normalized = normalizedSuperUsers.get(superUsers) ?? new Set([...superUsers].map(normalizePrincipal));
  normalizedSuperUsers.set(superUsers, normalized);
  return normalized.has(principal);
}
