/** The creation order of declared objects: by kind, with schemas and statements after their dependencies. */
import { replyTopicOf } from '@barnabas/protocol';
import { KINDS } from './kinds.js';
import type { Declaration, KindName } from './kinds.js';
import type { SchemaSpec } from './schema.js';
import { namesIn } from './sql-statement.js';

/** For each kind, tests whether an object depends on another object of the same kind. */
const DEPENDENCIES: Partial<Record<KindName, (declared: Declaration) => (name: string) => boolean>> = {
  Schema: ({ spec }) => {
    const { references = [] } = spec as Partial<SchemaSpec>;
    return (name) => references.some(({ subject }) => subject === name);
  },
  SqlStatement: ({ spec }) => {
    const names = namesIn(String(spec['statement'] ?? ''));
    return (name) => names.has(name.toLowerCase());
  },
};

/** Whether objects of this kind may depend on each other, and so must be applied sequentially. */
export const hasDependencies = (kind: KindName): boolean => DEPENDENCIES[kind] !== undefined;

export function inOrder<D extends Declaration>(declared: readonly D[]): readonly D[] {
  return KINDS.flatMap(({ name }) => {
    const sameKind = declared.filter(({ kind }) => kind === name);
    const uses = DEPENDENCIES[name];
    return uses === undefined ? sameKind : afterDependencies(sameKind, uses);
  });
}

function afterDependencies<D extends Declaration>(
  objects: readonly D[],
  usesOf: (declared: Declaration) => (name: string) => boolean,
): readonly D[] {
  const ordered = new Set<D>();
  const visited = new Set<D>();
  const visit = (one: D): void => {
    // A dependency cycle has no valid order; the cluster reports the error.
    if (visited.has(one)) return;
    visited.add(one);
    const uses = usesOf(one);
    for (const other of objects) if (uses(other.name)) visit(other);
    ordered.add(one);
  };
  for (const object of objects) visit(object);
  return [...ordered];
}

/** Whether a declared service or subscription needs this topic, subject or group. */
export function isNeededBy(user: Declaration, { kind, name }: Pick<Declaration, 'kind' | 'name'>): boolean {
  if (user.kind !== 'RegisteredService' && user.kind !== 'PushSubscription') return false;
  const { topic = user.name } = user.spec as { readonly topic?: string };
  if (kind === 'Topic') return [topic, `${topic}.dead`, replyTopicOf(topic)].includes(name);
  if (kind === 'Group') return name === (user.kind === 'PushSubscription' ? user.name : topic);
  if (kind !== 'Schema' || user.kind !== 'RegisteredService') return false;
  return [`${topic}-value`, `${topic}.dead-value`].includes(name) || name.startsWith(`${topic}-import:`);
}
