/**
 * Maps Kerberos principals to user names with Kafka's comma-separated sasl.kerberos.principal.to.local.rules:
 *
 *   DEFAULT                                    maps ann@OWN.REALM and ann/admin@OWN.REALM to `ann`
 *   RULE:[n:format](pattern)s/from/to/g/L      for principals with n components: $1 and $2 are those, $0 the realm;
 *                                              everything after the brackets is optional; L or U changes the case
 *
 * The first matching rule applies. Without rules, `ann/admin` keeps both components and a principal from another realm
 * keeps its realm, so that two principals never map to the same user by accident.
 */
import { JavaPattern } from '@barnabas/common/java-regex';
import { BarnabasError } from '@barnabas/protocol';

interface Rule {
  /** Undefined for DEFAULT. */
  readonly format?: { readonly parts: number; readonly text: string };
  readonly pattern?: JavaPattern;
  readonly change?: (name: string) => string;
  readonly letters?: string;
}

const RULE =
  /\s*(?:(DEFAULT)|RULE:\[(\d+):([^\]]*)\](?:\(([^)]*)\))?(?:s\/([^/]*)\/([^/]*)\/(g)?)?\/?([LU])?)\s*(?:,|$)/y;

export class KerberosNames {
  readonly #rules: readonly Rule[];

  /** `text` is undefined if there are no rules. Throws INVALID_CONFIG if it cannot be parsed. */
  constructor(
    private readonly ownRealm: string,
    text?: string,
  ) {
    this.#rules = text === undefined ? [] : parse(text);
  }

  /** Throws SASL_AUTHENTICATION_FAILED if rules are configured and none matches the principal. */
  userOf(principal: string, realm: string): string {
    if (this.#rules.length === 0) return realm === this.ownRealm ? principal : `${principal}@${realm}`;
    const parts = [realm, ...principal.split('/')];
    for (const rule of this.#rules) {
      const name = this.#apply(rule, parts);
      if (name !== undefined && !/[/@]/.test(name)) return name;
      if (name !== undefined) break;
    }
    throw new BarnabasError(
      'SASL_AUTHENTICATION_FAILED',
      `No rule in sasl.kerberos.principal.to.local.rules maps ${principal}@${realm} to a user`,
    );
  }

  #apply({ format, pattern, change, letters }: Rule, parts: readonly string[]): string | undefined {
    if (format === undefined) return parts[0] === this.ownRealm ? parts[1] : undefined;
    if (parts.length - 1 !== format.parts) return undefined;
    const base = format.text.replaceAll(/\$(\d)/g, (_, part: string) => parts[Number(part)] ?? '');
    if (pattern?.test(base) === false) return undefined;
    const name = change === undefined ? base : change(base);
    return letters === 'L' ? name.toLowerCase() : letters === 'U' ? name.toUpperCase() : name;
  }
}

function parse(text: string): readonly Rule[] {
  const rules: Rule[] = [];
  RULE.lastIndex = 0;
  while (RULE.lastIndex < text.length) {
    const position = RULE.lastIndex;
    const match = RULE.exec(text);
    if (match === null) throw malformedError(text.slice(position));
    const [, isDefault, parts, format = '', pattern, from, to = '', isGlobal = '', letters = ''] = match;
    try {
      rules.push(
        isDefault === undefined
          ? {
              format: { parts: Number(parts), text: format },
              ...(pattern !== undefined && { pattern: new JavaPattern(pattern) }),
              ...(from !== undefined && { change: new JavaPattern(from).replacer(to, isGlobal !== '') }),
              letters,
            }
          : {},
      );
    } catch (error) {
      throw malformedError(text.slice(position), error);
    }
  }
  if (rules.length === 0) throw malformedError(text);
  return rules;
}

function malformedError(part: string, cause?: unknown): BarnabasError {
  return new BarnabasError(
    'INVALID_CONFIG',
    `Invalid rule "${part}" in sasl.kerberos.principal.to.local.rules: expected a comma-separated list of DEFAULT or RULE:[n:format](pattern)s/from/to/${cause instanceof Error ? `. ${cause.message}` : ''}`,
  );
}
