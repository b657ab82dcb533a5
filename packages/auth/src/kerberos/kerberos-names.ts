/**
 * Users by their Kerberos principals, by Kafka's sasl.kerberos.principal.to.local.rules, separated by commas:
 *
 *   DEFAULT                                    `ann` of ann@OWN.REALM and of ann/admin@OWN.REALM
 *   RULE:[n:format](pattern)s/from/to/g/L      for principals of n parts: $1 and $2 stand for these, $0 for the realm;
 *                                              all but the brackets may be missing, and U is for upper case
 *
 * The first rule that takes a principal decides. Without rules `ann/admin` keeps both parts, and who comes from another realm
 * keeps that, so that nobody gets another one's name by chance.
 */
import { BarnabasError } from '@barnabas/protocol';

interface Rule {
  /** Undefined for DEFAULT. */
  readonly format?: { readonly parts: number; readonly text: string };
  readonly pattern?: RegExp;
  readonly change?: { readonly from: RegExp; readonly to: string };
  readonly letters?: string;
}

const RULE =
  /\s*(?:(DEFAULT)|RULE:\[(\d+):([^\]]*)\](?:\(([^)]*)\))?(?:s\/([^/]*)\/([^/]*)\/(g)?)?\/?([LU])?)\s*(?:,|$)/y;

export class KerberosNames {
  readonly #rules: readonly Rule[];

  /** `text`: undefined for no rules. Throws INVALID_CONFIG for those that do not parse. */
  constructor(
    private readonly ownRealm: string,
    text?: string,
  ) {
    this.#rules = text === undefined ? [] : parse(text);
  }

  /** Throws SASL_AUTHENTICATION_FAILED where there are rules and none takes the principal. */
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
      `no rule of sasl.kerberos.principal.to.local.rules makes a user of ${principal}@${realm}`,
    );
  }

  #apply({ format, pattern, change, letters }: Rule, parts: readonly string[]): string | undefined {
    if (format === undefined) return parts[0] === this.ownRealm ? parts[1] : undefined;
    if (parts.length - 1 !== format.parts) return undefined;
    const base = format.text.replaceAll(/\$(\d)/g, (_, part: string) => parts[Number(part)] ?? '');
    if (pattern?.test(base) === false) return undefined;
    const name = change === undefined ? base : base.replace(change.from, change.to);
    return letters === 'L' ? name.toLowerCase() : letters === 'U' ? name.toUpperCase() : name;
  }
}

function parse(text: string): readonly Rule[] {
  const rules: Rule[] = [];
  RULE.lastIndex = 0;
  while (RULE.lastIndex < text.length) {
    const at = RULE.lastIndex;
    const match = RULE.exec(text);
    if (match === null) throw malformed(text.slice(at));
    const [, isDefault, parts, format = '', pattern, from, to = '', isGlobal = '', letters = ''] = match;
    try {
      rules.push(
        isDefault === undefined
          ? {
              format: { parts: Number(parts), text: format },
              ...(pattern !== undefined && { pattern: new RegExp(`^(?:${pattern})$`) }),
              ...(from !== undefined && { change: { from: new RegExp(from, isGlobal), to } }),
              letters,
            }
          : {},
      );
    } catch {
      throw malformed(text.slice(at));
    }
  }
  if (rules.length === 0) throw malformed(text);
  return rules;
}

function malformed(part: string): BarnabasError {
  return new BarnabasError(
    'INVALID_CONFIG',
    `sasl.kerberos.principal.to.local.rules must be DEFAULT or RULE:[n:format](pattern)s/from/to/, separated by commas: "${part}" is not`,
  );
}
