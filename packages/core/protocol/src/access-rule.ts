/**
 * Kafka ACLs as represented in requests and the metadata log: their types, keys and filter matching. Authorization
 * decisions are made in packages/server/metadata.
 */

export const RESOURCE_TYPES = ['TOPIC', 'GROUP', 'CLUSTER', 'TRANSACTIONAL_ID'] as const;
export const PATTERN_TYPES = ['LITERAL', 'PREFIXED'] as const;
export const OPERATIONS = [
  'READ',
  'WRITE',
  'CREATE',
  'DELETE',
  'ALTER',
  'DESCRIBE',
  'CLUSTER_ACTION',
  'DESCRIBE_CONFIGS',
  'ALTER_CONFIGS',
  'ALL',
] as const;

export type ResourceType = (typeof RESOURCE_TYPES)[number];
export type PatternType = (typeof PATTERN_TYPES)[number];
export type Operation = (typeof OPERATIONS)[number];

/** The name of the one resource of type CLUSTER. */
export const CLUSTER_NAME = 'kafka-cluster';

export interface AccessRule {
  readonly resourceType: ResourceType;
  readonly patternType: PatternType;
  readonly resourceName: string;
  /** `User:name`, `User:*`, or `Tenant:name` for all users of a tenant. */
  readonly principal: string;
  /** An address or `*`. */
  readonly host: string;
  readonly operation: Operation;
  readonly allow: boolean;
}

/** Returns an ACL's key in the metadata log. The corresponding value is ALLOW or DENY. */
export function ruleKey(rule: Omit<AccessRule, 'allow'>): string {
  const { resourceType, patternType, resourceName, principal, host, operation } = rule;
  return JSON.stringify([resourceType, patternType, resourceName, principal, host, operation]);
}

/** Selects ACLs. An omitted field matches every ACL. */
export interface AccessRuleFilter {
  readonly resourceType?: string | undefined;
  readonly resourceName?: string | undefined;
  /** MATCH selects all ACLs that apply to the named resource, regardless of their pattern type. */
  readonly patternType?: string | undefined;
  readonly principal?: string | undefined;
  readonly host?: string | undefined;
  readonly operation?: string | undefined;
  readonly permission?: string | undefined;
}

export type WireRule = Readonly<Record<Exclude<keyof AccessRule, 'allow'>, string>> & { readonly allow: boolean };

export function ruleMatches(filter: AccessRuleFilter, rule: WireRule): boolean {
  const isSame = (wanted: string | undefined, value: string) => wanted === undefined || wanted === value;
  const { resourceName: name, patternType } = filter;
  const holds =
    rule.resourceName === '*' ||
    (rule.patternType === 'PREFIXED' ? name?.startsWith(rule.resourceName) === true : name === rule.resourceName);
  const isNamed =
    patternType === 'MATCH'
      ? name === undefined || holds
      : isSame(patternType, rule.patternType) && isSame(name, rule.resourceName);
  return (
    isNamed &&
    isSame(filter.resourceType, rule.resourceType) &&
    isSame(filter.principal, rule.principal) &&
    isSame(filter.host, rule.host) &&
    isSame(filter.operation, rule.operation) &&
    isSame(filter.permission, rule.allow ? 'ALLOW' : 'DENY')
  );
}
