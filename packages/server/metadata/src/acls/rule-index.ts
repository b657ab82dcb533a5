/** ACLs by resource and principal, so that neither a lookup nor a change depends on their total number. Pure. */
import { fromKafkaSpelling } from '@barnabas/common/text';
import type { AccessRule, ResourceType } from '@barnabas/protocol';

/** The ACLs of one resource pattern, by principal, both as written and normalized. */
export type RulesByPrincipal = ReadonlyMap<string, ReadonlySet<AccessRule>>;

const USER = 'User:';

/** An ACL may name a certificate in Kafka's format. */
export function normalizePrincipal(principal: string): string {
  return principal.startsWith(USER) ? USER + fromKafkaSpelling(principal.slice(USER.length)) : principal;
}

export class RuleIndex {
  /** Each rule is listed under its pattern, and under its resource type. */
  readonly #buckets = new Map<string, Map<string, Set<AccessRule>>>();
  /** The number of prefixed rules, by the length of their prefix. */
  readonly #lengths = new Map<number, number>();

  add(rule: AccessRule): void {
    for (const [id, principal] of placesOf(rule)) {
      const bucket = this.#buckets.get(id) ?? new Map<string, Set<AccessRule>>();
      this.#buckets.set(id, bucket.set(principal, (bucket.get(principal) ?? new Set()).add(rule)));
    }
    this.#countLength(rule, 1);
  }

  /** Takes the object that was added. */
  delete(rule: AccessRule): void {
    for (const [id, principal] of placesOf(rule)) {
      const bucket = this.#buckets.get(id);
      bucket?.get(principal)?.delete(rule);
      if (bucket?.get(principal)?.size === 0) bucket.delete(principal);
      if (bucket?.size === 0) this.#buckets.delete(id);
    }
    this.#countLength(rule, -1);
  }

  ofType(type: ResourceType): RulesByPrincipal[] {
    return this.#find([type]);
  }

  ofWildcard(type: ResourceType): RulesByPrincipal[] {
    return this.#find([`${type}:LITERAL:*`]);
  }

  /** The rules of every pattern that covers the resource. */
  covering(type: ResourceType, name: string): RulesByPrincipal[] {
    const ids = [`${type}:LITERAL:${name}`, `${type}:LITERAL:*`];
    for (const length of this.#lengths.keys())
      if (length <= name.length) ids.push(`${type}:PREFIXED:${name.slice(0, length)}`);
    return this.#find(ids);
  }

  #find(ids: readonly string[]): RulesByPrincipal[] {
    return ids.map((id) => this.#buckets.get(id)).filter((bucket) => bucket !== undefined);
  }

  #countLength({ patternType, resourceName: { length } }: AccessRule, change: number): void {
    if (patternType !== 'PREFIXED') return;
    const count = (this.#lengths.get(length) ?? 0) + change;
    if (count === 0) this.#lengths.delete(length);
    else this.#lengths.set(length, count);
  }
}

function placesOf({
  resourceType,
  patternType,
  resourceName,
  principal,
}: AccessRule): [bucket: string, principal: string][] {
  return [...new Set([principal, normalizePrincipal(principal)])].flatMap((name): [string, string][] => [
    [`${resourceType}:${patternType}:${resourceName}`, name],
    [resourceType, name],
  ]);
}
