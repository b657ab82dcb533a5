/**
 * Computes the ACL changes that synchronize this cluster with the source. Only literal ACLs on mirrored topics are
 * copied. Prefixed, wildcard, group and cluster ACLs stay local to each cluster.
 */
import { parseRule, ruleKey } from '@barnabas/metadata/acls';
import { v1 } from '@barnabas/protocol';
import type { MirroredTopic } from './source-cluster.js';

export function ruleChanges(
  remote: readonly v1.AccessRule[],
  local: ReadonlyMap<string, string>,
  pairs: readonly MirroredTopic[],
): v1.AlterConfigOp[] {
  // A source with no ACLs at all does not change the local ones.
  if (remote.length === 0) return [];
  const names = new Map(pairs.map(({ source, mirror }) => [source.name, mirror.name]));
  const mirrors = new Set(names.values());
  const wanted = new Map<string, string>();
  for (const rule of remote) {
    const resourceName = isTopicAcl(rule) ? names.get(rule.resourceName) : undefined;
    if (resourceName === undefined) continue;
    const { resourceType, patternType, principal, host, operation, allow } = rule;
    const key = JSON.stringify([resourceType, patternType, resourceName, principal, host, operation]);
    const effect = allow ? 'ALLOW' : 'DENY';
    wanted.set(ruleKey(parseRule(key, effect)), effect);
  }
  const removed = [...local].filter(([key, effect]) => {
    const rule = parseRule(key, effect);
    return isTopicAcl(rule) && mirrors.has(rule.resourceName) && !wanted.has(key);
  });
  const added = [...wanted].filter(([key, effect]) => local.get(key) !== effect);
  return [
    ...removed.map(([key]) => ({ key, value: '', type: v1.AlterConfigOpType.DELETE })),
    ...added.map(([key, value]) => ({ key, value, type: v1.AlterConfigOpType.SET })),
  ];
}

function isTopicAcl(rule: { readonly resourceType: string; readonly patternType: string }): boolean {
  return rule.resourceType === 'TOPIC' && rule.patternType === 'LITERAL';
}
