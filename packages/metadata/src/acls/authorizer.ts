/**
 * Kafka's access rules: who may do what on which resource. Pure: rules in, a decision with its reason out.
 *
 * A denial wins over any allowance. READ, WRITE, DELETE and ALTER include DESCRIBE; ALTER_CONFIGS includes
 * DESCRIBE_CONFIGS; CREATE on the cluster includes CREATE on each topic. Without a rule for a resource nothing is
 * allowed on it, unless the cluster is told otherwise.
 *
 * The name `*` asks for all resources of a type: every rule of the type may deny it, and only one for `*` allows it.
 */
import { fromKafkaSpelling } from '@barnabas/common/text';
import { BarnabasError, CLUSTER_NAME, OPERATIONS, PATTERN_TYPES, RESOURCE_TYPES, ruleKey } from '@barnabas/protocol';
import type { AccessRule, Operation, PatternType, ResourceType } from '@barnabas/protocol';
import { tenantPrincipal } from '../tenant-principal.js';

export { CLUSTER_NAME, OPERATIONS, PATTERN_TYPES, RESOURCE_TYPES, ruleKey } from '@barnabas/protocol';
export type { AccessRule, Operation, PatternType, ResourceType } from '@barnabas/protocol';

/** Something that a caller wants to do. */
export interface Access {
  readonly operation: Exclude<Operation, 'ALL'>;
  readonly resourceType: ResourceType;
  readonly resourceName: string;
}

export interface AccessSettings {
  /** super.users: may do anything. */
  readonly superUsers: ReadonlySet<string>;
  /** allow.everyone.if.no.acl.found: a resource without rules is open. */
  readonly openWithoutRules: boolean;
}

export interface AccessDecision {
  readonly allowed: boolean;
  readonly rule: AccessRule | undefined;
  readonly reason: string;
}

/** Who belongs to which tenant, and what follows from that. */
export interface Memberships {
  ofUser(principal: string): { readonly name: string } | undefined;
  rules(): readonly AccessRule[];
}

/** Throws INVALID_CONFIG that says what is wrong with a rule. */
export function parseRule(key: string, effect: string): AccessRule {
  const refuse = (why: string): never => {
    throw new BarnabasError('INVALID_CONFIG', `${key} is no access rule: ${why}`);
  };
  let parts: unknown;
  try {
    parts = JSON.parse(key);
  } catch {
    return refuse('it is not JSON');
  }
  if (!Array.isArray(parts) || parts.length !== 6 || !parts.every((part) => typeof part === 'string' && part !== '')) {
    return refuse('it must have six texts: resource type, pattern type, name, principal, host, operation');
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
    all.includes(value) || refuse(`${value} is none of ${all.join(', ')}`);
  isOneOf(resourceType, RESOURCE_TYPES);
  isOneOf(patternType, PATTERN_TYPES);
  isOneOf(operation, OPERATIONS);
  isOneOf(effect, ['ALLOW', 'DENY']);
  if (!/^[A-Za-z]+:.+$/.test(principal)) return refuse('a principal is User:name, or User:* for everyone');
  if (resourceType === 'CLUSTER' && resourceName !== CLUSTER_NAME)
    return refuse(`the cluster is called ${CLUSTER_NAME}`);
  const rule = { resourceType, patternType, resourceName, principal, host, operation, allow: effect === 'ALLOW' };
  // One text for one rule: otherwise it could be there twice.
  return ruleKey(rule) === key ? rule : refuse('it must be written without spaces');
}

const INCLUDED_IN: Partial<Record<Operation, readonly Operation[]>> = {
  DESCRIBE: ['READ', 'WRITE', 'DELETE', 'ALTER'],
  DESCRIBE_CONFIGS: ['ALTER_CONFIGS'],
};

/**
 * The rules of a cluster, looked up quickly: literal ones by name, prefixed ones by length. `all` has those that were
 * added; what tenants may do beside them follows from their prefixes.
 */
export class AccessRules {
  readonly all: readonly AccessRule[];
  readonly #literal = new Map<string, AccessRule[]>();
  readonly #prefixed = new Map<string, AccessRule[]>();
  readonly #lengths = new Set<number>();
  /** By principal: the principals of rules that name the same certificate as Kafka spells it. */
  readonly #kafkaSpellings = new Map<string, Set<string>>();

  constructor(
    entries: Iterable<readonly [key: string, effect: string]>,
    private readonly tenants?: Memberships,
  ) {
    this.all = [...entries].map(([key, effect]) => parseRule(key, effect));
    for (const rule of [...this.all, ...(tenants?.rules() ?? [])]) {
      const index = rule.patternType === 'LITERAL' ? this.#literal : this.#prefixed;
      const id = `${rule.resourceType}:${rule.resourceName}`;
      index.set(id, [...(index.get(id) ?? []), rule]);
      if (rule.patternType === 'PREFIXED') this.#lengths.add(rule.resourceName.length);
      const ours = inOurSpelling(rule.principal);
      if (ours === rule.principal) continue;
      this.#kafkaSpellings.set(ours, (this.#kafkaSpellings.get(ours) ?? new Set<string>()).add(rule.principal));
    }
  }

  decide(principal: string, host: string, access: Access, settings: AccessSettings): AccessDecision {
    if (isSuperUser(principal, settings.superUsers)) {
      return { allowed: true, rule: undefined, reason: `${principal} is one of super.users` };
    }
    const { operation, resourceType, resourceName } = access;
    const rules = this.#about(resourceType, resourceName);
    const tenant = this.tenants?.ofUser(principal);
    const principals = [principal, 'User:*', ...(tenant === undefined ? [] : [tenantPrincipal(tenant.name)])];
    principals.push(...(this.#kafkaSpellings.get(principal) ?? []));
    const matches = (rule: AccessRule) =>
      principals.includes(rule.principal) && (rule.host === host || rule.host === '*');
    const isFor = (rule: AccessRule) => rule.operation === operation || rule.operation === 'ALL';
    const denial = rules.find((rule) => !rule.allow && matches(rule) && isFor(rule));
    if (denial !== undefined) return { allowed: false, rule: denial, reason: 'a rule denies it' };
    const wider = INCLUDED_IN[operation] ?? [];
    const allowance = this.#allowing(access, rules).find(
      (rule) => rule.allow && matches(rule) && (isFor(rule) || wider.includes(rule.operation)),
    );
    if (allowance !== undefined) return { allowed: true, rule: allowance, reason: 'a rule allows it' };
    if (rules.length === 0 && settings.openWithoutRules) {
      return { allowed: true, rule: undefined, reason: 'the resource has no rules (allow.everyone.if.no.acl.found)' };
    }
    return { allowed: false, rule: undefined, reason: 'no rule allows it' };
  }

  /** Of the rules about a resource those that may allow it, and wider ones. */
  #allowing({ operation, resourceType, resourceName }: Access, rules: readonly AccessRule[]): readonly AccessRule[] {
    if (operation === 'CREATE' && resourceType === 'TOPIC') {
      return [...rules, ...this.#about('CLUSTER', CLUSTER_NAME)];
    }
    return resourceName === '*' ? (this.#literal.get(`${resourceType}:*`) ?? []) : rules;
  }

  #about(type: ResourceType, name: string): readonly AccessRule[] {
    if (name === '*') return this.all.filter(({ resourceType }) => resourceType === type);
    const found = [...(this.#literal.get(`${type}:${name}`) ?? []), ...(this.#literal.get(`${type}:*`) ?? [])];
    for (const length of this.#lengths) {
      if (length <= name.length) found.push(...(this.#prefixed.get(`${type}:${name.slice(0, length)}`) ?? []));
    }
    return found;
  }
}

const USER = 'User:';

function inOurSpelling(principal: string): string {
  return principal.startsWith(USER) ? USER + fromKafkaSpelling(principal.slice(USER.length)) : principal;
}

const respelledSuperUsers = new WeakMap<ReadonlySet<string>, ReadonlySet<string>>();

function isSuperUser(principal: string, superUsers: ReadonlySet<string>): boolean {
  if (superUsers.has(principal)) return true;
  const respelled = respelledSuperUsers.get(superUsers) ?? new Set([...superUsers].map(inOurSpelling));
  respelledSuperUsers.set(superUsers, respelled);
  return respelled.has(principal);
}
