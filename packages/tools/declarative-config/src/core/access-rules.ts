/** ACLs, both in the terms of `barnabas acls add` and in the form that the cluster stores. */
import { CLUSTER_NAME, OPERATIONS, ruleKey } from '@barnabas/metadata/acls';
import type { AccessRule, Operation, ResourceType } from '@barnabas/metadata/acls';
import { normalizeName } from './check-fields.js';

export interface AclSpec {
  readonly topic?: string;
  readonly group?: string;
  readonly transactionalId?: string;
  readonly cluster?: boolean;
  /** Comma-separated operations. */
  readonly operation: string;
  readonly host?: string;
  /** Whether the name is a prefix. */
  readonly prefixed?: boolean;
  readonly deny?: boolean;
}

/** Returns one ACL per resource and operation. `invalid` builds the error for invalid input. */
export function rulesOf(principal: string, words: AclSpec, invalid: (problem: string) => Error): readonly AccessRule[] {
  const { host = '*', prefixed = false, deny = false } = words;
  const patternType = prefixed ? ('PREFIXED' as const) : ('LITERAL' as const);
  return resourcesOf(words, invalid).flatMap(([resourceType, resourceName]) =>
    operationsOf(words.operation, invalid).map((operation) => ({
      resourceType,
      patternType,
      resourceName,
      principal,
      host,
      operation,
      allow: !deny,
    })),
  );
}

export function resourcesOf(
  { topic, group, transactionalId, cluster }: Omit<AclSpec, 'operation'>,
  invalid: (problem: string) => Error,
): readonly (readonly [ResourceType, string])[] {
  const namedResources: readonly (readonly [ResourceType, string | undefined])[] = [
    ['TOPIC', topic],
    ['GROUP', group],
    ['TRANSACTIONAL_ID', transactionalId],
    ['CLUSTER', cluster === true ? CLUSTER_NAME : undefined],
  ];
  const given = namedResources.filter((entry): entry is [ResourceType, string] => entry[1] !== undefined);
  if (given.length > 0) return given;
  throw invalid('An ACL requires a resource: --topic, --group, --transactional-id or --cluster');
}

export function operationsOf(text: string, invalid: (problem: string) => Error): readonly Operation[] {
  return text.split(',').map((word) => {
    const operation = OPERATIONS.find((candidate) => candidate === normalizeName(word));
    if (operation !== undefined) return operation;
    throw invalid(
      `Unknown operation ${JSON.stringify(word)}. Valid operations: ${OPERATIONS.join(', ').toLowerCase()}.`,
    );
  });
}

/** Indexes ACLs by the key under which the cluster stores them. */
export function byKey(rules: readonly AccessRule[]): ReadonlyMap<string, AccessRule> {
  return new Map(rules.map((rule) => [ruleKey(rule), rule]));
}

export function ruleText({ resourceType, patternType, resourceName, host, operation, allow }: AccessRule): string {
  const name = resourceType === 'CLUSTER' ? '' : ` ${resourceName}${patternType === 'PREFIXED' ? '…' : ''}`;
  const from = host === '*' ? '' : ` from ${host}`;
  return `${allow ? '' : 'not '}${operation} ${resourceType}${name}${from}`;
}
