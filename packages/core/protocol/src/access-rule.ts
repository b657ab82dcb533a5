/**
 * Kafka ACLs as represented in requests and the metadata log: their types, keys and filter matching. Authorization
 * decisions are made in packages/server/metadata.
 */

export const RESOURCE_TYPES = ['TOPIC', 'GROUP', 'CLUSTER', 'TRANSACTIONAL_ID'] as const;
/** The ways in which an ACL can match resource names. */
export const PATTERN_TYPES = ['LITERAL', 'PREFIXED'] as const;
/** The operations that ACLs control. */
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

/** A type of resource that ACLs protect. */
export type ResourceType = (typeof RESOURCE_TYPES)[number];
/** The way in which an ACL matches resource names. */
export type PatternType = (typeof PATTERN_TYPES)[number];
/** An operation that an ACL allows or denies. */
export type Operation = (typeof OPERATIONS)[number];

/** The name of the one resource of type CLUSTER. */
export const CLUSTER_NAME = 'kafka-cluster';

/** An ACL, which allows or denies a principal an operation on resources. */
export interface AccessRule {
  /** The type of resource that the ACL applies to. */
  readonly resourceType: ResourceType;
  /** Whether `resourceName` is a literal name or a prefix. */
  readonly patternType: PatternType;
  /** The name or prefix of the resources. */
  readonly resourceName: string;
  /** `User:name`, `User:*`, or `Tenant:name` for all users of a tenant. */
  readonly principal: string;
  /** An address or `*`. */
  readonly host: string;
  /** The operation that is allowed or denied. */
  readonly operation: Operation;
  /** True to allow the operation, false to deny it. */
  readonly allow: boolean;
}

/** Returns an ACL's key in the metadata log. The corresponding value is ALLOW or DENY. */
export function ruleKey(rule: Omit<AccessRule, 'allow'>): string {
  const { resourceType, patternType, resourceName, principal, host, operation } = rule;
  return JSON.stringify([resourceType, patternType, resourceName, principal, host, operation]);
}

/** Selects ACLs. An omitted field matches every ACL. */
export interface AccessRuleFilter {
  /** The resource type to match. */
  readonly resourceType?: string | undefined;
  /** The resource name to match. */
  readonly resourceName?: string | undefined;
  /** MATCH selects all ACLs that apply to the named resource, regardless of their pattern type. */
  readonly patternType?: string | undefined;
  /** The principal to match, such as `User:alice`. */
  readonly principal?: string | undefined;
  /** The client address to match. */
  readonly host?: string | undefined;
  /** The operation to match. */
  readonly operation?: string | undefined;
  /** The permission to match, such as ALLOW or DENY. */
  readonly permission?: string | undefined;
}

/** An ACL whose enumerated fields are plain strings. */
export type WireRule = Readonly<Record<Exclude<keyof AccessRule, 'allow'>, string>> & { readonly allow: boolean };

/** Whether the filter selects the ACL. */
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
